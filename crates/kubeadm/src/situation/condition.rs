//! Operations that have begun and not ended: the columns of the table.

use cluster::artifacts::ca_rotation::{OBJECT_NAME, STATE_FILE};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};

use super::names;
use crate::Context;
use crate::observed::manifest::certificates_dir;
use crate::plan::{Fold, Record, RunState};

/// The ConfigMap with the plan of a change of encryption.
pub const ENCRYPTION_PLAN: &str = "kubewright-encryption";

/// The names of all records, and what the table has to know of their entries.
pub mod records {
    pub const INIT: &str = "init";
    pub const JOIN: &str = "join";
    pub const UPGRADE: &str = "upgrade";
    pub const CGROUP_DRIVER: &str = "cgroup-driver";
    pub const RESTORE: &str = "restore";
    pub const RUNTIME: &str = "runtime";
    pub const ALL: [&str; 6] = [INIT, JOIN, UPGRADE, CGROUP_DRIVER, RESTORE, RUNTIME];

    /// The verb for replacing static Pods. Its target is the backup directory.
    pub const REPLACE: &str = "replace";
    /// The step of an upgrade whose completion is the point of no return.
    pub const NO_RETURN: &str = "control-plane/static-pods";
}

/// A kind of unfinished operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// `init` or `join` on this node.
    Setup,
    /// An upgrade of this node whose rollback would restore manifests.
    Upgrade,
    /// Any other upgrade of this node, such as one whose drain was given up.
    UpgradeRest,
    /// A change of this node's cgroup driver.
    Migration,
    /// A restore on this node, after which the cluster was not reconciled.
    Restore,
    /// A rotation of the cluster's CAs or its service account key.
    Rotation,
    /// A change of the cluster's encryption.
    Encryption,
    /// A `cluster restore` that gives this host the data.
    ClusterRestore,
    /// A `cluster restore` that has stopped this host's etcd member, which still has the former data.
    Halted,
    /// A patch of this node that is under way or has failed. Packages may be half installed.
    Patch,
    /// A change of this node's containerd.
    Runtime,
    /// A change of addresses on this node.
    Readdress,
}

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
            Self::Setup => &[RESUME, ("To give it up", Some("kubewright undo"))],
            Self::Upgrade => &[
                ("run the same command again, or", Some("kubewright upgrade continue")),
                ("To roll it back", Some("kubewright upgrade abort")),
            ],
            Self::UpgradeRest => &[
                ("run the same command again, if need be without --drain", None),
                ("If kubeadm has finished the upgrade", Some("kubewright upgrade node")),
            ],
            Self::Migration => &[RESUME, ("To give it up, run it with the former driver", None)],
            Self::Patch => &[
                ("see why it has stopped", Some("journalctl --unit kubewright-patch")),
                ("To finish it, run the same command again", None),
                ("To give it up and uncordon the node", Some("kubewright node patch --abort")),
            ],
            Self::Runtime => &[
                ("finish it", Some("kubewright node runtime upgrade --continue")),
                ("To roll it back", Some("kubewright node runtime rollback")),
            ],
            Self::Readdress => &[
                (
                    "run the same `kubewright node readdress` or `cluster apply` again: it resumes where it stopped",
                    None,
                ),
                ("To go back, run it with the former address", None),
            ],
            Self::Restore => &[("finish it", Some("kubewright etcd reconcile"))],
            Self::Rotation => &[
                ("see what is next, on a control-plane node", Some("kubewright certs rotate-ca status")),
                ("To give it up", Some("kubewright certs rotate-ca abort")),
            ],
            Self::Encryption => &[
                ("finish it, on each control-plane node", Some("kubewright encryption continue")),
                ("To give it up and keep all keys", Some("kubewright encryption abort")),
            ],
            Self::ClusterRestore | Self::Halted => &[
                ("run the same `kubewright cluster restore` again: it resumes where it stopped", None),
                (
                    "To give it up, if no data was replaced yet",
                    Some("kubewright cluster restore FILE --abort"),
                ),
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
            (Condition::ClusterRestore, _) => "'cluster restore' was not finished on this machine".into(),
            (Condition::Rotation, _) => "a rotation of CAs is under way".into(),
            _ => format!("a change of {} is not finished", self.name),
        }
    }
}

/// What this node's own files show. An unreadable record is left to the command that owns it.
pub fn on_host(context: Context<'_>) -> Vec<Unfinished> {
    let recorded = |name: &'static str| {
        let fold = Record::of(context.state_directory, name).load(context.host).ok()?;
        let condition = match name {
            _ if fold.state != RunState::Unfinished => return None,
            records::UPGRADE if can_roll_back(&fold) => Condition::Upgrade,
            records::UPGRADE => Condition::UpgradeRest,
            records::CGROUP_DRIVER => Condition::Migration,
            records::RESTORE => Condition::Restore,
            records::RUNTIME => Condition::Runtime,
            _ => Condition::Setup,
        };
        Some(Unfinished { condition, name, began: fold.began })
    };
    let rotates = context.host.exists(&certificates_dir(context.host).join(STATE_FILE));
    let noted = [(names::HALTED, Condition::Halted), (names::CLUSTER_RESTORE, Condition::ClusterRestore)]
        .into_iter()
        .filter(|(note, _)| context.host.exists(&context.state_directory.join(note)))
        .map(|(_, condition)| Unfinished { condition, name: "cluster restore", began: None });
    let recorded = records::ALL.into_iter().filter_map(recorded);
    noted
        .chain(recorded)
        .chain(patch(context))
        .chain(readdress(context))
        .chain(rotates.then_some(Unfinished::ROTATION))
        .collect()
}

/// The patch whose note has not reached its last stage. A damaged note counts as none, as it does for `node patch`.
fn patch(context: Context<'_>) -> Option<Unfinished> {
    let text = context.host.read(&context.state_directory.join(names::PATCH)).ok()??;
    let note: serde_json::Value = serde_json::from_slice(&text).ok()?;
    let began =
        note["began"].as_str()?.parse::<jiff::Timestamp>().ok()?.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    let unfinished = Unfinished { condition: Condition::Patch, name: "node patch", began: Some(began) };
    note["stage"].get("done").is_none().then_some(unfinished)
}

/// The move after which the node does not use its new addresses yet.
fn readdress(context: Context<'_>) -> Option<Unfinished> {
    let text = context.host.read(&context.state_directory.join(names::READDRESS)).ok()??;
    let has_moved =
        serde_json::from_slice::<serde_json::Value>(&text).is_ok_and(|note| note["stage"] == "moved");
    (!has_moved).then_some(Unfinished {
        condition: Condition::Readdress,
        name: "node readdress",
        began: None,
    })
}

/// The records of which it is not known whether they are finished, each with the reason.
pub(super) fn unreadable_records(context: Context<'_>) -> Vec<String> {
    let failure = |name| {
        let error = Record::of(context.state_directory, name).load(context.host).err()?;
        Some(format!("whether '{name}' is unfinished: {error}"))
    };
    records::ALL.into_iter().filter_map(failure).collect()
}

fn can_roll_back(upgrade: &Fold) -> bool {
    upgrade.touched.iter().any(|touch| touch.verb == records::REPLACE)
        && !upgrade.done.iter().any(|step| step == records::NO_RETURN)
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
