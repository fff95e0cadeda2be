//! Finds out what a move changes on this node, and checks that it can be made. Changes nothing.

use std::path::PathBuf;

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::layout::KUBELET_FLAGS_ENV;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, Connection};
use kubeadm::Context;
use kubeadm::actions::components::disruption::Outage;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::certs::NodeCertificates;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::{self_hosted, this_node};
use kubeadm::situation::{Operation, SERVER_TIMEOUT, responding_server};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::addresses::NodeAddresses;
use super::endpoint_name::EndpointName;
use super::error::ReaddressError;
use super::note::{MoveNote, Relocation, Stage};
use super::{checks, files, objects};
use crate::endpoint::proxy;
use crate::node::{NodeError, standstill};

/// What a move changes on this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReaddressPlan {
    pub(super) note: MoveNote,
    /// The certificates that are issued anew.
    pub certificates: Vec<String>,
    /// Those of them whose CA has no key on this node.
    pub signed_elsewhere: Vec<String>,
    /// The files and objects of others that have a former address. They are not changed.
    pub of_others: Vec<String>,
    /// What could not be checked, and what is unusual.
    pub warnings: Vec<String>,
}

impl ReaddressPlan {
    /// What moves.
    pub fn relocation(&self) -> &Relocation {
        &self.note.relocation
    }

    /// The files that change.
    pub fn files(&self) -> Vec<PathBuf> {
        let mut files: Vec<PathBuf> = self.note.files.iter().cloned().collect();
        files.extend(
            Some(KUBELET_FLAGS_ENV.into()).filter(|path| self.note.adds_node_ip && !files.contains(path)),
        );
        files
    }

    /// The name and the new peer URL of the etcd member, if it is down because its host has lost its address.
    pub fn stopped_member(&self) -> Option<&(String, String)> {
        self.note.stopped_member.as_ref().filter(|_| !self.has_moved())
    }

    /// Whether only the certificates are left to change.
    pub fn has_moved(&self) -> bool {
        self.note.stage() == Stage::Moved
    }

    /// Whether the kubelet of this node restarts.
    pub fn restarts_kubelet(&self) -> bool {
        self.note.restarts_kubelet()
    }

    /// Whether the Pods on this host's network restart.
    pub fn replaces_pods(&self) -> bool {
        self.note.replaces_pods()
    }

    /// Whether the control plane of this node restarts.
    pub fn restarts_control_plane(&self) -> bool {
        self.note.restarts_control_plane()
    }

    /// Fails if certificates need a CA whose key is elsewhere.
    pub fn require_signer(&self) -> Result<(), ReaddressError> {
        if self.signed_elsewhere.is_empty() {
            return Ok(());
        }
        let reason = format!(
            "the CA of these certificates has no key on this node: {}",
            self.signed_elsewhere.join(", ")
        );
        Err(ReaddressError::refused(reason, SIGNER_STEPS))
    }
}

/// How certificates of an external CA get other addresses.
pub(super) const SIGNER_STEPS: &str = "run `kubewright node readdress` with --csr-dir /root/k8s, have the CSRs signed, run \
                                       `kubewright certs import /root/k8s`, and then run the command again";

impl MoveNote {
    pub(super) fn replaces_pods(&self) -> bool {
        self.relocation.address.is_some() || self.follows_endpoint_name
    }

    pub(super) fn restarts_kubelet(&self) -> bool {
        self.replaces_pods() || !self.files.is_empty()
    }

    pub(super) fn restarts_control_plane(&self) -> bool {
        let manifests = Component::ALL.map(|component| PathBuf::from(component.manifest()));
        // A manifest may be a link to a file elsewhere.
        self.files
            .iter()
            .any(|path| manifests.iter().any(|manifest| manifest.file_name() == path.file_name()))
    }
}

/// A client with this node's credentials for an API server that responds, at a new address if need be.
pub(super) async fn responding_client(
    context: Context<'_>,
    found: &NodeAddresses,
    moves: &AddressMoves,
) -> Option<Client> {
    if this_node::has_control_plane(context.host) && found.lost().next().is_none() {
        return responding_server(context.host).await;
    }
    // The node's proxy may not know yet where its API servers are.
    for server in [None].into_iter().chain(moved_servers(context, moves).iter().map(|url| Some(url.as_str())))
    {
        if let Some(client) = moved_client(context, moves, server).await {
            return Some(client);
        }
    }
    None
}

/// The new URLs of the API servers that move, as far as this node's proxy lists them.
pub(super) fn moved_servers(context: Context<'_>, moves: &AddressMoves) -> Vec<String> {
    let moving = proxy::servers(context).into_iter().flatten().filter(|server| moves.concerns(server));
    moving.map(|server| format!("https://{}", moves.apply(&server))).collect()
}

