//! The commands for copies away from the nodes, and for the sandbox.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{DOWNLOADS, EVENT_OUTPUT, PATCHES, PRINT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Cluster, Etcd, Task, Upgrade};

pub const TARGET: &[Flag] = &[
    Flag::text(
        "to",
        "",
        "Target: s3://BUCKET/FOLDER, sftp://USER@HOST/DIRECTORY, exec:PROGRAM, or the absolute path of a directory.",
    ),
    Flag::text(
        "credentials",
        "",
        "For S3, a file with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and if needed AWS_ENDPOINT_URL, AWS_REGION and \
         AWS_SESSION_TOKEN. For SFTP, a private key.",
    ),
    Flag::text(
        "trust",
        "",
        "For S3, a file with the certificate of a private CA. For SFTP, one with lines of known_hosts.",
    ),
];
pub const DRILL_EVERY: Flag = Flag::duration(
    "drill-every",
    GoDuration::from_secs(0),
    "Time between two drills; 0s turns them off. Default: 24h for a remote target, and none for a directory.",
);
pub const TAKE_OVER: Flag = Flag::switch(
    "take-over",
    "Send even if another instance of this cluster has done so last, because that one is gone for good.",
);
const KEY_FILE: Flag =
    Flag::text("key-file", "", "File with the key of the backups. Default: that of the schedule.");

pub const SEND: Command = Command::run(
    Task::Etcd(Etcd::SnapshotSend),
    "send",
    "Take an encrypted backup of the cluster now",
    &[TARGET, &[KEY_FILE, TAKE_OVER, Flag::switch("if-due", "Serve both schedules, but skip one whose newest backup is recent enough. The timer uses this.")], EVENT_OUTPUT],
)
.long(
    r#"Makes one file with a snapshot of etcd, and this node's certificates, keys, manifests and mounted files, and stores it at the target:
that of the remote schedule, or else that of the local one. It is a tar archive in the age format, which 'age' and 'tar' open too.

The backup is read back, and opened as a restore would open it. Only then does a schedule delete older ones, and only those of the same
cluster and key. With --to, nothing is deleted. If the target is unreachable, the backup waits on this node for the next run."#,
)
.example("  {program} etcd snapshot send");

