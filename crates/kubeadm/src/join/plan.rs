//! The steps of `join`, in order.

use std::path::{Path, PathBuf};

use cluster::api::endpoint;
use cluster::api::feature_gates::CONTROL_PLANE_KUBELET_LOCAL_MODE;
use cluster::api::internal::{ClusterConfiguration, JoinConfiguration};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{BOOTSTRAP_KUBECONFIG, KUBELET_DIR, KUBELET_KUBECONFIG};
use cluster::kube::Client;
use host::portable::path_text;
use host::service::ServiceAction;

use crate::actions::host::change::HostChange;
use crate::actions::host::files::FileContent;
use crate::actions::kubelet::change::KubeletChange;
use crate::actions::kubelet::tls_bootstrap::TlsBootstrap;
use crate::change::Change;
use crate::config::selection::Selection;
use crate::context::event::Notice;
use crate::control_plane::artifacts::kubelet::KubeletArtifacts;
use crate::control_plane::hardened::KUBELET_FILE_MODE;
use crate::control_plane::plan::in_cluster::runtime_annotation;
use crate::plan::{Plan, Step};

use super::control_plane::ControlPlane;

/// The phases, parents before their children, in the order of their execution.
pub const PHASES: &[&str] = &[
    "preflight",
    "control-plane-prepare",
    "control-plane-prepare/download-certs",
    "control-plane-prepare/certs",
    "control-plane-prepare/kubeconfig",
    "control-plane-prepare/control-plane",
    "check-etcd",
    "kubelet-start",
    "etcd-join",
    "kubelet-wait-bootstrap",
    "control-plane-join",
    "control-plane-join/etcd",
    "control-plane-join/mark-control-plane",
    "wait-control-plane",
];

/// Where files go.
pub struct Directories {
    pub kubelet: PathBuf,
    /// The path of the cluster's CA certificate.
    pub authority: PathBuf,
    /// The directory in which a dry run leaves its files, if it leaves any.
    pub dry_run: Option<PathBuf>,
}

/// What a plan is made from, besides the configuration.
pub struct JoinInputs<'a> {
    pub cluster: &'a ClusterConfiguration,
    /// The bootstrap kubeconfig: the API server's address, the CA, and the credentials for the TLS bootstrap.
    pub bootstrap: &'a Kubeconfig,
    /// A client with the credentials of `bootstrap`.
    pub client: &'a Client,
    pub kubelet: &'a KubeletArtifacts,
    /// The name under which the kubelet registers.
    pub node: &'a str,
    pub directories: &'a Directories,
    /// The cluster's CA is not on this host yet.
    pub write_ca: bool,
    pub selection: &'a Selection,
    /// The step for `--hardened`, which runs whatever phases are selected.
    pub hardened: Option<&'a Step<Change>>,
}

impl JoinInputs<'_> {
    /// Whether the kubelet of a control-plane node talks to its local API server. If it does not, `kubelet-start` also
    /// waits for the TLS bootstrap, which otherwise has its own phase.
    fn has_local_mode(&self) -> bool {
        !self.cluster.is_switched_off(CONTROL_PLANE_KUBELET_LOCAL_MODE)
    }

    /// The URL of this node's own API server, if its kubelet uses that.
    fn local_server(&self, config: &JoinConfiguration) -> Option<String> {
        let node = config.control_plane.as_ref().filter(|_| self.has_local_mode())?;
        Some(endpoint::local_url(&node.local_api_endpoint))
    }
}

/// Plans the join of a worker node.
pub fn plan_worker(config: &JoinConfiguration, inputs: &JoinInputs<'_>) -> Plan<Change> {
    let mut steps = kubelet_start(config, inputs);
    steps.extend(wait(config, inputs));
    selected(steps, inputs)
}

/// Plans the join of a control-plane node.
pub fn plan_control_plane(
    config: &JoinConfiguration,
    control_plane: &ControlPlane<'_>,
    inputs: &JoinInputs<'_>,
) -> Plan<Change> {
    let mut steps = control_plane.before_kubelet(config, inputs.bootstrap);
    steps.extend(kubelet_start(config, inputs));
    if inputs.has_local_mode() {
        // The kubelet talks to this node's API server, which needs this node's etcd.
        steps.push(control_plane.join_etcd(config, "etcd-join"));
        steps.extend(wait(config, inputs));
    } else {
        steps.extend(wait(config, inputs));
        steps.push(control_plane.join_etcd(config, "control-plane-join/etcd"));
    }
    steps.extend(control_plane.after_kubelet(config));
    selected(steps, inputs)
}

fn selected(steps: Vec<Step<Change>>, inputs: &JoinInputs<'_>) -> Plan<Change> {
    let selected = steps.into_iter().filter(|step| inputs.selection.includes(step.phase));
    Plan { operation: "join", steps: inputs.hardened.cloned().into_iter().chain(selected).collect() }
}

