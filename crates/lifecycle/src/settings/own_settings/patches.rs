//! The patches that a cluster file sets for this node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cluster::artifacts::patches::{PatchFile, PatchFileName, PatchTarget};
use cluster::release::Release;
use host::files::FileSpec;
use host::{Host, HostError, KeepTop, Observe};
use kubeadm::Context;
use kubeadm::config::remembered::former_patches_directory;
use kubeadm::observed::facts::files_below;
use kubeadm::observed::this_node;
use serde::{Deserialize, Serialize};

use super::Altered;
use super::memory::Memory;
use super::programs::short;
use crate::node::NodeError;

/// The contents of patch files, by path relative to the patch directory.
pub type PatchFiles = BTreeMap<String, String>;

/// The directory for uploaded patches, relative to the state directory.
const SENT: &str = "fleet/patches";

/// A phase of `upgrade node` that applies patches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    ControlPlane,
    Kubelet,
    CoreDns,
    KubeProxy,
}

impl Phase {
    /// All phases, in upgrade order.
    pub const ALL: [Self; 4] = [Self::ControlPlane, Self::Kubelet, Self::CoreDns, Self::KubeProxy];

    /// Returns the phase that applies a file, or `None` if the file is not a patch.
    pub fn of(path: &str) -> Option<Self> {
        let name = Path::new(path).file_name()?.to_str()?;
        Some(match PatchFileName::parse(name, Release::newest()).ok()?.ok()?.target {
            PatchTarget::Etcd
            | PatchTarget::KubeApiServer
            | PatchTarget::KubeControllerManager
            | PatchTarget::KubeScheduler => Self::ControlPlane,
            PatchTarget::KubeletConfiguration => Self::Kubelet,
            PatchTarget::CoreDnsDeployment => Self::CoreDns,
            PatchTarget::KubeProxyDaemonSet => Self::KubeProxy,
        })
    }

    /// Returns the name for `--skip-phases`.
    pub fn name(self) -> &'static str {
        match self {
            Self::ControlPlane => "control-plane",
            Self::Kubelet => "kubelet-config",
            Self::CoreDns => "addon/coredns",
            Self::KubeProxy => "addon/kube-proxy",
        }
    }
}

/// Stores uploaded patches, replacing earlier ones, and returns their directory.
pub fn keep_patches(context: Context<'_>, files: &PatchFiles) -> Result<PathBuf, HostError> {
    let directory = context.state_directory.join(SENT);
    write(context.host, &directory, files)?;
    Ok(directory)
}

/// Saves the patches that the node has from the cluster file, so that the next upgrade does not
/// mistake their effects for manual changes. Must be called before new patches are uploaded.
pub fn show_former_patches(context: Context<'_>) -> Result<(), NodeError> {
    let mut memory = Memory::load(context.host)?;
    let former = in_force(context, &memory)?;
    memory.patches = Some(former.clone());
    memory.save(context.host)?;
    Ok(write(context.host, &former_patches_directory(), &former)?)
}

/// Returns the patches that this node has from the cluster file.
pub(super) fn observe_patches(context: Context<'_>) -> Result<PatchFiles, NodeError> {
    Ok(in_force(context, &Memory::load(context.host)?)?)
}

/// Removes the patches that [`show_former_patches`] saved.
pub(super) fn hide_former(host: &dyn Host) -> Result<(), HostError> {
    host.remove_tree(&former_patches_directory(), KeepTop::Remove)
}

/// Returns the patches applied to this node. Earlier releases kept no record, but left the last uploaded patches.
pub(super) fn in_force(context: Context<'_>, memory: &Memory) -> Result<PatchFiles, HostError> {
    if let Some(patches) = &memory.patches {
        // A record of 0.5.0 has the byte-order mark of a file, which is no difference.
        return Ok(patches
            .iter()
            .map(|(path, text)| (path.clone(), host::text::lossy(text.as_bytes())))
            .collect());
    }
    let sent = files_below(context.host, &context.state_directory.join(SENT))?.unwrap_or_default();
    let text = |PatchFile { path, content }| (path, host::text::lossy(&content));
    Ok(sent.into_iter().map(text).collect())
}

/// Returns the patch files that differ. On a worker node, only kubelet patches count.
pub(super) fn compare(host: &dyn Observe, present: &PatchFiles, wanted: &PatchFiles) -> Vec<Altered> {
    let has_control_plane = this_node::has_control_plane(host);
    let paths: BTreeSet<&String> = present.keys().chain(wanted.keys()).collect();
    let concerns =
        |path: &&String| Phase::of(path).is_some_and(|it| has_control_plane || it == Phase::Kubelet);
    let differing = paths.into_iter().filter(concerns).filter(|path| present.get(*path) != wanted.get(*path));
    let digest = |files: &PatchFiles, path: &str| Some(short(&bundle::digest(files.get(path)?.as_bytes())));
    differing
        .map(|path| Altered { name: path.clone(), from: digest(present, path), to: digest(wanted, path) })
        .collect()
}

/// Returns the patches in effect after `phases` have applied the new ones.
pub(super) fn after(mut present: PatchFiles, new: PatchFiles, phases: &[Phase]) -> PatchFiles {
    let is_applied = |path: &str| Phase::of(path).is_some_and(|phase| phases.contains(&phase));
    present.retain(|path, _| !is_applied(path));
    present.extend(new.into_iter().filter(|(path, _)| is_applied(path)));
    present
}

pub(super) fn write(host: &dyn Host, directory: &Path, files: &PatchFiles) -> Result<(), HostError> {
    if host.info(directory)?.is_some() {
        host.remove_tree(directory, KeepTop::Keep)?;
    }
    host.create_directories(directory, 0o700)?;
    for (name, content) in files {
        let path = directory.join(name);
        host.create_directories(path.parent().unwrap_or(directory), 0o700)?;
        host.write_file(&FileSpec::new(&path, 0o600, content.as_bytes()))?;
    }
    Ok(())
}
