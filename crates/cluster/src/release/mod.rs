//! The kubeadm releases that this program can act as, and how they differ.
//!
//! Everything that depends on the minor version is here. To add a release, add a row to `RELEASES` and adjust
//! the spans in `practices.rs`. Corresponds to `constants.go` and `features.go` of each release.

mod arguments;
mod component_gates;
mod practices;
mod removed_apis;

use std::fmt;

pub use arguments::{half_of_oidc, takes_argument};
pub use component_gates::{GateRefusal, refuses_gate};
pub use practices::Practice;
pub use removed_apis::removed_apis;

use crate::api::feature_gates::{FeatureGate, Stage};
use crate::api::version::KubernetesVersion;

/// A release of kubeadm.
#[derive(PartialEq, Eq)]
pub struct Release {
    /// The version that the program reports.
    pub version: KubernetesVersion,
    /// The tag of the CoreDNS image, whatever the version of the cluster.
    pub coredns: &'static str,
    /// The tag of the `pause` image.
    pub pause: &'static str,
    /// The tag of the etcd image for each minor version of a cluster, in ascending order; others take the nearest.
    etcd: &'static [(u64, &'static str)],
    /// The feature gates, sorted by name.
    pub feature_gates: &'static [FeatureGate],
}

static RELEASES: [Release; 4] = [
    Release {
        version: KubernetesVersion::new(1, 34, 4),
        coredns: "v1.12.1",
        pause: "3.10.1",
        etcd: &[(31, "3.5.24-0"), (32, "3.5.24-0"), (33, "3.5.24-0"), (34, "3.6.5-0")],
        feature_gates: &[
            FeatureGate::new("ControlPlaneKubeletLocalMode", Stage::Beta, true),
            FeatureGate::new("NodeLocalCRISocket", Stage::Beta, true),
            FeatureGate::new("PublicKeysECDSA", Stage::Deprecated, false),
            FeatureGate::new("RootlessControlPlane", Stage::Alpha, false),
            FeatureGate::new("WaitForAllControlPlaneComponents", Stage::Stable, true),
        ],
    },
    Release {
        version: KubernetesVersion::new(1, 35, 4),
        coredns: "v1.13.1",
        pause: "3.10.1",
        etcd: &[(33, "3.5.24-0"), (34, "3.6.6-0"), (35, "3.6.6-0")],
        feature_gates: &[
            FeatureGate::new("ControlPlaneKubeletLocalMode", Stage::Stable, true),
            FeatureGate::new("NodeLocalCRISocket", Stage::Beta, true),
            FeatureGate::new("PublicKeysECDSA", Stage::Deprecated, false),
            FeatureGate::new("RootlessControlPlane", Stage::Alpha, false),
        ],
    },
    Release {
        version: KubernetesVersion::new(1, 36, 3),
        coredns: "v1.14.2",
        pause: "3.10.2",
        etcd: &[(36, "3.6.8-0")],
        feature_gates: &[
            FeatureGate::new("NodeLocalCRISocket", Stage::Stable, true),
            FeatureGate::new("PublicKeysECDSA", Stage::Deprecated, false),
            FeatureGate::new("RootlessControlPlane", Stage::Alpha, false),
        ],
    },
    Release {
        version: KubernetesVersion::new(1, 37, 0),
        coredns: "v1.14.6",
        pause: "3.10.2",
        etcd: &[(36, "3.7.0-0")],
        feature_gates: &[FeatureGate::new("RootlessControlPlane", Stage::Alpha, false)],
    },
];

impl Release {
    /// Every release, the oldest first.
    pub fn all() -> &'static [Self] {
        &RELEASES
    }

    /// The newest release.
    pub const fn newest() -> &'static Self {
        let [.., newest] = &RELEASES;
        newest
    }

    /// The release for a cluster or kubelet of a minor version: the same, or else the nearest.
    pub fn nearest(minor: u64) -> &'static Self {
        let nearest = RELEASES.iter().min_by_key(|release| release.version.minor.abs_diff(minor));
        nearest.unwrap_or_else(|| Self::newest())
    }

    /// This release with a later patch version, and otherwise the same. The value is leaked, because releases
    /// are `'static`.
    pub fn later_patch(&'static self, patch: u64) -> &'static Self {
        if patch <= self.version.patch {
            return self;
        }
        let version = KubernetesVersion::new(1, self.version.minor, patch);
        Box::leak(Box::new(Self { version, ..*self }))
    }

    /// The version as tags and files have it, such as `v1.37.0`.
    pub fn tag(&self) -> String {
        format!("v{}", self.version)
    }

    /// Whether the release has a behaviour that only some releases have.
    pub fn does(&self, practice: Practice) -> bool {
        practice.span().contains(&self.version.minor)
    }

    /// The tag of the etcd image for a cluster of a version.
    pub fn etcd_for(&self, kubernetes_version: &str) -> &'static str {
        let minor = kubernetes_version.parse().map_or(u64::MAX, |version: KubernetesVersion| version.minor);
        let nearest = self.etcd.iter().min_by_key(|(row, _)| row.abs_diff(minor));
        nearest.map_or("", |(_, tag)| tag)
    }
}

/// The default is the newest release.
impl Default for &'static Release {
    fn default() -> Self {
        Release::newest()
    }
}

/// Shows only the version, which determines everything else.
impl fmt::Debug for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Release({})", self.version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_has_the_release_of_its_minor_version_or_the_nearest() {
        let check = |minor, expected: u64| assert_eq!(Release::nearest(minor).version.minor, expected);
        check(31, 34);
        check(34, 34);
        check(36, 36);
        check(99, 37);
    }

    #[test]
    fn etcd_follows_the_version_of_the_cluster() {
        let check = |minor, cluster: &str, expected: &str| {
            assert_eq!(Release::nearest(minor).etcd_for(cluster), expected, "{minor} {cluster}");
        };
        check(34, "v1.33.9", "3.5.24-0");
        check(34, "v1.34.0", "3.6.5-0");
        check(35, "v1.20.0", "3.5.24-0");
        check(35, "v1.99.0", "3.6.6-0");
        check(36, "nonsense", "3.6.8-0");
        check(37, "v1.36.0", "3.7.0-0");
        check(37, "", "3.7.0-0");
    }

    #[test]
    fn releases_and_their_gates_are_in_order() {
        assert!(RELEASES.is_sorted_by_key(|release| release.version.minor));
        assert!(RELEASES.iter().all(|release| release.feature_gates.is_sorted_by_key(|gate| gate.name)));
    }
}
