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
use host::Explain;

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
    done.map_err(|e| failure(&e))
}

/// A command that has run in a machine passes on its exit status, as with `ssh`, and has printed its own errors.
fn failure(error: &DevError) -> Failure {
    let DevError::Ended(status) = error else { return Failure::of(error) };
    let mut failure = Failure::shown(error.code());
    failure.diagnostic.exit_status = u8::try_from(*status).unwrap_or(u8::MAX);
    failure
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_exit_status_of_a_command_is_passed_on_without_a_message() {
        let ended = failure(&DevError::Ended(42)).diagnostic;
        assert_eq!((ended.exit_status, ended.message.as_str()), (42, ""));
        assert_eq!(failure(&DevError::Usage("no machine".into())).diagnostic.message, "no machine");
    }
}