/// A client for `server`, or else for the one that this node's kubeconfig names after the moves, if that responds.
pub(super) async fn moved_client(
    context: Context<'_>,
    moves: &AddressMoves,
    server: Option<&str>,
) -> Option<Client> {
    let path = standstill::kubeconfig(context.host, None);
    let text = moves.apply(&context.host.read_text(&path).ok()??);
    let client =
        Client::from_kubeconfig(&text, &Connection { server, ..Connection::default() }).await.ok()?;
    timeout(SERVER_TIMEOUT, client.health("/livez/ping")).await.ok()?.ok().map(|_| client)
}

/// Plans a move. `is_alone` says that no other node moves in this run, so that a worker node must reach its API server now.
pub async fn plan_move(
    context: Context<'_>,
    relocation: Relocation,
    is_alone: bool,
) -> Result<ReaddressPlan, ReaddressError> {
    self_hosted::refuse::<NodeError>(context, "node readdress")?;
    proxy::refuse_haproxy(context.host)?;
    Operation::Readdress.check(context).await?;
    let (host, moves) = (context.host, &relocation.moves);
    let (found, has_control_plane) =
        (NodeAddresses::observe(host).await?, this_node::has_control_plane(host));
    let certificates = NodeCertificates::load(context, false).await?;
    checks::require_valid_certificates(host, &certificates, moves)?;
    let earlier = MoveNote::load(context)?;
    let resumed = earlier.clone().filter(|note| note.relocation == relocation);
    let has_moved = resumed.as_ref().is_some_and(|note| note.stage() == Stage::Moved);
    let endpoint_name = EndpointName::observe(context)?.filter(|_| !has_moved);
    let mut warnings = Vec::new();
    if let Some(name) = &endpoint_name {
        warnings.extend(name.check(moves)?);
    }
    let client = responding_client(context, &found, moves).await;
    if is_alone && !has_control_plane {
        checks::require_api_servers(context, &relocation, client.as_ref()).await?;
    }
    // During a swap, the cluster may list new addresses already, which the checks would take for former ones.
    if resumed.is_none() {
        warnings
            .extend(checks::check_address(context, &relocation, &found, client.as_ref(), is_alone).await?);
        if is_alone
            && has_control_plane
            && found.lost().next().is_none()
            && relocation.moves.pairs().any(|(_, to)| Some(to) != relocation.address)
        {
            checks::require_other_nodes(context, &relocation, client.as_ref()).await?;
        }
    }
    let was_stopped = found.of_etcd.iter().any(|address| !found.of_host.contains(address))
        || found.is_unreachable
        || earlier.as_ref().is_some_and(|note| note.stopped_member.is_some() && note.stage() != Stage::Moved);
    let present = certificates.addresses()?;
    let note = match resumed {
        Some(note) => note,
        None => MoveNote {
            stopped_member: EtcdMemberHost::observe(host)?
                .filter(|_| was_stopped)
                .map(|member| (member.name, moves.apply(&member.peer_url))),
            adds_node_ip: relocation.address.is_some_and(|new| {
                let of_name = host.resolve(&this_node::name_without_server(host)).unwrap_or_default();
                found.needs_node_ip(&relocation.former_addresses(), new, &of_name)
            }),
            follows_endpoint_name: endpoint_name.is_some_and(|name| name.has_moved(moves)),
            ..MoveNote::begin(relocation.clone(), files::own(context, moves)?)
        }
        .with_certificates(&present, earlier.as_ref()),
    };
    if note.adds_node_ip {
        KubeletService::observe(host).require_flags()?;
    }
    if is_alone && note.stage() == Stage::Begun {
        check_outage(context, &note).await?;
    }
    let mut of_others: Vec<String> =
        files::of_others(host, moves, &note.files).iter().map(|path| path.display().to_string()).collect();
    if let Some(client) = client.filter(|_| has_control_plane) {
        match objects::of_others(&client, moves).await {
            Ok(objects) => of_others.extend(objects),
            Err(error) => warnings.push(format!("the cluster's objects were not searched: {error}")),
        }
    }
    let signed_elsewhere = certificates.signed_elsewhere(&note.next_certificates(&present))?;
    Ok(ReaddressPlan {
        certificates: note.certificates.keys().cloned().collect(),
        signed_elsewhere: signed_elsewhere.into_iter().map(String::from).collect(),
        note,
        of_others,
        warnings,
    })
}

/// Fails if the control plane is running, has to restart, and etcd would lose its quorum.
pub(super) async fn check_outage(context: Context<'_>, note: &MoveNote) -> Result<(), ReaddressError> {
    if note.restarts_control_plane() && NodeAddresses::observe(context.host).await?.lost().next().is_none() {
        Outage::of(&Component::ALL).check(context).await?;
    }
    Ok(())
}
