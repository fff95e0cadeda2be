//! The real `join`, on a machine in memory.

use cluster::api::Sensitive;
use cluster::api::v1beta4::JoinConfiguration;
use cluster::api::v1beta4::types::BootstrapTokenDiscovery;
use cluster::artifacts::kubeconfig::Credentials;
use host::Secret;
use kubeadm::actions::kubelet::kubelet_pair;
use kubeadm::config::settings::Runtimes;
use kubeadm::join::{ClusterSource, JoinRequest};
use kubeadm::plan::blank::Blank;
use kubeadm::plan::overlay::Overlay;
use kubeadm::{Context, Event, Reporter};

use super::SimulationError;
use super::invitation::Invitation;

/// The phases that look at a real machine: its checks, and the wait for its kubelet.
const SKIPPED: [&str; 2] = ["preflight", "kubelet-wait-bootstrap"];

struct Silence;

impl Reporter for Silence {
    fn event(&self, _: &Event) {}
}

/// Joins, and returns the kubeconfig of the node's kubelet.
pub(super) async fn run(
    context: Context<'_>,
    invitation: &Invitation,
    name: &str,
) -> Result<Secret<String>, SimulationError> {
    let machine = Blank(name);
    let host = Overlay::over(&machine);
    kubeadm::join::run(Context { host: &host, reporter: &Silence, ..context }, &request(invitation)).await?;
    let pair = host.files().into_iter().find(|(path, _)| path.ends_with(kubelet_pair::CURRENT));
    let pair = pair.map(|(_, file)| file.content).unwrap_or_default();
    Ok(invitation.kubeconfig(&Credentials::Certificate { certificate: pair.clone(), key: Secret::new(pair) }))
}

fn request(invitation: &Invitation) -> JoinRequest {
    let token = || Sensitive(invitation.token.expose().to_string());
    let mut join = JoinConfiguration::default();
    join.set_defaults();
    join.discovery.tls_bootstrap_token = token();
    join.discovery.bootstrap_token = Some(BootstrapTokenDiscovery {
        token: token(),
        api_server_endpoint: invitation.address.endpoint.clone(),
        ca_cert_hashes: invitation.address.pins.clone(),
        unsafe_skip_ca_verification: false,
    });
    JoinRequest {
        config: None,
        join,
        node_name: None,
        cri_socket: None,
        ignore_preflight_errors: Vec::new(),
        dry_run: None,
        patches: None,
        skip_phases: SKIPPED.map(String::from).into(),
        phase: None,
        hardened: false,
        certificate_timers: false,
        runtimes: Runtimes::OfNoConsequence,
        cluster_source: ClusterSource::Flags,
    }
}
