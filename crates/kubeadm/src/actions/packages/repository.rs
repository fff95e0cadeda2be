//! Finds the package repository of a Kubernetes version. The package manager says which source offers the kubelet, and reads
//! the repository of another minor version through a copy of its sources.

use cluster::api::version::KubernetesVersion;
use host::HostError;
use host::packages::{PackageAction, PackageManager};

use super::error::PackageError;
use super::manager::{Manager, failure_of};
use super::offers::{self, Offer, newest};
use super::refresh::{KeyRenewal, RefreshError, recover};
use super::renewal::{renew_for_rpm, warn};
use super::sources::Sources;
use crate::observed::packages::{self, CRICTL, Installed, kubernetes_version};

/// Which index of packages is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Index {
    /// The one that the host has.
    Known,
    Refreshed(KeyRenewal),
}

/// A repository that offers a wanted version.
pub(super) struct Repository<'a> {
    manager: Manager<'a>,
    /// The host's sources, changed so that they name this repository.
    sources: Sources,
    /// The repository as the package manager names it.
    name: String,
    pub version: KubernetesVersion,
}

impl<'a> Repository<'a> {
    /// Finds the repository with the `exact` version such as `1.37.2`, or else with the newest release of the minor version.
    pub fn find(
        manager: Manager<'a>,
        (minor, exact): (u64, Option<&str>),
        index: Index,
    ) -> Result<Self, PackageError> {
        let is_wanted = |offer: &&Offer| match exact {
            Some(exact) => offer.version.to_string() == exact,
            None => offer.version.minor == minor && !offer.version.to_string().contains('-'),
        };
        let mut sources = Sources::load(manager.context.host, manager.kind)?;
        let (mut offers, mut failure) = read_offers(manager, &mut sources, index)?;
        let present = match newest(offers.iter()) {
            Some(offer) => Some((offer.repository.clone(), offer.version.minor)),
            // A repository whose key has expired may have no index on this host.
            None => sources
                .of_kubernetes()
                .iter()
                .filter(|it| it.switched_off.is_none())
                .find_map(|entry| Some((entry.name(manager.kind), entry.minor()?))),
        };
        if offers.iter().all(|offer| offer.version.minor != minor)
            && let Some((repository, present_minor)) = present
            && sources.switch(&repository, present_minor, minor)
        {
            (offers, failure) = read_offers(manager, &mut sources, index)?;
        }
        let found = newest(offers.iter().filter(is_wanted));
        if found.is_none() && index != Index::Known {
            manager.context.require_working_proxy()?;
        }
        let failure = match failure {
            Some(RefreshError::Key(error)) if error.is_of_kubernetes() => {
                if found.is_none() || error.is_other_key() {
                    return Err(RefreshError::Key(error).into());
                }
                // The index from before the expiry has the version, and the digests of its packages.
                warn(manager.context, &error);
                None
            }
            other => other,
        };
        match found {
            Some(Offer { version, repository, .. }) => {
                Ok(Self { manager, sources, name: repository.clone(), version: version.clone() })
            }
            None => {
                let wanted = exact.map_or_else(|| format!("v1.{minor}"), |exact| format!("v{exact}"));
                Err(not_offered(manager, &sources, &offers, (minor, wanted), failure)?)
            }
        }
    }

    /// The packages that follow the kubelet, each with its newest version in this repository, if the host has an older one.
    pub fn companions(&self, installed: &[Installed]) -> Result<Vec<String>, PackageError> {
        if installed.is_empty() {
            return Ok(Vec::new());
        }
        let names: Vec<String> = installed.iter().map(|package| package.name.clone()).collect();
        let offers = offers::of(self.manager, &self.sources, &names).map_err(PackageError::Manager)?;
        // A mirror may have all minor versions at one address, and crictl is released for each of them.
        let fits = |offer: &&Offer| {
            offer.repository == self.name
                && offer.version.pre_release.is_empty()
                && (offer.package != CRICTL || offer.version.minor <= self.version.minor)
        };
        let due = |package: &Installed| {
            let offered =
                &newest(offers.iter().filter(fits).filter(|it| it.package == package.name))?.version;
            let own = kubernetes_version(&package.version)?;
            (own.is_older_than(offered) || (!package.is_complete && own == *offered))
                .then(|| self.manager.kind.with_version(&package.name, &offered.to_string()))
        };
        Ok(installed.iter().filter_map(due).collect())
    }

