//! `continue` and `abort`: a control-plane node takes every step that the other nodes allow. No command waits for another node, so the
//! commands can be run one after the other or all at once.

use std::io::BufRead;

use cluster::kube::Client;
use kubeadm::Context;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::self_hosted;
use kubeadm::situation::{Operation, Permit};
use pki::CertificateKey;

use super::credential::foreign_warning;
use super::files::trusted_by_servers;
use super::keys::Keys;
use super::members::Members;
use super::node::ControlPlaneNode;
use super::record::Record;
use super::state::NodeState;
use super::{
    Phase, Progress, Replacement, Root, RotationError, RotationOutcome, etcd_hosts, old_copies, published,
    transfer, worker,
};

/// Advances this node as far as possible without `finish`. A control-plane node needs the certificate key the first
/// time.
pub async fn resume(
    context: Context<'_>,
    key: Option<&CertificateKey>,
) -> Result<RotationOutcome, RotationError> {
    let (_permit, node) = begin(context, Operation::Rotation).await?;
    let Some(node) = node else { return worker::follow(context).await };
    node.complete_interrupted_step().await?;
    match Run::open(node, key).await? {
        Some(mut run) => run.advance().await,
        None => Ok(RotationOutcome::NotUnderWay),
    }
}

/// Reverses the rotation for the whole cluster, and rolls this node back as far as possible.
pub async fn abort(
    context: Context<'_>,
    is_agreed: bool,
    answers: &mut dyn BufRead,
) -> Result<RotationOutcome, RotationError> {
    let (_permit, node) = begin(context, Operation::Rotation).await?;
    let node = node.ok_or(RotationError::NoControlPlane)?;
    let mut run = Run::find(node).await?.ok_or(RotationError::NotUnderWay)?;
    if !run.record.is_aborted {
        if run.record.is_final {
            return Err(RotationError::Final);
        }
        let question =
            Question::new("The cluster goes back to its old keys, and the new ones are deleted. Continue?");
        confirm(context, &question, is_agreed, answers)?;
        run.turn_round().await?;
    }
    run.take_part(None).await?;
    run.advance().await
}

/// Takes the host lock, and looks at this machine. Refuses a self-hosted control plane.
pub(super) async fn begin(
    context: Context<'_>,
    operation: Operation,
) -> Result<(Permit, Option<ControlPlaneNode<'_>>), RotationError> {
    self_hosted::refuse::<RotationError>(context, "certs rotate-ca")?;
    let permit = Permit::take(context, operation).await?;
    let node = ControlPlaneNode::observe(context)?
        .map(|node| ControlPlaneNode { permit: Some(permit.clone()), ..node });
    Ok((permit, node))
}

/// Gives the objects of a restored cluster this node's CAs. Returns whether a rotation is under way, whose next step does that.
pub(crate) async fn reconcile(context: Context<'_>) -> Result<bool, RotationError> {
    let node = ControlPlaneNode::observe(context)?.ok_or(RotationError::NoControlPlane)?;
    Ok(Run::find(node).await?.is_some())
}

/// A control-plane node in a rotation.
pub(super) struct Run<'a> {
    pub node: ControlPlaneNode<'a>,
    pub record: Record,
    /// `None` if the node has only the target keys.
    pub state: Option<NodeState>,
    /// A client for this node's API server.
    pub client: Client,
}

impl<'a> Run<'a> {
    /// Joins this node to the rotation. Returns `None` if no rotation is under way.
    pub async fn open(
        node: ControlPlaneNode<'a>,
        key: Option<&CertificateKey>,
    ) -> Result<Option<Self>, RotationError> {
        let Some(mut run) = Self::find(node).await? else { return Ok(None) };
        run.take_part(key).await?;
        Ok(Some(run))
    }