fn kubelet_start(config: &JoinConfiguration, inputs: &JoinInputs<'_>) -> Vec<Step<Change>> {
    const PHASE: &str = "kubelet-start";
    let step = |what: &str, changes| Step { id: format!("{PHASE}/{what}"), phase: PHASE, changes };
    let directory = inputs.directories.kubelet.as_path();
    let file_of_mode = |path: PathBuf, mode: u32, content: &[u8]| {
        Change::Host(HostChange::File(FileContent {
            path,
            mode,
            content: content.to_vec(),
            staging: None,
            notice: None,
        }))
    };
    let mode = if inputs.hardened.is_some() { KUBELET_FILE_MODE } else { 0o644 };
    let file = |path: PathBuf, content: &str| file_of_mode(path, mode, content.as_bytes());
    let written = |path: &Path| Change::say(Notice::KubeletConfiguration(path.to_path_buf()));
    let [instance, kubelet_config, environment] =
        ["instance-config.yaml", "config.yaml", "kubeadm-flags.env"]
            .map(|name| PathBuf::from(path_text(&directory.join(name))));
    let mut authority = Vec::new();
    if inputs.write_ca {
        let path = inputs.directories.authority.clone();
        let ca = inputs.bootstrap.current_cluster().map(|(_, cluster)| cluster.ca_data()).unwrap_or_default();
        if let Some(parent) = path.parent() {
            authority.push(Change::Host(HostChange::Directory { path: parent.to_path_buf(), mode: 0o755 }));
        }
        authority.push(file_of_mode(path, 0o644, &ca));
    }
    let credential = Change::Kubelet(KubeletChange::TlsBootstrap(Box::new(TlsBootstrap {
        node: inputs.node.to_owned(),
        bootstrap: inputs.bootstrap.clone(),
        client: inputs.client.clone(),
        directory: inputs.kubelet.certificate_directory.clone(),
        // A kubelet must not be newer than its API server. With the local API server, that always holds.
        server: inputs.local_server(config),
        kubeconfig: KUBELET_KUBECONFIG.into(),
        limit: config.timeouts.tls_bootstrap,
    })));
    let mut files = vec![Change::Host(HostChange::Directory { path: directory.to_path_buf(), mode: 0o700 })];
    if let Some(content) = &inputs.kubelet.instance {
        files.extend([written(&instance), file(instance, content)]);
    }
    files.extend(inputs.kubelet.told.iter().cloned().map(Change::Say));
    files.extend([
        written(&kubelet_config),
        file(kubelet_config, &inputs.kubelet.config()),
        Change::say(Notice::KubeletEnvironment(environment.clone())),
        file(environment, &inputs.kubelet.environment),
        Change::Kubelet(KubeletChange::DefineService),
    ]);
    let mut start = vec![Change::Kubelet(KubeletChange::Service(ServiceAction::Start))];
    if config.dry_run {
        let manifests = config.control_plane.is_some();
        let left = inputs.directories.dry_run.clone();
        start.extend(left.map(|directory| Change::say(Notice::DryRunFiles { directory, manifests })));
        start.push(would_write("config.yaml", &inputs.kubelet.config()));
        start.push(would_write("kubeadm-flags.env", &inputs.kubelet.environment));
    } else {
        start.insert(0, Change::say(Notice::StartingKubelet));
    }
    vec![
        step("authority", authority),
        step("stop", vec![Change::Kubelet(KubeletChange::Service(ServiceAction::Stop))]),
        step("files", files),
        step("credential", vec![credential]),
        step("start", start),
    ]
}

fn would_write(name: &str, content: &str) -> Change {
    Change::say(Notice::WouldWriteFile {
        path: Path::new(KUBELET_DIR).join(name),
        content: content.to_owned(),
    })
}

fn wait(config: &JoinConfiguration, inputs: &JoinInputs<'_>) -> Option<Step<Change>> {
    let phase = if inputs.has_local_mode() { "kubelet-wait-bootstrap" } else { "kubelet-start" };
    if config.dry_run && !inputs.has_local_mode() {
        return None;
    }
    let kubelet = inputs.kubelet;
    let mut changes = vec![
        Change::Kubelet(KubeletChange::Bootstrapped {
            address: kubelet.health_address(),
            port: kubelet.health_port(),
            health_limit: config.timeouts.kubelet_health_check,
            kubeconfig: KUBELET_KUBECONFIG.into(),
            limit: config.timeouts.tls_bootstrap,
        }),
        // A killed run of kubeadm may have left this file.
        Change::Host(HostChange::RemoveFile { path: BOOTSTRAP_KUBECONFIG.into() }),
    ];
    let (node, timeouts) = (inputs.node.to_owned(), &config.timeouts);
    let mut limit = timeouts.tls_bootstrap;
    if let Some(server) = inputs.local_server(config) {
        changes.push(Change::Kubelet(KubeletChange::RegisterNode {
            node: node.clone(),
            server,
            limit: timeouts.control_plane_component_health_check,
        }));
        // The API server has had its time to start.
        limit = timeouts.kubernetes_api_call;
    }
    let is_started_here = inputs.selection.includes("kubelet-start");
    changes.push(Change::Kubelet(KubeletChange::Registered { node, is_started_here, limit }));
    changes.extend(runtime_annotation(
        inputs.cluster,
        &config.node_registration,
        Some(KUBELET_KUBECONFIG.into()),
    ));
    Some(Step { id: format!("{phase}/healthy"), phase, changes })
}
