//! `windows`: commands for Windows nodes.

use super::OURS;
use super::windows_script::SCRIPT;
use crate::cli::command::Command;
use crate::cli::flag::Flag;
use crate::cli::task::{Program, Task, Windows};

pub const WINDOWS: Command =
    Command::group("windows", "Set up Windows nodes", &[SCRIPT, START]).offered(OURS);

/// The DaemonSets of every earlier release run these words, so no flag may be renamed or become required.
const START: Command =
    Command::group("start", "Start the program of a HostProcess container", &[FLANNEL, KUBE_PROXY]).hidden();

const NODE: &[Flag] = &[
    Flag::text("address", "", "IPv4 address of the node.").required(),
    Flag::text("node-name", "", "Name of the node.").required(),
];

const FLANNEL: Command = Command::run(
    Task::Windows(Windows::Start(Program::Flannel)),
    "flannel",
    "Write the CNI configuration, and run Flannel",
    &[
        NODE,
        &[
            Flag::text("pod-network-cidr", "", "Pod range of the cluster.").required(),
            Flag::text("service-cidr", "", "Service range of the cluster.").required(),
        ],
    ],
);

const KUBE_PROXY: Command = Command::run(
    Task::Windows(Windows::Start(Program::KubeProxy)),
    "kube-proxy",
    "Wait for Flannel, and run kube-proxy",
    &[NODE],
);
