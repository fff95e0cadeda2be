//! `start`: checks that the cluster can be rotated, generates the new keys, and takes the first step on this node.

use std::io::BufRead;

use cluster::api::internal::{ClusterConfiguration, Timeouts};
use cluster::kube::Client;
use cluster::kube::{ApiError, ObjectPath};
use kubeadm::Context;
use kubeadm::Event;
use kubeadm::config::load;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::etcd::access::EtcdPurpose;
use kubeadm::situation::Operation;
use pki::CertificateKey;

use super::dependents::about_windows;
use super::keys::Keys;
use super::members::Members;
use super::node::ControlPlaneNode;
use super::record::Record;
use super::run::{Run, begin};
use super::state::NodeState;
use super::{Phase, Root, RotationError, RotationOutcome, etcd_hosts, published, transfer};
use crate::backup::{self, Irreversible};
use crate::etcd::hosts::notes_file;

/// The options of `start`.
pub struct StartRequest {
    /// If empty, all roots that the cluster keeps on its control-plane nodes.
    pub roots: Vec<Root>,
    /// Encrypts the new keys for the other control-plane nodes.
    pub key: CertificateKey,
    /// `--yes`.
    pub is_agreed: bool,
}

/// Starts a rotation. If one is under way, resumes it, and uploads its keys again for nodes that lack them.
pub async fn start(
    context: Context<'_>,
    request: &StartRequest,
    answers: &mut dyn BufRead,
) -> Result<RotationOutcome, RotationError> {
    let (_permit, node) = begin(context, Operation::RotationStart).await?;
    let node = node.ok_or(RotationError::NoControlPlane)?;
    node.complete_interrupted_step().await?;
    let client = node.client().await?;
    let is_new = node.state()?.is_none_or(|state| state.phase == Phase::Done);
    if is_new && Record::read(&client).await?.is_none() {
        let state = prepare(&node, &client, &request.roots).await?;
        let members = Members::observe(context.host, &client, &Record::of(&state, &node.name)).await?;
        node.outage(&state.keys.roots()).check(context).await?;
        node.check_etcd_members(&state.keys.roots(), &members).await?;
        let separate = etcd_hosts::check_start(&node, &state.keys).await?;
        context.say(announcement(&state.keys.roots(), &members, &separate));
        warn_of_manager(&node, &client).await?;
        confirm(context, &Question::new("Start the rotation?"), request.is_agreed, answers)?;
        backup::before(context, Irreversible::Rotation).await?;
        published::remove_uploaded_certificates(&client).await?;
        node.save(&state)?;
    }
    let mut run = Run::open(node, None).await?.ok_or(RotationError::Overtaken)?;
    let is_named = |root: &Root| request.roots.contains(root);
    let has_other_roots = !run.record.roots.iter().all(is_named)
        || !request.roots.iter().all(|it| run.record.roots.contains(it));
    if !request.roots.is_empty() && has_other_roots {
        return Err(RotationError::Other { began: run.record.began });
    }
    let members = Members::observe(run.node.context.host, &run.client, &run.record).await?;
    let others_lack_keys =
        members.before(Phase::Trust, &run.record).iter().any(|name| *name != run.node.name);
    if let Some(state) = run.state.as_ref().filter(|_| others_lack_keys) {
        transfer::upload(&run.client, &state.keys, &request.key).await?;
    }
    run.advance().await
}

/// Generates the new keys and checks that this node can use them. Nothing is written.
async fn prepare(
    node: &ControlPlaneNode<'_>,
    client: &Client,
    named: &[Root],
) -> Result<NodeState, RotationError> {
    let has_external_etcd = notes_file(&node.directory, EtcdPurpose::Main).exists(node.context.host);
    let is_wanted = |root: &Root| match named {
        [] => *root != Root::Etcd || node.has_etcd() || has_external_etcd,
        _ => named.contains(root),
    };
    let roots: Vec<Root> = Root::ALL.into_iter().filter(is_wanted).collect();
    node.check_arguments(&roots)?;

    let (context, cluster) = (node.context, configuration(node.context, client).await?);
    let state =
        NodeState::new(Keys::generate(context.host, &node.directory, &roots, &cluster, context.clock.now())?);
    node.check(&state)?;
    Ok(state)
}

async fn configuration(context: Context<'_>, client: &Client) -> Result<ClusterConfiguration, RotationError> {
    let (mut warnings, timeout) = (Vec::new(), Timeouts::default().kubernetes_api_call);
    let stored =
        StoredMaps::read(client, timeout, &context.reporter, &mut warnings).await?.configuration()?;
    Ok(load::stored(context, &stored, &mut warnings)?.cluster)
}

/// Describes what the rotation will do to this cluster.
fn announcement(roots: &[Root], members: &Members, etcd_hosts: &[String]) -> String {
    let titles: Vec<&str> = roots.iter().map(|root| root.title()).collect();
    let has = |root| roots.contains(&root);
    let control_planes = members.control_planes.len();
    let api_restarts = match (has(Root::ServiceAccounts), has(Root::Cluster) || has(Root::Etcd)) {
        (true, _) => Some("API servers restart up to twice now, and once at `finish`, one node at a time."),
        (false, true) => Some(
            "API servers restart at `finish`, one node at a time; those that verify kubelets also restart now.",
        ),
        (false, false) => None,
    };
    let lines = [
        Some(format!("To be replaced: {}.", titles.join(", "))),
        (roots != [Root::ServiceAccounts]).then(|| "Each certificate that these CAs have signed for a node gets a new private key.".into()),
        Some(format!("Control-plane nodes: {control_planes}. Worker nodes to visit: {}.", members.workers_behind.len())),
        about_windows(&members.windows_behind),
        api_restarts.map(str::to_owned),
        api_restarts.filter(|_| control_planes == 1).map(|_| "Requests fail while the only API server restarts.".into()),
        (!etcd_hosts.is_empty()).then(|| {
            format!(
                "The etcd members on {} restart twice, one at a time. In the end they refuse other clients with certificates of the old CA.",
                etcd_hosts.join(", ")
            )
        }),
        has(Root::ServiceAccounts).then(|| "Programs outside the cluster that verify tokens need the new key at once.".into()),
        Some("Until the rotation has ended, no control-plane node can join.".into()),
        has(Root::Cluster).then(|| "Meanwhile only Kubewright may upgrade nodes or renew certificates, not kubeadm.".into()),
        Some("Until `finish`, old certificates, kubeconfigs, tokens and join commands keep working.".into()),
    ];
    lines.into_iter().flatten().collect::<Vec<_>>().join("\n")
}

/// Cluster API makes new machines with the copy of the keys in its management cluster.
async fn warn_of_manager(node: &ControlPlaneNode<'_>, client: &Client) -> Result<(), ApiError> {
    let own =
        client.find(&ObjectPath::collection("v1", "Node", "")?.named(&node.name)).await?.unwrap_or_default();
    if let Some(name) = own["metadata"]["annotations"]["cluster.x-k8s.io/cluster-name"].as_str() {
        node.context.tell(Event::warning(format!("Cluster API manages this cluster, and would make new machines with the old keys. Pause it there first. After \
             `finish`, put the new keys into its Secrets {name}-ca, -etcd, -proxy and -sa, and delete {name}-kubeconfig")));
    }
    Ok(())
}
