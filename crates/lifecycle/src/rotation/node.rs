//! This control-plane node: bringing its files and its processes into a phase.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::ca_rotation::{SIGNER_FILE, STATE_FILE};
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, Connection};
use host::{Diagnostic, HostError, mutation};
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::membership_lock::MembershipLock;
use kubeadm::actions::etcd::pause::require_spare;
use kubeadm::actions::host::etcd_user;
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::certs::copies;
use kubeadm::context::WithoutProgress;
use kubeadm::context::event::Item;
use kubeadm::observed::etcd::{access, events};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node;
use kubeadm::{Context, Event};

use super::files::{self, Changes};
use super::members::Members;
use super::state::{NodeState, Process};
use super::{Phase, Root, RotationError, drift, new_file, proof};

/// Timeout for restarted components to be healthy, as kubeadm has it.
pub(super) const RESTART_TIMEOUT: Duration = Duration::from_secs(240);

/// This control-plane node.
pub(super) struct ControlPlaneNode<'a> {
    pub context: Context<'a>,
    pub name: String,
    /// Its directory of certificates.
    pub directory: PathBuf,
    pub api_server: ApiEndpoint,
}

impl<'a> ControlPlaneNode<'a> {
    /// Looks at this machine. `None`: it has no API server.
    pub fn observe(context: Context<'a>) -> Result<Option<Self>, RotationError> {
        let Some(manifest) = Manifest::read(context.host, Component::KubeApiServer)? else { return Ok(None) };
        let directory = manifest.argument("client-ca-file").and_then(|file| Path::new(file).parent());
        let found =
            (directory, this_node::name_on_disk(context.host), this_node::api_server_endpoint(context.host));
        let (Some(directory), Some(name), Some(api_server)) = found else {
            return Err(RotationError::NoNode);
        };
        Ok(Some(Self { context, name, directory: directory.into(), api_server }))
    }

    /// A client of this node's API server, with the credentials that `admin.conf` has now.
    pub async fn client(&self) -> Result<Client, RotationError> {
        self.client_of(Some(&local_url(&self.api_server))).await
    }

    async fn client_of(&self, server: Option<&str>) -> Result<Client, RotationError> {
        let text = self.context.host.read_text(Path::new(ADMIN_KUBECONFIG))?.ok_or(RotationError::NoNode)?;
        let connection = Connection { server, ..Connection::default() };
        Ok(Client::from_kubeconfig(&String::from_utf8_lossy(&text), &connection).await?)
    }

    /// Checks that the components of this node read the files that a rotation changes.
    pub fn check_arguments(&self, roots: &[Root]) -> Result<(), RotationError> {
        for &root in roots {
            for (component, argument, file) in root.readers() {
                if *component == Component::Etcd && !self.has_etcd() {
                    continue;
                }
                let (manifest, path) =
                    (Manifest::read(self.context.host, *component)?, self.directory.join(file));
                let arguments = manifest.as_ref().map(Manifest::arguments).unwrap_or_default();
                if !arguments.iter().any(|(name, value)| name == argument && Path::new(value) == path) {
                    let reason =
                        format!("--{argument} in {} does not name {}", component.manifest(), path.display());
                    return Err(RotationError::Unsupported { root, reason });
                }
            }
        }
        Ok(())
    }

    /// Checks that this node can enter the first phase. Nothing is written.
    pub fn check(&self, state: &NodeState) -> Result<(), RotationError> {
        self.check_arguments(&state.keys.roots())?;
        state.keys.check_same_cluster(self.context.host, &self.directory)?;
        self.changes(state, Phase::Sign).map(drop)
    }

    /// Checks that no etcd member runs on a machine that takes no part in the rotation. It would be cut off at the end.
    pub async fn check_etcd_members(&self, roots: &[Root], members: &Members) -> Result<(), RotationError> {
        // `etcd_hosts.rs` checks the members of an external etcd.
        if !roots.contains(&Root::Etcd) || !self.has_etcd() {
            return Ok(());
        }
        let refuse = |reason| RotationError::Unsupported { root: Root::Etcd, reason };
        let etcd = access::connect(self.context).await.map_err(|e| refuse(Diagnostic::of(&e).one_line()))?;
        let found = etcd.known_members().await.map_err(|e| refuse(e.to_string()))?.len();
        match members.control_planes.len() {
            nodes if found > nodes => Err(refuse(format!(
                "etcd has {found} members, but only {nodes} are on control-plane nodes; see: kubewright etcd status"
            ))),
            _ => Ok(()),
        }
    }

    /// Whether an etcd member runs here.
    pub fn has_etcd(&self) -> bool {
        self.context.host.exists(Path::new(&Component::Etcd.manifest()))
    }

    /// Reads the state of this node. `None`: it takes no part in a rotation.
    pub fn state(&self) -> Result<Option<NodeState>, RotationError> {
        NodeState::load(self.context.host, &self.directory)
    }

    /// Stores the state of this node.
    pub fn save(&self, state: &NodeState) -> Result<(), RotationError> {
        state.save(self.context.host, &self.directory)
    }

