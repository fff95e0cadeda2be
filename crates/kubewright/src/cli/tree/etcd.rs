//! `etcd`: status, snapshots and repair.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::backup::{DELETE, DRILL, DRILL_EVERY, GET, LIST, SANDBOX, SEND, TAKE_OVER, TARGET};
use super::shared::{EVENT_OUTPUT, PRINT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Etcd, Task};

pub const ETCD: Command =
    Command::group("etcd", "Check, back up, restore and repair etcd", &[CREATE, STATUS, SNAPSHOT, DRILL, RESTORE, RECOVER, REJOIN, RECONCILE, DEFRAG, ALARM, UPGRADE, SANDBOX])
        .long(
            r#"Checks, backs up, restores and repairs etcd, which stores all data of a cluster. Run these commands on a control-plane node: they
use the same etcd as its API server, stacked or external, and work even if all API servers are down."#,
        )
        .offered(OURS);

const EVENTS: Flag =
    Flag::switch("events", "Use the etcd in which the API server stores events, instead of the main one.");

const CREATE: Command = Command::run(
    Task::Etcd(Etcd::Create),
    "create NAME=ADDRESS...",
    "Create an etcd cluster on separate hosts",
    &[&[
        Flag::text("config", "", "kubeadm configuration file with settings for images, certificates and kubelets."),
        Flag::switch("events", "Create a second etcd for the events of a cluster, with the existing etcd CA."),
        Flag::int(
            "http-port",
            0,
            "Separate port for health, version and metrics over HTTP. With 0, they use the client port.",
        ),
    ], EVENT_OUTPUT],
)
.takes(Positionals::AtLeast(1))
.long(
    r#"Creates an etcd cluster on separate hosts, as the external etcd of a control plane. All certificates are created on this host, which
keeps the CA key. The hosts need a container runtime and a kubelet, which runs etcd as a static Pod, and must accept ssh logins
from this host without a password: as root, or as a user who may use sudo without one (NAME=USER@ADDRESS).

By default 'init' and 'join --control-plane' run an etcd member on each control-plane node. This needs fewer hosts, but losing a node
also means losing a member. Separate hosts are three more machines, but etcd does not depend on the control-plane nodes.

Prints the settings that 'init' needs in its configuration. If a run is interrupted, run the same command again to resume it.

With --events, the new etcd stores only the events of a cluster, which takes load off the main etcd. Run the command on a host with
the key of the etcd CA, such as a control-plane node. It prints the argument that the API servers need.

This host notes the hosts. From then on, its 'certs renew due' renews their certificates, and its 'certs rotate-ca' replaces their CA,
both over ssh. To let it do so for existing members, run their 'etcd create' command again; healthy members are not changed."#,
)
.example(
    r#"  {program} etcd create etcd1=10.0.0.21 etcd2=10.0.0.22 etcd3=10.0.0.23
  {program} etcd create --events ev1=10.0.0.31 ev2=10.0.0.32 ev3=10.0.0.33"#,
);

const UPGRADE: Command = Command::run(
    Task::Etcd(Etcd::Upgrade),
    "upgrade NAME=ADDRESS...",
    "Upgrade an etcd cluster on separate hosts",
    &[&[Flag::text("config", "", "kubeadm configuration file that names the version.")], EVENT_OUTPUT],
)
.takes(Positionals::AtLeast(1))
.long(
    r#"Gives each etcd host the version of etcd that belongs to the Kubernetes version, or the one that the configuration names
(etcd.local.imageTag). One host follows the other when all members vote again. A member that does not start gets its former version back.

Run it on the host where you have run 'etcd create', and write the hosts in the same way, also those of an etcd for events.
'upgrade apply' leaves such hosts alone."#,
)
.example("  {program} etcd upgrade etcd1=10.0.0.21 etcd2=10.0.0.22 etcd3=10.0.0.23");

const STATUS: Command = Command::run(Task::Etcd(Etcd::Status), "status", "Show the state of all etcd members", &[&[EVENTS], PRINT]).long(
    r#"Shows for every member its role, its lag, the size of its database and the latency of its disk. Fails if a member is down or has an
alarm, or if members disagree on the member list."#,
);

const SNAPSHOT: Command = Command::group(
    "snapshot",
    "Save, send and check snapshots",
    &[SAVE, SEND, LIST, GET, DELETE, VERIFY, DECRYPT, SCHEDULE, UNSCHEDULE],
);

