//! `join` and its phases.

use cluster::api::v1beta4::JoinConfiguration;
use cluster::api::v1beta4::types::{BootstrapTokenDiscovery, FileDiscovery, JoinControlPlane};
use cluster::api::{Sensitive, validate_mixed_arguments};
use kubeadm::Difference;
use kubeadm::config::settings::Runtimes;
use kubeadm::context::event::{Warning, WarningPrefix};
use kubeadm::join::{ClusterSource, JoinError, JoinReport, JoinRequest};

use serde_json::json;

use super::init::keep_backups;
use super::{Command, Failure, wait};
use crate::cli::Flags;
use crate::cli::names::{self, Name};
use crate::render::rehearsal;

const JOINED: &str = "
This node has joined the cluster:
* Certificate signing request was sent to apiserver and a response was received.
* The Kubelet was informed of the new secure connection details.

Run 'kubectl get nodes' on the control-plane to see this node join the cluster.

";
const CONTROL_PLANE_JOINED: &str = "
This node has joined the cluster and a new control plane instance was created:

* Certificate signing request was sent to apiserver and approval was received.
* The Kubelet was informed of the new secure connection details.
* Control plane label and taint were applied to the new node.
* The Kubernetes control plane instances scaled up.
{etcd}

To start administering your cluster from this node, you need to run the following as a regular user:

\tmkdir -p $HOME/.kube
\tsudo cp -i /etc/kubernetes/admin.conf $HOME/.kube/config
\tsudo chown $(id -u):$(id -g) $HOME/.kube/config

Run 'kubectl get nodes' to see this node join the cluster.

";
const ETCD_JOINED: &str = "* A new etcd member was added to the local/stacked etcd cluster.";
const ALREADY_DONE: &str = "This host has already joined the cluster; nothing was changed.\n";

/// Runs `join` or one of its phases.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let request = request(command)?;
    match wait(kubeadm::join::run(command.context, &request))?.map_err(|e| failure(&e))? {
        JoinReport::Joined => command.report(JOINED, json!({ "result": "done", "changed": true })),
        JoinReport::ControlPlaneJoined { stacked_etcd } => {
            if command.context.does(Difference::NamesNextSteps) {
                wait(lifecycle::backup::after_join(command.context))?;
            }
            keep_backups(command, true)?;
            let etcd = if stacked_etcd { ETCD_JOINED } else { "" };
            let text = CONTROL_PLANE_JOINED.replace("{etcd}", etcd);
            command.report(&text, json!({ "result": "done", "changed": true }));
        }
        JoinReport::AlreadyDone => {
            let changed = keep_backups(command, false)?;
            command.report(
                if changed { "" } else { ALREADY_DONE },
                json!({ "result": "already-done", "changed": changed }),
            );
        }
        JoinReport::DryRun => {
            let text = if command.context.does(Difference::LeavesNoDryRunFiles) {
                rehearsal::closing("join", "KUBEADM_JOIN_DRYRUN_DIR")
            } else {
                // kubeadm prints its closing text after a dry run too.
                JOINED.to_owned()
            };
            command.report(&text, json!({ "result": "dry-run", "changed": false }));
        }
        JoinReport::Phase => command.report("", json!({ "result": "phase-done" })),
    }
    Ok(())
}

fn failure(error: &JoinError) -> Failure {
    match error {
        JoinError::Preflight(e) => Failure::preflight("preflight", e),
        other => Failure::of(other),
    }
}

