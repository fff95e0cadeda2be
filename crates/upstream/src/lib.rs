//! What other projects have released, as data: the releases of Kubernetes, and the pinned programs and images.
//!
//! `cargo xtask upstream` writes the folder `data`. The program, the test machines and the tests all read it here.

pub mod containerd;
pub mod node_files;
pub mod pins;

/// The folder of the data, for tests and for the command that writes it.
pub const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data");

include!("../data/releases.rs");

/// The facts of one release of Kubernetes.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// `release.txt`: lines of a key and its value, then sections. A section has a `[title]`, and ends at an empty line.
    pub release: &'static str,
    /// `types.txt`: the fields of the API types that manifests and patches go through.
    pub types: &'static str,
}

/// A feature gate of the components.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gate {
    /// Its name, such as `NodeSwap`.
    pub name: &'static str,
    /// Its value if it is not set.
    pub default: bool,
    /// The minor version from which the other value is refused.
    pub locked_since: Option<u64>,
}

impl Facts {
    /// The value of a key; empty if the release has none.
    pub fn value(&self, key: &str) -> &'static str {
        let mut head = self.release.lines().take_while(|line| !line.is_empty());
        head.find_map(|line| line.strip_prefix(key)?.strip_prefix(' ')).unwrap_or_default()
    }

    /// The lines of a section; none if the release has no such section.
    pub fn section(&self, title: &str) -> impl Iterator<Item = &'static str> + use<> {
        let rest = self.release.split_once(&format!("\n[{title}]\n")).map_or("", |(_, rest)| rest);
        rest.lines().take_while(|line| !line.is_empty())
    }

    /// The version as tags have it, such as `v1.37.3`.
    pub fn version(&self) -> &'static str {
        self.value("version")
    }

    /// Whether the facts are those of a release candidate.
    pub fn is_candidate(&self) -> bool {
        self.version().contains('-')
    }

    /// The feature gates of the components, sorted by name.
    pub fn gates(&self) -> impl Iterator<Item = Gate> + use<> {
        self.section("gates").filter_map(|row| {
            let mut words = row.split(' ');
            let (name, default) = (words.next()?, words.next()?.parse().ok()?);
            Some(Gate { name, default, locked_since: words.nth(1).and_then(|minor| minor.parse().ok()) })
        })
    }

    /// The tag of the etcd image for a cluster of a minor version. A version that kubeadm does not list takes the nearest.
    pub fn etcd_for(&self, minor: u64) -> &'static str {
        let rows = self.section("etcd").filter_map(|row| {
            let (listed, tag) = row.split_once(' ')?;
            Some((listed.parse::<u64>().ok()?.abs_diff(minor), tag))
        });
        rows.min_by_key(|(distance, _)| *distance).map_or("", |(_, tag)| tag)
    }

    /// The tag of the etcd image for a cluster of this release.
    pub fn etcd(&self) -> &'static str {
        self.section("etcd").last().and_then(|row| row.split_once(' ')).map_or("", |(_, tag)| tag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FACTS: Facts = Facts {
        release: "# note\nversion v1.2.0-rc.1\npause 3\n\n[etcd]\n1 3.5.0-0\n2 3.6.0-0\n\n[gates]\nmodule x\n",
        types: "",
    };

    #[test]
    fn keys_and_sections_are_kept_apart() {
        assert_eq!((FACTS.value("pause"), FACTS.value("paus"), FACTS.value("module")), ("3", "", ""));
        assert_eq!(FACTS.section("gates").collect::<Vec<_>>(), ["module x"]);
        assert_eq!(FACTS.section("gate").count(), 0);
        assert_eq!([FACTS.etcd_for(0), FACTS.etcd_for(9), FACTS.etcd()], ["3.5.0-0", "3.6.0-0", "3.6.0-0"]);
        assert!(FACTS.is_candidate());
    }

    #[test]
    fn every_release_is_complete_and_only_the_last_may_be_a_candidate() {
        for (index, facts) in RELEASES.iter().enumerate() {
            let version = facts.version();
            for key in ["version", "published", "module", "agnhost", "coredns", "pause"] {
                assert!(!facts.value(key).is_empty(), "{version}: {key}");
            }
            for title in ["etcd", "gates", "flags of kubelet", "flags of etcd", "corefile versions"] {
                assert!(facts.section(title).count() > 0, "{version}: {title}");
            }
            assert_eq!(facts.value("end-of-life").is_empty(), facts.is_candidate(), "{version}");
            assert!(!facts.is_candidate() || index + 1 == RELEASES.len(), "{version}");
        }
    }
}