pub const LIST: Command = Command::run(
    Task::Etcd(Etcd::SnapshotList),
    "list",
    "List the backups at the target",
    &[
        TARGET,
        &[
            Flag::text("key-file", "", "Also show the fingerprint of the key in this file."),
            Flag::text("cluster", "", "List only the cluster with this UID."),
            Flag::switch("all", "Also list the backups of other clusters, and deleted ones that a bucket with versions still has."),
        ],
        PRINT,
    ],
)
.long(r#"Lists all clusters at the target, and the backups of this node's schedule, each with the fingerprint of its key. With --to, it lists
the backups of all clusters, on any machine."#)
.example("  {program} etcd snapshot list --to s3://backups/prod --credentials s3.env");

pub const DELETE: Command = Command::run(
    Task::Etcd(Etcd::SnapshotDelete),
    "delete [name...]",
    "Delete backups that retention leaves alone",
    &[&[Flag::text("key-fingerprint", "", "Delete this cluster's backups that need this key."), YES], EVENT_OUTPUT],
)
.takes(Positionals::Any)
.long(
    r#"Deletes backups at the target of the schedule. A name is that of a backup, or the UID of another cluster for all of its backups.

Before it asks, the command fetches and opens the newest backup that has the key of the schedule. That one always stays."#,
)
.example("  {program} etcd snapshot delete --key-fingerprint 3f5c87fd01ab");

pub const GET: Command = Command::run(Task::Etcd(Etcd::SnapshotGet), "get name [file]", "Fetch a backup from the target, and check it", &[TARGET, &[KEY_FILE], EVENT_OUTPUT])
    .takes(Positionals::AtMost(2))
    .long(
        r#"Fetches the backup with this name, or the newest, and decrypts all of it to check it. The file stays encrypted: 'etcd restore', 'etcd
snapshot verify' and 'etcd snapshot decrypt' read it."#,
    )
    .example("  {program} etcd snapshot get newest backup.tar.age");

pub const DRILL: Command = Command::run(
    Task::Etcd(Etcd::Drill),
    "drill [backup]",
    "Show that the newest backup can be restored",
    &[TARGET, &[KEY_FILE, Flag::switch("if-due", "Do nothing if a node has run a drill recently enough. The timer uses this.")], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Fetches the newest backup, and makes the checks of a restore on an empty host. Then it starts a real etcd and API server from the backup
alone, in a sandbox without a network. Every resource is listed, and every Secret read. The cluster notices nothing. The argument names
another backup at the target, or a file.

The exit status is 0 if the drill has passed, 1 if it has failed, and 2 if it could not run: for example with a KMS, or if the node
cannot spare 600 MiB and twice the size of the database."#,
)
.example("  {program} etcd drill");

pub const SANDBOX: Command = Command::run(
    Task::Etcd(Etcd::Sandbox),
    "sandbox",
    "Run the servers of the sandbox, for 'etcd drill'",
    &[],
)
.hidden();

pub const REHEARSE: Command = Command::run(Task::Upgrade(Upgrade::Rehearse), "rehearse version", "Try a version on a copy of this cluster's data", &[&[PATCHES], EVENT_OUTPUT])
    .takes(Positionals::AtMost(1))
    .long(
        r#"Starts the etcd and the API server of that version in a sandbox without a network: on a fresh snapshot, with the arguments, manual
edits and files that this node would have after the upgrade. Every resource is listed. The cluster notices nothing. Missing images are
pulled; without a registry, run 'bundle load' first.

The exit status is 0 if the rehearsal has passed, 1 if it has failed, and 2 if it could not run."#,
    )
    .example("  {program} upgrade rehearse v1.38.0")
    .offered(OURS);

pub const CLUSTER_BACKUP: Command = Command::run(
    Task::Cluster(Cluster::Backup),
    "backup [file]",
    "Take an encrypted backup of the cluster now",
    &[&[Flag::text("download", "", "Download the backup to this new file, or into this directory.")], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"One control-plane host takes the backup, and sends it to the remote target. Without a target, or with --download, the backup stays on
that host. As after a scheduled backup, the oldest ones beyond the number to keep are deleted. Nothing restarts.

A downloaded file is encrypted, appears only after it has been verified, and never replaces a file. If this machine lacks its key, the
key is saved beside the cluster file, where 'cluster restore' finds it. Only you can read the two files."#,
)
.example(
    r#"  {program} cluster backup

  # Keep a backup on this machine, and restore it later
  {program} cluster backup --download prod.tar.age
  {program} cluster restore --copy prod.tar.age"#,
);

pub const CLUSTER_RESTORE: Command = Command::run(
    Task::Cluster(Cluster::Restore),
    "restore [file] [abort]",
    "Restore the cluster from a backup",
    &[
        &[
            Flag::text("copy", "", "Name of a backup at the target, or a file on this machine or on a control-plane host. Default: the newest backup."),
            Flag::text("key-file", "", "File with a former key, if the backup needs it. Default: the key of the cluster file."),
            Flag::list("gone", &[], "Hosts that cannot be reached, and are switched off or destroyed."),
            Flag::switch("recover", "Keep the newer data of the surviving etcd members, and only replace what is lost."),
            Flag::switch("force", "Discard newer data, even if a majority of the etcd members works."),
            Flag { usage: "Let the restored cluster send the backups, also on other hosts than the original's, because that is gone for good.", ..TAKE_OVER },
            Flag::switch("practice", "Restore on empty hosts beside the original, and never write to the target of backups."),
            // A hidden spelling of the word `abort`, for scripts.
            Flag::switch("abort", ""),
            YES,
        ],
        DOWNLOADS,
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(2))
.long(
    r#"Fetches a backup from the target in the field 'backup' or, without that field, from the control-plane hosts. Then it shows what will be
lost, and asks. The hosts may still run, have lost their majority, or be empty, also at new addresses. A cluster that works is backed up
first, and data that is replaced stays on its host. In the end the file is applied: empty hosts join, and surviving workers return as
they are.

If a host has newer data than the backup, you are asked whether the cluster should continue from it instead. --yes does not answer that.
If a run is interrupted, run it again: data that it has restored is not replaced a second time. As long as it has replaced no data,
'abort' gives it up, and starts the halted members again.

The cluster takes over the backups if the hosts are the original's: one of its nodes has survived, or they have the addresses of its
etcd members. On other hosts it sends no backups, unless you add --take-over. With --recover, or a file for --copy, the target need
not work.

With --practice, no Pod outside kube-system and the Pod network starts until you run the command that is printed at the end."#,
)
.example(
    r#"  {program} cluster restore

  # Two of three control-plane hosts are destroyed, and the third has the newest data
  {program} cluster restore --gone cp2,cp3 --recover

  # Give up an interrupted restore
  {program} cluster restore abort

  # A practice run, with a copy of the file that has the addresses of spare hosts
  {program} cluster restore practice.yaml --practice"#,
);

pub const CLUSTER_ROTATE_KEY: Command = Command::run(Task::Cluster(Cluster::RotateKey), "rotate-key [file]", "Replace the key that encrypts Secrets", &[&[YES], EVENT_OUTPUT])
    .takes(Positionals::AtMost(1))
    .long("Runs 'encryption rotate' and its further steps on all control-plane hosts. Nothing restarts. If it is interrupted, run it again.");
