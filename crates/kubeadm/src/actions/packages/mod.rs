//! Upgrades the Kubernetes packages of a node with apt or dnf.
//!
//! Corresponds to "Changing the Kubernetes package repository" and "Upgrading Linux nodes" in the Kubernetes documentation.

pub mod diversion;
pub mod error;
pub mod key_error;
mod key_search;
mod keys;
pub mod lock;
mod manager;
mod offers;
pub mod refresh;
pub mod renewal;
mod repository;
mod source_entry;
mod sources;

use std::collections::BTreeSet;
use std::path::Path;

use cluster::api::version::KubernetesVersion;
use host::Observe;
use host::packages::{PackageAction, PackageManager};

use self::error::PackageError;
use self::manager::Manager;
use self::refresh::KeyRenewal;
use self::repository::{Index, Repository};
use crate::Context;
use crate::actions::bundled::doing;
use crate::actions::host::change::{HOLD, HostChange, INSTALL};
use crate::config::release_choice::kubelet_version;
use crate::observed::packages::{self, Installed, KUBELET_PROGRAM};
use crate::plan::Touch;

/// The Kubernetes packages of this node, and the version that they get.
#[derive(Clone, Debug)]
pub struct PackageUpgrade {
    manager: PackageManager,
    version: KubernetesVersion,
    /// Whether an interrupted run may have left the package manager in the middle of an installation.
    is_resumed: bool,
    /// The packages whose holds the installation releases, and that are held again afterwards.
    held: BTreeSet<String>,
}

impl PackageUpgrade {
    /// Fails unless the kubelet of this node comes from a package of apt or dnf. `earlier` is what interrupted runs have touched.
    pub fn of(
        host: &dyn Observe,
        version: KubernetesVersion,
        earlier: &[Touch],
    ) -> Result<Self, PackageError> {
        let manager = manager(host)?;
        let mut held: BTreeSet<String> = match manager {
            PackageManager::Apt => {
                packages::companions(host)?.into_iter().filter(|it| it.is_held).map(|it| it.name).collect()
            }
            _ => packages::version_locked(host)?.into_iter().collect(),
        };
        held.extend(earlier.iter().filter(|touch| touch.verb == HOLD).map(|touch| touch.target.clone()));
        Ok(Self { manager, version, is_resumed: earlier.iter().any(|touch| touch.verb == INSTALL), held })
    }

    /// Whether an interrupted run has begun to install the packages.
    pub fn is_resumed(&self) -> bool {
        self.is_resumed
    }

    /// The changes that install the packages. The holds are recorded first, because a run may be killed while they are released.
    pub(crate) fn changes(&self) -> impl Iterator<Item = HostChange> {
        let holds = self.held.iter().cloned().map(HostChange::RecordHold);
        holds.chain([HostChange::InstallPackages(self.clone())])
    }

    /// The version that the packages get.
    pub fn version(&self) -> &KubernetesVersion {
        &self.version
    }

    /// Whether the packages have the version, are held, and provide the programs that run.
    pub fn is_done(&self, host: &dyn Observe) -> Result<bool, PackageError> {
        let is_done = |package: &Installed| package.is_held && !self.is_due(package);
        Ok(packages::kubernetes(host)?.iter().all(is_done) && packages::diverted(host)?.is_empty())
    }

    /// Downloads the packages and their dependencies into the package manager's cache. The host's sources stay as they are,
    /// but an expired key of the repository is renewed.
    pub async fn download(&self, context: Context<'_>) -> Result<(), PackageError> {
        let is_incomplete = packages::kubernetes(context.host)?.iter().any(|it| !it.is_complete);
        if self.is_resumed || is_incomplete {
            self.run(context, PackageAction::Complete)?;
        }
        let mut names = self.due(context.host)?;
        if names.is_empty() {
            return if packages::diverted(context.host)?.is_empty() {
                self.check_kubelet(context.host)
            } else {
                Ok(())
            };
        }
        context.tell(doing(&format!("download {}", names.join(", "))));
        let repository = self.repository(context, Index::Refreshed(KeyRenewal::Lasting))?;
        names.extend(repository.companions(&packages::companions(context.host)?)?);
        repository.download(&names).await
    }

    /// Switches the host to the repository of the version, installs the packages, and holds them. The network plugins and
    /// crictl follow in the same transaction, and stay held or not as they were.
    pub fn install(&self, context: Context<'_>) -> Result<(), PackageError> {
        let host = context.host;
        let (mut names, companions) = (self.due(host)?, packages::companions(host)?);
        if !names.is_empty() || companions.iter().any(|package| !package.is_complete) {
            // The index from the download is enough, so a repository that has gone down since then stops nothing.
            let known = self.repository(context, Index::Known);
            let repository =
                known.or_else(|_| self.repository(context, Index::Refreshed(KeyRenewal::Lasting)))?;
            names.extend(repository.companions(&companions)?);
            repository.switch()?;
            context.tell(doing(&format!("install {}", names.join(", "))));
            self.run(context, PackageAction::Replace(&names))?;
        }
        diversion::remove_all(context)?;
        self.hold(context)?;
        self.check_kubelet(host)
    }

    /// Fails if the program is older than its package says, as it is after somebody has overwritten it.
    fn check_kubelet(&self, host: &dyn Observe) -> Result<(), PackageError> {
        match kubelet_version(host) {
            Some(found) if !found.is_older_than(&self.version) => Ok(()),
            _ => Err(PackageError::OtherKubelet { version: self.version.clone() }),
        }
    }