    /// Downloads packages into the package manager's cache. dnf verifies each package with a key, so that is checked first.
    pub async fn download(&self, names: &[String]) -> Result<(), PackageError> {
        let Manager { context, kind, .. } = self.manager;
        let entry = self.sources.enabled().into_iter().find(|entry| entry.is_named(kind, &self.name));
        let expired = match entry.filter(|_| kind == PackageManager::Dnf) {
            Some(entry) => renew_for_rpm(self.manager, &entry).await?,
            None => None,
        };
        let downloaded = self.manager.run_with(&self.sources, PackageAction::Download(names));
        if downloaded.is_err() {
            context.require_working_proxy()?;
        }
        match (downloaded, expired) {
            (Err(failure @ HostError::Failed { .. }), Some(mut expired)) => {
                expired.source = Some(failure);
                Err(RefreshError::Key(expired).into())
            }
            (downloaded, expired) => {
                expired.iter().for_each(|expired| warn(context, expired));
                downloaded.map(drop).map_err(PackageError::Manager)
            }
        }
    }

    /// Makes this repository a source of the host.
    pub fn switch(&self) -> Result<(), PackageError> {
        Ok(self.sources.save(self.manager.context)?)
    }

    /// Excludes the Kubernetes packages of this repository from dnf's upgrades.
    pub fn exclude(mut self) -> Result<(), PackageError> {
        self.sources.exclude(&self.name);
        self.switch()
    }
}

/// Also returns why the index could not be refreshed. That matters only if the wanted version is missing, because the source
/// that has failed may be an unrelated one.
fn read_offers(
    manager: Manager<'_>,
    sources: &mut Sources,
    index: Index,
) -> Result<(Vec<Offer>, Option<RefreshError>), PackageError> {
    let mut failure = None;
    if let Index::Refreshed(renewal) = index
        && let Some(first) =
            failure_of(manager.run_with(sources, PackageAction::RefreshAll)).map_err(PackageError::Manager)?
    {
        // The former index shows which source is that of Kubernetes. The list is read again below, with its error.
        let _ = offers::of_kubelet(manager, sources);
        failure = match recover(manager, sources, first, renewal) {
            Err(RefreshError::Host(error)) if !matches!(error, HostError::Failed { .. }) => {
                return Err(error.into());
            }
            other => other.err(),
        };
    }
    match (offers::of_kubelet(manager, sources), failure) {
        (Ok(offers), failure) => Ok((offers, failure)),
        // dnf lists nothing while one of its repositories is unreachable.
        (Err(_), Some(failure)) => Ok((Vec::new(), Some(failure))),
        (Err(error), None) => Err(PackageError::Manager(error)),
    }
}

/// Says why no source has the wanted version of the kubelet.
fn not_offered(
    manager: Manager<'_>,
    sources: &Sources,
    offers: &[Offer],
    (minor, wanted): (u64, String),
    source: Option<RefreshError>,
) -> Result<PackageError, HostError> {
    let (enabled, disabled): (Vec<_>, Vec<_>) =
        sources.of_kubernetes().into_iter().partition(|entry| entry.switched_off.is_none());
    if enabled.is_empty() && offers.is_empty() {
        if let Some((entry, remedy)) =
            disabled.iter().rev().find_map(|it| Some((it, it.switched_off.clone()?)))
        {
            return Ok(PackageError::SourceDisabled { file: entry.file.clone(), remedy });
        }
        // A source that cannot be read may have the kubelet.
        if source.is_none() || sources.enabled().is_empty() {
            let installed = packages::kubernetes(manager.context.host)?;
            let kubelet = installed.iter().find(|package| package.name == "kubelet");
            let own = kubelet.and_then(|package| kubernetes_version(&package.version));
            let version = own.map_or(wanted, |version| format!("v{version}"));
            return Ok(PackageError::NoSource { program: manager.kind.program(), version });
        }
    }
    let addresses: Vec<&str> = enabled.iter().map(|entry| entry.address.as_str()).collect();
    let place = if addresses.is_empty() { "its sources".into() } else { addresses.join(" and ") };
    let found = match (newest(offers.iter().filter(|it| it.version.minor == minor)), newest(offers.iter())) {
        (Some(offer), _) => format!("the newest of that minor version is v{}", offer.version),
        (None, Some(offer)) => format!("the newest at {place} is v{}", offer.version),
        (None, None) => format!("no kubelet was found at {place}"),
    };
    Ok(PackageError::NotOffered { wanted, found, source })
}
