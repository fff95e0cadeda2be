//! Advice for a download whose signature cannot be verified. Even the signatures of official Kubernetes releases are
//! sometimes missing or wrong.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;
use downloads::{DownloadError, Mirrors, Refusal};

use crate::commands::Failure;

/// What is known about the release that is being downloaded.
#[derive(Clone, Copy)]
pub(super) struct Advice<'a> {
    pub version: &'a str,
    /// The newest patch release of its minor version.
    pub newest: Option<&'a str>,
    pub mirrors: &'a Mirrors,
}

impl Advice<'_> {
    /// Converts an error into a failure. If a signature is at fault, the help names another release to install.
    pub fn explain(&self, error: &DownloadError) -> Failure {
        let mut failure = Failure::of(error);
        if let DownloadError::Unproven { source, .. } = error
            && matches!(
                source,
                Refusal::Unsigned
                    | Refusal::Untagged { .. }
                    | Refusal::Content
                    | Refusal::Log(_)
                    | Refusal::Form(_)
            )
        {
            failure.diagnostic.help = Some(self.help());
        }
        failure
    }

    fn help(&self) -> String {
        let other = self.other_release().map(|other| format!("--kubernetes-version {other}"));
        let other = other.unwrap_or_else(|| "another --kubernetes-version".into());
        if !self.mirrors.is_empty() {
            return format!(
                "try without --mirror: if the mirror is the cause, tell its operator; else the signatures of this release are missing or \
                 wrong, so install another one: {other}"
            );
        }
        format!(
            "new releases are at times signed days later, or wrongly; install another one: {other}. To trust the download servers \
             without signatures: --signatures off"
        )
    }

    /// Returns the previous patch release, or else the newest one, or else the previous minor version.
    fn other_release(&self) -> Option<String> {
        let KubernetesVersion { major, minor, patch, .. } = self.version.parse().ok()?;
        if patch > 0 {
            return Some(format!("v{major}.{minor}.{}", patch - 1));
        }
        let newest = self.newest.filter(|newest| *newest != self.version).map(str::to_owned);
        let before = || {
            let supported = Release::all().iter().any(|release| release.version.minor + 1 == minor);
            supported.then(|| format!("v{major}.{}", minor - 1))
        };
        newest.or_else(before)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_without_good_signatures_has_another_one_beside_it() {
        let check = |version, newest, expected: Option<&str>| {
            let mirrors = Mirrors::default();
            let advice = Advice { version, newest, mirrors: &mirrors };
            assert_eq!(advice.other_release().as_deref(), expected, "{version}");
            let what = "kubectl".to_owned();
            let failure = advice.explain(&DownloadError::Unproven { what, source: Refusal::Unsigned });
            let help = failure.diagnostic.help.unwrap();
            assert!(
                help.contains(expected.unwrap_or("another")) && help.contains("--signatures off"),
                "{help}"
            );
        };
        check("v1.37.4", Some("v1.37.4"), Some("v1.37.3"));
        check("v1.35.0", Some("v1.35.9"), Some("v1.35.9"));
        check("v1.37.0", Some("v1.37.0"), Some("v1.36"));
        let oldest = Release::all().iter().map(|release| release.version.minor).min().unwrap();
        check(&format!("v1.{oldest}.0"), None, None);
    }

    #[test]
    fn whoever_uses_a_mirror_tries_without_it_first() {
        let mirrors = Mirrors::parse(["https://mirror.example"]).unwrap();
        let advice = Advice { version: "v1.37.4", newest: None, mirrors: &mirrors };
        let error = |source| DownloadError::Unproven { what: "kubelet".into(), source };
        let help = advice.explain(&error(Refusal::Content)).diagnostic.help.unwrap();
        assert!(help.starts_with("try without --mirror") && !help.contains("--signatures"), "{help}");
        // A wrong clock on this machine is not a fault of the release.
        let help = advice.explain(&error(Refusal::Clock("2030".into()))).diagnostic.help.unwrap();
        assert!(help.contains("clock"), "{help}");
        // Nor is a key that this Kubewright does not know.
        let help = advice.explain(&error(Refusal::UnknownKey("a log".into()))).diagnostic.help.unwrap();
        assert!(help.contains("--trusted-root") && !help.contains("--signatures"), "{help}");
    }
}
