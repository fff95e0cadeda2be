//! The kubeadm releases that this program can act as, and how they differ.
//!
//! What is data comes from the crate `upstream`; what is behaviour is in `practices.rs`. Corresponds to `constants.go` and
//! `features.go` of each release.

mod age;
mod arguments;
mod component_gates;
mod practices;
mod removed_apis;

use std::fmt;
use std::sync::LazyLock;

pub use age::Age;
pub use arguments::{etcd_takes_argument, half_of_oidc, has_admission_plugin, takes_argument};
pub use component_gates::{EMULATED_VERSION, GateRefusal, refuses_gate};
use pki::Encipherment;
pub use practices::Practice;
pub use removed_apis::removed_apis;
use upstream::Facts;

use crate::api::feature_gates::FeatureGate;
use crate::api::version::KubernetesVersion;

/// A release of kubeadm.
pub struct Release {
    /// The version that the program reports.
    pub version: KubernetesVersion,
    /// The tag of the CoreDNS image, whatever the version of the cluster.
    pub coredns: &'static str,
    /// The tag of the `pause` image.
    pub pause: &'static str,
    /// The feature gates, sorted by name.
    pub feature_gates: &'static [FeatureGate],
    /// Everything else that is data.
    pub(crate) facts: &'static Facts,
}

static RELEASES: LazyLock<Vec<Release>> =
    LazyLock::new(|| upstream::RELEASES.iter().map(Release::of).collect());

impl Release {
    fn of(facts: &'static Facts) -> Self {
        Self {
            version: facts.version().parse().unwrap_or(KubernetesVersion::new(1, 0, 0)),
            coredns: facts.value("coredns"),
            pause: facts.value("pause"),
            feature_gates: Vec::from_iter(facts.section("gates of kubeadm").filter_map(FeatureGate::parse))
                .leak(),
            facts,
        }
    }

    /// Every release, the oldest first. The last may be a candidate.
    pub fn all() -> &'static [Self] {
        &RELEASES
    }

    /// The newest release that is no candidate: the default.
    pub fn newest() -> &'static Self {
        RELEASES.iter().rfind(|release| !release.is_candidate()).unwrap_or_else(Self::last)
    }

    /// The oldest release. It accepts the oldest kubelets, so it judges a host whose cluster is not known yet.
    pub fn oldest() -> &'static Self {
        &RELEASES[0]
    }

    /// The last release that this program knows, also if it is a candidate.
    pub fn last() -> &'static Self {
        &RELEASES[RELEASES.len() - 1]
    }

    /// The release of a minor version, if this program knows it.
    pub fn of_minor(minor: u64) -> Option<&'static Self> {
        RELEASES.iter().find(|release| release.version.minor == minor)
    }

    /// The release for a cluster or kubelet of a minor version: the same, or else the nearest.
    pub fn nearest(minor: u64) -> &'static Self {
        let nearest = RELEASES.iter().min_by_key(|release| release.version.minor.abs_diff(minor));
        nearest.unwrap_or_else(Self::last)
    }

    /// This release with another patch version, and otherwise the same. The value is leaked, because releases
    /// are `'static`.
    pub fn with_patch(&'static self, patch: u64) -> &'static Self {
        let version = KubernetesVersion::new(1, self.version.minor, patch);
        if version == self.version { self } else { Box::leak(Box::new(Self { version, ..*self })) }
    }

    /// Whether its data are those of a release candidate.
    pub fn is_candidate(&self) -> bool {
        self.facts.is_candidate()
    }

    /// The version as tags and files have it, such as `v1.37.0`.
    pub fn tag(&self) -> String {
        format!("v{}", self.version)
    }

    /// Whether the release has a behaviour that only some releases have.
    pub fn does(&self, practice: Practice) -> bool {
        practice.span().contains(&self.version.minor)
    }

    /// Which of its certificates allow their key to encipher.
    pub fn encipherment(&self) -> Encipherment {
        if self.does(Practice::EnciphersOnlyWithRsa) { Encipherment::RsaKeys } else { Encipherment::AllKeys }
    }

    /// The tag of the etcd image for a cluster of a version.
    pub fn etcd_for(&self, kubernetes_version: &str) -> &'static str {
        let minor = kubernetes_version.parse().map_or(u64::MAX, |version: KubernetesVersion| version.minor);
        self.facts.etcd_for(minor)
    }
}

/// The version determines everything else.
impl PartialEq for Release {
    fn eq(&self, other: &Self) -> bool {
        self.version == other.version
    }
}

impl Eq for Release {}

/// The default is the newest release.
impl Default for &'static Release {
    fn default() -> Self {
        Release::newest()
    }
}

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
        check(99, Release::last().version.minor);
        assert!(!Release::newest().is_candidate());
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
        check(38, "v1.37.3", "3.7.3-0");
    }

    #[test]
    fn releases_and_their_gates_are_in_order() {
        assert!(RELEASES.is_sorted_by_key(|release| release.version.minor));
        for release in Release::all() {
            assert_eq!(release.tag(), release.facts.version());
            assert_eq!(release.feature_gates.len(), release.facts.section("gates of kubeadm").count());
            assert!(release.feature_gates.is_sorted_by_key(|gate| gate.name));
        }
    }
}
