//! `node`: prepare a machine to become a node, or change one.

use cluster::api::schema::GoDuration;
use lifecycle::machine::prepare::PUBLISHED;

use super::OURS;
use super::shared::{
    BUNDLE_DIGEST, DOWNLOADS, DRY_RUN, EVENT_OUTPUT, IGNORE_PREFLIGHT_ERRORS, KUBECONFIG_SEARCHED, PRINT, YES,
};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Node, Task};

pub const NODE: Command = Command::group(
    "node",
    "Prepare, drain, patch and remove nodes",
    &[
        CHECK,
        PREPARE,
        UNPREPARE,
        DRAINING,
        super::patch::NODE_PATCH,
        READDRESS,
        REMOVE,
        super::runtime::RUNTIME,
        CGROUP_DRIVER,
    ],
)
.offered(OURS);

const CHECK: Command = Command::run(
    Task::Node(Node::Check),
    "check",
    "Check whether this machine can be a node",
    &[
        &[
            Flag::switch("worker", "Check for a worker node, which needs fewer ports and a smaller machine."),
            IGNORE_PREFLIGHT_ERRORS,
            Flag::text(
                "kubeconfig",
                "",
                "Administrator's kubeconfig of the cluster that this machine is to join. Also compares the machine with the \
                 nodes there, and checks that the images of DaemonSets are for its architecture.",
            ),
        ],
        PRINT,
    ],
)
.long(
    r#"Prints what this machine is like, and who has to change what before it can be a node. Changes nothing.

Each fact has a verdict:
  ok       it is right
  note     a node works with it, but read the remark
  prepare  'node prepare' changes it
  fix      change it yourself

The exit status is 0 if the machine is ready for 'init' and 'join', 9 if 'node prepare' still has something to do, and 2 if
you have to change something."#,
)
.example(
    r#"  {program} node check
  {program} node check --worker -o jsonpath='{.verdict}'

  # Compare this machine with the nodes that a cluster has
  {program} node check --kubeconfig admin.conf"#,
);

const PREPARE: Command = Command::run(
    Task::Node(Node::Prepare),
    "prepare",
    "Install everything that 'init' and 'join' need on this machine",
    &[&[
        Flag::text(
            "kubernetes-version",
            "",
            "Kubernetes version to download or, with --packages, to install: a patch release, or a minor version such as v1.37. \
             Default: the newest patch release of the newest supported version.",
        ),
        Flag::text(
            "bundle",
            "",
            "Bundle with everything that a node needs; see 'bundle create'. Without it, everything is downloaded.",
        ),
        BUNDLE_DIGEST,
        Flag::switch(
            "packages",
            "Install packages instead of downloading: containerd from the distribution, the rest from the repository of Kubernetes.",
        ),
        Flag::text(
            "repository",
            PUBLISHED,
            "With --packages: mirror of the Kubernetes packages, with a directory for each minor version.",
        ),
        Flag::text(
            "repository-key",
            "",
            "With --packages: file with the key that signs the packages. Default: the key in the repository.",
        ),
        Flag::text("repository-login-file", "", "With --repository: file with the login of the mirror, as USER:PASSWORD."),
        Flag::switch("crictl", "With --packages: also install crictl."),
        Flag::text(
            "bin-dir",
            "",
            "Directory for the programs. Default: /usr/bin and /usr/local/bin, or /opt/bin if /usr is read-only or the \
             machine has no package manager.",
        ),
        Flag::text(
            "pod-range",
            "",
            "IP address range for Pods on this node, such as 10.244.0.0/24: sets up a simple bridge network, enough \
             for a single-node cluster. Larger clusters need a network plugin.",
        ),
        Flag::switch(
            "ipv6",
            "Turn on IPv6 forwarding, for clusters whose Pods have IPv6 addresses. It is turned on anyway if 'init' would \
             choose an IPv6 address of this machine.",
        ),
        Flag::text(
            "registries",
            "",
            "YAML file with mirrors and credentials of image registries, for containerd. It maps the name of a registry to \
             'mirrors' (a list of URLs), 'ca' (a file), 'username' and 'password'. A mirror gets only credentials of its own: \
             'url', 'username' and 'password'.",
        ),
        Flag::text(
            "http-proxy",
            "",
            "HTTP proxy to store for containerd, the package manager, and Kubewright's downloads and timers, such as \
             http://alice@proxy.example.com:3128; none removes it. On a node, the flags of the proxy alone change only the proxy.",
        ),
        Flag::text("http-proxy-password-file", "", "With --http-proxy: file with the password of the user in its URL."),
        Flag::list(
            "no-proxy",
            &[],
            "With --http-proxy: names, domains such as .example.com, and address ranges that are reached directly. Private \
             addresses always are.",
        ),
        Flag::text(
            "route",
            "",
            "Network adapter by which the other nodes are reached, if the default route leads elsewhere: adds a lasting route \
             for the addresses of Services.",
        ),
        Flag::text("service-cidr", "10.96.0.0/12", "With --route: IP address range of Services."),
        Flag::choice("selinux", &["unchanged", "permissive"], "SELinux mode."),
        Flag::choice("iptables", &["unchanged", "legacy"], "Variant of iptables."),
        DRY_RUN,
    ], DOWNLOADS, EVENT_OUTPUT],
)
.long(
    r#"Installs containerd, runc, the kubelet, kubectl and the network plugins, with their systemd units and configuration, sets up
kernel modules and parameters, and turns off swap. If it is run again, it does only what is still missing.

A container runtime that is already running stays in charge, and gets the settings that kubelets need.

The programs come from one of these sources:
  - the projects' own servers. Everything must be signed by the Kubernetes release team. Downloads are kept in the cache of the
    user, also with --dry-run
  - a bundle, which needs no network access
  - packages, with --packages. The package manager installs them, and 'init' pulls the control-plane images. The other sources
    contain these images

The original state of the machine is recorded; 'node unprepare' restores it.

On Windows Server, the programs come from a bundle of 'bundle create --os windows', and the only other flags are --digest, --dry-run
and --output. The command switches on the feature Containers, creates the services containerd and kubelet, and opens two ports in
the firewall. If Windows has to restart, the exit status is 3010: restart it, and run the same command again."#,
)
.example(
    r#"  {program} node prepare
  {program} init

  # Without a network
  {program} node prepare --bundle kubernetes-v1.37.0-amd64.bundle

  # With a mirror for images. registries.yaml has:
  #   registry.k8s.io:
  #     mirrors: [https://mirror.example.com]
  #     ca: /etc/ssl/mirror-ca.crt
  #     username: nodes
  #     password: PASSWORD
  {program} node prepare --registries registries.yaml

  # Behind an HTTP proxy
  {program} node prepare --http-proxy http://proxy.example.com:3128 --no-proxy .example.com

  # From packages, and only show what would be done
  {program} node prepare --packages --kubernetes-version v1.37 --dry-run"#,
);

