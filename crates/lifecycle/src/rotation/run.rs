//! `continue` and `abort`: a control-plane node takes every step that the other nodes allow. No command waits for another node, so the
//! commands can be run one after the other or all at once.

use std::io::BufRead;

use cluster::kube::Client;
use host::Lock;
use kubeadm::context::lock;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::self_hosted;
use kubeadm::{Context, Event};
use pki::CertificateKey;

use super::files::trusted_by_clients;
use super::members::Members;
use super::node::ControlPlaneNode;
use super::record::Record;
use super::state::NodeState;
use super::{Outcome, Phase, Progress, Root, RotationError, old_copies, published, transfer, worker};
use crate::node::unfinished::unfinished;

/// Takes this node as far as it can go before `finish`. A control-plane node needs the certificate key the first time.
pub async fn resume(context: Context<'_>, key: Option<&CertificateKey>) -> Result<Outcome, RotationError> {
    let _lock = begin(context)?;
    let Some(node) = ControlPlaneNode::observe(context)? else { return worker::follow(context).await };
    node.complete_interrupted_step().await?;
    match Run::open(node, key).await? {
        Some(mut run) => run.advance().await,
        None => Ok(Outcome::NotUnderWay),
    }
}

/// Turns the rotation round for the whole cluster, and takes this node as far back as it can go.
pub async fn abort(
    context: Context<'_>,
    is_agreed: bool,
    answers: &mut dyn BufRead,
) -> Result<Outcome, RotationError> {
    let _lock = begin(context)?;
    let node = ControlPlaneNode::observe(context)?.ok_or(RotationError::NoControlPlane)?;
    let mut run = Run::open(node, None).await?.ok_or(RotationError::NotUnderWay)?;
    if !run.record.is_aborted {
        if run.record.is_final {
            return Err(RotationError::Final);
        }
        let question =
            Question::new("The cluster goes back to its old keys, and the new ones are deleted. Continue?");
        confirm(context, &question, is_agreed, answers)?;
        run.turn_round().await?;
    }
    run.advance().await
}

/// Refuses what no rotation may run beside, and takes the lock of this host.
pub(super) fn begin(context: Context<'_>) -> Result<Lock, RotationError> {
    self_hosted::refuse::<RotationError>(context, "certs rotate-ca")?;
    let lock = lock::host_wide(context, "certs rotate-ca")?;
    // Finishing or undoing such an operation would put back manifests and certificates of another phase.
    match unfinished(context).into_iter().next() {
        Some(operation) => {
            Err(RotationError::Unfinished { operation: operation.name, began: operation.began })
        }
        None => Ok(lock),
    }
}

/// A control-plane node in a rotation.
pub(super) struct Run<'a> {
    pub node: ControlPlaneNode<'a>,
    pub record: Record,
    /// `None`: the node uses only the keys that stay, and has no others.
    pub state: Option<NodeState>,
    /// Asks this node's API server.
    pub client: Client,
}

impl<'a> Run<'a> {
    /// Makes the state of this node and the record of the cluster agree. `None`: no rotation is under way.
    pub async fn open(
        node: ControlPlaneNode<'a>,
        key: Option<&CertificateKey>,
    ) -> Result<Option<Self>, RotationError> {
        let client = node.client().await?;
        let mut state = node.state()?;
        let record = match (Record::read(&client).await?, &state) {
            (Some(record), _) => record,
            // `start` was interrupted, or a snapshot from before it was restored.
            (None, Some(state)) if state.phase != Phase::Done => {
                Record::of(state, &node.name).create(&client).await?
            }
            (None, _) => {
                node.forget()?;
                published::repair_cluster_info(&client, node.context.host, &node.directory).await?;
                return Ok(None);
            }
        };
        if let Some(other) = state.take_if(|state| state.keys.began != record.began) {
            if ![Phase::Received, Phase::Done].contains(&other.phase) {
                return Err(RotationError::Other { began: record.began });
            }
            node.forget()?;
        }
        let mut run = Self { node, record, state, client };
        if run.state.is_none() && !run.record.is_complete_on(run.node.context.host, &run.node.directory) {
            run.receive(key.ok_or(RotationError::NeedsKey)?).await?;
        }
        if let Some(state) = &mut run.state
            && run.record.is_aborted
            && !state.keys.is_aborted
        {
            state.abort()?;
            run.node.save(state)?;
        }
        Ok(Some(run))
    }

