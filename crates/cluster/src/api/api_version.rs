//! The versions of the configuration API, and which kubeadm releases read them.
//!
//! Corresponds to `validateSupportedVersion` of upstream `cmd/kubeadm/app/util/config/common.go`.

use crate::release::Release;

/// A version of `kubeadm.k8s.io` whose fields this program knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApiVersion {
    /// Introduced in 1.13.
    V1Beta1,
    /// Introduced in 1.15.
    V1Beta2,
    /// Introduced in 1.22.
    V1Beta3,
    /// Introduced in 1.31. This is the version that the program writes.
    V1Beta4,
    /// Experimental.
    V1,
}

/// How a kubeadm release supports an API version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// Fully supported.
    Read,
    /// Read, with a warning that a later release will drop it.
    Deprecated,
    /// Read only if experimental APIs are allowed.
    Experimental,
    /// No longer read. Holds the minor version of the last release that read it.
    Old(u64),
    /// The release does not know this version.
    Unknown,
}

/// The versions before `v1beta4`, each with the minor version of the last release that reads it.
const LAST_READERS: [(&str, u64); 6] =
    [("v1alpha1", 11), ("v1alpha2", 12), ("v1alpha3", 14), ("v1beta1", 15), ("v1beta2", 22), ("v1beta3", 36)];
/// The first release that has the experimental version `v1`.
const FIRST_EXPERIMENTAL: u64 = 37;

impl ApiVersion {
    /// The name without the group, such as `v1beta4`.
    pub fn name(self) -> &'static str {
        match self {
            Self::V1Beta1 => "v1beta1",
            Self::V1Beta2 => "v1beta2",
            Self::V1Beta3 => "v1beta3",
            Self::V1Beta4 => "v1beta4",
            Self::V1 => "v1",
        }
    }

    /// Parses a name such as `v1beta4`.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::V1Beta1, Self::V1Beta2, Self::V1Beta3, Self::V1Beta4, Self::V1];
        all.into_iter().find(|version| version.name() == text)
    }
}

impl Support {
    /// How a release supports the API version with this name.
    pub fn of(version: &str, release: &Release) -> Self {
        let minor = release.version.minor;
        match LAST_READERS.iter().find(|(name, _)| *name == version) {
            Some((_, last)) if minor > *last => Self::Old(*last),
            Some(_) => Self::Deprecated,
            None if version == "v1beta4" => Self::Read,
            None if version == "v1" && minor >= FIRST_EXPERIMENTAL => Self::Experimental,
            None => Self::Unknown,
        }
    }
}

/// A message that lists the API versions of the newest release, and the last kubeadm that reads each older one.
pub(super) fn known_versions() -> String {
    let old: Vec<String> =
        LAST_READERS.iter().map(|(name, last)| format!("{name} (kubeadm v1.{last})")).collect();
    format!(
        "supported versions of kubeadm.k8s.io: v1beta4, and v1 with --allow-experimental-api; older versions, with \
         the last kubeadm that reads them: {}",
        old.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_release_reads_its_own_versions() {
        let check = |minor, version, expected| {
            assert_eq!(Support::of(version, Release::nearest(minor)), expected, "{minor} {version}");
        };
        check(36, "v1beta3", Support::Deprecated);
        check(37, "v1beta3", Support::Old(36));
        check(34, "v1beta2", Support::Old(22));
        check(37, "v1", Support::Experimental);
        check(36, "v1", Support::Unknown);
        check(34, "v1beta4", Support::Read);
        check(37, "v9", Support::Unknown);
    }
}