const UNPREPARE: Command =
    Command::run(Task::Node(Node::Unprepare), "unprepare", "Undo 'node prepare' on this machine", &[&[DRY_RUN], EVENT_OUTPUT]).long(
        "Restores the state that this machine had before 'node prepare'. If it is a node of a cluster, run 'reset' first.",
    ).aliases(&["undo"]);

const DRAINING: Command = Command::run(
    Task::Node(Node::Drain),
    "drain node",
    "Move all Pods away from a node, before it is reset or switched off",
    &[DRAIN, &[TEMPORARY, KUBECONFIG_SEARCHED], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Keeps new Pods away from a node, and evicts its Pods, as disruption budgets allow. Refuses before anything is changed if data or Pods
would be lost. Does not wait for Pods that a dead kubelet cannot end. To use the node again: kubectl uncordon NODE."#,
)
.example("  {program} node drain w3");

const TEMPORARY: Flag = Flag::switch(
    "temporary",
    "Let the next 'cluster apply' or 'upgrade node --drain' uncordon the node when it is done.",
);

const READDRESS: Command = Command::run(
    Task::Node(Node::Readdress),
    "readdress address",
    "Give this node another IP address",
    &[
        &[
            Flag::text("csr-dir", "", "Only write keys and CSRs for an external CA into this directory."),
            Flag::text("from", "", "The former address. Default: the one that this node is set up with."),
            Flag::switch("other-node", "Another node has moved: change this node's references to it. Needs --from."),
            DRY_RUN,
            YES,
        ],
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Replaces this node's address in its files and certificates, in etcd's member list and in the cluster's objects, and restarts what
uses it. The host must have the new address; it may still have the former one. The network is never configured.

If it is interrupted, run the same command again. To roll it back, run it with the former address."#,
)
.example(
    r#"  # Show what would change
  {program} node readdress 10.0.1.11 --dry-run

  # On the other nodes, after a control-plane node has moved
  {program} node readdress 10.0.1.11 --from 10.0.0.11 --other-node"#,
);

const REMOVE: Command = Command::run(
    Task::Node(Node::Remove),
    "remove node",
    "Remove a node from the cluster after its machine is gone",
    &[&[
        Flag::switch("stopped", "The node has just been reset: do not wait until the cluster notices that its kubelet is gone."),
        KUBECONFIG_SEARCHED,
    ], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Removes a node from the cluster after its machine is gone: deletes its Node object and, if it was a control-plane node, its etcd
member. Refuses if the node is still running, or if etcd would lose quorum.

To remove a node that is still running, run 'reset' on it."#,
)
.example("  {program} node remove cp3");

/// The flags for draining a node.
pub(super) const DRAIN: &[Flag] = &[
    Flag::switch(
        "delete-emptydir-data",
        "Also evict Pods with emptyDir volumes; the data in these volumes is deleted.",
    ),
    Flag::switch("delete-unmanaged", "Also evict Pods without a controller; they are not recreated."),
    Flag::duration("timeout", GoDuration::from_secs(600), "Timeout for draining the node."),
];

const CGROUP_DRIVER: Command = Command::group(
    "cgroup-driver",
    "Switch the cgroup driver of nodes",
    &[Command::run(
        Task::Node(Node::MigrateCgroupDriver),
        "migrate {systemd | cgroupfs}",
        "Switch the container runtime and the kubelet of this node to another cgroup driver",
        &[DRAIN, &[DRY_RUN, KUBECONFIG_SEARCHED], EVENT_OUTPUT],
    )
    .takes(Positionals::AtMost(1))
    .long(
        r#"Switches the container runtime and the kubelet of this node to another cgroup driver: drains the node, stops the
remaining Pods, changes both configurations, and uncordons the node once it is Ready.

Run it on one node at a time, starting with a control-plane node, where it also changes the cluster's kubelet
configuration. If it is interrupted, run the same command again to resume it."#,
    )
    .example(
        r#"  # Show what would be done
  {program} node cgroup-driver migrate systemd --dry-run"#,
    )],
);
