//! `reset`: undo what `init` or `join` did to a host.

use super::shared::{
    CERT_DIR, CONFIG, CRI_SOCKET, DRY_RUN, EVENT_OUTPUT, IGNORE_PREFLIGHT_ERRORS, KUBECONFIG, SKIP_PHASES,
    YES,
};
use super::{OURS, THEIRS};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::Task;

pub const RESET: Command = Command::run(
    Task::Reset,
    "reset",
    "Undo the changes of 'init' or 'join' on this host, as far as possible",
    &[
        &[
            ALLOW_QUORUM_LOSS,
            CERT_DIR,
            CLEANUP_TMP_DIR,
            CONFIG,
            CRI_SOCKET,
            DRY_RUN,
            IGNORE_PREFLIGHT_ERRORS,
            KUBECONFIG,
            SKIP_PHASES,
        ],
        AGREED,
    ],
)
.takes(Positionals::Any)
.takes_as_kubewright(Positionals::None)
.persistent(EVENT_OUTPUT)
.commands(&[Command::group("phase", "Run a single phase of reset", PHASES)]);

/// Undoes the changes that the last `init` or `join` recorded.
pub const UNDO: Command = Command::run(
    Task::Undo,
    "undo",
    "Restore the state that this host had before the last 'init' or 'join'",
    &[&[ALLOW_QUORUM_LOSS, CRI_SOCKET, DRY_RUN, IGNORE_PREFLIGHT_ERRORS, KUBECONFIG], AGREED],
)
.persistent(EVENT_OUTPUT)
.long(
    r#"Restores the state that this host had before the last 'init' or 'join', also if that run was interrupted: files, directories
and their permissions, mounts, firewall rules, cgroups, and whether the kubelet was running. Earlier files are kept, and so
are files that were added since, which are listed.

Objects in the cluster, such as the Node, are kept. The output shows the command that deletes them."#,
)
.offered(OURS);

const FORCE: Flag = Flag::switch("force", "Do not ask for confirmation.").shorthand('f');

/// The flags that skip the confirmation prompt. kubeadm has only `--force`.
const AGREED: &[Flag] = &[
    FORCE.offered(THEIRS),
    YES.offered(OURS),
    Flag { usage: "Same as --yes; kubeadm's name for it.", ..FORCE }.standing_for(YES.name).offered(OURS),
];

const ALLOW_QUORUM_LOSS: Flag = Flag::switch(
    "allow-quorum-loss",
    "Continue even if etcd would lose quorum or other nodes their control plane, or if this cannot be checked.",
)
.offered(OURS);

const CLEANUP_TMP_DIR: Flag =
    Flag::switch("cleanup-tmp-dir", "Also delete the contents of \"/etc/kubernetes/tmp\".");

const PHASES: &[Command] = &[
    Command::phase(
        "preflight",
        "Check whether the host can be reset",
        &[&[DRY_RUN, IGNORE_PREFLIGHT_ERRORS], AGREED],
    )
    .aliases(&["pre-flight"])
    .takes(Positionals::Any)
    .takes_as_kubewright(Positionals::None),
    Command::phase(
        "remove-etcd-member",
        "Remove the local etcd member from its cluster",
        &[&[ALLOW_QUORUM_LOSS, DRY_RUN, KUBECONFIG]],
    )
    .takes(Positionals::Any)
    .takes_as_kubewright(Positionals::None),
    Command::phase(
        "cleanup-node",
        "Stop the kubelet, remove containers and files",
        &[&[ALLOW_QUORUM_LOSS, CERT_DIR, CLEANUP_TMP_DIR, CRI_SOCKET, DRY_RUN]],
    )
    .aliases(&["cleanupnode"])
    .takes(Positionals::Any)
    .takes_as_kubewright(Positionals::None),
];
