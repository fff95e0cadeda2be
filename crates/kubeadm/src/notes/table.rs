//! The table of all notes. Unfinished work is reported in the order of its rows.
//!
//! A test generates a part of `docs/reference/operations.md` from the rows. Another one fails if a note is not damaged in a test
//! of its loader.

use cluster::artifacts::ca_rotation::STATE_FILE;

use super::{AtReset, Condition, Damage, Directory, Format, Row, Sign, Work};

/// The names of all records, and the entries that show whether an upgrade can be rolled back.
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

macro_rules! notes {
    ($($(#[$comment:meta])* $name:ident => $row:expr,)*) => {
        /// A file in which a node remembers something for a later run.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Note {
            $($(#[$comment])* $name,)*
        }

        impl Note {
            /// All notes, in the order of the table.
            pub const ALL: &[Self] = &[$(Self::$name,)*];

            /// The note's row.
            pub const fn row(self) -> Row {
                match self {
                    $(Self::$name => $row,)*
                }
            }
        }
    };
}

/// The row of an operation's record.
const fn record(name: &'static str, operation: &'static str, condition: Condition) -> Row {
    Row {
        directory: Directory::State,
        name,
        format: Format::Record,
        damage: Damage::Fails,
        reason: "it says what to undo; only a last line that was cut off is left out, because its change was never made",
        at_reset: AtReset::Removed,
        work: Some(Work { name: operation, sign: Sign::OpenRecord, condition: Some(condition) }),
    }
}

notes! {
    /// The mark of an etcd member that `cluster restore` has halted.
    Halted => Row {
        directory: Directory::State,
        name: "halted",
        format: Format::Bytes,
        damage: Damage::StillHolds,
        reason: "systemd only asks whether the file exists",
        at_reset: AtReset::Removed,
        work: Some(Work { name: "cluster restore", sign: Sign::Exists, condition: Some(Condition::Halted) }),
    },
    /// The record of `cluster restore`, on the host that gets the data.
    ClusterRestore => Row {
        directory: Directory::State,
        name: "cluster-restore.json",
        format: Format::IndentedJson,
        damage: Damage::FailsAsUnfinished,
        reason: "a run that began again could replace data twice",
        at_reset: AtReset::Removed,
        work: Some(Work { name: "cluster restore", sign: Sign::Exists, condition: Some(Condition::ClusterRestore) }),
    },
    /// The record of `init`.
    InitRecord => record("records/init.jsonl", records::INIT, Condition::Setup),
    /// The record of `join`.
    JoinRecord => record("records/join.jsonl", records::JOIN, Condition::Setup),
    /// The record of upgrades.
    UpgradeRecord => record("records/upgrade.jsonl", records::UPGRADE, Condition::UpgradeRest),
    /// The record of changes of the cgroup driver.
    CgroupDriverRecord => record("records/cgroup-driver.jsonl", records::CGROUP_DRIVER, Condition::Migration),
    /// The record of restores of etcd.
    RestoreRecord => record("records/restore.jsonl", records::RESTORE, Condition::Restore),
    /// The record of changes of containerd.
    RuntimeRecord => record("records/runtime.jsonl", records::RUNTIME, Condition::Runtime),
    /// How far `node patch` is.
    Patch => Row {
        directory: Directory::State,
        name: "patch.json",
        format: Format::Json,
        damage: Damage::FailsAsUnfinished,
        reason: "the node may be cordoned, and packages half installed; `node patch` begins again, and `node patch abort` uncordons",
        at_reset: AtReset::Removed,
        work: Some(Work { name: "node patch", sign: Sign::PatchProgress, condition: Some(Condition::Patch) }),
    },
    /// How far a change of addresses is.
    Readdress => Row {
        directory: Directory::State,
        name: "readdress.json",
        format: Format::Json,
        damage: Damage::FailsAsUnfinished,
        reason: "a swap of addresses must not be applied twice",
        at_reset: AtReset::Removed,
        work: Some(Work { name: "node readdress", sign: Sign::MoveProgress, condition: Some(Condition::Readdress) }),
    },
    /// This node's keys and phase in a rotation of CAs.
    Rotation => Row {
        directory: Directory::Certificates,
        name: STATE_FILE,
        format: Format::IndentedJson,
        damage: Damage::FailsAsUnfinished,
        reason: "it may have the only copy of a key",
        at_reset: AtReset::RemovedWithDirectory,
        work: Some(Work { name: "certs rotate-ca", sign: Sign::Exists, condition: Some(Condition::Rotation) }),
    },
    /// The node's settings after the last `cluster` command.
    Baseline => Row {
        directory: Directory::State,
        name: "settled.json",
        format: Format::Json,
        damage: Damage::Fails,
        reason: "a new baseline would accept other people's changes unseen",
        at_reset: AtReset::Removed,
        work: Some(Work { name: "cluster apply", sign: Sign::ApplyProgress, condition: None }),
    },
    /// The mark of a `node prepare` that has not ended. Its kubelet and container runtime can be there without the images.
    Preparing => Row {
        directory: Directory::State,
        name: "earlier/unfinished",
        format: Format::Bytes,
        damage: Damage::StillHolds,
        reason: "the file is empty",
        at_reset: AtReset::Stays,
        work: Some(Work { name: "node prepare", sign: Sign::Exists, condition: None }),
    },
    /// The state of the machine before `node prepare`.
    BeforePreparation => Row {
        directory: Directory::State,
        name: "earlier/notes.json",
        format: Format::IndentedJson,
        damage: Damage::Fails,
        reason: "a prepared machine would be taken for the original one",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The change of containerd that is being made.
    PendingRuntime => Row {
        directory: Directory::State,
        name: "runtime-pending/switch.json",
        format: Format::Json,
        damage: Damage::Fails,
        reason: "it says which saved file belongs where",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The last upgrade of containerd, which a rollback undoes.
    PreviousRuntime => Row {
        directory: Directory::State,
        name: "runtime-previous/switch.json",
        format: Format::Json,
        damage: Damage::Fails,
        reason: "it says which saved file belongs where",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The manifests as they were generated, and the manual edits that stay.
    Manifests => Row {
        directory: Directory::State,
        name: "manifests.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "the next upgrade asks about every edit again",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// What the node has received from a cluster file.
    Received => Row {
        directory: Directory::Kubelet,
        name: "kubewright/received.json",
        format: Format::Json,
        damage: Damage::Fails,
        reason: "arguments and patches that the cluster file has dropped would stay",
        at_reset: AtReset::RemovedWithDirectory,
        work: None,
    },
    /// The target of backups that a restored cluster leaves to its original.
    Twin => Row {
        directory: Directory::State,
        name: "twin",
        format: Format::Bytes,
        damage: Damage::StillHolds,
        reason: "any text is taken as the target; the mark of the owner at the target still keeps the two clusters apart",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// The node's own encryption keys, while a restore has added those of a snapshot.
    KeysBeforeRestore => Row {
        directory: Directory::State,
        name: "keys-before-restore.yaml",
        format: Format::Bytes,
        damage: Damage::CountsAsNone,
        reason: "the borrowed keys stay in use, so no key is lost",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// The schedule of this node's remote backups.
    BackupSchedule => Row {
        directory: Directory::State,
        name: "backup/settings.json",
        format: Format::IndentedJson,
        damage: Damage::Fails,
        reason: "backups must not end unnoticed; a new schedule replaces the file",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// The schedule of this node's local backups.
    LocalBackupSchedule => Row {
        directory: Directory::State,
        name: "backup/local.json",
        format: Format::IndentedJson,
        damage: Damage::Fails,
        reason: "backups must not end unnoticed; a new schedule replaces the file",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// The mark of a node whose administrator has turned local backups off.
    LocalBackupsOff => Row {
        directory: Directory::State,
        name: "backup/local-off",
        format: Format::Bytes,
        damage: Damage::StillHolds,
        reason: "only its existence counts",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// What the target of backups has last shown.
    BackupsSeen => Row {
        directory: Directory::State,
        name: "backup/seen.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "the next backup notes it again, and takes over no folder meanwhile",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// The result of the last drill on this node.
    LastDrill => Row {
        directory: Directory::State,
        name: "backup/drill.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "the target has the result too, or else a drill is due",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// Which keys open the backups whose names do not say it.
    TriedKeys => Row {
        directory: Directory::State,
        name: "backup/tried-keys.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "the keys are tried again",
        at_reset: AtReset::Removed,
        work: None,
    },
    /// The user's directories whose snapshots or backups may need a key of this node, each with its cluster.
    SnapshotOwners => Row {
        directory: Directory::State,
        name: "snapshots.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "a reset then names no directory",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The hosts of an etcd that `etcd create` has set up.
    EtcdHosts => Row {
        directory: Directory::Certificates,
        name: "etcd/hosts.json",
        format: Format::IndentedJson,
        damage: Damage::Fails,
        reason: "their certificates would expire unnoticed; `etcd create` replaces the file",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The hosts of such an etcd for events.
    EventsEtcdHosts => Row {
        directory: Directory::Certificates,
        name: "etcd/events-hosts.json",
        format: Format::IndentedJson,
        damage: Damage::Fails,
        reason: "their certificates would expire unnoticed; `etcd create` replaces the file",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The API servers that the proxy knows.
    KnownApiServers => Row {
        directory: Directory::State,
        name: "api-servers.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "the next response of an API server rebuilds the list",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// What `doctor --fix` has changed.
    Fixes => Row {
        directory: Directory::State,
        name: "fixes/notes.json",
        format: Format::Json,
        damage: Damage::Fails,
        reason: "new fixes would overwrite the way back from earlier ones",
        at_reset: AtReset::Stays,
        work: None,
    },
    /// The faults that the last scheduled `doctor` has found and reported.
    ReportedFaults => Row {
        directory: Directory::State,
        name: "doctor.json",
        format: Format::Json,
        damage: Damage::CountsAsNone,
        reason: "at worst, a fault is reported twice",
        at_reset: AtReset::Stays,
        work: None,
    },
}