fn request(command: &Command<'_>) -> Result<JoinRequest, Failure> {
    let flags = &command.invocation.flags;
    let typed: Vec<&str> = flags.typed().collect();
    validate_mixed_arguments(&typed).map_err(|e| Failure::of(&e))?;
    let lacks_control_plane =
        typed.contains(&names::CERTIFICATE_KEY.text()) && !flags.bool(names::CONTROL_PLANE);
    if lacks_control_plane
        && command.invocation.command == ["join"]
        && command.context.does(Difference::RefusesIgnoredFlags)
    {
        let help = "add --control-plane; for a worker, leave out --certificate-key";
        return Err(Failure::invalid(
            host::Code("usage.conflict"),
            "--certificate-key has no effect without --control-plane",
            Some(help.into()),
        ));
    }
    let given = |name: Name<str>| Some(flags.string(name).to_owned()).filter(|value| !value.is_empty());
    let phase = match command.invocation.command.as_slice() {
        ["join", "phase", phase @ ..] => Some(phase.join("/").trim_end_matches("/all").to_owned()),
        _ => None,
    };
    Ok(JoinRequest {
        config: given(names::CONFIG).map(Into::into),
        join: configuration(command, flags),
        node_name: given(names::NODE_NAME),
        cri_socket: given(names::CRI_SOCKET),
        ignore_preflight_errors: flags.list(names::IGNORE_PREFLIGHT_ERRORS),
        dry_run: flags.changed(names::DRY_RUN).then(|| flags.bool(names::DRY_RUN)),
        patches: given(names::PATCHES).map(Into::into),
        skip_phases: flags.list(names::SKIP_PHASES),
        phase,
        hardened: flags.defines(names::HARDENED) && flags.bool(names::HARDENED),
        certificate_timers: flags.defines(names::CERTIFICATE_TIMERS) && flags.bool(names::CERTIFICATE_TIMERS),
        runtimes: if flags.defines(names::CRI_SOCKET) {
            Runtimes::LookedFor
        } else {
            Runtimes::OfNoConsequence
        },
        cluster_source: if flags.defines(names::DISCOVERY_FILE) {
            ClusterSource::Flags
        } else {
            ClusterSource::AdminKubeconfig
        },
    })
}

/// The configuration from the flags and the endpoint argument.
fn configuration(command: &Command<'_>, flags: &Flags) -> JoinConfiguration {
    let text = |name: Name<str>| flags.string(name).to_owned();
    let or = |first: String, second: String| if first.is_empty() { second } else { first };
    let mut join = JoinConfiguration::default();
    join.set_defaults();
    join.node_registration.name = text(names::NODE_NAME);
    join.node_registration.cri_socket = text(names::CRI_SOCKET);
    join.discovery.tls_bootstrap_token = Sensitive(or(text(names::TLS_BOOTSTRAP_TOKEN), text(names::TOKEN)));
    join.discovery.file = Some(text(names::DISCOVERY_FILE))
        .filter(|file| !file.is_empty())
        .map(|kube_config_path| FileDiscovery { kube_config_path });
    join.discovery.bootstrap_token =
        command.invocation.positionals.first().map(|endpoint| BootstrapTokenDiscovery {
            token: Sensitive(or(text(names::DISCOVERY_TOKEN), text(names::TOKEN))),
            api_server_endpoint: endpoint.clone(),
            ca_cert_hashes: flags.list(names::DISCOVERY_TOKEN_CA_CERT_HASH),
            unsafe_skip_ca_verification: flags.bool(names::DISCOVERY_TOKEN_UNSAFE_SKIP_CA_VERIFICATION),
        });
    join.control_plane = control_plane(command, flags);
    join
}

fn control_plane(command: &Command<'_>, flags: &Flags) -> Option<JoinControlPlane> {
    const FLAGS: [&str; 3] = [
        names::CERTIFICATE_KEY.text(),
        names::APISERVER_ADVERTISE_ADDRESS.text(),
        names::APISERVER_BIND_PORT.text(),
    ];
    if !flags.bool(names::CONTROL_PLANE) {
        if flags.typed().any(|name| FLAGS.contains(&name)) {
            let warning = Warning::new(format!(
                "--control-plane is also required when passing control-plane related flags such as [{}]",
                FLAGS.join(", ")
            ));
            command.context.tell(warning.prefixed(WarningPrefix::PhaseWarning("preflight")).into());
        }
        return None;
    }
    let certificate_key = Sensitive(flags.string(names::CERTIFICATE_KEY).to_owned());
    let mut node = JoinControlPlane { certificate_key, ..JoinControlPlane::default() };
    node.local_api_endpoint.advertise_address = flags.string(names::APISERVER_ADVERTISE_ADDRESS).to_owned();
    node.local_api_endpoint.bind_port = flags.int32(names::APISERVER_BIND_PORT);
    Some(node)
}
