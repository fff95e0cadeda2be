//! The plan of `init`: every step that creates a control-plane node, in order.

pub(crate) mod in_cluster;
pub mod on_host;

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use cluster::api::internal::InitConfiguration;
use cluster::api::token::BootstrapTokenString;
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::layout;
use host::{HostError, Observe};
use pki::CertificateKey;

use super::artifacts::Artifacts;
use crate::change::Change;
use crate::config::selection::Selection;
use crate::observed::certificates::files::PairPaths;
use crate::plan::{Plan, Step};

/// The phases, parents before their children, in the order of their execution.
pub static PHASES: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let certificates = CERTIFICATES.iter().map(|spec| spec.phase);
    let others = [
        "certs/sa",
        "kubeconfig",
        "kubeconfig/admin",
        "kubeconfig/super-admin",
        "kubeconfig/kubelet",
        "kubeconfig/controller-manager",
        "kubeconfig/scheduler",
        "etcd",
        "etcd/local",
        "control-plane",
        "control-plane/apiserver",
        "control-plane/controller-manager",
        "control-plane/scheduler",
        "kubelet-start",
        "wait-control-plane",
        "upload-config",
        "upload-config/kubeadm",
        "upload-config/kubelet",
        "upload-certs",
        "mark-control-plane",
        "bootstrap-token",
        "kubelet-finalize",
        "kubelet-finalize/enable-client-cert-rotation",
        "addon",
        "addon/coredns",
        "addon/kube-proxy",
        "show-join-command",
    ];
    ["preflight", "certs"].into_iter().chain(certificates).chain(others).collect()
});

/// The directories and files that a run writes to.
#[derive(Clone, Debug)]
pub struct Layout {
    pub certificates: PathBuf,
    pub kubeconfigs: PathBuf,
    pub manifests: PathBuf,
    pub kubelet: PathBuf,
    /// The kubeconfig for calls to the API server.
    pub admin_kubeconfig: PathBuf,
    /// Where a dry-run leaves its files, if it leaves any.
    pub dry_run_directory: Option<PathBuf>,
}

impl Layout {
    /// The default paths on a node.
    pub fn of_nodes() -> Self {
        Self {
            certificates: layout::CERTIFICATES_DIR.into(),
            kubeconfigs: layout::KUBERNETES_DIR.into(),
            manifests: layout::MANIFESTS_DIR.into(),
            kubelet: layout::KUBELET_DIR.into(),
            admin_kubeconfig: layout::ADMIN_KUBECONFIG.into(),
            dry_run_directory: None,
        }
    }

    /// The paths of a dry run that writes all its files to `directory`.
    pub fn of_dry_run(directory: PathBuf) -> Self {
        Self {
            certificates: directory.clone(),
            kubeconfigs: directory.clone(),
            manifests: directory.clone(),
            kubelet: directory.clone(),
            admin_kubeconfig: directory.join("admin.conf"),
            dry_run_directory: Some(directory),
        }
    }
}

/// Whether the cluster CA is external.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthorityKeys {
    /// The CA keys are on this node, or will be generated.
    Here,
    /// `ca.crt` exists and `ca.key` does not, so the user provides all certificates and kubeconfigs.
    External,
}

impl AuthorityKeys {
    /// Checks for `ca.key` on a node that already has its certificates.
    pub fn observe(host: &dyn Observe, certificates: &Path) -> Result<Self, HostError> {
        let key = host.info(&PairPaths::of(certificates, "ca").key)?;
        Ok(if key.is_some() { Self::Here } else { Self::External })
    }
}

/// Whether certificates are uploaded for further control-plane nodes.
#[derive(Clone, Debug)]
pub enum Upload {
    No,
    /// Certificates are uploaded, encrypted with `key`.
    Yes {
        key: CertificateKey,
        /// Whether the key is printed.
        show: bool,
    },
}

/// What a plan is made from, besides the configuration.
pub struct InitInputs<'a> {
    pub layout: &'a Layout,
    /// The rendered files and objects.
    pub artifacts: &'a Artifacts,
    pub authority_keys: AuthorityKeys,
    /// Whether a missing key for service accounts is made even if the CA is external.
    pub allows_new_keys: bool,
    pub upload: &'a Upload,
    /// The bootstrap tokens that were generated, not given by the user.
    pub generated_tokens: &'a [BootstrapTokenString],
    /// Whether tokens are printed.
    pub show_tokens: bool,
    /// The phases to run.
    pub selection: &'a Selection,
    /// The step that briefly starts components to try out the user's arguments.
    pub trial: Option<Step<Change>>,
    /// The host changes of `--hardened`, which run whichever phases are selected.
    pub hardened: Option<Step<Change>>,
}

/// Plans `init`.
pub fn plan_init(config: &InitConfiguration, inputs: &InitInputs<'_>) -> Plan<Change> {
    let planner = Planner::new(config, inputs);
    let is_selected = |step: &Step<Change>| inputs.selection.includes(step.phase);
    let rest = [
        planner.certificates(),
        planner.kubeconfigs(),
        planner.etcd(),
        planner.control_plane(),
        planner.kubelet_start(),
        planner.wait_control_plane(),
        planner.upload_config(),
        planner.upload_certs(),
        planner.mark_control_plane(),
        planner.bootstrap_token(),
        planner.kubelet_finalize(),
        planner.addons(),
    ];
    let mut steps = planner.preflight();
    steps.extend(inputs.trial.clone());
    steps.retain(is_selected);
    steps.extend(inputs.hardened.clone());
    steps.extend(rest.into_iter().flatten().filter(is_selected));
    Plan { operation: "init", steps }
}

/// Plans the phases one by one.
pub(crate) struct Planner<'a> {
    config: &'a InitConfiguration,
    inputs: &'a InitInputs<'a>,
}

fn step(phase: &'static str, what: &str, changes: Vec<Change>) -> Step<Change> {
    Step { id: format!("{phase}/{what}"), phase, changes }
}

impl<'a> Planner<'a> {
    pub(crate) fn new(config: &'a InitConfiguration, inputs: &'a InitInputs<'a>) -> Self {
        Self { config, inputs }
    }

    /// Appends the events that rendering produced for `phase` to `changes`.
    fn with_told(&self, phase: &str, mut changes: Vec<Change>) -> Vec<Change> {
        changes.extend(self.inputs.artifacts.told.of(phase).iter().cloned().map(Change::Say));
        changes
    }
}
