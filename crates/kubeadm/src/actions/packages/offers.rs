//! The versions of packages that the index offers.

use cluster::api::version::KubernetesVersion;
use host::HostError;
use host::packages::PackageAction;

use super::manager::Manager;
use super::sources::Sources;
use crate::observed::packages::kubernetes_version;

/// A version of a package in a repository.
#[derive(Debug, PartialEq)]
pub(super) struct Offer {
    pub package: String,
    pub version: KubernetesVersion,
    /// The repository as the package manager names it.
    pub repository: String,
}

/// Lists the versions of these packages.
pub(super) fn of(manager: Manager<'_>, sources: &Sources, names: &[String]) -> Result<Vec<Offer>, HostError> {
    let listed = manager.run_with(sources, PackageAction::ListVersions(names))?;
    Ok(listed.lines().filter_map(parse).filter(|offer| names.contains(&offer.package)).collect())
}

/// Lists the versions of the kubelet, and marks the sources that have one.
pub(super) fn of_kubelet(manager: Manager<'_>, sources: &mut Sources) -> Result<Vec<Offer>, HostError> {
    let offers = of(manager, sources, &["kubelet".into()])?;
    offers.iter().for_each(|offer| sources.mark_as_kubernetes(&offer.repository));
    Ok(offers)
}

pub(super) fn newest<'o>(offers: impl Iterator<Item = &'o Offer>) -> Option<&'o Offer> {
    offers.max_by(|one, other| one.version.precedence(&other.version))
}

/// Both package managers print `NAME | VERSION | REPOSITORY`.
fn parse(line: &str) -> Option<Offer> {
    let [package, version, repository] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
        return None;
    };
    let version = kubernetes_version(version).filter(|_| !repository.ends_with(" Sources"))?;
    Some(Offer { package: package.into(), version, repository: repository.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offers_are_read_from_both_package_managers() {
        let check = |line: &str, expected: Option<(&str, &str)>| {
            let expected = expected.map(|(version, name)| Offer {
                package: "kubelet".into(),
                version: version.parse().unwrap(),
                repository: name.into(),
            });
            assert_eq!(parse(line), expected, "{line}");
        };
        check(
            "   kubelet | 1.36.8-1.1 | https://m/v1.36/deb  Packages",
            Some(("v1.36.8", "https://m/v1.36/deb  Packages")),
        );
        check("kubelet | 1.38.0~rc.0 | kubernetes", Some(("v1.38.0-rc.0", "kubernetes")));
        check("   kubelet | 1.36.8-1.1 | https://m/v1.36/deb  Sources", None);
        check("N: Unable to locate package kubelet", None);
    }
}
