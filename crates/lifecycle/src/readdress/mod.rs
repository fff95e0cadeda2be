//! `node readdress`: gives a node another address, or lets it follow one that has moved.
//!
//! The certificates get the new addresses beside the former ones. Then the node stops, its files change, and it starts again. Then
//! etcd's member list and the cluster's objects follow. The certificates lose a former address only once the host has lost it, because
//! etcd compares the source address of a peer with its certificate.
//!
//! - `cluster apply` does each of these stages on all nodes (`fleet/src/operations/moves`).
//! - All nodes apply one map of addresses to their text (`cluster/src/api/address_moves.rs`), so manual edits move too. Names and
//!   paths stay.
//! - A swap must not be applied twice. The node's note says which file was changed last, and a ConfigMap gets the name of the run.
//! - A move may end days later. Certificates then lose only the former addresses, and the next move takes over that task
//!   (`certificates.rs`).
//! - etcd keeps its log. Detours in the packet filter bring the quorum back, which then changes the member list (`members.rs`).

mod addresses;
mod certificates;
mod checks;
mod endpoint_name;
mod error;
mod files;
mod host_network_pods;
mod leaders;
mod members;
mod note;
mod objects;
mod plan;
mod request;
pub mod requests;
mod whereabouts;

use std::net::IpAddr;
use std::path::Path;

use cluster::api::address_moves::AddressMoves;
use cluster::api::internal::Timeouts;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{ApiError, Client, Deadline, Poll};
use host::Diagnostic;
use host::action::Action;
use host::service::ServiceAction;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::disruption::{Disruption, Outage};
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::components::witness::Witness;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, kubelet, start_control_plane};
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::certs::NodeCertificates;
use kubeadm::certs::copies::AdminCopies;
use kubeadm::context::backup_first::BackupFirst;
use kubeadm::observed::this_node;
use kubeadm::situation::{Operation, Permit, responding_server};
use kubeadm::{Context, Event};
use serde::{Deserialize, Serialize};

pub use addresses::NodeAddresses;
pub(crate) use endpoint_name::{HOSTS_FILE, addresses_in_hosts_file};
pub use error::ReaddressError;
pub use members::PeerUrls;
pub use note::{MoveNote, Relocation, Stage};
pub(crate) use objects::ReportedAddresses;
pub use plan::{ReaddressPlan, plan_move};
pub use request::{ReaddressRequest, relocation_of};
pub(crate) use whereabouts::Whereabouts;
pub use whereabouts::require_sole_kubelet;

use crate::backup::{self, Irreversible};
use crate::drift::{Edit, own_changes};
use crate::endpoint::{self, proxy};
use crate::kubelet_serving::forget_addresses;
use crate::settings::own_settings::{NODE_IP, set_argument};

/// What is left to the user after a move.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Remainder {
    /// Why the certificates keep a former address, and how they lose it.
    pub certificates: Option<String>,
    /// The objects of others that have a former address.
    pub objects: Vec<String>,
}

/// Carries out a whole plan.
pub async fn readdress(context: Context<'_>, plan: &ReaddressPlan) -> Result<Remainder, ReaddressError> {
    let mut moving = Move::begin(context, plan, backup::before(context, Irreversible::Move)).await?;
    moving.switch().await?;
    let objects = moving.finish().await?;
    Ok(Remainder { certificates: moving.end().await?, objects })
}

/// Writes the CSRs that a plan needs from an external CA.
pub async fn request_certificates(
    context: Context<'_>,
    plan: &ReaddressPlan,
    directory: &Path,
) -> Result<(), ReaddressError> {
    let _permit = Permit::on_host(context, Operation::CertsRequests)?;
    let certificates = NodeCertificates::load(context, false).await?;
    let mut wanted = plan.note.next_certificates(&certificates.addresses()?);
    wanted.retain(|name, _| plan.signed_elsewhere.contains(name));
    Ok(certificates.request(&wanted, directory)?)
}

fn api_deadline<'a>(context: &'a Context<'a>) -> Deadline<'a> {
    Deadline::after(Timeouts::default().kubernetes_api_call).told_to(&context.reporter)
}

/// Waits until an API server responds to the credentials of this node.
async fn connect(context: Context<'_>) -> Result<Client, ReaddressError> {
    let (found, unmoved) = (NodeAddresses::observe(context.host).await?, AddressMoves::default());
    let silent =
        || ReaddressError::Unconfirmed { what: "it does not reach its API server".into(), source: None };
    let attempt = async || plan::responding_client(context, &found, &unmoved).await.ok_or_else(silent);
    Poll::shared().retry(api_deadline(&context), attempt).await
}

/// Repeats a change while the API server is unavailable, or another writer is faster.
async fn change_config_maps<T>(
    context: Context<'_>,
    client: &Client,
    change: impl AsyncFnMut(&Client) -> Result<T, ApiError>,
) -> Result<T, ReaddressError> {
    let is_final = |e: &ApiError| e.is_final() && !e.is_conflict();
    let changed = client.persist(api_deadline(&context), Poll::shared(), is_final, change).await;
    changed.map_err(ReaddressError::unconfirmed("the cluster's ConfigMaps cannot be changed"))
}

