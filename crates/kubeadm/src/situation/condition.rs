//! Operations that have begun and not ended: the columns of the table.

use cluster::artifacts::ca_rotation::OBJECT_NAME;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};

use crate::Context;
use crate::notes::progress::{OpenRun, UnknownProgress};
use crate::notes::{Condition, Directory, Note, Work};
use crate::observed::manifest::certificates_dir;

/// The ConfigMap with the plan of a change of encryption.
pub const ENCRYPTION_PLAN: &str = "kubewright-encryption";

impl Condition {
    /// All conditions, in the order of the table's columns.
    pub const ALL: [Self; 12] = [
        Self::Setup,
        Self::Upgrade,
        Self::UpgradeRest,
        Self::Migration,
        Self::Restore,
        Self::Rotation,
        Self::Encryption,
        Self::ClusterRestore,
        Self::Halted,
        Self::Patch,
        Self::Runtime,
        Self::Readdress,
    ];

    /// Whether it concerns all nodes, and may have begun on another one.
    pub fn is_of_cluster(self) -> bool {
        matches!(self, Self::Rotation | Self::Encryption)
    }

    /// How to finish the operation, and then another way, which mostly gives it up. Each is a phrase with its command.
    pub fn ways_out(self) -> &'static [(&'static str, Option<&'static str>)] {
        const RESUME: (&str, Option<&str>) =
            ("run the same command again: it resumes where it stopped", None);
        match self {
            Self::Setup => &[RESUME, ("To abort it", Some("kubewright undo"))],
            Self::Upgrade => &[
                ("run the same command again, or", Some("kubewright upgrade continue")),
                ("To roll it back", Some("kubewright upgrade abort")),
            ],
            Self::UpgradeRest => &[
                (
                    "run the same command again; on the node, `upgrade node --drain` also finishes without that flag",
                    None,
                ),
                ("If kubeadm has finished the upgrade", Some("kubewright upgrade node")),
            ],
            Self::Migration => &[RESUME, ("To roll it back, run it with the former driver", None)],
            Self::Patch => &[
                ("see why it has stopped", Some("journalctl --unit kubewright-patch")),
                ("To finish it, run the same command again", None),
                ("To abort it and uncordon the node", Some("kubewright node patch abort")),
            ],
            Self::Runtime => &[
                ("finish it", Some("kubewright node runtime continue")),
                ("To abort it", Some("kubewright node runtime abort")),
            ],
            Self::Readdress => &[
                (
                    "run the same `kubewright node readdress` or `cluster apply` again: it resumes where it stopped",
                    None,
                ),
                ("To roll it back, run it with the former address", None),
            ],
            Self::Restore => &[("finish it", Some("kubewright etcd reconcile"))],
            Self::Rotation => &[
                ("see what is next, on a control-plane node", Some("kubewright certs rotate-ca status")),
                ("To abort it", Some("kubewright certs rotate-ca abort")),
            ],
            Self::Encryption => &[
                ("finish it, on each control-plane node", Some("kubewright encryption continue")),
                ("To abort it and keep all keys", Some("kubewright encryption abort")),
            ],
            Self::ClusterRestore | Self::Halted => &[
                ("run the same `kubewright cluster restore` again: it resumes where it stopped", None),
                ("To abort it, if no data was replaced yet", Some("kubewright cluster restore FILE abort")),
            ],
        }
    }

    /// The ways out as sentences.
    pub fn advice(self) -> String {
        Vec::from_iter(self.ways_out().iter().map(|(text, command)| with_command(text, *command))).join(". ")
    }
}

/// A phrase, and after a colon its command.
pub(super) fn with_command(text: &str, command: Option<&str>) -> String {
    command.map_or_else(|| text.to_owned(), |command| format!("{text}: {command}"))
}

/// An operation that has begun and not ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unfinished {
    pub condition: Condition,
    /// The name of its record or its command.
    pub name: &'static str,
    /// The start time, if this node has a record of it.
    pub began: Option<String>,
}

impl Unfinished {
    /// A rotation of CAs.
    pub const ROTATION: Self = Self { condition: Condition::Rotation, name: "certs rotate-ca", began: None };
    const ENCRYPTION: Self = Self { condition: Condition::Encryption, name: "encryption", began: None };

    /// The fact as a clause.
    pub fn sentence(&self) -> String {
        match (self.condition, &self.began) {
            (Condition::Runtime, _) => "a change of containerd was not finished on this machine".into(),
            (Condition::Readdress, _) => "a change of addresses was not finished on this machine".into(),
            (_, Some(began)) => {
                format!("'{}', begun at {began}, was not finished on this machine", self.name)
            }
            (Condition::Halted, _) => {
                "'cluster restore' has halted the etcd member of this machine, whose data must not be served beside \
                 the restored data"
                    .into()
            }
            (Condition::ClusterRestore | Condition::Patch, _) => format!("'{}' was not finished on this machine", self.name),
            (Condition::Rotation, _) => "a rotation of CAs is in progress".into(),
            _ => format!("a change of {} is not finished", self.name),
        }
    }
}

/// What this node's own notes show. A note that gives no answer is left to the command that owns it.
pub fn on_host(context: Context<'_>) -> Vec<Unfinished> {
    noted(context).filter_map(|(_, answer)| answer.ok()?).collect()
}

/// The operations of which it is not known whether they are finished, each with the reason.
pub(super) fn unknown_on_host(context: Context<'_>) -> Vec<String> {
    let reason = |(name, answer): (_, Result<_, _>)| {
        Some(format!("whether '{name}' is unfinished: {}", answer.err()?))
    };
    noted(context).filter_map(reason).collect()
}

/// The name of each operation that has a condition, with the answer of its note. Other notes are not read, so they stop nothing.
fn noted(
    context: Context<'_>,
) -> impl Iterator<Item = (&'static str, Result<Option<Unfinished>, UnknownProgress>)> {
    Note::ALL.iter().filter_map(move |note| {
        let Work { name, condition, .. } = note.row().work?;
        let condition = condition?;
        let unfinished = |run: OpenRun| Unfinished {
            condition: match condition {
                Condition::UpgradeRest if run.can_roll_back => Condition::Upgrade,
                other => other,
            },
            name,
            began: run.began,
        };
        let file = match note.row().directory {
            Directory::Certificates => note.below(&certificates_dir(context.host)),
            Directory::State | Directory::Kubelet => note.of(context),
        };
        Some((name, file.open_run(context.host).map(|run| run.map(unfinished))))
    })
}

/// Adds what the cluster's objects show.
pub(super) async fn add_of_cluster(client: &Client, found: &mut Vec<Unfinished>) -> Result<(), ApiError> {
    let maps = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?;
    let mut outcome = Ok(());
    for (name, unfinished) in [(OBJECT_NAME, Unfinished::ROTATION), (ENCRYPTION_PLAN, Unfinished::ENCRYPTION)]
    {
        if !found.contains(&unfinished) {
            match client.find(&maps.clone().named(name)).await {
                Ok(map) => found.extend(map.map(|_| unfinished)),
                Err(e) => outcome = Err(e),
            }
        }
    }
    outcome
}
