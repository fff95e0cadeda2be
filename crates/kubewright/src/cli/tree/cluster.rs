//! `cluster`: a whole cluster from one file.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::backup::{CLUSTER_BACKUP, CLUSTER_RESTORE, CLUSTER_ROTATE_KEY, TAKE_OVER};
use super::rotate_ca::CLUSTER_ROTATE_CA;
use super::shared::{DOWNLOADS, EVENT_OUTPUT, PRINT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Cluster, Task};

pub(super) const HOSTS: Flag = Flag::list("hosts", &[], "Only on these hosts.");
const AGREED: Flag = Flag::text(
    "plan",
    "",
    "Do only what this plan says, without a question, and refuse if a host has changed since: a file that 'cluster plan -o json' has \
     printed.",
);

const BATCHES: &[Flag] = &[
    Flag::int32(
        "batch-size",
        0,
        "Add this many nodes, wait until they are Ready, pause, and add the next. Default: no batches.",
    ),
    Flag::duration("batch-pause", GoDuration::from_secs(30), "Pause between two batches."),
];

pub const CLUSTER: Command = Command::group(
    "cluster",
    "Create and change a whole cluster from one file, over SSH",
    &[INIT, EXAMPLE, PLAN, APPLY, DRIFT, STATUS, super::doctor::CLUSTER_DOCTOR, KUBECONFIG, EXEC, super::patch::CLUSTER_PATCH, CLUSTER_BACKUP, CLUSTER_RESTORE, CLUSTER_ROTATE_CA, CLUSTER_ROTATE_KEY, RESET, UP, SCALE, DOWN, SCHEMA, AGENT, RELAY],
)
.long(
    r#"The file names the hosts, and what each of them is. Kubewright copies itself to the hosts and runs there: it makes the same nodes
as 'init' and 'join'. It needs an SSH server on each host, a user who is root or may use sudo without a password, and nothing else.

If you name no file, each command uses cluster.yaml in the current directory."#,
)
.offered(OURS);

