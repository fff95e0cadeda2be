//! This control-plane node: bringing its files and its processes into a phase.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::ca_rotation::SIGNER_FILE;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Client, Connection};
use host::{Diagnostic, HostError, mutation};
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::components::disruption::{Disruption, Outage, unproven};
use kubeadm::actions::components::neighbours::{self, Outdated};
use kubeadm::actions::components::static_pod_host::StaticPodHost;
use kubeadm::actions::host::etcd_user;
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::certs::copies::AdminCopies;
use kubeadm::context::WithoutProgress;
use kubeadm::context::event::Item;
use kubeadm::notes::Note;
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node;
use kubeadm::situation::Permit;
use kubeadm::{Context, Event};

use super::files::{self, Changes};
use super::members::Members;
use super::state::{NodeState, Process};
use super::{Phase, Root, RotationError, new_file, proof};
use crate::drift::own_changes;

/// Timeout for restarted components to be healthy, as kubeadm has it.
pub(super) const RESTART_TIMEOUT: Duration = Duration::from_secs(240);

/// This control-plane node.
pub(super) struct ControlPlaneNode<'a> {
    pub context: Context<'a>,
    pub name: String,
    /// Its directory of certificates.
    pub directory: PathBuf,
    pub api_server: ApiEndpoint,
    /// `None` for a command that only looks.
    pub permit: Option<Permit>,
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
        Ok(Some(Self { context, name, directory: directory.into(), api_server, permit: None }))
    }

    /// A client of this node's API server, with the credentials that `admin.conf` has now.
    pub async fn client(&self) -> Result<Client, RotationError> {
        let server = local_url(&self.api_server);
        let connection = Connection { server: Some(&server), ..Connection::default() };
        Ok(Client::open(self.context.host, Path::new(ADMIN_KUBECONFIG), &connection).await?)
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
        self.context.host.remove_file(&self.directory.join(SIGNER_FILE))?;
        Note::Rotation.below(&self.directory).remove(self.context.host).map(drop)
    }

    /// What this node lacks to be in a phase.
    pub fn changes(&self, state: &NodeState, phase: Phase) -> Result<Changes, RotationError> {
        files::changes(self.context.host, &self.directory, &state.keys, phase, state.may_have_old_keys())
    }

    /// Writes the files of a phase, restarts what has to read them, and checks that the API server is in that phase. Needs no API server
    /// to begin with. Changes nothing on a node that is in the phase.
    pub async fn enter(&self, state: &mut NodeState, phase: Phase) -> Result<(), RotationError> {
        let Changes { files, restarts, .. } = self.changes(state, phase)?;
        if state.phase == phase && files.is_empty() && state.restarts.is_empty() {
            neighbours::refresh(self.context, Outdated::Restart).await;
            return proof::wait_for_api_server(self, &state.keys, phase).await;
        }
        if state.may_have_old_keys() {
            // The release that began the rotation has not checked from where the components read their keys.
            self.check_arguments(&state.keys.roots())?;
        }
        // Going back to accepting the old keys is never held up.
        if phase > state.phase {
            let stopping: Vec<Component> =
                restarts.iter().filter_map(|process| process.component()).collect();
            Outage::of(&stopping).check(self.context).await?;
        }
        mutation::enter(&format!("rotate/{phase}"));
        let edits_of_others = own_changes::begin(self.context).await;
        state.phase = phase;
        state
            .restarts
            .extend(restarts.into_iter().filter(|process| *process != Process::Etcd || self.has_etcd()));
        self.save(state)?;
        self.write(&files)?;
        if state.may_have_old_keys() {
            state.has_new_keys = true;
            self.save(state)?;
        }
        self.restart(state).await?;
        proof::wait_for_api_server(self, &state.keys, phase).await?;
        neighbours::refresh(self.context, Outdated::Restart).await;
        own_changes::end(self.context, edits_of_others).await;
        let message = format!("{}: {}", self.name, phase.describe(state.keys.is_aborted));
        self.context.tell(Item::new("node", &self.name, phase.name(), message).into());
        Ok(())
    }

    /// Completes a step that was killed before all files were written and all processes had restarted. The API server may not work
    /// until then, for example if a certificate was written and its key was not.
    pub async fn complete_interrupted_step(&self) -> Result<(), RotationError> {
        let Some(mut state) = self.state()? else { return Ok(()) };
        let phase = state.phase;
        if !state.restarts.is_empty() || !self.changes(&state, phase)?.files.is_empty() {
            return self.enter(&mut state, phase).await;
        }
        // A killed run may have left the copies of a hardened etcd behind.
        Ok(etcd_user::follow(self.context.host, &self.directory.join("etcd"))?)
    }

    fn write(&self, files: &[new_file::NewFile]) -> Result<(), RotationError> {
        let (context, copies) = (self.context, AdminCopies::observe(self.context));
        new_file::write(context.host, files)?;
        // `old_copies.rs` names the copies that are left, once for all phases.
        copies.update(context).failed.into_iter().for_each(|warning| context.tell(Event::warning(warning)));
        etcd_user::follow(context.host, &self.directory.join("etcd"))?;
        Ok(())
    }

    /// Restarts the processes that wait for it, when no other control-plane node does so.
    async fn restart(&self, state: &mut NodeState) -> Result<(), RotationError> {
        if state.restarts.is_empty() {
            return Ok(());
        }
        let context = self.context;
        let components: Vec<Component> =
            state.restarts.iter().filter_map(|process| process.component()).collect();
        let disruption = self.disrupt(&Outage::of(&components)).await?;
        let names: Vec<&str> = state.restarts.iter().map(|process| process.name()).collect();
        context.say(format!("{}: restarting {}", self.name, names.join(", ")));
        let quiet = Context { reporter: &WithoutProgress(context.reporter), ..context };

        if components.is_empty() {
            restart_kubelet(quiet, RESTART_TIMEOUT).await?;
        } else {
            let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, RESTART_TIMEOUT);
            let mut pods = StaticPodHost::observe(context.host, RESTART_TIMEOUT);
            pods.api_server_address.clone_from(&self.api_server.advertise_address);
            pods.restart_pods(quiet, &disruption, &api, &components).await?;
            proof::wait_until_serving(self).await?;
        }
        state.restarts.clear();
        self.save(state)?;
        disruption.end().await;
        Ok(())
    }

    /// What stops on this node while these roots are replaced.
    pub fn outage(&self, roots: &[Root]) -> Outage {
        Outage::of(if roots.contains(&Root::Etcd) && self.has_etcd() {
            &Component::ALL
        } else {
            &Component::CONTROL_PLANE
        })
    }

    /// Waits until this node may have an outage.
    pub async fn disrupt(&self, outage: &Outage) -> Result<Disruption, RotationError> {
        Ok(Disruption::begin(self.context, self.permit.as_ref().ok_or_else(unproven)?, outage).await?)
    }
}
