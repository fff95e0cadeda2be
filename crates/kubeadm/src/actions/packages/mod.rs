//! Upgrades the Kubernetes packages of a node with apt or dnf.
//!
//! Corresponds to "Changing the Kubernetes package repository" and "Upgrading Linux nodes" in the Kubernetes documentation.

pub mod diversion;
pub mod error;
pub mod key_error;
mod keys;
pub mod lock;
mod manager;
mod offers;
pub mod refresh;
pub mod renewal;
mod repository;
mod source_entry;
mod sources;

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
use crate::config::release_choice::kubelet_version;
use crate::observed::packages::{self, Installed, KUBELET_PROGRAM};

/// The Kubernetes packages of this node, and the version that they get.
#[derive(Clone, Debug)]
pub struct PackageUpgrade {
    manager: PackageManager,
    version: KubernetesVersion,
    /// Whether an interrupted run may have left the package manager in the middle of an installation.
    is_resumed: bool,
}

impl PackageUpgrade {
    /// Fails unless the kubelet of this node comes from a package of apt or dnf.
    pub fn of(
        host: &dyn Observe,
        version: KubernetesVersion,
        is_resumed: bool,
    ) -> Result<Self, PackageError> {
        Ok(Self { manager: manager(host)?, version, is_resumed })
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
        self.hold(context, companions)?;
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
    fn hold(&self, context: Context<'_>, mut companions: Vec<Installed>) -> Result<(), PackageError> {
        let installed = || packages::kubernetes(context.host);
        if self.manager == PackageManager::Apt {
            companions.retain(|package| package.is_held);
            let names: Vec<String> =
                installed()?.into_iter().chain(companions).map(|package| package.name).collect();
            return self.run(context, PackageAction::Hold(&names));
        }
        // A lock of dnf names the former version.
        let locked = packages::version_locked(context.host)?;
        if !locked.is_empty() {
            self.run(context, PackageAction::Unhold(&locked))?;
            self.run(context, PackageAction::Hold(&locked))?;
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
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn older_and_incomplete_packages_are_installed_and_newer_ones_stay() {
        let check = |packages: &[(&str, &str, &str)], expected: &[&str], is_done: bool| {
            let paragraph = |(name, status, version): &(&str, &str, &str)| {
                format!("Package: {name}\nStatus: {status}\nVersion: {version}\n\n")
            };
            let mut host = FakeHost::ready();
            host.file(packages::DPKG, packages.iter().map(paragraph).collect::<String>());
            let upgrade = PackageUpgrade::of(&host, "v1.36.8".parse().unwrap(), false).unwrap();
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
    fn a_kubelet_beside_the_package_is_not_upgraded_by_it() {
        let mut host = FakeHost::ready();
        host.file(packages::DPKG, "Package: kubelet\nStatus: hold ok installed\nVersion: 1.35.12-1.1\n");
        assert!(manager(&host).is_ok());
        host.unit("kubelet", "/usr/local/bin/kubelet", "").file("/usr/local/bin/kubelet", "");
        assert!(matches!(manager(&host), Err(PackageError::NoPackage { .. })));
    }
}
