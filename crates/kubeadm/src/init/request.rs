//! The options of `init`.

use std::path::PathBuf;

use cluster::api::v1beta4::{ClusterConfiguration, InitConfiguration};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBERNETES_DIR};

use crate::config::settings::Runtimes;
use crate::network::Source;

/// The options of `init`, or of one of its phases.
#[derive(Clone, Debug)]
pub struct InitRequest {
    pub config: Option<PathBuf>,
    /// The node's settings from flags. Used only without `--config`.
    pub init: InitConfiguration,
    /// The cluster's settings from flags. Used only without `--config`.
    pub cluster: ClusterConfiguration,
    /// The names of the flags on the command line. On a node of a cluster, a phase takes only these from `init` and `cluster`.
    pub typed_flags: Vec<String>,
    /// `--allow-new-keys`.
    pub allows_new_keys: bool,
    /// `--node-name`, which also overrides `--config`.
    pub node_name: Option<String>,
    /// `--ignore-preflight-errors`.
    pub ignore_preflight_errors: Vec<String>,
    /// `--dry-run`, if it was given.
    pub dry_run: Option<bool>,
    /// `--patches`, which also overrides `--config`.
    pub patches: Option<PathBuf>,
    /// `--upload-certs`.
    pub upload_certs: bool,
    /// Print the tokens.
    pub show_tokens: bool,
    /// Print the key of uploaded certificates.
    pub show_certificate_key: bool,
    /// `--kubeconfig`.
    pub kubeconfig: PathBuf,
    /// `--kubeconfig-dir`.
    pub kubeconfig_directory: PathBuf,
    /// `--skip-phases`.
    pub skip_phases: Vec<String>,
    /// The single phase to run, such as `certs/ca` or `certs`.
    pub phase: Option<String>,
    /// Whether to detect the container runtime's socket.
    pub runtimes: Runtimes,
    /// Meet the requirements of the CIS benchmark.
    pub hardened: bool,
    /// The delay for the API servers of a cluster that is made for several, unless the configuration has one.
    pub shutdown_delay: Option<std::time::Duration>,
    /// Install timers that renew certificates and approve the kubelets' CSRs.
    pub certificate_timers: bool,
    /// Addon manifests are printed instead of applied.
    pub print_manifest: bool,
    /// The Pod network to install afterwards, for which the cluster needs a Pod CIDR.
    pub network: Option<Source>,
}

/// A whole run without any flag.
impl Default for InitRequest {
    fn default() -> Self {
        Self {
            config: None,
            init: InitConfiguration::default(),
            cluster: ClusterConfiguration::default(),
            typed_flags: Vec::new(),
            allows_new_keys: false,
            node_name: None,
            ignore_preflight_errors: Vec::new(),
            dry_run: None,
            patches: None,
            upload_certs: false,
            show_tokens: true,
            show_certificate_key: true,
            kubeconfig: ADMIN_KUBECONFIG.into(),
            kubeconfig_directory: KUBERNETES_DIR.into(),
            skip_phases: Vec::new(),
            phase: None,
            runtimes: Runtimes::LookedFor,
            hardened: false,
            shutdown_delay: None,
            certificate_timers: false,
            print_manifest: false,
            network: None,
        }
    }
}
