//! The Debian tree that machines boot from, without any part of Kubernetes.
//!
//! debootstrap builds it, using the mirror and the proxy that this host's apt is configured with.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::ComponentsError;
use super::cache::{Cache, Entry, Key};
use super::files;
use super::workspace::{Workspace, answer};

/// A Debian release, with additional packages.
#[derive(Clone, Copy, Debug)]
pub struct Debian {
    /// The code name, such as `bookworm`.
    pub suite: &'static str,
    pub further: &'static [&'static str],
    /// Those of the usual packages that this tree lacks.
    pub without: &'static [&'static str],
    /// Debian's name for the architecture, if it is not that of this host.
    pub architecture: Option<&'static str>,
    /// Changes the tree after debootstrap. The cache does not notice if this changes.
    pub adjust: fn(&Workspace) -> Result<(), ComponentsError>,
}

impl Debian {
    /// The default for machines. It is the last stable release whose systemd boots on cgroup v1.
    pub const USUAL: Debian =
        Debian { suite: "bookworm", further: &[], without: &[], architecture: None, adjust: |_| Ok(()) };
}

/// What a node has before anything of Kubernetes is installed, apart from Debian's minimal base.
const PACKAGES: &[&str] = &[
    "ca-certificates",
    "conntrack",
    "curl",
    "dbus",
    "ebtables",
    "ethtool",
    "haproxy",
    "iproute2",
    "iptables",
    "keepalived",
    "kmod",
    "mount",
    "nftables",
    "openssh-server",
    "openssl",
    "procps",
    "socat",
    "strace",
    "systemd",
    "systemd-sysv",
    "util-linux",
];

/// Services that are installed for tests to use, but not configured.
const UNUSED: &[&str] = &["haproxy", "keepalived"];

/// Files that debootstrap leaves behind and that no machine reads.
const LEFTOVERS: &[&str] = &["var/cache/apt/archives", "var/lib/apt/lists", "usr/share/doc", "usr/share/man"];

/// Files that identify a machine. debootstrap or systemd copies or generates them, but each machine needs its own.
const IDENTITY: &[&str] = &["etc/hostname", "etc/machine-id", "etc/resolv.conf"];

/// The kinds of addresses that debootstrap can download from. apt knows more.
const MIRROR_SCHEMES: &[&str] = &["http://", "https://", "ftp://", "file:", "ssh:"];

/// Increase this when the same inputs should produce a different tree.
const REVISION: &str = "2";

/// The packages of a tree, separated by commas.
fn packages(Debian { further, without, .. }: Debian) -> String {
    let usual = PACKAGES.iter().filter(|package| !without.contains(package));
    let packages: Vec<&str> = usual.chain(further).copied().collect();
    packages.join(",")
}

/// Debian's name for the processor of a tree.
fn architecture(debian: Debian) -> &'static str {
    debian.architecture.unwrap_or(match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        "arm" => "armhf",
        "powerpc64" => "ppc64el",
        other => other,
    })
}

/// The tree's entry in the cache.
pub fn entry(debian: Debian) -> Entry {
    let parts = [REVISION, debian.suite, architecture(debian), &packages(debian), &LEFTOVERS.join(",")];
    Entry { kind: "rootfs", name: debian.suite.to_owned(), key: Key::of(parts) }
}

/// Returns the tree, and builds it if it is not cached.
pub fn ensure(cache: &Cache, debian: Debian) -> Result<PathBuf, ComponentsError> {
    cache.ensure(&entry(debian), |workspace| {
        let mut debootstrap = workspace.contained("debootstrap");
        debootstrap.args([
            "--variant=minbase",
            "--arch",
            architecture(debian),
            "--include",
            &packages(debian),
        ]);
        debootstrap.arg(debian.suite).arg(&workspace.result);
        debootstrap.args(mirror()?);
        workspace.run(debootstrap.envs(proxy_variables()?))?;
        for service in UNUSED {
            let link = format!("etc/systemd/system/multi-user.target.wants/{service}.service");
            files::remove_file(&workspace.result.join(link))?;
        }
        (debian.adjust)(workspace)?;
        for directory in LEFTOVERS.iter().map(|directory| workspace.result.join(directory)) {
            files::remove_directory(&directory)?;
            files::create_directory(&directory)?;
        }
        for file in IDENTITY.iter().map(|file| workspace.result.join(file)) {
            files::write(&file, "")?;
        }
        Ok(())
    })
}