const INIT: Command = Command::run(
    Task::Cluster(Cluster::Init),
    "init [file]",
    "Write the file, from addresses, a running cluster, k0sctl or Kubespray",
    &[
        &[
            Flag::list("control-plane", &[], "Addresses of new control-plane nodes: [USER@]HOST."),
            Flag::list("worker", &[], "Addresses of new worker nodes: [USER@]HOST."),
            Flag::text("from-host", "", "Control-plane node of a running cluster, asked over SSH: [USER@]HOST."),
            Flag::text("from-kubeconfig", "", "Kubeconfig file of a running cluster."),
            Flag::text("from-k0sctl", "", "File of k0sctl, for its hosts."),
            Flag::text("from-kubespray", "", "Inventory of Kubespray, or the output of 'ansible-inventory --list', for its hosts."),
            Flag::text("user", "", "User for SSH on all hosts. Default: as 'ssh' chooses."),
            Flag::text("key", "", "File with the private key for SSH on all hosts. Default: as 'ssh' chooses."),
            Flag::list("ssh-option", &[], "Other options of ssh_config(5) for all hosts, such as Port=2222."),
        ],
        PRINT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Writes the file for 'cluster plan' and 'cluster apply', with comments, and a schema for editors beside it. Default: cluster.yaml. An
existing file is never replaced.

A running cluster is only read, and 'cluster plan' then finds nothing to do. --from-host connects to all nodes, and names each of their
settings that the file lacks. Of other tools' files, only the hosts are read, and all other settings are the defaults.

With -o json, nothing is written: the text of the file is in the field 'file'."#,
)
.example(
    r#"  {program} cluster init --control-plane 10.0.0.11 --worker 10.0.0.21,10.0.0.22
  {program} cluster init --from-host admin@10.0.0.11
  {program} cluster init --from-kubespray inventory/prod/inventory.ini prod.yaml"#,
);

const EXAMPLE: Command =
    Command::run(Task::Cluster(Cluster::Example), "example", "Print a file to begin with", &[])
        .example("  {program} cluster example >cluster.yaml");

const PLAN_MODES: &[Flag] = &[
    Flag::switch(
        "exit-code",
        "Exit with status 11 if there are changes or drift, and with 9 if something could not be compared.",
    ),
    Flag::switch(
        "offline",
        "Only check the file and the files that it names. Needs no hosts and no secrets.",
    ),
];

const PLAN: Command = Command::run(Task::Cluster(Cluster::Plan), "plan [file]", "Show what would be done on which host", &[PLAN_MODES, PRINT])
    .takes(Positionals::AtMost(1))
    .long(r#"Connects to all hosts, and compares them with the file. Changes nothing but the Kubewright binary on each. Names what
the drains would lose, and fails if one of them is certain to be blocked.

--offline checks the file as that of a new cluster. It still downloads the manifests and charts that the file names by URL."#)
    .example(
        r#"  {program} cluster plan

  # Have somebody look at the plan, and do just that
  {program} cluster plan -o json >plan.json
  {program} cluster apply --plan plan.json

  # In CI: check a pull request, and look for drift
  {program} cluster plan --offline
  {program} cluster plan --exit-code"#,
    );

const TAKE_OVER_BACKUPS: Flag = Flag {
    usage: "Let this cluster send the backups from now on, because the instance that has sent them is gone for good.",
    ..TAKE_OVER
};

const APPLY: Command = Command::run(Task::Cluster(Cluster::Apply), "apply [file]", "Create or change the cluster, so that it matches the file", &[&[YES, AGREED, TAKE_OVER_BACKUPS], BATCHES, DOWNLOADS, EVENT_OUTPUT])
    .takes(Positionals::AtMost(1))
    .long(
        r#"Shows what is to be done, asks, and does it: control-plane nodes one after the other, workers at once. Only differences from the
file are changed. If a run fails or is killed, run it again: it resumes where it stopped. Only one run at a time works on a cluster.

A host that is no longer in the file stays in the cluster. To take it out, give it 'state: absent'."#,
    );

const DRIFT: Command = Command::run(
    Task::Cluster(Cluster::Drift),
    "drift [file]",
    "Show what others have changed on nodes, and accept or undo it",
    &[
        &[
            Flag::switch("accept", "Accept the listed changes."),
            Flag::switch("revert", "Undo the listed changes, and restart the services that read them."),
            Flag::switch("undo", "Same as --revert.").standing_for("revert"),
            Flag::list("only", &[], "With --revert: only these files and objects, as they are listed."),
            Flag::text("ignore-until", "", "Do not report these changes before this date, such as 2027-01-31."),
            YES,
        ],
        PRINT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Each node remembers its settings at the end of 'cluster apply': files of kubelet, container runtime and static Pods, parameters of the
kernel, and objects in kube-system. This command shows what others have changed since, with the old and the new value.
It also lists what 'cluster apply' would change, such as a removed label. To fail a CI job on either, use 'cluster plan --exit-code'.

--revert keeps copies of what it replaces on the hosts, in /var/lib/kubewright/set-aside. Changes that have secrets in them, or say where
data, keys and servers are, stay, and so do new files. To remove a new static Pod, or another new file that no component may need, name it
with --only.

On a cluster that Kubewright did not create, begin with --accept."#,
)
.example(
    r#"  {program} cluster drift

  # Restore one file
  {program} cluster drift --revert --only /var/lib/kubelet/config.yaml"#,
);

const STATUS: Command = Command::run(
    Task::Cluster(Cluster::Status),
    "status [file]",
    "Show whether the hosts are ready nodes, and the backups and certificates",
    &[&[super::status::HTML], PRINT],
)
.takes(Positionals::AtMost(1))
.long("The exit status is 1 if a host cannot be reached, or is not the node that the file asks for. Old backups and expiring\ncertificates do not change it; 'cluster doctor' checks those.");

const KUBECONFIG: Command =
    Command::run(Task::Cluster(Cluster::Kubeconfig), "kubeconfig [file]", "Print a kubeconfig of the administrator, for this machine", &[])
        .takes(Positionals::AtMost(1))
        .long(
            r#"Prints the administrator's kubeconfig from a control-plane node. If nodes reach the API servers by a proxy of their own, this file has
the address of that node instead. Whoever has it may do everything in the cluster."#,
        )
        .example("  {program} cluster kubeconfig >admin.conf");

const SERIAL: Flag = Flag::switch(
    "serial",
    "Run on one host at a time, control-plane nodes first, and stop at the first failure. Run nothing if a host is unreachable.",
);

const EXEC: Command = Command::run(
    Task::Cluster(Cluster::Exec),
    "exec [file] -- command...",
    "Run a command on all hosts, as root",
    &[&[HOSTS, SERIAL]],
)
.takes(Positionals::Any)
.long("In the command, 'kubewright' is the release of this machine, also on hosts that have none installed.")
.example(
    r#"  {program} cluster exec -- uptime

  # On some of them, in a shell
  {program} cluster exec --hosts w1,w2 -- sh -c 'df -h /var/lib | tail -n 1'"#,
);

const ALLOW_QUORUM_LOSS: Flag = Flag::switch(
    "allow-quorum-loss",
    "Delete the cluster even if it has control-plane nodes that the file does not name, or if this cannot be checked.",
);

const RESET: Command =
    Command::run(Task::Cluster(Cluster::Reset), "reset [file]", "Delete the cluster, and clean its hosts", &[&[ALLOW_QUORUM_LOSS, YES], EVENT_OUTPUT])
        .takes(Positionals::AtMost(1))
        .long(
            r#"Runs 'reset' on every host of the file that is a node, workers first. Everything that the cluster has stored is deleted. Programs that
'cluster apply' has installed stay; 'node unprepare' removes them."#,
        );

const SCHEMA: Command = Command::run(
    Task::Cluster(Cluster::Schema),
    "schema",
    "Print the JSON Schema of the file, for editors",
    &[],
)
.example(
    r#"  # Update the schema that 'cluster init' has written
  {program} cluster schema >cluster.schema.json

  # Point editors to it, in a file that you have written yourself
  sed -i '1i # yaml-language-server: $schema=cluster.schema.json' cluster.yaml"#,
);

const AGENT: Command = Command::run(
    Task::Cluster(Cluster::Agent),
    "agent",
    "Answer questions about this machine, as JSON; 'cluster plan' and 'cluster apply' run it on each host",
    &[],
)
.hidden();

const RELAY: Command = Command::run(
    Task::Cluster(Cluster::Relay),
    "relay ADDRESS",
    "Connect the standard streams to an API server; 'cluster apply' runs it on a host for Helm",
    &[],
)
.takes(Positionals::AtMost(1))
.hidden();

const ZONE: Flag = Flag::text("zone", "", "Zone of the machines.");
const MACHINES: &[Flag] = &[
    ZONE,
    Flag::text("region", "", "Region of the zone."),
    Flag::text(
        "subnet",
        "",
        "Network for the machines, if the provider needs one. For aws and gce, an IPv4 range.",
    ),
    Flag::int32("workers", 0, "Number of worker nodes in this zone."),
    YES,
];

const EXCEPT: Flag = Flag::list(
    "except",
    &[],
    "Machines that the provider lists, but that are of another cluster. They stay.",
);

const USE_EXISTING_CONTROL_PLANE: Flag =
    Flag::switch("use-existing-control-plane", "Refuse to create or delete a control-plane node.");

const UP: Command = Command::run(
    Task::Cluster(Cluster::Up),
    "up [file]",
    "Create machines, and a cluster of them",
    &[
        &[
            Flag::text("provider", "", "Who creates the machines: 'aws' or 'gce' with OpenTofu, 'local' for test machines on this host, or a program."),
            USE_EXISTING_CONTROL_PLANE,
            Flag::text("control-plane-address", "", "For aws and gce: refuse unless this is the internal address of a control-plane node."),
            Flag::int32("control-planes", 0, "Number of control-plane nodes in this zone. Default: 1 for a new cluster."),
            Flag::text("bundle", "", "Bundle with Kubernetes, for a new cluster."),
            Flag::switch("dry-run", "Only print what the provider would be asked for."),
        ],
        MACHINES,
        BATCHES,
        DOWNLOADS,
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Lets a provider create machines, adds them to the file as hosts, and applies it. Default: cluster.yaml. Run it again for each further
zone, or if it was interrupted: machines that exist are used.

With --batch-size, the provider is asked for one batch at a time. The machines that it delivers join, and the others are part of the next
batch. After five incomplete batches without a further machine, the exit status is 10.

A provider is a program that is called with the word list, create or delete, and gets JSON on standard input. See the guides 'A cluster
from one file' and 'Zones on AWS and GCE'."#,
)
.example(
    r#"  # A cluster on this host, over two zones
  {program} cluster up --provider local --zone a --workers 2 --bundle kubernetes-v1.37.0-amd64.bundle
  {program} cluster up --zone b --workers 2

  # Many machines, from a provider that limits the rate
  {program} cluster up --zone c --workers 200 --batch-size 50 --batch-pause 2m"#,
);

const SCALE: Command =
    Command::run(Task::Cluster(Cluster::Scale), "scale [file]", "Change the number of workers in a zone", &[MACHINES, &[EXCEPT], BATCHES, DOWNLOADS, EVENT_OUTPUT]).takes(Positionals::AtMost(1)).long(
        r#"Creates workers that are missing, or lets the last ones leave the cluster and deletes their machines. Only for clusters of 'cluster up'."#,
    );

const DOWN: Command = Command::run(
    Task::Cluster(Cluster::Down),
    "down [file]",
    "Delete the machines of a zone, or of the whole cluster",
    &[&[ZONE, EXCEPT, USE_EXISTING_CONTROL_PLANE, ALLOW_QUORUM_LOSS, YES], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Lets the nodes of a zone leave the cluster, and deletes their machines. Without --zone, everything is deleted. The zone of the control
plane is the last one that can be deleted. Only for clusters of 'cluster up'."#,
);