const ENCRYPT: Flag = Flag::switch(
    "encrypt",
    "Save an encrypted backup, which also has the cluster's certificates and keys. Before etcdutl can read it, run 'etcd snapshot \
     decrypt'.",
);
const WITH_PKI: Flag = Flag::switch(
    "with-pki",
    "Also save the cluster's certificates and keys, encrypted, beside the snapshot. They are needed to restore the \
     cluster on other machines.",
);
const KEY_FILE: Flag = Flag::text(
    "key-file",
    "",
    "File with the key for --encrypt and --with-pki; 'certs certificate-key' generates one. Without it, a new key is \
     generated and shown once.",
);
const DECRYPTION_KEY: Flag = Flag::text(
    "key-file",
    "",
    "File with the key that decrypts the snapshot. Default: a key that this node keeps.",
);
const KEEP: Flag = Flag::int("keep", 28, "Number of backups to keep.");

const SAVE: Command = Command::run(
    Task::Etcd(Etcd::SnapshotSave),
    "save [file]",
    "Save a snapshot",
    &[
        &[
            Flag::text(
                "directory",
                "",
                "Directory in which to save an encrypted backup, instead of a file argument. Its key is --key-file, or else the cluster's.",
            ),
            KEEP,
            EVENTS,
            ENCRYPT,
            WITH_PKI,
            KEY_FILE,
            Flag::duration(
                "wait",
                GoDuration::from_secs(0),
                "How long to retry if etcd is not ready yet, for example after a reboot.",
            ),
            Flag::switch(
                "check",
                "Only check that a snapshot can be saved and read back; keep and delete nothing.",
            ),
        ],
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(1))
.long(r#"Saves a snapshot of etcd. The file appears only when it is complete and its checksum is correct."#)
.example(
    r#"  # Save everything that is needed to rebuild the cluster on other machines
  {program} etcd snapshot save /srv/backup/etcd.db --encrypt"#,
);

const VERIFY: Command = Command::run(
    Task::Etcd(Etcd::SnapshotVerify),
    "verify file",
    "Check whether a snapshot is intact, and show what it contains",
    &[&[DECRYPTION_KEY], PRINT],
)
.takes(Positionals::AtMost(1));

const DECRYPT: Command = Command::run(
    Task::Etcd(Etcd::SnapshotDecrypt),
    "decrypt snapshot copy",
    "Write a plain copy of an encrypted snapshot, for etcdutl and other tools",
    &[&[DECRYPTION_KEY], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(2))
.long(
    r#"Writes a plain copy of an encrypted snapshot. Only root can read the copy. Delete it when you no longer need it, because it contains
all Secrets of the cluster. 'etcd restore' and 'etcd snapshot verify' need no plain copy."#,
)
.example("  {program} etcd snapshot decrypt /srv/backup/etcd.db /root/plain.db --key-file /root/backup.key");

const SCHEDULE: Command = Command::run(
    Task::Etcd(Etcd::SnapshotSchedule),
    "schedule",
    "Take backups regularly, here or away from this node",
    &[TARGET, &[
        Flag::text("directory", "", "Directory for backups on this node."),
        Flag::duration("every", GoDuration::from_hours(6), "Time between two backups."),
        KEEP,
        DRILL_EVERY,
        TAKE_OVER,
        Flag::switch("new-cluster", "Accept that etcd has lost its data, and back up the cluster as it is now."),
        YES,
        Flag { usage: "Has no effect: backups are always encrypted.", ..ENCRYPT },
        Flag { usage: "Has no effect: backups always have the certificates and keys.", ..WITH_PKI },
        Flag::text(
            "key-file",
            "",
            "File with the key; 'age-keygen' and 'certs certificate-key' generate one. A remote target requires it. Default: the cluster's.",
        ),
    ], EVENT_OUTPUT],
)
.long(
    r#"Sets up a systemd timer on this host. Run the command again to change the schedule.

Backups have everything that a restore needs, and are always encrypted. The first is read back before the command ends. A node has up to
two schedules. With a remote target in --to, run the command with the same key on every control-plane node: only one of them sends each
backup. A --directory takes the place of the node's default schedule, which keeps five backups, one every twelve hours.

A schedule keeps its own copy of the key, and the proxy variables of this command. If the key is another one than before, you are asked."#,
)
.example(
    r#"  {program} etcd snapshot schedule --to s3://backups/prod --credentials /root/s3.env --key-file /root/backup.key
  {program} etcd snapshot schedule --every 6h --keep 28 --directory /srv/backup"#,
);

const UNSCHEDULE: Command = Command::run(
    Task::Etcd(Etcd::SnapshotUnschedule),
    "unschedule",
    "Turn backups off on this node; existing ones are kept",
    &[EVENT_OUTPUT],
);

const RESTORE: Command = Command::run(
    Task::Etcd(Etcd::Restore),
    "restore file",
    "Restore etcd from a snapshot",
    &[&[
        Flag::text(
            "pki",
            "",
            "File with the cluster's encrypted certificates and keys, for a machine without a control plane. Default: \
             the file beside the snapshot.",
        ),
        Flag::text("key-file", "", "File with the key that decrypts the snapshot, and the saved certificates and keys. Default: a key that this node keeps."),
        Flag::text("node-name", "", "On a machine without a control plane: the name that it is going to have. Default: its host name."),
        Flag::text("apiserver-advertise-address", "", "On a machine without a control plane: the address that it is going to have. Default: as 'init' chooses."),
        Flag::switch(
            "force",
            "Restore even if etcd is working with other members (all newer data is lost), or if the snapshot has a different CA.",
        ),
        YES,
    ], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Restores a snapshot as a new etcd cluster with one member. All changes made after the snapshot are lost. Everything is checked before
anything is stopped, and the existing etcd data is moved aside, not deleted.

On a control-plane node, the control plane stops for some seconds and restarts with the restored data. Then run 'etcd rejoin' on all
other control-plane nodes.

On a machine without a control plane, for example when all machines of a cluster were lost, certificates and keys are restored as
well. Then run the 'init' command that is printed."#,
)
.example(
    r#"  # On a control-plane node
  {program} etcd restore /srv/backup/etcd.db

  # On a fresh machine
  {program} etcd restore /srv/backup/etcd.db --key-file /root/key"#,
);

const RECOVER: Command = Command::run(
    Task::Etcd(Etcd::Recover),
    "recover",
    "Rebuild etcd from this node's member after quorum is lost for good",
    &[&[YES], EVENT_OUTPUT],
)
.long(
    r#"Turns this node's member into a new etcd cluster with one member, if the majority of members is lost for good. Writes that only the
lost members hold are gone. This node must have the newest data of all members that still respond; if not, the command names the
right one. Then run 'etcd rejoin' on all other control-plane nodes.

If the member no longer starts, as with a damaged write-ahead log, the command continues from a copy of its database. That also works
for the only member of a cluster, and needs no backup."#,
);

const REJOIN: Command = Command::run(
    Task::Etcd(Etcd::Rejoin),
    "rejoin endpoint",
    "Join this node's member to a restored or recovered etcd cluster",
    &[&[Flag::switch("force", "Leave the old etcd cluster even if it still has quorum without this member."), YES], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Moves the data of this node's member aside, and joins the member to the etcd cluster at the given endpoint, from which it gets all
data. 'etcd recover' and 'etcd restore' print the endpoint. To replace damaged data, give the client URL of a working member."#,
)
.example("  {program} etcd rejoin https://10.0.0.11:2379");

const RECONCILE: Command = Command::run(
    Task::Etcd(Etcd::Reconcile),
    "reconcile",
    "Update a restored cluster with this node's keys, version and role",
    &[
        &[
            Flag::text("pki", "", "File with the certificates and keys that were saved with the snapshot."),
            Flag::text("key-file", "", "File with the key that decrypts them."),
        ],
        EVENT_OUTPUT,
    ],
)
.long(
    r#"A snapshot sets the cluster back, but not its nodes. On a control-plane node, this command gives the cluster the node's encryption
key, version, endpoint and CAs, and names the nodes that must still do something. On any node that joined after the snapshot, it
restores the Node and its role. If that node has Flannel and gets another Pod range, its Pods are stopped and start in the new range.

'etcd restore' runs it. Run it yourself after a restore by hand or of an external etcd. It can be repeated."#,
)
.example("  {program} etcd reconcile --pki /srv/etcd.db.pki --key-file /root/backup.key");

const DEFRAG: Command = Command::run(
    Task::Etcd(Etcd::Defrag),
    "defrag",
    "Defragment etcd's databases to free disk space",
    &[&[Flag::switch("compact", "First compact: delete the history of old revisions."), EVENTS], EVENT_OUTPUT],
)
.long(
    r#"Defragments the databases of all members to free disk space, one member at a time, the leader last. A member does not respond while
it is defragmented, so all members must be healthy before each step."#,
);

const ALARM: Command = Command::group(
    "alarm",
    "List and disarm alarms, which make etcd reject writes",
    &[
        Command::run(Task::Etcd(Etcd::AlarmList), "list", "List the alarms", &[&[EVENTS], PRINT]),
        Command::run(
            Task::Etcd(Etcd::AlarmDisarm),
            "disarm",
            "Disarm all alarms whose cause is fixed",
            &[&[EVENTS], EVENT_OUTPUT],
        ),
    ],
);
