//! `node runtime`: upgrade the containerd of a node, or take the upgrade back.

use super::node::DRAIN;
use super::shared::{BUNDLE_DIGEST, DOWNLOADS, DRY_RUN, EVENT_OUTPUT, KUBECONFIG_SEARCHED};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Node, Task};

pub const RUNTIME: Command =
    Command::group("runtime", "Upgrade the containerd of this node", &[UPGRADE, CONTINUE, ABORT, ROLLBACK]);

const UPGRADE: Command = Command::run(
    Task::Node(Node::RuntimeUpgrade),
    "upgrade [version]",
    "Upgrade containerd and runc on this node",
    &[
        &[
            Flag::text("bundle", "", "Take containerd from this bundle instead of downloading it; see 'bundle create'."),
            BUNDLE_DIGEST,
            // A hidden spelling of the command `continue`, for scripts and for the service.
            Flag::switch("continue", ""),
            DRY_RUN,
            KUBECONFIG_SEARCHED,
        ],
        DRAIN,
        DOWNLOADS,
        EVENT_OUTPUT,
    ],
)
.takes(Positionals::AtMost(1))
.long(
    r#"Checks that the new containerd accepts the present configuration, drains the node, stops its Pods, replaces containerd and runc,
and uncordons the node once it runs Pods again. If it does not, the former containerd is put back. The configuration and the
settings of the unit stay as they are, and so do the files of a containerd package.

The version is a release such as 2.3.9, or a line such as 2.3 for its newest patch release. The default is the newest patch release
of the line with long-term support, or of the installed line if that is newer.

Run it on one node at a time, starting with a worker node. If the command is killed, a service finishes the change."#,
)
.example(
    r#"  # Download it, run the checks, and show what would change
  {program} node runtime upgrade --dry-run

  {program} node runtime upgrade 2.3.9"#,
);

const CONTINUE: Command = Command::run(
    Task::Node(Node::RuntimeContinue),
    "continue",
    "Finish an interrupted upgrade or rollback of containerd",
    &[&[KUBECONFIG_SEARCHED], EVENT_OUTPUT],
);

const ABORT: Command = Command::run(
    Task::Node(Node::RuntimeAbort),
    "abort",
    "Give up an interrupted upgrade of containerd",
    &[&[KUBECONFIG_SEARCHED], EVENT_OUTPUT],
)
.long("Puts back the containerd from before an interrupted upgrade. It leaves a finished upgrade alone; 'rollback' undoes that.");

const ROLLBACK: Command = Command::run(
    Task::Node(Node::RuntimeRollback),
    "rollback",
    "Return this node to the containerd from before the last upgrade",
    &[&[DRY_RUN, KUBECONFIG_SEARCHED], DRAIN, EVENT_OUTPUT],
)
.long(
    r#"Drains the node, and puts back the files that 'node runtime upgrade' has replaced. It needs no download."#,
);
