//! `dev`: clusters on this machine.

use cluster::api::schema::GoDuration;

use super::OURS;
use super::shared::{DOWNLOADS, EVENT_OUTPUT, KUBECONFIG_SEARCHED, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Dev, Task};

pub const DEV: Command = Command::group(
    "dev",
    "Create and use development clusters on this machine",
    &[UP, LS, EXEC, CP, LOGS, KUBECONFIG, LOAD, DOWN, NODES, PROVIDER],
)
.long(
    r#"Creates clusters for development and tests. Every node is a separate machine with its own systemd, container runtime, kubelet and
addresses, made of Linux namespaces on this host. All components are real: they are downloaded from the projects' own servers, or
compiled from published source where these cannot be reached, which takes about 20 minutes for the first cluster of a release.

Needs root. Compiling needs Go, and Debian or Ubuntu. Several clusters can run at the same time. Machines are named CLUSTER/MACHINE, or just
MACHINE in the cluster "dev". They are not a security boundary: root in a machine is root on this host."#,
)
.offered(OURS);

const UP: Command = Command::run(
    Task::Dev(Dev::Up),
    "up [cluster]",
    "Create a cluster, or resume an interrupted run",
    &[&[
        Flag::text(
            "source",
            "",
            "Source of the components: 'release' downloads what the projects publish, 'modules' compiles published source. Default: \
             components that were compiled before; otherwise 'release', or 'modules' if the download servers cannot be reached.",
        ),
        Flag::text(
            "machine-tree",
            "",
            "File or https URL of the Debian tree that machines boot from, as each release of Kubewright publishes it. A host \
             without apt needs it once. Default: debootstrap builds the tree.",
        ),
        Flag::int32("control-planes", 1, "Number of control-plane nodes, cp1 and so on."),
        Flag::int32("workers", 1, "Number of workers, w1 and so on."),
        Flag::int32("external-etcd", 0, "Number of separate machines for etcd, etcd1 and so on, instead of etcd on \
                                         the control-plane nodes."),
        Flag::text(
            "kubernetes-version",
            "",
            "Kubernetes version: a patch release, or a minor version such as v1.37. Default: that of the cluster, if it \
             exists; otherwise the newest that is supported.",
        ),
        Flag::choice("ip-family", &["ipv4", "ipv6", "dual"], "IP families of Pods and Services."),
        Flag::text("config", "", "kubeadm configuration file with additional settings."),
        Flag::text(
            "kubeadm",
            "",
            "Program that sets up the nodes, instead of this one; \"upstream\" is the kubeadm of the release.",
        ),
        Flag::choice(
            "endpoint",
            &["first", "local", "virtual"],
            "Control-plane endpoint: the API server of cp1, a proxy on every machine, or a virtual address that moves \
             between control-plane machines.",
        ),
        Flag::switch("at-once", "Join all further control-plane nodes at the same time."),
        Flag::switch("bare", "Only boot the machines, with all components installed, without setting up a cluster."),
    ], DOWNLOADS],
)
.takes(Positionals::AtMost(1))
.persistent(EVENT_OUTPUT)
.example(
    r#"  # One control-plane node and one worker
  {program} dev up

  # Another cluster, with three control-plane nodes of an older release
  {program} dev up old --control-planes 3 --kubernetes-version v1.36.3"#,
);

const LS: Command =
    Command::run(Task::Dev(Dev::Ls), "ls", "List clusters and their machines", &[]).aliases(&["list"]);

const EXEC: Command = Command::run(
    Task::Dev(Dev::Exec),
    "exec [cluster/]machine -- command...",
    "Run a command in a machine, and exit with its status",
    &[],
)
.takes(Positionals::AtLeast(1))
.example(
    r#"  # A shell; kubectl works in it
  {program} dev exec cp1

  # The kubelet's log on a worker
  {program} dev exec old/w1 -- journalctl --unit kubelet"#,
);

const CP: Command = Command::run(
    Task::Dev(Dev::Cp),
    "cp source target",
    "Copy files or directories to or from a machine",
    &[],
)
.takes(Positionals::AtMost(2))
.example(
    r#"  # To a machine, and back
  {program} dev cp manifests cp1:/root
  {program} dev cp old/cp1:/etc/kubernetes/manifests ."#,
);

