//! `upgrade`: bring a cluster to another version.

use super::OURS;
use super::backup::REHEARSE;
use super::shared::{
    BUNDLE_DIGEST, CONFIG, DRY_RUN, EVENT_OUTPUT, IGNORE_PREFLIGHT_ERRORS, KUBECONFIG, KUBECONFIG_SEARCHED,
    PATCHES, PRINT, SKIP_PHASES,
};
use super::upgrade_phases::{
    APPLY_PHASES, CERTIFICATE_RENEWAL, ETCD_UPGRADE, FORCE, NODE_PHASES, UNSTABLE_VERSIONS, YES,
};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Task, Upgrade};
use cluster::api::schema::GoDuration;

pub const UPGRADE: Command = Command::group(
    "upgrade",
    "Upgrade a cluster to another version",
    &[
        APPLY,
        Command::run(Task::Upgrade(Upgrade::Plan), "plan [version] [flags]", "Show the versions that the cluster can be upgraded to", &[
            APPLY_AND_PLAN,
            UNSTABLE_VERSIONS,
            PRINT,
        ])
        .long(
            "Shows the versions that the cluster can be upgraded to, and anything that would prevent an upgrade. Run \
             it on a control-plane node. With a version as argument, it needs no Internet access.",
        )
        .takes(Positionals::Any)
        .takes_as_kubewright(Positionals::AtMost(1)),
        Command::run(Task::Upgrade(Upgrade::Diff), "diff [version]", "Show how static Pods would change; see also apply --dry-run", &[&[
            CONFIG,
            Flag::int("context-lines", 3, "Lines of context around a difference.").shorthand('c'),
            KUBECONFIG,
        ]])
        .takes(Positionals::Any)
        .takes_as_kubewright(Positionals::AtMost(1)),
        NODE,
        DOWNLOAD,
        REHEARSE,
        CONTINUE,
        ABORT,
        Command::run(Task::Upgrade(Upgrade::Settle), "settle", "Roll back or finish an interrupted upgrade", &[])
            .long(
                "Waits until no upgrade is running on this host. If an upgrade was interrupted, rolls it back if the \
                 new control plane was not healthy yet, and finishes it otherwise. During an upgrade, a systemd \
                 service runs this command in the background.",
            )
            .persistent(EVENT_OUTPUT)
            .offered(OURS)
            .hidden(),
    ],
);

const DOWNLOAD: Command = Command::run(
    Task::Upgrade(Upgrade::Download),
    "download version",
    "Download the packages and images that this node needs for a version",
    &[&[IGNORE_PREFLIGHT_ERRORS], EVENT_OUTPUT],
)
.takes(Positionals::AtMost(1))
.long(
    "For a node whose kubelet comes from a package of apt or dnf. Downloads the packages into the package manager's cache, and \
     pulls the images. Nothing is installed, and the node keeps its repository. Run it on every node before an upgrade, so that \
     a missing version shows before the first drain.",
)
.example("  {program} upgrade download v1.37.0")
.offered(OURS);

const CONTINUE: Command =
    Command::run(Task::Upgrade(Upgrade::Continue), "continue", "Finish an interrupted upgrade of this node", &[EVENT_OUTPUT])
        .long(
            "Runs the interrupted command again, with the same arguments. If they name files by relative paths, run it in \
             the same directory.",
        )
        .offered(OURS);

const ABORT: Command =
    Command::run(Task::Upgrade(Upgrade::Abort), "abort", "Roll back an interrupted upgrade of this node", &[EVENT_OUTPUT])
        .long(
            "Restores the earlier control plane. Refuses once the new one has been healthy, and on a worker node: use \
             'upgrade continue' then.",
        )
        .offered(OURS);

const APPLY: Command = Command::run(
    Task::Upgrade(Upgrade::Apply),
    "apply [version]",
    "Upgrade the cluster to a version",
    &[
        APPLY_AND_PLAN,
        UNSTABLE_VERSIONS,
        &[CERTIFICATE_RENEWAL, DRY_RUN, FORCE, MANIFEST_EDITS, PATCHES, SKIP_PHASES, YES],
        CARE,
    ],
)
.takes(Positionals::Any)
.takes_as_kubewright(Positionals::AtMost(1))
.persistent(EVENT_OUTPUT)
.usage_without_flags()
.commands(&[Command::group("phase", "Run a single phase of apply", APPLY_PHASES)]);

const NODE: Command = Command::run(
    Task::Upgrade(Upgrade::Node),
    "node",
    "Upgrade this node to the version of the cluster",
    &[
        &[
            CERTIFICATE_RENEWAL,
            CONFIG,
            DRY_RUN,
            ETCD_UPGRADE,
            IGNORE_PREFLIGHT_ERRORS,
            KUBECONFIG_SEARCHED,
            MANIFEST_EDITS,
            PATCHES,
            SKIP_PHASES,
        ],
        CARE,
        &[PACKAGES],
    ],
)
.persistent(EVENT_OUTPUT)
.commands(&[Command::group("phase", "Run a single phase of node", NODE_PHASES)]);

const MANIFEST_EDITS: Flag = Flag::choice(
    "manifest-edits",
    &["stop", "keep", "drop"],
    "What to do if manifests were edited by hand: 'stop' before anything is changed, 'keep' the edits, or 'drop' them.",
)
.offered(OURS);

/// The flags for the steps that kubeadm leaves to the administrator: draining the node and upgrading its programs.
const CARE: &[Flag] = &[
    Flag::switch("drain", "Drain the node first, and uncordon it once it is Ready.").offered(OURS),
    Flag::text(
        "bundle",
        "",
        "Also upgrade the kubelet and the other programs of the node from a bundle; see 'bundle create'.",
    )
    .offered(OURS),
    BUNDLE_DIGEST.offered(OURS),
    Flag::switch(
        "delete-emptydir-data",
        "With --drain: also evict Pods with emptyDir volumes; the data in these volumes is deleted.",
    )
    .offered(OURS),
    Flag::switch(
        "delete-unmanaged",
        "With --drain: also evict Pods without a controller; they are not recreated.",
    )
    .offered(OURS),
    Flag::duration(
        "drain-timeout",
        GoDuration::from_secs(600),
        "With --drain: timeout for draining the node.",
    )
    .offered(OURS),
];

const PACKAGES: Flag = Flag::switch(
        "packages",
        "Also upgrade the packages kubelet, kubectl and kubeadm with apt or dnf: switch the repository, install the version of \
         the cluster, and hold it.",
    )
    .offered(OURS);

const APPLY_AND_PLAN: &[Flag] = &[
    CONFIG,
    ETCD_UPGRADE,
    IGNORE_PREFLIGHT_ERRORS,
    KUBECONFIG,
    Flag::switch("print-config", "Print the configuration that the upgrade uses."),
];
