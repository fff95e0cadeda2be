//! Detects a machine's Linux distribution from `os-release`.

use std::path::Path;

use host::{HostError, Observe};

/// The administrator's file, then the distribution's: see os-release(5).
const FILES: [&str; 2] = ["/etc/os-release", "/usr/lib/os-release"];

/// A group of distributions with the same file layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    Debian,
    RedHat,
    Suse,
    /// An image-based distribution, on which no packages are installed.
    Image,
    Unknown,
}

/// The family for each `ID` in `os-release`. Derived distributions name one of these in `ID_LIKE`.
const KNOWN: [(&str, Family); 20] = [
    ("debian", Family::Debian),
    ("ubuntu", Family::Debian),
    ("raspbian", Family::Debian),
    ("rhel", Family::RedHat),
    ("centos", Family::RedHat),
    ("fedora", Family::RedHat),
    ("rocky", Family::RedHat),
    ("almalinux", Family::RedHat),
    ("ol", Family::RedHat),
    ("amzn", Family::RedHat),
    ("opensuse", Family::Suse),
    ("opensuse-leap", Family::Suse),
    ("opensuse-tumbleweed", Family::Suse),
    ("suse", Family::Suse),
    ("sles", Family::Suse),
    ("flatcar", Family::Image),
    ("coreos", Family::Image),
    ("bottlerocket", Family::Image),
    ("cos", Family::Image),
    ("talos", Family::Image),
];

/// The names of the containerd package: in distributions, and in Docker's repository.
pub const RUNTIME_PACKAGES: [&str; 2] = ["containerd", "containerd.io"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Distribution {
    /// The display name, such as `Debian GNU/Linux 12 (bookworm)`.
    pub name: String,
    /// The identifier, such as `debian`.
    pub id: String,
    pub family: Family,
}

impl Family {
    /// The name in machine-readable output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Debian => "debian",
            Self::RedHat => "redhat",
            Self::Suse => "suse",
            Self::Image => "image",
            Self::Unknown => "unknown",
        }
    }
}

impl Distribution {
    pub fn observe(host: &dyn Observe) -> Result<Self, HostError> {
        for file in FILES.map(Path::new) {
            if let Some(text) = host.read(file)? {
                return Ok(Self::parse(&host::text::lossy(&text)));
            }
        }
        Ok(Self::parse(""))
    }

    fn parse(text: &str) -> Self {
        let field = |name: &str| {
            let value = text.lines().rev().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix('='));
            value.map(unquote).filter(|value| !value.is_empty())
        };
        let id = field("ID").unwrap_or_default();
        let like = field("ID_LIKE").unwrap_or_default();
        let family = |id: &str| KNOWN.iter().find(|(known, _)| *known == id).map(|(_, family)| *family);
        let family = family(&id).or_else(|| like.split_whitespace().find_map(family));
        let name = field("PRETTY_NAME").or_else(|| field("NAME"));
        let name = name.unwrap_or_else(|| if id.is_empty() { "unknown".to_owned() } else { id.clone() });
        Self { name, id, family: family.unwrap_or(Family::Unknown) }
    }

    /// Which of [`RUNTIME_PACKAGES`] to install. RHEL and its derivatives have no containerd package, so they need Docker's.
    pub fn runtime_package(&self) -> &'static str {
        match self.family {
            Family::RedHat if !["fedora", "amzn"].contains(&self.id.as_str()) => RUNTIME_PACKAGES[1],
            _ => RUNTIME_PACKAGES[0],
        }
    }
}

/// Unquotes the value of a shell-style assignment: bare, or in single or double quotes.
fn unquote(value: &str) -> String {
    let value = value.trim();
    let inner = ['"', '\''].iter().find_map(|quote| value.strip_prefix(*quote)?.strip_suffix(*quote));
    let mut escaped = false;
    let keep = |c: &char| {
        escaped = *c == '\\' && !escaped;
        !escaped
    };
    inner.unwrap_or(value).chars().filter(keep).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn families_are_told_by_id_or_by_what_a_distribution_is_like() {
        let check = |text: &str, name: &str, family| {
            let found = Distribution::parse(text);
            assert_eq!((found.name.as_str(), found.family), (name, family), "{text}");
        };
        check(
            "PRETTY_NAME=\"Ubuntu 24.04.1 LTS\"\nID=ubuntu\nID_LIKE=debian\n",
            "Ubuntu 24.04.1 LTS",
            Family::Debian,
        );
        check(
            "NAME=\"Rocky Linux\"\nID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n",
            "Rocky Linux",
            Family::RedHat,
        );
        check("NAME='Amazon Linux'\nID=\"amzn\"\nID_LIKE=\"fedora\"\n", "Amazon Linux", Family::RedHat);
        check(
            "ID=\"opensuse-leap\"\nPRETTY_NAME=\"openSUSE Leap 15.6\"\n",
            "openSUSE Leap 15.6",
            Family::Suse,
        );
        check("NAME=Flatcar\nID=flatcar\nID_LIKE=coreos\n", "Flatcar", Family::Image);
        check("ID=mine\nID_LIKE='other ubuntu'\n", "mine", Family::Debian);
        check("ID=alpine\nNAME=\"A \\\"B\\\" \\\\\"\n", "A \"B\" \\", Family::Unknown);
        check("", "unknown", Family::Unknown);
    }

    #[test]
    fn containerd_is_named_as_the_distribution_has_it() {
        let check = |text: &str, package| assert_eq!(Distribution::parse(text).runtime_package(), package);
        check("ID=ubuntu\n", "containerd");
        check("ID=fedora\n", "containerd");
        check("ID=\"amzn\"\nID_LIKE=\"fedora\"\n", "containerd");
        check("ID=\"rhel\"\nID_LIKE=\"fedora\"\n", "containerd.io");
    }

    #[test]
    fn what_the_administrator_says_counts() {
        let mut host = FakeHost::ready();
        assert_eq!(Distribution::observe(&host).unwrap().family, Family::Unknown);
        host.file("/usr/lib/os-release", "ID=fedora\n");
        assert_eq!(Distribution::observe(&host).unwrap().family, Family::RedHat);
        host.file("/etc/os-release", "ID=debian\n");
        assert_eq!(Distribution::observe(&host).unwrap().family, Family::Debian);
    }
}
