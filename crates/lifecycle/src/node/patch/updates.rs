//! The updates that a distribution has for this host, and which of them must wait.

use std::path::Path;

use host::action::Action;
use host::packages::{PackageAction, PackageManager};
use host::{Host, HostError};
use serde::{Deserialize, Serialize};

use super::PatchError;
use crate::node::packages::KUBERNETES;

/// They come with Kubernetes, and are upgraded with it.
const WITH_KUBERNETES: [&str; 2] = ["kubernetes-cni", "cri-tools"];
const RUNTIMES: [&str; 9] = [
    "containerd",
    "containerd.io",
    "runc",
    "crun",
    "cri-o",
    "cri-dockerd",
    "docker.io",
    "docker-ce",
    "moby-engine",
];
const KERNELS: [&str; 2] = ["linux-image-", "kernel-core"];
/// Packages of the Debian family create this file.
const REBOOT_REQUIRED: &str = "/run/reboot-required";

/// A package with a newer version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    pub name: String,
    /// `None` if apt installs it for another one. dnf does not say.
    pub from: Option<String>,
    pub to: String,
}

/// What a patch installs, and what it leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Updates {
    pub chosen: Vec<Update>,
    /// Kubernetes, the runtime, what the administrator holds, and what would remove a package.
    pub held: Vec<Update>,
}

impl Updates {
    /// Refreshes the index of packages, and reads it.
    pub(super) fn find(host: &dyn Host, with_runtime: bool) -> Result<Self, PatchError> {
        let manager = manager(host)?;
        for path in manager.locks().iter().map(Path::new) {
            if let Some(process) = host.lock_holder(path)? {
                let name = host.read(Path::new(&format!("/proc/{process}/comm")))?.unwrap_or_default();
                let holder = format!("{} (process {process})", String::from_utf8_lossy(&name).trim());
                return Err(PatchError::PackagesLocked { path: path.into(), holder });
            }
        }
        host.act(Action::Packages(manager, PackageAction::Refresh))?;
        let list = |with_held| {
            let listed =
                host.act_and_read(Action::Packages(manager, PackageAction::ListUpdates { with_held }))?;
            Ok::<_, HostError>(listed.lines().filter_map(|line| parse(manager, line)).collect::<Vec<_>>())
        };
        Ok(Self::choose(list(false)?, list(true)?, with_runtime))
    }

    fn choose(mut chosen: Vec<Update>, mut held: Vec<Update>, with_runtime: bool) -> Self {
        let stays = |name: &str| {
            KUBERNETES.contains(&name)
                || WITH_KUBERNETES.contains(&name)
                || (!with_runtime && RUNTIMES.contains(&name))
        };
        chosen.retain(|update| !stays(&update.name));
        held.retain(|update| !chosen.contains(update));
        Self { chosen, held }
    }

    pub fn has_kernel(&self) -> bool {
        self.chosen.iter().any(|update| KERNELS.iter().any(|kernel| update.name.starts_with(kernel)))
    }

    /// Also completes what an earlier run has left half installed.
    pub(super) fn install(&self, host: &dyn Host) -> Result<(), PatchError> {
        let manager = manager(host)?;
        let is_apt = manager == PackageManager::Apt;
        let newer = self.chosen.iter().filter(|it| it.from.is_some() || !is_apt).map(|it| it.name.clone());
        // Named in this way, they are not updated as dependencies either.
        let kept = self.held.iter().filter_map(|it| match &it.from {
            Some(version) => Some(format!("{}={version}", it.name)),
            None => (!is_apt).then(|| format!("--exclude={}", it.name)),
        });
        let words: Vec<String> = newer.chain(kept).collect();
        host.act(Action::Packages(manager, PackageAction::Complete))?;
        if !self.chosen.is_empty() {
            host.act(Action::Packages(manager, PackageAction::Update(&words)))?;
        }
        Ok(())
    }
}

/// Whether the distribution says that installed updates wait for a reboot.
pub(super) fn wait_for_reboot(host: &dyn Host) -> bool {
    let says_so = |error: HostError| matches!(error, HostError::Failed { status, stderr, .. } if status == "exit status 1" && stderr.is_empty());
    match manager(host) {
        Ok(manager @ PackageManager::Dnf) => {
            host.act(Action::Packages(manager, PackageAction::AskForReboot)).is_err_and(says_so)
        }
        _ => host.exists(Path::new(REBOOT_REQUIRED)),
    }
}

fn manager(host: &dyn Host) -> Result<PackageManager, PatchError> {
    let is_known = |it: &PackageManager| matches!(it, PackageManager::Apt | PackageManager::Dnf);
    PackageManager::found(host).into_iter().find(is_known).ok_or(PatchError::NoManager)
}

/// apt prints `Inst NAME [FROM] (TO ORIGIN [ARCHITECTURE])`, and dnf the two fields that it is asked for.
fn parse(manager: PackageManager, line: &str) -> Option<Update> {
    if manager != PackageManager::Apt {
        let (name, to) = line.split_once('\t')?;
        return Some(Update { name: name.into(), from: None, to: to.into() });
    }
    let (installed, offered) = line.strip_prefix("Inst ")?.split_once(" (")?;
    let (name, from) = installed.split_once(' ').map_or((installed, None), |(name, from)| (name, Some(from)));
    let from = from.map(|from| from.trim_matches(['[', ']']).into());
    Some(Update { name: name.into(), from, to: offered.split(' ').next()?.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FREE: &str = "Reading package lists...\n\
        Inst libc6 [2.36-9] (2.36-9+deb12u1 Debian:12.1/stable [amd64]) [libc-bin:amd64 ]\n\
        Inst linux-image-6.1.0-13-amd64 (6.1.55-1 Debian:12.2/stable [amd64])\n\
        Inst containerd [1.6.20~ds1-1] (1.6.20~ds1-1+b1 Debian:12.2/stable [amd64])\n\
        Inst kubeadm [1.37.0-1.1] (1.37.3-1.1 Kubernetes [amd64])\n\
        Conf libc6 (2.36-9+deb12u1 Debian:12.1/stable [amd64])\n";
    const HELD: &str = "Inst nginx [1.22.1-9] (1.22.1-9+deb12u1 Debian:12.2/stable [amd64])\n";

    #[test]
    fn kubernetes_the_runtime_and_held_packages_wait() {
        let read =
            |text: &str| text.lines().filter_map(|line| parse(PackageManager::Apt, line)).collect::<Vec<_>>();
        let names = |all: &[Update]| all.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(" ");
        let choose = |with_runtime| Updates::choose(read(FREE), read(&format!("{FREE}{HELD}")), with_runtime);
        let usual = choose(false);
        assert_eq!(names(&usual.chosen), "libc6 linux-image-6.1.0-13-amd64");
        assert_eq!(names(&usual.held), "containerd kubeadm nginx");
        assert_eq!(
            (usual.chosen[0].from.as_deref(), usual.chosen[0].to.as_str()),
            (Some("2.36-9"), "2.36-9+deb12u1")
        );
        assert!(usual.has_kernel() && usual.chosen[1].from.is_none());
        assert_eq!(names(&choose(true).held), "kubeadm nginx");
    }
}
