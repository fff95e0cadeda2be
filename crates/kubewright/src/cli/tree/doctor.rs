//! `doctor`: finds the root cause of a failure.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{ALL_NODES, EVENT_OUTPUT, KUBECONFIG_SEARCHED, PRINT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Cluster, Doctor, Task};

pub const DOCTOR: Command =
    Command::run(Task::Doctor(Doctor::Show), "doctor", "Find out why a node or a cluster does not work", &[&[KUBECONFIG_SEARCHED, ALL_NODES, WITH_POD, FIX, YES], REPAIR, PRINT])
        .long(
            r#"Looks at this machine, its container runtime, kubelet, control plane, certificates and etcd, and at the cluster, all at once. Shows
what is wrong, with what shows it and what to do, and what else does not work because of it. It also tries whether this node reaches a Service
and cluster DNS. Changes nothing, unless --with-pod or --fix is given.

Run it as root on the node that has the problem; on a control-plane node it sees the most. It also answers if the API server is
down. The exit status is 1 if something is broken."#,
        )
        .offered(OURS)
        .commands(&[UNDO, REPORT, SCHEDULE, UNSCHEDULE, NOTIFY])
        .example(
            r#"  {program} doctor
  {program} doctor -o jsonpath='{.causes[0].code}'

  # Fix what needs no judgement, and take that back
  {program} doctor --fix
  {program} doctor undo

  # Get a lost key back from another control-plane node
  {program} doctor --fix --file ca.key --from-node root@10.0.0.12"#,
        );

const WITH_POD: Flag = Flag::switch(
    "with-pod",
    "Also start a Pod on this node, and reach a new Service from it. Both are deleted again. This needs root and an administrator's kubeconfig.",
);

const FIX: Flag = Flag::switch(
    "fix",
    "Fix what needs no judgement, such as stopped services and lost files. The changes are shown first; 'doctor undo' takes them back.",
);

const REPAIR: &[Flag] = &[
    Flag::list(
        "file",
        &[],
        "With --fix: also restore these files. ca.key and super-admin.conf return only if you name them.",
    ),
    Flag::text(
        "from-backup",
        "",
        "With --fix: take lost files from this backup, instead of the scheduled ones.",
    ),
    Flag::text("key-file", "", "The key of --from-backup."),
    Flag::text(
        "from-node",
        "",
        "With --fix: take lost files from this control-plane node, over SSH: USER@HOST.",
    ),
    Flag::text(
        "etcd-data-dir",
        "",
        "With --fix: the directory with etcd's data, if etcd's manifest is lost and several have data.",
    ),
];

const UNDO: Command = Command::run(
    Task::Doctor(Doctor::Undo),
    "undo",
    "Undo the last 'doctor --fix' on this machine",
    &[&[KUBECONFIG_SEARCHED, YES], EVENT_OUTPUT],
)
.long(
    r#"Undoes the changes of the last run of 'doctor --fix', and shows them first. Run the command again to undo the run before it.
Services that were started keep running if the node works. Keys and certificates that were restored or renewed stay. Changes from
before this machine joined its present cluster are not undone. Without a terminal, the command needs --yes to remove or replace the
files of a run that is more than a day old."#,
);

const REPORT: Command =
    Command::run(Task::Doctor(Doctor::Report), "report file", "Write an archive for a bug report, without secrets", &[&[KUBECONFIG_SEARCHED], EVENT_OUTPUT])
        .takes(Positionals::AtMost(1))
        .long(
            r#"Writes what the command finds, the manifests and settings of this node and the last lines of logs to FILE, a tar archive. Values of
environment variables, passwords, tokens and keys are left out. Look through it all the same before you show it to others."#,
        )
        .example("  {program} doctor report /tmp/report.tar.gz");

const SCHEDULE: Command = Command::run(
    Task::Doctor(Doctor::Schedule),
    "schedule program",
    "Run a program when a fault appears, and when it is gone",
    &[&[Flag::duration("every", GoDuration::from_secs(60), "Time between two looks.")], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Sets up a systemd timer that looks for faults regularly, and runs PROGRAM, as root, when something has broken and when everything works
again. The program reads what 'doctor -o json' prints from its standard input. A fault counts when it is found twice in a row. Run the
command again to change the program or the interval.

To prove the schedule, systemd first runs PROGRAM once with today's diagnosis. PROGRAM gets HOME and the proxy variables of this command."#,
)
.example("  {program} doctor schedule /usr/local/bin/alert --every 1m");

const UNSCHEDULE: Command = Command::run(
    Task::Doctor(Doctor::Unschedule),
    "unschedule",
    "Stop looking for faults regularly",
    &[EVENT_OUTPUT],
);

const NOTIFY: Command = Command::run(
    Task::Doctor(Doctor::Notify),
    "notify program",
    "Look once, and run a program if something has changed since the last look; the timer of 'doctor schedule' does this",
    &[&[KUBECONFIG_SEARCHED, Flag::switch("check", "Run the program even if nothing has changed, and remember nothing.")]],
)
.takes(Positionals::AtMost(1)).hidden();

pub const CLUSTER_DOCTOR: Command =
    Command::run(Task::Cluster(Cluster::Doctor), "doctor [file]", "Find out why the cluster or one of its hosts does not work", &[&[ALL_NODES], PRINT])
        .takes(Positionals::AtMost(1))
        .long(
            r#"Runs 'doctor' on all hosts, and prints one report. A fault that several hosts find is shown once, with their names. It also works if
the API server is down, and on hosts that kubeadm has set up. Changes nothing but the Kubewright binary that it uploads to each host.

The exit status is 1 if something is broken, or if a host is unreachable."#,
        )
        .example(
            r#"  {program} cluster doctor

  # Fix what needs no judgement on one host
  {program} cluster exec --hosts w1 -- kubewright doctor --fix --yes"#,
        );
