//! The progress of a rotation, and which command to run next on which node.

use jiff::Timestamp;
use kubeadm::Context;
use serde::{Deserialize, Serialize};

use super::dependents::{Dependents, about_windows};
use super::members::Members;
use super::node::ControlPlaneNode;
use super::record::Record;
use super::{Phase, Root, RotationError};

/// The result of a `rotate-ca` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RotationOutcome {
    NotUnderWay,
    UnderWay(Progress),
    /// The rotation has just ended on all nodes.
    Finished(Replacement),
    /// The way back from an aborted rotation has just ended on all nodes.
    Undone,
    /// This worker node no longer needs the replaced CA.
    WorkerFollows,
    /// This worker node cannot switch until all control-plane nodes sign with the new CA.
    WorkerWaits,
}

/// What a rotation replaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    pub roots: Vec<Root>,
    /// An earlier release has begun the rotation, so the new CAs may have signed old keys. Only another rotation ends those
    /// certificates before they expire.
    pub certified_old_keys: bool,
}

impl Replacement {
    pub(super) fn of(record: &Record) -> Self {
        Self { roots: record.roots.clone(), certified_old_keys: record.has_certified_old_keys() }
    }
}

/// A rotation that is under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub began: Timestamp,
    pub replacement: Replacement,
    pub is_aborted: bool,
    pub control_planes: Vec<NodeProgress>,
    /// How many worker nodes there are.
    pub workers: usize,
    /// The number of worker nodes that do not yet have the new CA and new keys.
    pub workers_behind: usize,
    /// What to do with the Windows nodes among them.
    pub windows_advice: Option<String>,
    pub next: Next,
}

/// A control-plane node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProgress {
    pub name: String,
    /// `None` if the node does not have the keys yet.
    pub phase: Option<Phase>,
}

/// What has to be run next, and on which nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Next {
    pub step: Step,
    pub nodes: Vec<String>,
}

/// A command of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// `continue --certificate-key` on control-plane nodes.
    Receive,
    /// `continue` on control-plane nodes.
    Continue,
    /// `continue` on worker nodes.
    Workers,
    /// `finish` on control-plane nodes.
    Finish,
}

impl Step {
    /// Returns the name used in JSON output.
    pub fn name(self) -> &'static str {
        match self {
            Self::Receive => "receive",
            Self::Continue => "continue",
            Self::Workers => "workers",
            Self::Finish => "finish",
        }
    }
}

impl Progress {
    pub(super) fn of(record: &Record, members: &Members) -> Self {
        let node =
            |name: &String| NodeProgress { name: name.clone(), phase: record.nodes.get(name).copied() };
        Self {
            began: record.began,
            replacement: Replacement::of(record),
            is_aborted: record.is_aborted,
            control_planes: members.control_planes.iter().map(node).collect(),
            workers: members.workers,
            workers_behind: members.workers_behind.len() + members.workers_with_old_keys.len(),
            windows_advice: about_windows(&members.windows_behind),
            next: Next::of(record, members),
        }
    }
}

impl Next {
    fn of(record: &Record, members: &Members) -> Self {
        let all = || members.control_planes.iter().cloned().collect();
        let before = |phase| members.before(phase, record);
        let withdrawn = record.withdrawn.intersection(&members.control_planes).cloned().collect();
        let mut workers = members.workers_with_old_keys.clone();
        // Once the old CA is refused, a worker node that lacks the new one cannot follow any more.
        if record.signed_at.is_some() && record.trying.is_empty() && !record.is_final {
            workers.extend_from_slice(&members.workers_behind);
        }
        let steps = [
            (Step::Receive, before(Phase::Received)),
            (Step::Continue, if record.is_final { before(Phase::Done) } else { withdrawn }),
            (Step::Continue, before(Phase::Trust)),
            (Step::Continue, before(Phase::Sign)),
            (Step::Workers, workers),
            // The node that the others waited for has been removed.
            (Step::Continue, if record.is_final || record.signed_at.is_none() { all() } else { Vec::new() }),
            (Step::Finish, members.untried(record)),
        ];
        let first = steps.into_iter().find(|(_, nodes)| !nodes.is_empty());
        let (step, nodes) = first.unwrap_or_else(|| (Step::Finish, all()));
        Self { step, nodes }
    }
}

/// Returns the progress and everything that still needs the replaced keys, or `None` if no rotation is under way.
pub async fn status(context: Context<'_>) -> Result<Option<(Progress, Dependents)>, RotationError> {
    let node = ControlPlaneNode::observe(context)?.ok_or(RotationError::NoControlPlane)?;
    let client = node.client().await?;
    let record = match (Record::read(&client).await?, node.state()?) {
        (Some(record), _) => record,
        (None, Some(state)) => Record::of(&state, &node.name),
        (None, None) => return Ok(None),
    };
    let members = Members::observe(context.host, &client, &record).await?;
    let mut dependents = Dependents::default();
    if !record.is_final {
        dependents = Dependents::observe(&client, &record, &members, context.clock.now()).await?;
        dependents.take_workloads(false);
    }
    Ok(Some((Progress::of(&record, &members), dependents)))
}

/// Returns a message for `status` and `doctor` if this node is in a rotation. It also lists files that do not match the
/// phase, for example after kubeadm has renewed certificates or upgraded the node.
pub fn reminder(context: Context<'_>) -> Option<String> {
    let node = ControlPlaneNode::observe(context).ok()??;
    let state = node.state().ok()??;
    let differing = node.changes(&state, state.phase).map(|changes| changes.files).unwrap_or_default();
    let paths = differing.iter().map(|file| file.path.display().to_string());
    let begun = format!("a rotation of CAs is in progress since {}", state.keys.began);
    Some(match super::dependents::sentence("files do not fit it", paths) {
        Some(files) => format!("{begun}, and {files}; repair them: kubewright certs rotate-ca continue"),
        None if state.restarts.is_empty() => format!("{begun}; see: kubewright certs rotate-ca status"),
        None => {
            format!("{begun}, and was interrupted on this node; run: kubewright certs rotate-ca continue")
        }
    })
}