    /// Keeps system upgrades away from the packages. apt releases the hold of each package that it replaces.
    fn hold(&self, context: Context<'_>) -> Result<(), PackageError> {
        let installed = || packages::kubernetes(context.host);
        let held = Vec::from_iter(self.held.iter().cloned());
        if self.manager == PackageManager::Apt {
            let names: Vec<String> =
                installed()?.into_iter().map(|package| package.name).chain(held).collect();
            return self.run(context, PackageAction::Hold(&names));
        }
        // A lock of dnf names the former version.
        let locked = packages::version_locked(context.host)?;
        if !locked.is_empty() {
            self.run(context, PackageAction::Unhold(&locked))?;
        }
        if !held.is_empty() {
            self.run(context, PackageAction::Hold(&held))?;
        }
        if installed()?.iter().all(|package| package.is_held) {
            return Ok(());
        }
        self.repository(context, Index::Known)?.exclude()
    }

    fn repository<'a>(&self, context: Context<'a>, index: Index) -> Result<Repository<'a>, PackageError> {
        let (minor, wanted) = (self.version.minor, self.version.to_string());
        Repository::find(Manager::new(context, self.manager), (minor, Some(&wanted)), index)
    }

    /// The packages to install, each with the version. A package that is newer stays.
    fn due(&self, host: &dyn Observe) -> Result<Vec<String>, PackageError> {
        let version = self.version.to_string().replace('-', "~");
        let due = packages::kubernetes(host)?.into_iter().filter(|package| self.is_due(package));
        Ok(due.map(|package| self.manager.with_version(&package.name, &version)).collect())
    }

    fn is_due(&self, package: &Installed) -> bool {
        let found = packages::kubernetes_version(&package.version);
        !package.is_complete || found.is_none_or(|found| found.is_older_than(&self.version))
    }

    fn run(&self, context: Context<'_>, action: PackageAction<'_>) -> Result<(), PackageError> {
        lock::run(context, self.manager, action).map(drop).map_err(PackageError::Manager)
    }
}

/// The newest patch release of a minor version that this node's repository offers. Refreshes the index of packages,
/// and changes nothing else.
pub fn newest_offered(context: Context<'_>, minor: u64) -> Result<KubernetesVersion, PackageError> {
    let manager = Manager::new(context, manager(context.host)?);
    Ok(Repository::find(manager, (minor, None), Index::Refreshed(KeyRenewal::Trial))?.version)
}

/// The package manager that has installed the kubelet which the node runs.
fn manager(host: &dyn Observe) -> Result<PackageManager, PackageError> {
    match packages::kubelet_manager(host)? {
        Some(manager @ (PackageManager::Apt | PackageManager::Dnf)) => Ok(manager),
        Some(other) => Err(PackageError::OtherManager { program: other.program() }),
        None => Err(PackageError::NoPackage { program: Path::new(KUBELET_PROGRAM) }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actions::act::Act;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn older_and_incomplete_packages_are_installed_and_newer_ones_stay() {
        let check = |packages: &[(&str, &str, &str)], expected: &[&str], is_done: bool| {
            let paragraph = |(name, status, version): &(&str, &str, &str)| {
                format!("Package: {name}\nStatus: {status}\nVersion: {version}\n\n")
            };
            let mut host = FakeHost::ready();
            host.file(packages::DPKG, packages.iter().map(paragraph).collect::<String>());
            let upgrade = PackageUpgrade::of(&host, "v1.36.8".parse().unwrap(), &[]).unwrap();
            assert_eq!(upgrade.due(&host).unwrap(), expected);
            assert_eq!(upgrade.is_done(&host).unwrap(), is_done, "{packages:?}");
        };
        let held = "hold ok installed";
        check(
            &[("kubelet", held, "1.35.12-1.1"), ("kubeadm", held, "1.37.0-1.1")],
            &["kubelet=1.36.8-*"],
            false,
        );
        check(&[("kubelet", "install reinstreq half-installed", "1.36.8-1.1")], &["kubelet=1.36.8-*"], false);
        check(&[("kubelet", "install ok installed", "1.36.8-1.1")], &[], false);
        check(&[("kubelet", held, "1.36.8-1.1")], &[], true);
    }

    #[test]
    fn a_resumed_upgrade_knows_the_holds_that_dpkg_has_released() {
        let upgrade = |status: &str, earlier: &[Touch]| {
            let paragraph =
                |name, status| format!("Package: {name}\nStatus: {status} ok installed\nVersion: 1\n\n");
            let packages = [("kubelet", status), ("cri-tools", status), ("kubernetes-cni", "install")];
            let mut host = FakeHost::ready();
            host.file(packages::DPKG, packages.map(|(name, status)| paragraph(name, status)).concat());
            PackageUpgrade::of(&host, "v1.36.8".parse().unwrap(), earlier).unwrap()
        };
        let recorded: Vec<Touch> =
            upgrade("hold", &[]).changes().filter_map(|change| change.touch()).collect();
        let resumed = upgrade("install", &recorded);
        assert!(resumed.is_resumed());
        assert_eq!(Vec::from_iter(resumed.held), ["cri-tools"]);
    }

    #[test]
    fn a_kubelet_beside_the_package_is_not_upgraded_by_it() {
        let mut host = FakeHost::ready();
        host.file(packages::DPKG, "Package: kubelet\nStatus: hold ok installed\nVersion: 1.35.12-1.1\n");
        assert!(manager(&host).is_ok());
        host.unit("kubelet", "/usr/local/bin/kubelet", "").file("/usr/local/bin/kubelet", "");
        assert!(matches!(manager(&host), Err(PackageError::NoPackage { .. })));
    }
}
