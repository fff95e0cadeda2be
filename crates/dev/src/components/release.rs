//! The versions of the other components that go with each Kubernetes release.
//!
//! All come from the crate `upstream`, so test machines run what users get.

use std::borrow::Cow;

use upstream::{Facts, pins};

/// A Kubernetes release and the versions of all that runs with it, without the leading `v`.
#[derive(Clone, Debug)]
pub struct Release {
    pub kubernetes: Cow<'static, str>,
    pub etcd: Cow<'static, str>,
    pub coredns: &'static str,
    pub pause: &'static str,
    pub agnhost: &'static str,
}

/// A version whose minor version is unknown.
#[derive(Debug, thiserror::Error)]
#[error("{version:?} can't be built; what can are patch releases of {known}")]
pub struct UnknownRelease {
    /// The version asked for.
    pub version: String,
    /// The known minor versions.
    pub known: String,
}

impl Release {
    /// One release of each minor version, the newest first. The first may be a candidate.
    pub fn all() -> impl Iterator<Item = Self> {
        upstream::RELEASES.iter().rev().map(Self::of)
    }

    fn of(facts: &Facts) -> Self {
        Self {
            kubernetes: facts.version().trim_start_matches('v').into(),
            etcd: facts.etcd().trim_end_matches("-0").into(),
            coredns: facts.value("coredns").trim_start_matches('v'),
            pause: facts.value("pause"),
            agnhost: facts.value("agnhost"),
        }
    }

    /// The component versions for a Kubernetes version such as `v1.37.0` or `v1.38.0-rc.1`. Does not check that the
    /// version is published.
    pub fn find(version: &str) -> Result<Self, UnknownRelease> {
        let is_plain = |number: &str| number.parse::<u32>().is_ok_and(|value| value.to_string() == number);
        let release = version.strip_prefix('v').and_then(|number| {
            let (base, candidate) = number.split_once("-rc.").unwrap_or((number, "0"));
            let (minor, patch) = base.rsplit_once('.')?;
            let row = Self::all().find(|release| release.minor() == minor)?;
            (is_plain(patch) && is_plain(candidate))
                .then(|| Self { kubernetes: number.to_owned().into(), ..row })
        });
        release.ok_or_else(|| UnknownRelease {
            version: version.to_owned(),
            known: Self::all().map(|release| format!("v{}", release.minor())).collect::<Vec<_>>().join(", "),
        })
    }

    /// Whether it is a release candidate.
    pub fn is_candidate(&self) -> bool {
        self.kubernetes.contains('-')
    }

    /// Its version as tags have it: `v1.37.0`.
    pub fn tag(&self) -> String {
        format!("v{}", self.kubernetes)
    }

    /// Its minor version: `1.37`.
    pub fn minor(&self) -> &str {
        let base = self.kubernetes.split('-').next().unwrap_or_default();
        base.rsplit_once('.').map_or("", |(minor, _)| minor)
    }

    /// Whether this exact patch release is the one whose data the crate `upstream` has.
    pub fn has_row(&self) -> bool {
        Self::all().any(|release| release.kubernetes == self.kubernetes)
    }

    /// Replaces `{kubernetes}`, `{etcd}` and so on with the versions.
    pub fn expand(&self, template: &str) -> String {
        let places = [
            ("{kubernetes}", &*self.kubernetes),
            ("{kubernetes_minor}", self.minor().split_once('.').map_or("", |(_, minor)| minor)),
            ("{etcd}", &self.etcd),
            ("{coredns}", self.coredns),
            ("{pause}", self.pause),
            ("{agnhost}", self.agnhost),
            ("{containerd}", pins::version("containerd")),
            ("{runc}", pins::version("runc")),
            ("{cni_plugins}", pins::version("cni-plugins")),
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
            assert_eq!((release.tag().as_str(), &*release.etcd), (version, expected));
        };
        check("v1.36.3", "3.6.8");
        check("v1.36.12", "3.6.8");
        check("v1.34.0", "3.6.5");
        check("v1.38.0-rc.1", "3.7.3");
    }

    #[test]
    fn what_is_no_release_of_a_row_is_refused_with_the_minor_versions_that_have_one() {
        for version in
            ["v1.33.1", "v1.37.01", "v1.37.0-rc.x", "v1.37", "v1.37.", "v1.37.+1", "1.37.0", "", "v"]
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
