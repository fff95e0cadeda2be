//! The commands that patch hosts.

use super::cluster::HOSTS;
use super::node::DRAIN;
use super::shared::{EVENT_OUTPUT, YES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::task::{Cluster, Node, Task};

const ORDER: &[Flag] = &[
    Flag::choice(
        "reboot",
        &["auto", "always", "never"],
        "When to reboot; auto is after a new kernel, or if the distribution asks for it.",
    ),
    Flag::switch(
        "runtime",
        "Also update a container runtime from the distribution's packages, within its minor version.",
    ),
    Flag::switch("dry-run", "Only refresh the index of packages, and show what would be done."),
    YES,
];
/// Hidden spellings of the subcommands, for scripts and for the service.
const WAYS_ON: &[Flag] = &[Flag::switch("abort", ""), Flag::switch("continue", "")];

const CONTINUE: Command = Command::run(
    Task::Node(Node::PatchContinue),
    "continue",
    "Resume the patch that has begun",
    &[EVENT_OUTPUT],
)
.long("Resumes the patch that has begun on this node. Its service does this by itself.");

const ABORT: Command =
    Command::run(Task::Node(Node::PatchAbort), "abort", "Give up a patch, and uncordon this node", &[EVENT_OUTPUT]).long(
        "Gives up a patch, and uncordons this node. On a control-plane node, it also ends the wait for one that is rebooting.",
    );

pub const NODE_PATCH: Command = Command::run(Task::Node(Node::Patch), "patch [-- command...]", "Install the distribution's updates on this node, and reboot it if needed", &[ORDER, DRAIN, WAYS_ON, EVENT_OUTPUT])
    .takes(Positionals::AtLeast(0))
    .long(
        r#"Drains this node, installs the updates of apt or dnf, or runs your command instead. Kubernetes and the container runtime are held
back. A service does the work, so it continues if this command is killed. After a reboot, the node uncordons itself once it works.

Without a reboot, the services that run replaced libraries are restarted, but never etcd or the container runtime. The rest is named.

A control-plane node waits for the lock, and refuses if etcd would lose its majority. A node that you have cordoned stays cordoned."#,
    )
    .example("  {program} node patch")
    .commands(&[CONTINUE, ABORT]);

pub const CLUSTER_PATCH: Command = Command::run(Task::Cluster(Cluster::Patch), "patch [file] [-- command...]", "Install the distribution's updates on all hosts, and reboot them if needed", &[ORDER, &[HOSTS], EVENT_OUTPUT])
    .takes(Positionals::Any)
    .long(
        r#"Does what 'node patch' does, on one node after the other: in the order of upgrades, and with the 'drain' and 'options' of the file.
A node without work is not drained. The first failure ends the run, as does a host that is not back within 15 minutes.

If the run is interrupted, run the same command again: it leaves out the hosts that are done."#,
    )
    .example(
        r#"  {program} cluster patch

  # Your own command, and a reboot
  {program} cluster patch --reboot always -- /usr/local/sbin/update-firmware"#,
    );
