//! The changes a reset is made of, as data.

use std::path::{Path, PathBuf};

use host::{Code, Explain, UnmountFlags};
use thiserror::Error;

use super::cgroups;
use super::etcd_member::MemberError;
use super::unmount::UnmountError;
use crate::Event;
use crate::context::event::Notice;
use crate::plan::Touch;

/// One change a reset makes.
#[derive(Clone, Debug)]
pub(super) enum ResetChange {
    /// Reports an event, also in a dry run.
    Tell(Event),
    /// Announces a change. A dry run prints "Would ..." instead.
    Say(Notice),
    /// Removes this node's member from the etcd cluster, and empties its data directory.
    RemoveEtcdMember {
        data: PathBuf,
    },
    /// Removes any etcd data that is still in the directory.
    EmptyEtcd {
        directory: PathBuf,
    },
    /// Waits until the container runtime is starting no container.
    WaitForStarts {
        cri_socket: String,
    },
    StopKubelet,
    /// Unmounts everything below a directory.
    UnmountBelow {
        /// The directory. If it is a mount point itself, it stays mounted.
        directory: PathBuf,
        /// Flags of umount2(2).
        flags: UnmountFlags,
    },
    /// Removes all Pod sandboxes from the container runtime.
    RemovePods {
        cri_socket: String,
    },
    /// Empties a directory.
    Empty {
        directory: PathBuf,
        /// The entries that may be removed; `None` for all.
        only: Option<&'static [&'static str]>,
    },
    /// Removes a file.
    Remove(PathBuf),
    /// Removes a file or a directory with a copy of data or keys.
    RemoveCopy(PathBuf),
    /// Removes the temporary files that a killed run has left in a directory.
    Sweep(PathBuf),
    /// Removes the users that the control plane ran as.
    RemoveUsers,
    /// Removes the firewall rules of the kubelet and kube-proxy.
    RemoveRules,
    /// Removes the cgroups of Pods.
    RemoveCgroups,
    /// Removes what `--hardened` has added to this host.
    RemoveAdditions,
    /// Restores the host's state from before `init` or `join`, if they left a record.
    BringBack,
    /// Takes the node's flags away from the kubelet's service on Windows.
    DefineService,
    /// Names the networks that stay on Windows.
    NameNetworks,
}

impl ResetChange {
    /// The entry for this change in the record.
    pub fn touch(&self) -> Option<Touch> {
        Some(match self {
            Self::Tell(_) | Self::Say(_) | Self::WaitForStarts { .. } | Self::NameNetworks => return None,
            Self::RemoveEtcdMember { data } => Touch::new("remove-etcd-member", show(data)),
            Self::StopKubelet => Touch::new("stop", "kubelet"),
            Self::UnmountBelow { directory, .. } => Touch::new("unmount-below", show(directory)),
            Self::RemovePods { cri_socket } => Touch::new("remove-pods", cri_socket),
            Self::EmptyEtcd { directory } | Self::Empty { directory, .. } => {
                Touch::new("empty", show(directory))
            }
            Self::Remove(path) | Self::RemoveCopy(path) => Touch::new("remove", show(path)),
            Self::Sweep(directory) => Touch::new("sweep", show(directory)),
            Self::RemoveUsers => Touch::new("remove-users", "/etc/passwd"),
            Self::RemoveRules => Touch::new("remove-rules", "KUBE-*"),
            Self::RemoveCgroups => Touch::new("remove-cgroups", cgroups::CGROUP),
            Self::RemoveAdditions => Touch::new("soften", "/"),
            Self::DefineService => Touch::new("define", "kubelet"),
            Self::BringBack => Touch::new("bring-back", "/"),
        })
    }
}

pub(super) fn show(path: &Path) -> String {
    host::portable::path_text(path)
}

/// Why a reset stops. All other failures are warnings, and the reset continues.
#[derive(Debug, Error)]
pub enum ResetError {
    /// Something is still mounted, and continuing would delete its content.
    #[error(transparent)]
    Unmount(#[from] UnmountError),
    /// This node's etcd member cannot leave without endangering the quorum.
    #[error(transparent)]
    Member(#[from] MemberError),
}

impl Explain for ResetError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Member(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Unmount(_) => Code("reset.still-mounted"),
            Self::Member(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Unmount(_) => Some(
                "stop the processes that use the mounts (fuser -vm DIRECTORY) and run the command again, or detach \
                 the mounts with `unmountFlags: [MNT_DETACH]` in a ResetConfiguration"
                    .into(),
            ),
            _ => self.inner()?.help(),
        }
    }
}
