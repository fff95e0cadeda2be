//! The options of the `upgrade` commands.

use std::io::BufRead;
use std::path::PathBuf;

use super::drain_and_replace::Care;
use crate::context::event::upgrade::Scope;
use crate::control_plane::edits::Edits;

/// Boolean flags from the command line. For a flag that is `None`, the configuration file decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Switches {
    /// Accept all pre-release versions.
    pub allow_experimental: Option<bool>,
    /// Accept release candidates.
    pub allow_candidates: Option<bool>,
    /// Renew certificates of components that change.
    pub certificate_renewal: Option<bool>,
    /// Change nothing.
    pub dry_run: Option<bool>,
    /// Upgrade etcd.
    pub etcd_upgrade: Option<bool>,
    /// Override the objections that can be overridden, and ask no questions.
    pub force: Option<bool>,
    /// Print the configuration.
    pub print_config: Option<bool>,
}

/// The options that the `upgrade` commands share.
#[derive(Clone, Debug, Default)]
pub struct CommonRequest {
    pub config: Option<PathBuf>,
    /// The positional arguments. They count as a version only if there is exactly one.
    pub versions: Vec<String>,
    /// `--kubeconfig`. The default is `admin.conf`, or `kubelet.conf` on a worker node.
    pub kubeconfig: Option<PathBuf>,
    /// Names of checks whose errors become warnings.
    pub ignore_preflight_errors: Vec<String>,
    pub switches: Switches,
}

/// The options of `upgrade apply` and `upgrade node`.
pub struct UpgradeRequest<'a> {
    /// Whether this is `upgrade apply` or `upgrade node`.
    pub scope: Scope,
    pub common: CommonRequest,
    /// A directory of patches.
    pub patches: Option<String>,
    /// `--skip-phases`.
    pub skip_phases: Vec<String>,
    /// The only phase to be run.
    pub phase: Option<String>,
    /// Do not ask for confirmation.
    pub yes: bool,
    /// What to do with manual edits of the manifests.
    pub edits: Edits,
    /// Whether to drain the node and replace its binaries.
    pub care: Care,
    /// The command line, which is recorded so that an interrupted upgrade can be resumed.
    pub words: Vec<String>,
    /// The input from which the user's confirmation is read.
    pub answers: &'a mut dyn BufRead,
}