const LOGS: Command = Command::run(
    Task::Dev(Dev::Logs),
    "logs [cluster/]machine",
    "Show the journal of a machine",
    &[&[
        Flag::text("unit", "", "Only show the log of this systemd unit, such as kubelet or containerd.")
            .shorthand('u'),
        Flag::switch("follow", "Follow the log: show new lines as they are written.").shorthand('f'),
    ]],
)
.takes(Positionals::AtMost(1));

const KUBECONFIG: Command = Command::run(
    Task::Dev(Dev::Kubeconfig),
    "kubeconfig [cluster]",
    "Print a cluster's administrator kubeconfig, for use on this machine",
    &[&[Flag::switch(
        "merge",
        "Add the cluster to your own kubeconfig file instead, with the context name kubewright-CLUSTER, and make it the current context.",
    )]],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Prints a cluster's administrator kubeconfig, for use on this machine.

With --merge, the cluster is added to the first file in KUBECONFIG, or to ~/.kube/config; the other clusters in the file are kept.
Do not redirect the output to that file: this would overwrite all other clusters."#,
)
.example(
    r#"  # Add it to your own kubeconfig: kubectl --context kubewright-dev get nodes
  {program} dev kubeconfig --merge

  # Save it in a separate file
  {program} dev kubeconfig > dev.conf && export KUBECONFIG=dev.conf"#,
);

const LOAD: Command = Command::run(
    Task::Dev(Dev::Load),
    "load archive...",
    "Import images into every machine of a cluster",
    &[&[Flag::text("cluster", "dev", "The cluster.")], EVENT_OUTPUT],
)
.takes(Positionals::AtLeast(1))
.long("Imports image archives, as created by `docker save` or `skopeo copy ... oci-archive:FILE`, into every machine of a cluster.");

const DOWN: Command = Command::run(
    Task::Dev(Dev::Down),
    "down [cluster...]",
    "Remove clusters and everything that belongs to them",
    &[&[Flag::switch("all", "Remove every cluster.")], EVENT_OUTPUT],
)
.takes(Positionals::Any)
.aliases(&["rm"]);

const NODES: Command = Command::run(
    Task::Dev(Dev::Nodes),
    "nodes count",
    "Let simulated nodes join a cluster, to try its control plane",
    &[
        &[
            KUBECONFIG_SEARCHED,
            Flag::duration("hold", GoDuration::from_secs(0), "How long the nodes stay after the last one has joined. Ctrl-C ends it early."),
            Flag::duration("heartbeat", GoDuration::from_secs(10), "How often each node renews its Lease; the default is the kubelet's."),
            Flag::choice(
                "sequence",
                &["kubewright", "kubeadm"],
                "Whose requests the nodes send: those of Kubewright's join, or those of kubeadm and the kubelet, with their waiting times.",
            ),
            YES,
        ],
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Lets nodes that do not exist join a real cluster at once, reports how long that took, and removes them again. Use it to try a
control plane before you buy machines, on a cluster that may be overloaded. It needs an administrator's kubeconfig, and no root.

Each node runs the code of "join" in memory, gets a real certificate, registers its Node, renews its Lease and watches its Pods. A real
node has about ten more watches, so it costs API servers more memory. Simulated nodes claim no address. A taint keeps ordinary Pods
away; Pods of DaemonSets that tolerate it are reported as running.

A count of 0 only removes the nodes that a killed run has left. Every run does that first."#,
)
.example(
    r#"  {program} dev nodes 1000 --kubeconfig staging.conf

  # Keep them for ten minutes, to look at the control plane
  {program} dev nodes 1000 --hold 10m"#,
);

const PROVIDER: Command = Command::run(
    Task::Dev(Dev::Provider),
    "provider list|create|delete",
    "Answer 'cluster up --provider local': create and delete plain test machines, as JSON says",
    &[],
)
.takes(Positionals::AtMost(1))
.hidden();