    /// Reconciles this node's state with the cluster's record. They can differ after an interrupted run or a snapshot
    /// restore.
    async fn find(node: ControlPlaneNode<'a>) -> Result<Option<Self>, RotationError> {
        let (client, host) = (node.client().await?, node.context.host);
        let (mut record, mut state) = (Record::read(&client).await?, node.state()?);
        let is_outdated = |record: &mut Record| match &state {
            Some(state) => state.phase != Phase::Received && state.keys.began > record.began,
            None => record.is_outdated_on(&node.name, host, &node.directory),
        };
        if record.take_if(is_outdated).is_some() {
            Record::delete(&client).await?;
        }
        let mut record = match (record, &state) {
            (Some(record), _) => record,
            (None, Some(state)) if state.phase != Phase::Done => {
                Record::of(state, &node.name).create(&client).await?
            }
            (None, _) => {
                node.forget()?;
                published::repair(node.context, &client, &node.directory).await?;
                return Ok(None);
            }
        };
        if let Some(other) = state.take_if(|state| state.keys.began != record.began) {
            if ![Phase::Received, Phase::Done].contains(&other.phase) {
                return Err(RotationError::Other { began: record.began });
            }
            node.forget()?;
        }
        if let Some(state) = &state {
            record.update(&client, |record| record.catch_up(state)).await?;
        }
        Ok(Some(Self { node, record, state, client }))
    }

    /// Fetches the keys if this node needs them, and reverses them if another node has aborted the rotation.
    async fn take_part(&mut self, key: Option<&CertificateKey>) -> Result<(), RotationError> {
        if self.state.is_none() && !self.record.is_complete_on(self.node.context.host, &self.node.directory) {
            self.receive(key.ok_or(RotationError::NeedsKey)?).await?;
        }
        if self.state.is_none() && self.record.may_end_with_old_keys(&self.node.name) {
            let keys = Keys::remaining(self.node.context.host, &self.node.directory, &self.record)?;
            self.state =
                Some(NodeState { version: self.record.version, phase: Phase::Done, ..NodeState::new(keys) });
        }
        match &mut self.state {
            Some(state) if self.record.is_aborted && !state.keys.is_aborted => {
                state.abort()?;
                self.node.save(state)
            }
            _ => Ok(()),
        }
    }

    /// Fetches the keys, and checks that this node can use them.
    async fn receive(&mut self, key: &CertificateKey) -> Result<(), RotationError> {
        let Self { node, record, client, .. } = self;
        let state =
            NodeState { version: record.version, ..NodeState::new(transfer::download(client, key).await?) };
        if state.keys.began != record.began {
            return Err(RotationError::NeedsKey);
        }
        node.check(&state)?;
        // Update the record first, because an abort waits only for the nodes in it.
        record.update(client, |record| record.note(&node.name, Phase::Received)).await?;
        node.save(&state)?;
        self.state = Some(state);
        Ok(())
    }

    /// Aborts the rotation in the record, and then on this node.
    async fn turn_round(&mut self) -> Result<(), RotationError> {
        let has_newcomer =
            Members::observe(self.node.context.host, &self.client, &self.record).await?.has_newcomer;
        self.state.as_mut().map(NodeState::abort).transpose()?;
        let keys = self.state.as_ref().map(|state| &state.keys);
        let abort = |record: &mut Record| {
            // A node that joined meanwhile may trust only the new keys, so an early abort is not possible.
            if has_newcomer && keys.is_some() {
                record.furthest = record.furthest.max(Phase::Sign);
            }
            record.abort(keys)
        };
        self.record.update(&self.client, abort).await?;
        self.state.as_ref().map_or(Ok(()), |state| self.node.save(state))
    }

    /// Takes every step that needs no `finish`.
    pub async fn advance(&mut self) -> Result<RotationOutcome, RotationError> {
        let mut members = Members::observe(self.node.context.host, &self.client, &self.record).await?;
        loop {
            let phase = self.next_phase(&members);
            // The hosts go first, because this node forgets the rotation when it is done.
            if phase == Phase::Done {
                etcd_hosts::follow(self, phase).await?;
            }
            self.move_to(phase).await?;
            if phase == Phase::Done {
                return self.end().await;
            }
            members = self.note_what_all_have_reached().await?;
            if self.next_phase(&members) == phase {
                self.warn_of_other_files()?;
                if phase == Phase::Sign {
                    etcd_hosts::follow(self, phase).await?;
                }
                return Ok(RotationOutcome::UnderWay(Progress::of(&self.record, &members)));
            }
        }
    }

