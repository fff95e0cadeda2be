//! The options of `join`.

use std::path::PathBuf;

use cluster::api::v1beta4::JoinConfiguration;

use crate::config::settings::Runtimes;

/// The options of `join`, or of one of its phases.
#[derive(Clone, Debug)]
pub struct JoinRequest {
    pub config: Option<PathBuf>,
    /// The settings from flags. Used only without `--config`.
    pub join: JoinConfiguration,
    /// `--node-name`, which also overrides `--config`.
    pub node_name: Option<String>,
    /// `--cri-socket`, which also overrides `--config`.
    pub cri_socket: Option<String>,
    /// `--ignore-preflight-errors`.
    pub ignore_preflight_errors: Vec<String>,
    /// `--dry-run`, if it was given.
    pub dry_run: Option<bool>,
    /// `--patches`, which also overrides `--config`.
    pub patches: Option<PathBuf>,
    /// `--skip-phases`.
    pub skip_phases: Vec<String>,
    /// The single phase to run.
    pub phase: Option<String>,
    /// Meet the requirements of the CIS benchmark.
    pub hardened: bool,
    /// On a control-plane node, install timers that renew certificates and approve the kubelets' CSRs.
    pub certificate_timers: bool,
    /// Whether to detect the container runtime's socket.
    pub runtimes: Runtimes,
    pub cluster_source: ClusterSource,
}

/// How a phase finds the cluster without `--config`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterSource {
    /// The phase has discovery flags.
    Flags,
    /// The phase has no discovery flags, and uses `admin.conf`, which an earlier phase has written.
    AdminKubeconfig,
}
