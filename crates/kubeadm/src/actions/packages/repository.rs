//! Finds the package repository of a Kubernetes version. The package manager says which source offers the kubelet, and reads
//! the repository of another minor version through a copy of its sources.

use cluster::api::version::KubernetesVersion;
use host::packages::{PackageAction, PackageManager};
use host::{HostError, KeepTop};

use super::error::PackageError;
use super::lock;
use super::sources::Sources;
use crate::Context;
use crate::observed::packages::kubernetes_version;

/// The directory in the state directory that has the copy of the sources while a command uses it.
const COPY: &str = "package-sources";

/// Which index of packages is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Index {
    /// The one that the host has.
    Known,
    Refreshed,
}

/// A repository that offers a wanted version.
pub(super) struct Repository {
    manager: PackageManager,
    /// The host's sources, changed so that they name this repository.
    sources: Sources,
    /// The repository as the package manager names it.
    name: String,
    pub version: KubernetesVersion,
}

/// A version of the kubelet in a repository.
#[derive(Debug, PartialEq)]
struct Offer {
    version: KubernetesVersion,
    repository: String,
}

impl Repository {
    /// Finds the repository with the `exact` version such as `1.37.2`, or else with the newest release of the minor version.
    pub fn find(
        context: Context<'_>,
        manager: PackageManager,
        (minor, exact): (u64, Option<&str>),
        index: Index,
    ) -> Result<Self, PackageError> {
        let is_wanted = |offer: &&Offer| match exact {
            Some(exact) => offer.version.to_string() == exact,
            None => offer.version.minor == minor && !offer.version.to_string().contains('-'),
        };
        let mut sources = Sources::load(context.host, manager)?;
        let (mut offers, mut failure) = read_offers(context, manager, &sources, index)?;
        if offers.iter().all(|offer| offer.version.minor != minor)
            && let Some(present) = newest(offers.iter())
            && sources.switch(&present.repository, present.version.minor, minor)
        {
            (offers, failure) = read_offers(context, manager, &sources, index)?;
        }
        if let Some(Offer { version, repository }) = newest(offers.iter().filter(is_wanted)) {
            return Ok(Self { manager, sources, name: repository.clone(), version: version.clone() });
        }
        let found = match newest(offers.iter().filter(|offer| offer.version.minor == minor)) {
            Some(offer) => format!("the newest of that minor version is v{}", offer.version),
            None => "none of that minor version was found".into(),
        };
        let wanted = exact.map_or_else(|| format!("v1.{minor}"), |exact| format!("v{exact}"));
        Err(PackageError::NotOffered { wanted, found, source: failure })
    }

    /// Runs the package manager with this repository among its sources.
    pub fn run(&self, context: Context<'_>, action: &PackageAction<'_>) -> Result<String, PackageError> {
        run_with(context, self.manager, &self.sources, action).map_err(PackageError::Manager)
    }

    /// Makes this repository a source of the host.
    pub fn switch(&self, context: Context<'_>) -> Result<(), PackageError> {
        Ok(self.sources.save(context)?)
    }

    /// Excludes the Kubernetes packages of this repository from dnf's upgrades.
    pub fn exclude(mut self, context: Context<'_>) -> Result<(), PackageError> {
        self.sources.exclude(&self.name);
        self.switch(context)
    }
}

fn newest<'o>(offers: impl Iterator<Item = &'o Offer>) -> Option<&'o Offer> {
    offers.max_by(|one, other| one.version.precedence(&other.version))
}

/// Also returns why the index could not be refreshed. That matters only if the wanted version is missing, because the source
/// that has failed may be an unrelated one.
fn read_offers(
    context: Context<'_>,
    manager: PackageManager,
    sources: &Sources,
    index: Index,
) -> Result<(Vec<Offer>, Option<HostError>), PackageError> {
    let run = |action| run_with(context, manager, sources, &action);
    let failure = match (index == Index::Refreshed).then(|| run(PackageAction::RefreshAll)) {
        Some(Err(failure @ HostError::Failed { .. })) => Some(failure),
        other => other.transpose().map(|_| None).map_err(PackageError::Manager)?,
    };
    match (run(PackageAction::ListKubelets), failure) {
        (Ok(listed), failure) => Ok((listed.lines().filter_map(parse_offer).collect(), failure)),
        // dnf lists nothing while one of its repositories is unreachable.
        (Err(_), Some(failure)) => Ok((Vec::new(), Some(failure))),
        (Err(error), None) => Err(PackageError::Manager(error)),
    }
}

/// Both package managers print `kubelet | VERSION | REPOSITORY`.
fn parse_offer(line: &str) -> Option<Offer> {
    let ["kubelet", version, repository] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
        return None;
    };
    let version = kubernetes_version(version).filter(|_| !repository.ends_with(" Sources"))?;
    Some(Offer { version, repository: repository.into() })
}

fn run_with(
    context: Context<'_>,
    manager: PackageManager,
    sources: &Sources,
    action: &PackageAction<'_>,
) -> Result<String, HostError> {
    // Runs that only download hold no host lock, so each has its own copy.
    let directory = context.state_directory.join(format!("{COPY}-{}", std::process::id()));
    let printed = sources
        .copy_to(context.host, &directory)
        .and_then(|()| lock::run(context, manager, PackageAction::WithSources(&directory, action)));
    context.host.remove_tree(&directory, KeepTop::Remove).and(printed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offers_are_read_from_both_package_managers() {
        let check = |line: &str, expected: Option<(&str, &str)>| {
            let expected = expected
                .map(|(version, name)| Offer { version: version.parse().unwrap(), repository: name.into() });
            assert_eq!(parse_offer(line), expected, "{line}");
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