/// The mirror from which this host's apt gets the default suite; it has the other suites too. `None` leaves
/// the choice to debootstrap.
fn mirror() -> Result<Option<String>, ComponentsError> {
    let format = "$(CREATED_BY) $(COMPONENT) $(RELEASE) $(REPO_URI)";
    let targets = answer(Command::new("apt-get").args(["indextargets", "--format", format]))?;
    Ok(choose_mirror(&targets))
}

/// The first address of the default suite that debootstrap can use.
fn choose_mirror(targets: &str) -> Option<String> {
    let sources = targets.lines().filter_map(|line| match line.split(' ').collect::<Vec<_>>()[..] {
        ["Packages", "main", suite, source] if suite == Debian::USUAL.suite => Some(source),
        _ => None,
    });
    sources
        .flat_map(addresses)
        .find(|address| MIRROR_SCHEMES.iter().any(|scheme| address.starts_with(scheme)))
}

/// The addresses behind a source of apt. On Debian's cloud images, the source is a file that lists mirrors.
fn addresses(source: &str) -> Vec<String> {
    let Some(path) = source.strip_prefix("mirror+file:") else { return vec![source.to_owned()] };
    // Every mirror has the same packages, so a list that cannot be read only leaves the choice to debootstrap.
    let list = fs::read_to_string(path.trim_end_matches('/')).unwrap_or_default();
    let complete_mirrors = list.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let address = words.next()?;
        // Other tags, such as `type:index` or `arch:arm64`, mark a mirror that has only some files.
        words.all(|tag| tag.starts_with("priority:")).then(|| address.to_owned())
    });
    complete_mirrors.collect()
}

/// The environment that names the HTTP proxy of this host's apt.
pub fn proxy_variables() -> Result<Vec<(&'static str, String)>, ComponentsError> {
    let said = answer(Command::new("apt-config").args(["shell", "proxy", "Acquire::http::Proxy"]))?;
    let variables = |proxy: &str| ["http_proxy", "https_proxy"].map(|name| (name, proxy.to_owned()));
    Ok(parse_proxy(&said).into_iter().flat_map(variables).collect())
}

fn parse_proxy(assignment: &str) -> Option<&str> {
    let value = assignment.trim_end().strip_prefix("proxy='")?.strip_suffix('\'')?;
    (!value.is_empty()).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mirror_is_the_one_that_has_the_packages_of_the_suite() {
        let check = |targets: &str, expected| assert_eq!(choose_mirror(targets).as_deref(), expected);
        let others = "Packages main bookworm-updates http://a.example/debian/\n\
                      DEP-11 main bookworm http://b.example/debian/\n\
                      Packages contrib bookworm http://c.example/debian/\n";
        let wanted = format!("{others}Packages main bookworm http://d.example/debian/\n");
        check(others, None);
        check(&wanted, Some("http://d.example/debian/"));
        check("", None);
    }

    #[test]
    fn debootstrap_gets_only_an_address_that_it_knows() {
        let directory = tempfile::tempdir().unwrap();
        let list = directory.path().join("debian.list");
        // apt prints the source with one slash before the path, and one after it.
        let listed = format!("Packages main bookworm mirror+file:{}/\n", list.display());
        assert_eq!(choose_mirror(&listed), None);
        for (text, expected) in [
            ("https://a.example/debian\n", Some("https://a.example/debian")),
            (
                "# http://a.example\n#http://b.example\n\nhttp://c.example\tpriority:1\r\n",
                Some("http://c.example"),
            ),
            ("tor+http://a.example\nfile:/srv\ttype:index\nhttp://b.example\n", Some("http://b.example")),
            ("", None),
        ] {
            fs::write(&list, text).unwrap();
            assert_eq!(choose_mirror(&listed).as_deref(), expected, "{text}");
        }
        let unknown =
            "Packages main bookworm cdrom://[Debian]/\nPackages main bookworm mirror://a.example/list/\n";
        assert_eq!(choose_mirror(unknown), None);
        let known = format!("{unknown}Packages main bookworm file:/srv/debian/\n");
        assert_eq!(choose_mirror(&known).as_deref(), Some("file:/srv/debian/"));
    }

    #[test]
    fn the_proxy_is_what_apt_config_assigns() {
        let check = |said, expected| assert_eq!(parse_proxy(said), expected);
        check("proxy='http://proxy.example:3142'\n", Some("http://proxy.example:3142"));
        check("proxy=''\n", None);
        check("", None);
    }
}
