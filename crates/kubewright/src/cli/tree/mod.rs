//! The command tree of v1.37.0, as tables.
//!
//! Names, aliases, types, defaults and the order of phases are kubeadm's; the descriptions are our own. Phases are
//! listed in the order in which they run, and other commands in the order in which kubeadm suggests them.

mod backup;
mod bundle;
mod capacity;
mod certs;
mod cluster;
mod config;
mod conformance;
mod dev;
mod doctor;
mod encryption;
mod endpoint;
mod etcd;
mod hard_way;
mod init;
mod init_flags;
mod init_phases;
mod join;
mod join_phases;
mod kubeconfig;
mod network;
mod node;
mod patch;
mod pki;
mod program;
mod reset;
mod rotate_ca;
mod runtime;
mod selfhosting;
pub(super) mod shared;
mod status;
mod token;
mod upgrade;
mod upgrade_phases;
mod windows;
mod windows_script;
mod zone;

use super::CalledAs;
use super::ahead::KUBEADM_VERSION;
use super::command::Command;
use super::flag::Flag;
use super::offered::Offered;

/// The root of the command tree.
pub static ROOT: Command = Command::topic("kubeadm", "Set up and maintain Kubernetes clusters", COMMANDS)
    .long(program::LONG)
    .long_as_kubewright(program::OWN_LONG)
    .persistent(&[
        Flag::text(
            "rootfs",
            "",
            "Use this directory as the root directory: the real root of the host, when run in a container.",
        ),
        Flag::text(
            KUBEADM_VERSION,
            "",
            "kubeadm release to act as, such as 1.36. Default: the release of the requested Kubernetes \
             version, of the cluster or of the installed kubelet.",
        )
        .offered(OURS),
        Flag::verbosity("v", "Log verbosity, from 0 to 10.").shorthand('v'),
        Flag::module_levels(
            "vmodule",
            "Log verbosity for individual source files: pattern=N, separated by commas.",
        ),
    ]);

const COMMANDS: &[Command] = &[
    bundle::BUNDLE,
    capacity::CAPACITY,
    certs::CERTS,
    cluster::CLUSTER,
    program::COMPLETION,
    config::CONFIG,
    conformance::CONFORMANCE,
    dev::DEV,
    doctor::DOCTOR,
    encryption::ENCRYPTION,
    endpoint::ENDPOINT,
    etcd::ETCD,
    hard_way::HARD_WAY,
    init::INIT,
    join::JOIN,
    network::NETWORK,
    node::NODE,
    pki::PKI,
    reset::RESET,
    status::STATUS,
    program::VERSION,
    program::EXPLAIN,
    program::NEXT,
    program::MAN,
    token::TOKEN,
    reset::UNDO,
    upgrade::UPGRADE,
    windows::WINDOWS,
    zone::ZONE,
    program::ALPHA,
    program::EXPERIMENTS,
    kubeconfig::KUBECONFIG,
    program::HELP,
    program::ANSWERS,
    program::ANSWERS_WITHOUT_DESCRIPTIONS,
];

/// Offered only when the program is called as `kubeadm`.
const THEIRS: Offered = Offered::Only(CalledAs::Kubeadm);
/// Offered only when the program is called as `kubewright`.
const OURS: Offered = Offered::Only(CalledAs::Kubewright);
