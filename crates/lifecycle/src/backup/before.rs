//! The backup that comes before each irreversible step.

use host::diagnostic::ExitStatus;
use host::{Code, Diagnostic, HostError};
use kubeadm::context::backup_first::BackupFirst;
use kubeadm::context::event::Item;
use kubeadm::notes::Note;
use kubeadm::observed::this_node;
use kubeadm::situation::responding_server;
use kubeadm::{Context, Event};
use serde::{Deserialize, Serialize};

use super::proof::Flaw;
use super::sender::has_leader;
use super::{
    BackupError, Destination, Location, Occasion, Ownership, Schedule, cluster_uid, local, send,
    snapshot_timer,
};

/// An irreversible step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Irreversible {
    /// An upgrade of the control plane.
    Upgrade,
    /// A rotation of the CAs.
    Rotation,
    /// Turning encryption on or off, or replacing its key.
    Encryption,
    /// A change of a control-plane node's addresses.
    Move,
    /// A restore over living data.
    Restore,
}

impl Irreversible {
    fn name(self) -> &'static str {
        match self {
            Self::Upgrade => "the upgrade",
            Self::Rotation => "the rotation",
            Self::Encryption => "the change of encryption",
            Self::Move => "the change of addresses",
            Self::Restore => "the restore",
        }
    }

    /// The sentence that names the backup from before this step.
    pub fn sentence(self, backup: &str) -> String {
        format!("The backup from before {} is {backup}", self.name())
    }

    /// For a step that also repairs a cluster that is down, the note which shows that it has begun, and has had its backup.
    fn repair_note(self) -> Option<Note> {
        match self {
            Self::Move => Some(Note::Readdress),
            Self::Restore => Some(Note::ClusterRestore),
            Self::Upgrade | Self::Rotation | Self::Encryption => None,
        }
    }
}

/// What has become of the backup before a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupBefore {
    /// The backup, with its target. `None` if the step goes without one.
    pub name: Option<String>,
    /// What the user must learn.
    pub warnings: Vec<String>,
}

/// [`take_before`], for an operation on this node. The output names the backup.
pub fn before(context: Context<'_>, step: Irreversible) -> BackupFirst<'_> {
    Box::pin(async move {
        let BackupBefore { name, warnings } = take_before(context, step).await?;
        warnings.into_iter().for_each(|warning| context.tell(Event::warning(warning)));
        if let Some(name) = name {
            context.tell(Item::new("backup", &name, "taken", step.sentence(&name)).into());
        }
        Ok(())
    })
}

/// Takes the backup before a step: at the remote target, or else on this node. Fails if neither works, unless backups are turned off or
/// the step repairs a cluster that is down.
pub(super) async fn take_before(context: Context<'_>, step: Irreversible) -> Result<BackupBefore, HostError> {
    let is_spared = match step.repair_note() {
        Some(note) => note.of(context).exists(context.host) || !has_leader(context).await,
        None => false,
    };
    let mut reasons = Vec::new();
    if is_spared || !this_node::has_control_plane(context.host) {
        return Ok(BackupBefore::default());
    }
    for location in [Location::Remote, Location::Local] {
        match take(context, location, step).await {
            Ok(BackupBefore { name: None, .. }) => {}
            Ok(mut taken) => {
                taken
                    .warnings
                    .extend(reasons.iter().map(|it| format!("the backup has stayed on this node: {it}")));
                return Ok(taken);
            }
            Err(e) => reasons.push(Diagnostic::of(&e).one_line()),
        }
    }
    if reasons.is_empty() {
        return Ok(BackupBefore::default());
    }
    let reason = format!("no backup could be taken before {}: {}", step.name(), reasons.join("; "));
    if step.repair_note().is_some() && responding_server(context.host).await.is_none() {
        return Ok(BackupBefore { name: None, warnings: vec![reason] });
    }
    let help = "nothing was changed. Fix the cause, and run the command again. To go without backups, run `kubewright etcd snapshot \
                unschedule` here; in a cluster file, delete the field backup too, and set localBackups: false";
    Err(HostError::Unfinished {
        reason,
        help: help.into(),
        code: Code("backup.required"),
        status: ExitStatus::Unsafe,
    })
}

/// Takes no backup if the node has none at this location.
async fn take(
    context: Context<'_>,
    location: Location,
    step: Irreversible,
) -> Result<BackupBefore, BackupError> {
    if location == Location::Local {
        snapshot_timer::convert(context).await?;
    }
    let destination = match Schedule::load(context, location)? {
        Some(schedule) => Destination::Scheduled(schedule),
        None if location == Location::Remote || local::are_off(context)? => {
            return Ok(BackupBefore::default());
        }
        None => Destination::Once(local::default_schedule(context).await?),
    };
    // A folder of the cluster that has taken the place of a lost one would make later restores ask which is meant.
    if (location, step) == (Location::Remote, Irreversible::Restore)
        && let Some(scheduled) = destination.scheduled_cluster()
        && cluster_uid(context).await.is_some_and(|running| running != scheduled)
    {
        return Ok(BackupBefore::default());
    }
    let occasion = if step == Irreversible::Restore { Occasion::BeforeRestore } else { Occasion::Now };
    let (name, flaw) = take_at(context, &destination, occasion).await?;
    Ok(BackupBefore { name: Some(name), warnings: Vec::from_iter(flaw) })
}

/// Takes a backup with the key of its schedule. Returns its name with its target, and a sentence if it could not rebuild the cluster.
pub(super) async fn take_at(
    context: Context<'_>,
    destination: &Destination,
    occasion: Occasion,
) -> Result<(String, Option<String>), BackupError> {
    let key = destination.schedule().ok_or(BackupError::NoSchedule)?.key_file(context);
    let sent = send(context, destination, &key, occasion, Ownership::Respect).await?;
    let name =
        format!("{}/{}", destination.address(), sent.stored.last().ok_or(BackupError::Changed)?.path());
    match sent.flaw {
        Some(flaw @ Flaw::Unchecked(_)) => Err(BackupError::Flawed { name, flaw }),
        Some(Flaw::Unrestorable(reason)) => {
            Ok((name, Some(format!("this backup cannot rebuild the cluster on empty hosts: {reason}"))))
        }
        None => Ok((name, None)),
    }
}
