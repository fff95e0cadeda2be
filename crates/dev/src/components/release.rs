//! The versions of the other components that go with each Kubernetes release.
//!
//! etcd, CoreDNS and pause have the versions that Kubewright installs, and so downloads, for a minor version.
//! agnhost has the version of the end-to-end tests. To add a minor version, add a row: the build compares it
//! with upstream kubeadm's list of images, and stops if they differ. We choose the container runtime and its
//! plugins ourselves.

use std::borrow::Cow;

const CONTAINERD: &str = "2.4.2";
const RUNC: &str = "1.5.2";
const CNI_PLUGINS: &str = "1.9.1";

/// A Kubernetes release and the versions of all that runs with it, without the leading `v`.
#[derive(Clone, Debug)]
pub(super) struct Release {
    pub kubernetes: Cow<'static, str>,
    pub etcd: &'static str,
    pub coredns: &'static str,
    pub pause: &'static str,
    pub agnhost: &'static str,
}

/// One row per minor version, with its default patch release.
const RELEASES: &[Release] = &[
    Release {
        kubernetes: Cow::Borrowed("1.37.0"),
        etcd: "3.7.0",
        coredns: "1.14.6",
        pause: "3.10.2",
        agnhost: "2.66.1",
    },
    Release {
        kubernetes: Cow::Borrowed("1.36.3"),
        etcd: "3.6.8",
        coredns: "1.14.2",
        pause: "3.10.2",
        agnhost: "2.63.0",
    },
    Release {
        kubernetes: Cow::Borrowed("1.35.4"),
        etcd: "3.6.6",
        coredns: "1.13.1",
        pause: "3.10.1",
        agnhost: "2.59",
    },
    Release {
        kubernetes: Cow::Borrowed("1.34.4"),
        etcd: "3.6.5",
        coredns: "1.12.1",
        pause: "3.10.1",
        agnhost: "2.56",
    },
];

/// The release before the oldest row. Kubewright upgrades its clusters, and creates none.
pub(super) const FORMER: Release = Release {
    kubernetes: Cow::Borrowed("1.33.4"),
    etcd: "3.5.21",
    coredns: "1.12.0",
    pause: "3.10",
    agnhost: "2.53",
};

/// A version whose minor version is not in the table.
#[derive(Debug, thiserror::Error)]
#[error("{version:?} can't be built; what can are patch releases of {known}")]
pub struct UnknownRelease {
    /// The version asked for.
    pub version: String,
    /// The minor versions of the table.
    pub known: String,
}

impl Release {
    /// The release of each row.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        RELEASES.iter()
    }

    /// The component versions for a Kubernetes version such as `v1.37.0`. Does not check that the version is published.
    pub fn find(version: &str) -> Result<Self, UnknownRelease> {
        let number = version.strip_prefix('v').and_then(|number| {
            let (minor, patch) = number.rsplit_once('.')?;
            let is_plain = patch.parse::<u32>().is_ok_and(|value| value.to_string() == patch);
            is_plain.then_some((minor, number))
        });
        let release = number.and_then(|(minor, number)| {
            let row = RELEASES.iter().find(|release| release.minor() == minor)?;
            Some(Self { kubernetes: Cow::Owned(number.to_owned()), ..row.clone() })
        });
        release.ok_or_else(|| UnknownRelease {
            version: version.to_owned(),
            known: RELEASES.iter().map(|r| format!("v{}", r.minor())).collect::<Vec<_>>().join(", "),
        })
    }

    /// Its version as tags have it: `v1.37.0`.
    pub fn tag(&self) -> String {
        format!("v{}", self.kubernetes)
    }

    /// Its minor version: `1.37`.
    pub fn minor(&self) -> &str {
        self.kubernetes.rsplit_once('.').map_or("", |(minor, _)| minor)
    }

    /// Whether this exact patch release has a row in the table.
    pub fn has_row(&self) -> bool {
        RELEASES.iter().any(|release| release.kubernetes == self.kubernetes)
    }

    /// Replaces `{kubernetes}`, `{etcd}` and so on with the versions.
    pub fn expand(&self, template: &str) -> String {
        let places = [
            ("{kubernetes}", &*self.kubernetes),
            ("{kubernetes_minor}", self.minor().split_once('.').map_or("", |(_, minor)| minor)),
            ("{etcd}", self.etcd),
            ("{coredns}", self.coredns),
            ("{pause}", self.pause),
            ("{agnhost}", self.agnhost),
            ("{containerd}", CONTAINERD),
            ("{runc}", RUNC),
            ("{cni_plugins}", CNI_PLUGINS),
        ];
        places.iter().fold(template.to_owned(), |text, (place, version)| text.replace(place, version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_release_has_what_its_minor_version_has() {
        let check = |version, expected: &str| {
            let release = Release::find(version).expect("a release");
            assert_eq!((release.tag().as_str(), release.etcd), (version, expected));
        };
        check("v1.36.3", "3.6.8");
        check("v1.36.12", "3.6.8");
        check("v1.34.0", "3.6.5");
    }

    #[test]
    fn what_is_no_release_of_a_row_is_refused_with_the_minor_versions_that_have_one() {
        for version in
            ["v1.33.1", "v1.37.01", "v1.37.0-rc.1", "v1.37", "v1.37.", "v1.37.+1", "1.37.0", "", "v"]
        {
            let error = Release::find(version).expect_err("no row").to_string();
            assert!(error.contains(&format!("{version:?}")) && error.contains("v1.37, v1.36"), "{error}");
        }
    }

    #[test]
    fn templates_take_the_versions_of_the_release() {
        let release = Release::find("v1.37.0").expect("a row");
        let check = |template, expected: &str| assert_eq!(release.expand(template), expected);
        check("v{kubernetes}", "v1.37.0");
        check("1.{kubernetes_minor}", "1.37");
        check("etcd:{etcd}-0 {coredns} {pause}", "etcd:3.7.0-0 1.14.6 3.10.2");
        check("nothing", "nothing");
    }
}
