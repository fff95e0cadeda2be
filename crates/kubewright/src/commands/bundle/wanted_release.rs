//! Parses `--kubernetes-version` for the commands that download or compile a release.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;

use super::usage;
use crate::commands::Failure;

/// A patch release, or the newest one of a minor version.
#[derive(Debug, PartialEq, Eq)]
pub struct WantedRelease {
    /// The minor version, such as `1.37`.
    pub minor: String,
    /// The patch release, such as `v1.37.2`, or `None` for the newest.
    pub patch: Option<String>,
}

impl WantedRelease {
    /// Parses `v1.37.2`, `v1.37`, or kubeadm's `stable-1.37`. An empty string means the newest minor version.
    pub fn parse(named: &str) -> Result<Self, Failure> {
        let newest = &Release::newest().version;
        if named.is_empty() {
            return Ok(Self { minor: format!("{}.{}", newest.major, newest.minor), patch: None });
        }
        let text = named.trim_start_matches("stable-").trim_start_matches('v');
        let is_minor = text.split('.').count() == 2;
        let complete = if is_minor { format!("{text}.0") } else { text.to_owned() };
        let version: KubernetesVersion = complete.parse().map_err(|_| {
            usage(format!(
                "{named:?} is not a Kubernetes version such as v{newest} or v{}.{}",
                newest.major, newest.minor
            ))
        })?;
        let minor = |version: &KubernetesVersion| format!("{}.{}", version.major, version.minor);
        let supported: Vec<_> = Release::all().iter().map(|release| minor(&release.version)).collect();
        let minor = minor(&version);
        if !supported.contains(&minor) {
            let supported = supported.join(", ");
            return Err(usage(format!(
                "Kubernetes {named} is not supported; supported versions are {supported}"
            )));
        }
        Ok(Self { minor, patch: (!is_minor).then(|| format!("v{text}")) })
    }
}

/// The tag of the named release, or of the newest one if `named` is empty.
pub fn named_version(named: &str) -> String {
    match named {
        "" => format!("v{}", Release::newest().version),
        named => format!("v{}", named.trim_start_matches('v')),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_can_be_named_with_or_without_its_v() {
        assert_eq!(["v1.36.3", "1.36.3"].map(named_version), ["v1.36.3"; 2]);
    }

    #[test]
    fn a_minor_version_means_its_newest_patch_release() {
        let check = |named, minor: &str, patch: Option<&str>| {
            let expected = WantedRelease { minor: minor.into(), patch: patch.map(str::to_owned) };
            assert_eq!(WantedRelease::parse(named).unwrap(), expected, "{named}");
        };
        check("v1.36.8", "1.36", Some("v1.36.8"));
        check("1.36.8", "1.36", Some("v1.36.8"));
        check("v1.37.0-rc.1", "1.37", Some("v1.37.0-rc.1"));
        check("", "1.38", None);
        for minor in ["v1.36", "1.36", "stable-1.36"] {
            check(minor, "1.36", None);
        }
    }

    #[test]
    fn what_is_not_supported_is_refused() {
        for named in ["v1.20.1", "v1.99", "v1", "latest", "stable", "v1.x"] {
            let refused = format!("{:?}", WantedRelease::parse(named).unwrap_err());
            assert!(refused.contains("1.38"), "{named}: {refused}");
        }
    }
}