    /// Fetches the keys, and checks that this node can use them.
    async fn receive(&mut self, key: &CertificateKey) -> Result<(), RotationError> {
        let Self { node, record, client, .. } = self;
        let state = NodeState::new(transfer::download(client, key).await?);
        if state.keys.began != record.began {
            return Err(RotationError::NeedsKey);
        }
        node.check(&state)?;
        // The record comes first: an abort waits only for the nodes that it names.
        record.update(client, |record| record.note(&node.name, Phase::Received)).await?;
        node.save(&state)?;
        self.state = Some(state);
        Ok(())
    }

    /// Aborts the rotation in the record, and then on this node.
    async fn turn_round(&mut self) -> Result<(), RotationError> {
        let state = self.state.as_mut().ok_or(RotationError::Final)?;
        state.abort()?;
        self.record.update(&self.client, |record| record.abort(&state.keys)).await?;
        self.node.save(state)
    }

    /// Takes every step that needs no `finish`.
    pub async fn advance(&mut self) -> Result<Outcome, RotationError> {
        let mut members = Members::observe(&self.client, &self.record).await?;
        loop {
            let phase = self.next_phase(&members);
            self.move_to(phase).await?;
            members = self.note_what_all_have_reached().await?;
            if self.next_phase(&members) == phase {
                break;
            }
        }
        if self.phase() == Phase::Done {
            return self.end(&members).await;
        }
        self.warn_of_other_files()?;
        Ok(Outcome::UnderWay(Progress::of(&self.record, &members)))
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
                published::cluster_info(client, &trusted_by_clients(ca, phase)).await?;
            }
        }
        record.update(client, |record| record.note(&node.name, phase)).await
    }

    /// Records when all nodes sign with the keys that stay, and deletes the uploaded keys when all have them.
    async fn note_what_all_have_reached(&mut self) -> Result<Members, RotationError> {
        let members = Members::observe(&self.client, &self.record).await?;
        let now = self.node.context.clock.now();
        let note = |record: &mut Record| {
            if members.before(Phase::Sign, record).is_empty() {
                record.signed_at.get_or_insert(now);
            }
            Ok(())
        };
        self.record.update(&self.client, note).await?;
        // A node is recorded as `received` before it has stored the keys.
        if members.before(Phase::Trust, &self.record).is_empty() {
            transfer::remove(&self.client).await?;
        }
        Ok(members)
    }

    /// Deletes the keys that go. The last node also removes them from the objects of the cluster.
    async fn end(&mut self, members: &Members) -> Result<Outcome, RotationError> {
        self.node.forget()?;
        self.state = None;
        let Self { record, client, .. } = self;
        if !members.before(Phase::Done, record).is_empty() {
            return Ok(Outcome::UnderWay(Progress::of(record, members)));
        }
        published::remove_replaced(client, record).await?;
        Record::delete(client).await?;
        Ok(Outcome::Ended { is_aborted: record.is_aborted })
    }

    /// Names the files of this node that the rotation cannot change.
    fn warn_of_other_files(&self) -> Result<(), RotationError> {
        let (context, Some(state)) = (self.node.context, &self.state) else { return Ok(()) };
        for path in self.node.changes(state, state.phase)?.foreign {
            context.tell(Event::warning(format!(
                "another CA has signed {}, so it stays as it is",
                path.display()
            )));
        }
        old_copies::warn_of_files(context, &self.record);
        Ok(())
    }
}

/// The phase that a node has to be in, as long as nobody runs `finish`.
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
