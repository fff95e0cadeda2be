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
    pub const ALL: [&str; 5] = [INIT, JOIN, UPGRADE, CGROUP_DRIVER, RESTORE];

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
}

impl Condition {
    /// All conditions, in the order of the table's columns.
    pub const ALL: [Self; 9] = [
        Self::Setup,
        Self::Upgrade,
        Self::UpgradeRest,
        Self::Migration,
        Self::Restore,
        Self::Rotation,
        Self::Encryption,
        Self::ClusterRestore,
        Self::Halted,
    ];

    /// Whether it concerns all nodes, and may have begun on another one.
    pub fn is_of_cluster(self) -> bool {
        matches!(self, Self::Rotation | Self::Encryption)
    }

    /// How to finish the operation, and how to give it up.
    pub fn advice(self) -> &'static str {
        match self {
            Self::Setup => {
                "run the same command again: it resumes where it stopped. To give it up: kubewright undo"
            }
            Self::Upgrade => {
                "run the same command again, or: kubewright upgrade continue. To roll it back: kubewright upgrade abort"
            }
            Self::UpgradeRest => {
                "run the same command again, if need be without --drain. If kubeadm has finished the \
                 upgrade: kubewright upgrade node"
            }
            Self::Migration => {
                "run the same command again: it resumes where it stopped. To give it up, run it with the former driver"
            }
            Self::Restore => "finish it: kubewright etcd reconcile",
            Self::Rotation => {
                "see what is next, on a control-plane node: kubewright certs rotate-ca status. To give it \
                 up: kubewright certs rotate-ca abort"
            }
            Self::Encryption => {
                "finish it, on each control-plane node: kubewright encryption continue. To give it up and \
                 keep all keys: kubewright encryption abort"
            }
            Self::ClusterRestore | Self::Halted => {
                "run the same `kubewright cluster restore` again: it resumes where it stopped. To give it up, if \
                 no data was replaced yet: kubewright cluster restore FILE --abort"
            }
        }
    }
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
pub(super) fn on_host(context: Context<'_>) -> Vec<Unfinished> {
    let recorded = |name: &'static str| {
        let fold = Record::of(context.state_directory, name).load(context.host).ok()?;
        let condition = match name {
            _ if fold.state != RunState::Unfinished => return None,
            records::UPGRADE if can_roll_back(&fold) => Condition::Upgrade,
            records::UPGRADE => Condition::UpgradeRest,
            records::CGROUP_DRIVER => Condition::Migration,
            records::RESTORE => Condition::Restore,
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
    noted.chain(recorded).chain(rotates.then_some(Unfinished::ROTATION)).collect()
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
