//! The options and the result of `reset`.

use std::io::BufRead;
use std::path::PathBuf;

use cluster::api::v1beta4::ResetConfiguration as ResetFlags;

use crate::config::settings::Runtimes;

/// The options of `reset`, or of one of its phases.
pub struct ResetRequest<'a> {
    pub config: Option<PathBuf>,
    /// The settings from flags. Used only without `--config`.
    pub reset: ResetFlags,
    /// `--force`, or `--yes` under the name `kubewright`, if it was given.
    pub force: Option<bool>,
    /// `--dry-run`, if it was given.
    pub dry_run: Option<bool>,
    /// `--allow-quorum-loss`: continue even if the other members lose their quorum, or other nodes their control plane.
    pub allow_quorum_loss: bool,
    /// `--cleanup-tmp-dir`, if it was given. `false` keeps all earlier copies of etcd's data.
    pub cleanup_tmp_dir: Option<bool>,
    /// `--cert-dir`, if it was given.
    pub certificates_directory: Option<PathBuf>,
    /// `--cri-socket`, if it was given.
    pub cri_socket: Option<String>,
    /// `--ignore-preflight-errors`.
    pub ignore_preflight_errors: Vec<String>,
    /// `--kubeconfig`.
    pub kubeconfig: PathBuf,
    /// `--skip-phases`.
    pub skip_phases: Vec<String>,
    /// The single phase to run.
    pub phase: Option<String>,
    /// This is `undo`: fail unless an `init` or `join` has left a record.
    pub only_recorded: bool,
    /// Whether to detect the container runtime's socket.
    pub runtimes: Runtimes,
    /// The input from which the user's confirmation is read.
    pub answers: &'a mut dyn BufRead,
}

/// The result of `reset`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResetReport {
    /// The whole operation was run.
    pub whole: bool,
    /// The warnings about everything that remains, including foreign files, as kubeadm would print them.
    pub left: Vec<String>,
    /// The paths that have come since `init` or `join`, and stay because neither has created them.
    pub kept: Vec<PathBuf>,
    /// Something remains that should have been removed.
    pub incomplete: bool,
    /// The name of the Node object that remains in the cluster. Only `kubewright` reports it.
    pub node: Option<String>,
}