/// A move that has begun. Each stage may be repeated, and does nothing once it is complete.
pub struct Move<'a> {
    context: Context<'a>,
    permit: Permit,
    note: MoveNote,
    /// Whether this run has seen the control plane healthy with the new addresses.
    is_healthy: bool,
}

impl<'a> Move<'a> {
    /// Notes the move, and adds the new addresses to the certificates.
    pub async fn begin(
        context: Context<'a>,
        plan: &ReaddressPlan,
        backup: BackupFirst<'_>,
    ) -> Result<Self, ReaddressError> {
        let permit = Permit::on_host(context, Operation::Readdress)?;
        // A killed run may have got further since the plan was made.
        let present = MoveNote::load(context)?.filter(|note| note.relocation == plan.note.relocation);
        let this =
            Self { context, permit, note: present.unwrap_or_else(|| plan.note.clone()), is_healthy: false };
        if this.note.stage() != Stage::Begun {
            return Ok(this);
        }
        plan.require_signer()?;
        let certificates = NodeCertificates::load(context, this.is_running().await?).await?;
        backup.await?;
        this.note.save(context)?;
        certificates.set(&this.note.next_certificates(&certificates.addresses()?))?;
        Ok(this)
    }

    /// The move that has begun on this node.
    fn resume(context: Context<'a>) -> Result<Self, ReaddressError> {
        let permit = Permit::on_host(context, Operation::Readdress)?;
        let ended = || {
            ReaddressError::refused("another run has ended the move on this node", "run the command again")
        };
        Ok(Self { context, permit, is_healthy: false, note: MoveNote::load(context)?.ok_or_else(ended)? })
    }

    fn moves(&self) -> &AddressMoves {
        &self.note.relocation.moves
    }

    /// Whether the host has the addresses of the node's files, so that its components may be running.
    async fn is_running(&self) -> Result<bool, ReaddressError> {
        Ok(NodeAddresses::observe(self.context.host).await?.lost().next().is_none())
    }

    fn rewrite_files(&mut self) -> Result<(), ReaddressError> {
        let copies = AdminCopies::observe(self.context);
        files::rewrite(self.context, &mut self.note)?;
        // A repeated run must not swap a copy's address back.
        let given_up = self.moves().given_up();
        let successor = |server: &str| given_up.concerns(server).then(|| given_up.apply(server));
        copies.update_with(self.context, &successor).report(self.context);
        match self.note.relocation.address.filter(|_| self.note.adds_node_ip) {
            Some(address) => Ok(set_argument(self.context, NODE_IP, &address.to_string())?),
            None => Ok(()),
        }
    }

