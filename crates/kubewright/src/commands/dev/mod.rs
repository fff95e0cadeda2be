//! `dev`: clusters on this machine.

mod configuration;
mod copy;
mod error;
mod kubeconfig;
mod machine_tree;
mod machines;
mod nodes;
mod provider;
mod up;

use dev::machine::{ClusterName, Lab, LabDirs, Machine, default_state_dir};

use super::{Command, Failure};
use crate::cli::task::Dev;
use crate::env::default_cache_dir;
use error::DevError;

/// The cluster to use if none is named.
const DEFAULT_CLUSTER: &str = "dev";

/// Dispatches the subcommands of `dev`.
pub fn run(command: &Command<'_>, task: Dev) -> Result<(), Failure> {
    let done = match task {
        Dev::Up => return up::run(command),
        Dev::Nodes => return nodes::run(command),
        Dev::Ls => machines::list(),
        Dev::Exec => machines::execute(command),
        Dev::Logs => machines::show_logs(command),
        Dev::Cp => copy::run(command),
        Dev::Kubeconfig => kubeconfig::run(command),
        Dev::Load => machines::load(command),
        Dev::Down => machines::remove(command),
        Dev::Provider => provider::run(command),
    };
    done.map_err(|e| Failure::of(&e))
}

fn open_lab() -> Result<Lab, DevError> {
    Ok(Lab::open(LabDirs { cache: default_cache_dir(), state: default_state_dir() })?)
}

/// The cluster that the first argument names, or the default cluster.
fn cluster_name(command: &Command<'_>) -> Result<ClusterName, DevError> {
    let named = command.invocation.positionals.first().map_or(DEFAULT_CLUSTER, String::as_str);
    Ok(named.parse()?)
}

/// Finds a machine by `cluster/machine`, or by `machine` in the default cluster.
fn find_machine(name: &str) -> Result<Machine, DevError> {
    let (cluster, machine) = name.split_once('/').unwrap_or((DEFAULT_CLUSTER, name));
    Ok(open_lab()?.machine(&cluster.parse()?, &machine.parse()?)?)
}