    /// The phase of this node.
    pub fn phase(&self) -> Phase {
        self.state.as_ref().map_or(Phase::Done, |state| state.phase)
    }

    fn next_phase(&self, members: &Members) -> Phase {
        next_phase(&self.node.name, self.phase(), &self.record, members)
    }

    /// Brings this node into a phase, and records that.
    pub async fn move_to(&mut self, phase: Phase) -> Result<(), RotationError> {
        let Self { node, record, state, client } = self;
        if let Some(state) = state {
            record.update(client, |record| record.announce(&node.name, phase)).await?;
            node.enter(state, phase).await?;
            *client = node.client().await?;
            if let Some(ca) = record.cas.get(&Root::Cluster) {
                published::cluster_info(client, &trusted_by_servers(ca, phase)).await?;
            }
        }
        // Delete the keys before recording the phase, because the last node reports that they are deleted everywhere.
        if phase == Phase::Done {
            node.forget()?;
            *state = None;
        }
        record.update(client, |record| record.note(&node.name, phase)).await
    }

    /// Records the time at which all nodes sign with the target keys, and deletes the uploaded keys once all nodes have
    /// them.
    async fn note_what_all_have_reached(&mut self) -> Result<Members, RotationError> {
        let members = Members::observe(self.node.context.host, &self.client, &self.record).await?;
        let now = self.node.context.clock.now();
        let note = |record: &mut Record| {
            if members.before(Phase::Sign, record).is_empty() {
                record.signed_at.get_or_insert(now);
            }
            Ok(())
        };
        self.record.update(&self.client, note).await?;
        // Wait for `trust`, because a node is recorded as `received` before it has stored the keys.
        if members.before(Phase::Trust, &self.record).is_empty() {
            transfer::remove(&self.client).await?;
        }
        Ok(members)
    }

    /// The last node to be done removes the replaced keys from the objects of the cluster.
    async fn end(&mut self) -> Result<RotationOutcome, RotationError> {
        let Self { node, record, client, .. } = self;
        let members = Members::observe(node.context.host, client, record).await?;
        if !members.before(Phase::Done, record).is_empty() {
            return Ok(RotationOutcome::UnderWay(Progress::of(record, &members)));
        }
        etcd_hosts::warn_of_rest(node, record).await;
        published::remove_replaced(node.context, client, record).await?;
        if !members.workers_with_old_keys.is_empty() {
            return Ok(RotationOutcome::UnderWay(Progress::of(record, &members)));
        }
        Record::delete(client).await?;
        Ok(if record.is_aborted {
            RotationOutcome::Undone
        } else {
            RotationOutcome::Finished(Replacement::of(record))
        })
    }

    /// Warns about the files on this node that the rotation cannot change.
    fn warn_of_other_files(&self) -> Result<(), RotationError> {
        let (context, Some(state)) = (self.node.context, &self.state) else { return Ok(()) };
        for path in self.node.changes(state, state.phase)?.foreign {
            context.tell(foreign_warning(&path));
        }
        old_copies::warn_of_files(context, &self.record);
        Ok(())
    }
}

/// Returns the phase that a node must enter next, without `finish`.
pub(super) fn next_phase(name: &str, current: Phase, record: &Record, members: &Members) -> Phase {
    let others_trust = members.before(Phase::Trust, record).iter().all(|behind| behind == name);
    match current {
        _ if record.is_final => Phase::Done,
        Phase::Received | Phase::Trust if others_trust => Phase::Sign,
        Phase::Received => Phase::Trust,
        Phase::Refuse if record.withdrawn.contains(name) => Phase::Sign,
        _ => current,
    }
}