    /// Deletes the state, and with it the keys that no other file has.
    pub fn forget(&self) -> Result<(), HostError> {
        let remove = |name| self.context.host.remove_file(&self.directory.join(name)).map(drop);
        [SIGNER_FILE, STATE_FILE].into_iter().try_for_each(remove)
    }

    /// What this node lacks to be in a phase.
    pub fn changes(&self, state: &NodeState, phase: Phase) -> Result<Changes, RotationError> {
        files::changes(self.context.host, &self.directory, &state.keys, phase)
    }

    /// Writes the files of a phase, restarts what has to read them, and checks that the API server is in that phase. Needs no API server
    /// to begin with. Changes nothing on a node that is in the phase.
    pub async fn enter(&self, state: &mut NodeState, phase: Phase) -> Result<(), RotationError> {
        let Changes { files, restarts, .. } = self.changes(state, phase)?;
        if state.phase == phase && files.is_empty() && state.restarts.is_empty() {
            // A killed run may have left the copies of a hardened etcd behind.
            etcd_user::follow(self.context.host, &self.directory.join("etcd"))?;
            return proof::wait_for_api_server(self, &state.keys, phase).await;
        }
        mutation::enter(&format!("rotate/{phase}"));
        let edits_of_others = drift::begin(self.context).await;
        state.phase = phase;
        state
            .restarts
            .extend(restarts.into_iter().filter(|process| *process != Process::Etcd || self.has_etcd()));
        self.save(state)?;
        self.write(&files)?;
        self.restart(state).await?;
        proof::wait_for_api_server(self, &state.keys, phase).await?;
        drift::end(self.context, edits_of_others).await;
        let message = format!("{}: {}", self.name, phase.describe(state.keys.is_aborted));
        self.context.tell(Item::new("node", &self.name, phase.name(), message).into());
        Ok(())
    }

    /// Completes a step that was killed before all processes had restarted. The API server may be one of them.
    pub async fn complete_interrupted_step(&self) -> Result<(), RotationError> {
        match self.state()? {
            Some(mut state) if !state.restarts.is_empty() => {
                let phase = state.phase;
                self.enter(&mut state, phase).await
            }
            _ => Ok(()),
        }
    }

    fn write(&self, files: &[new_file::NewFile]) -> Result<(), RotationError> {
        let (host, admin) = (self.context.host, Path::new(ADMIN_KUBECONFIG));
        let changes_admin = files.iter().any(|file| file.path == admin);
        let exact_copies = if changes_admin { copies::exact(self.context, admin) } else { Vec::new() };
        new_file::write(host, files)?;
        etcd_user::follow(host, &self.directory.join("etcd"))?;
        if let Err(e) = copies::replace(host, admin, &exact_copies) {
            let reason = Diagnostic::of(&e).one_line();
            self.context
                .tell(Event::warning(format!("a copy of {ADMIN_KUBECONFIG} was not replaced: {reason}")));
        }
        Ok(())
    }

    /// Restarts the processes that wait for it, when no other control-plane node does so.
    async fn restart(&self, state: &mut NodeState) -> Result<(), RotationError> {
        if state.restarts.is_empty() {
            return Ok(());
        }
        let context = self.context;
        if state.restarts.contains(&Process::ApiServer) {
            events::require(context.host).await?;
        }
        let turn = self.take_turn().await?;
        if state.restarts.contains(&Process::Etcd) {
            require_spare(context).await?;
        }
        let names: Vec<&str> = state.restarts.iter().map(|process| process.name()).collect();
        context.say(format!("{}: restarting {}", self.name, names.join(", ")));
        let quiet = Context { reporter: &WithoutProgress(context.reporter), ..context };
        let components = state.restarts.iter().filter_map(|process| process.component());
        let components: Vec<&str> = components.map(Component::name).collect();
        if components.is_empty() {
            restart_kubelet(quiet, RESTART_TIMEOUT).await?;
        } else {
            let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, RESTART_TIMEOUT);
            let mut pods = StaticPodHost::observe(context.host, RESTART_TIMEOUT);
            pods.api_server_address.clone_from(&self.api_server.advertise_address);
            pods.restart_pods(quiet, &api, &components).await?;
            proof::wait_until_serving(self).await?;
        }
        state.restarts.clear();
        self.save(state)?;
        if let Some(turn) = turn {
            turn.resume().await;
        }
        Ok(())
    }

    /// Takes the turn that etcd members take to pause. It is renewed through the control-plane endpoint, since this node's API server
    /// is about to stop. `None`: this API server is down already, and no other one responds.
    pub async fn take_turn(&self) -> Result<Option<MembershipLock>, RotationError> {
        let member = EtcdMemberHost::observe(self.context.host)?;
        let own = member.map_or_else(|| local_url(&self.api_server), |member| member.peer_url);
        let waits =
            |other: &str| self.context.say(format!("{}: waiting until {other} has restarted", self.name));
        let (endpoint, is_up) =
            (self.client_of(None).await?, self.client().await?.health("/livez").await.is_ok());
        // The endpoint may fail because the node that it leads to is having its turn.
        if is_up {
            return Ok(MembershipLock::take(&endpoint, &own, waits).await?);
        }
        Ok(MembershipLock::take_to_pause(&endpoint, &own, waits).await?)
    }
}