    /// Starts the node with the new addresses, in its turn, and waits until it works.
    pub async fn switch(&mut self) -> Result<(), ReaddressError> {
        let (context, timeouts) = (self.context, Timeouts::default());
        if self.note.stage() != Stage::Begun {
            return Ok(());
        }
        if !self.note.restarts_control_plane() {
            self.rewrite_files()?;
            if self.note.restarts_kubelet() {
                restart_kubelet(context, timeouts.kubelet_health_check).await?;
            }
            return Ok(self.note.reach(context, Stage::Switched)?);
        }
        let (is_running, limit) = (self.is_running().await?, timeouts.control_plane_component_health_check);
        let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, limit);
        let disruption = self.disruption(is_running).await?;
        let witness =
            if is_running { Witness::observe(context.host, &api, &[]).await } else { Witness::default() };
        if let Some(member) =
            EtcdMemberHost::observe(context.host)?.filter(|_| !self.moves().reuses_address())
        {
            members::announce(context, &member, self.moves()).await?;
        }
        self.restart(&disruption).await?;
        let stopped = context.clock.now();
        self.wait_for_control_plane().await?;
        if let Some(client) = responding_server(context.host).await {
            // If this fails, the Leases expire.
            let _ = leaders::release(&client, &this_node::name_without_server(context.host), stopped).await;
        }
        witness.confirm(context.host, &api, limit).await?;
        disruption.end().await;
        Ok(())
    }

    /// Starts a control plane that has lost its address with the new one. It may need other members to become healthy.
    pub async fn switch_without_waiting(&mut self) -> Result<(), ReaddressError> {
        if self.note.stage() == Stage::Begun {
            let disruption = self.disruption(false).await?;
            self.restart(&disruption).await?;
        }
        Ok(())
    }

    async fn disruption(&self, is_running: bool) -> Result<Disruption, ReaddressError> {
        if !is_running {
            return Ok(Disruption::of_stopped_node(&self.permit));
        }
        Ok(Disruption::begin(self.context, &self.permit, &Outage::of(&Component::ALL)).await?)
    }

    async fn restart(&mut self, disruption: &Disruption) -> Result<(), ReaddressError> {
        let context = self.context;
        context.say("Restarting the control plane with the new addresses");
        let limit = Timeouts::default().control_plane_component_health_check;
        StaticPodHost::observe(context.host, limit).stop_for_boot(context, disruption).await?;
        // The node must not be left without its kubelet.
        let rewritten = self.rewrite_files();
        kubelet(context, ServiceAction::Start)?;
        rewritten?;
        Ok(self.note.reach(context, Stage::Switched)?)
    }

    async fn wait_for_control_plane(&mut self) -> Result<(), ReaddressError> {
        if let Some(member) =
            EtcdMemberHost::observe(self.context.host)?.filter(|_| self.note.relocation.address.is_some())
        {
            members::update_next_member(self.context, &[(member.name, member.peer_url)].into()).await?;
        }
        start_control_plane(self.context).await?;
        self.is_healthy = true;
        Ok(())
    }

    /// Lets the cluster's objects and the node's Pods follow. Returns the objects of others that have a former address.
    pub async fn finish(&mut self) -> Result<Vec<String>, ReaddressError> {
        let (context, host) = (self.context, self.context.host);
        if self.note.stage() != Stage::Switched {
            return Ok(Vec::new());
        }
        let has_control_plane = this_node::has_control_plane(host);
        if has_control_plane && !self.is_healthy {
            self.wait_for_control_plane().await?;
        }
        let (found, client) = (NodeAddresses::observe(host).await?, connect(context).await?);
        let Relocation { run, moves, .. } = &self.note.relocation;
        let mut of_others = Vec::new();
        if has_control_plane {
            // Another node of this run may have changed the objects already.
            let is_moved = |edit: &Edit| {
                !edit.is_of_host() && edit.to.as_deref().is_some_and(|to| moves.is_target_in(to))
            };
            let edits_of_others = own_changes::begin(context)
                .await
                .map(|edits| edits.into_iter().filter(|edit| !is_moved(edit)).collect());
            let follow = async |client: &_| {
                endpoint::follow_moves(client, moves, run).await?;
                objects::of_others(client, moves).await
            };
            of_others = change_config_maps(context, &client, follow).await?;
            own_changes::end(context, edits_of_others).await;
        } else {
            let noted = endpoint::note_moved_endpoint(context, &client, moves).await;
            noted.map_err(ReaddressError::unconfirmed("its Node cannot be annotated"))?;
        }
        match found.lost().next() {
            None => objects::follow_host(context, &client, &mut self.note, &found.of_host).await?,
            // The node has another address to move, or has only followed so far.
            Some(lost) => context
                .tell(Event::warning(format!("this host has also lost {lost}, which its node still uses"))),
        }
        // Until the Node has its new address, the approver would record the former one again.
        if has_control_plane && self.note.relocation.address.is_some() {
            let name = this_node::name_without_server(host);
            change_config_maps(context, &client, async |client| forget_addresses(client, &name).await)
                .await?;
        }
        self.note.reach(context, Stage::Moved)?;
        Ok(of_others)
    }

    /// Takes the former addresses out of the certificates and the proxy, and ends the move. Returns why that has to wait.
    pub async fn end(mut self) -> Result<Option<String>, ReaddressError> {
        let context = self.context;
        if self.note.stage() != Stage::Moved {
            return Ok(None);
        }
        for (former, _) in self.moves().given_up().pairs() {
            proxy::forget_server(context, &former.to_string())?;
        }
        let found = NodeAddresses::observe(context.host).await?;
        let kept =
            self.note.relocation.former_addresses().into_iter().find(|former| found.of_host.contains(former));
        if let Some(former) = kept.filter(|_| !self.note.certificates.is_empty()) {
            return Ok(Some(format!(
                "The certificates keep {former} while the host has it. Remove it from the host, and run this command again, in one line with && between them."
            )));
        }
        self.close_dead_connections(&found.of_host);
        let certificates = NodeCertificates::load(context, !self.note.certificates.is_empty()).await?;
        let left = certificates.set(&self.note.next_certificates(&certificates.addresses()?))?;
        if !left.is_empty() {
            self.note.awaits_signer = true;
            self.note.save(context)?;
            return Ok(Some(format!(
                "These certificates keep a former address: {}. To remove it, {}.",
                left.join(", "),
                plan::SIGNER_STEPS
            )));
        }
        MoveNote::remove(context)?;
        Ok(None)
    }

    /// Connections from an address that the host has lost hang until TCP gives up. So long, etcd does not hear its peers.
    fn close_dead_connections(&self, of_host: &[IpAddr]) {
        for former in self.note.relocation.former_addresses().into_iter().filter(|it| !of_host.contains(it)) {
            if let Err(error) = self.context.host.act(Action::CloseConnections(former)) {
                let cause = Diagnostic::of(&error).one_line();
                self.context.tell(Event::warning(format!(
                    "connections from {former} may hang for three minutes: {cause}"
                )));
            }
        }
    }
}
