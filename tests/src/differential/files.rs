//! Tests of files and output: runs a dry run and the phases that write files, and collects everything they leave.

use super::arms::{Arms, REFERENCE_DIRECTORY};
use super::case::{CONFIG, Case};
use super::compare::{Documents, Side};
use super::documents::documents;
use super::meaning::Reader;
use crate::sandbox::{self, Namespaces, Outcome, Plan, SandboxError};

/// Where dry runs write.
const DRY_RUN_DIRECTORY: (&str, &str) = ("KUBEADM_INIT_DRYRUN_DIR", "/srv/dry-run");

/// Marks a command line of a case as a shell command. Cases use those to set up conditions and to inspect results.
const PROMPT: &str = "$ ";

/// The default commands of a case. The dry run comes first, because it must change nothing.
const COMMANDS: &[&str] = &[
    "init --dry-run --ignore-preflight-errors=all",
    "init phase certs all",
    "init phase kubeconfig all",
    "init phase etcd local",
    "init phase control-plane all",
    "init phase kubelet-start",
];

/// Whether a case has commands to run on a machine without a cluster.
pub fn has_commands(case: &Case) -> bool {
    case.commands.as_ref().is_none_or(|commands| !commands.is_empty())
}

/// Runs a case with one of the programs.
pub fn run(arms: &Arms, side: Side, case: &Case) -> Result<Documents, SandboxError> {
    let outcome = sandbox::run(&plan(arms, side, case, COMMANDS), Namespaces::Own)?;
    Ok(documents(&outcome, &reader(case, &outcome)))
}

/// Returns a plan for the commands of a case or, if it has none of its own, for `usual` with the case's configuration.
pub fn plan(arms: &Arms, side: Side, case: &Case, usual: &[&str]) -> Plan {
    let usual = || usual.iter().map(|command| format!("{command} --config {CONFIG}")).collect();
    let commands = case.commands.clone().unwrap_or_else(usual);
    let mut environment = arms.environment();
    environment.extend(case.environment.clone());
    let (name, directory) = DRY_RUN_DIRECTORY;
    environment.insert(name.to_owned(), directory.to_owned());
    Plan {
        network: case.network,
        seeds: case.seeds(),
        prepare: prepare(&case.prepare),
        environment,
        input: case.input.clone(),
        commands: commands.iter().map(|command| command_line(command)).collect(),
        ..arms.plan(side)
    }
}

/// Splits a line into a `kubeadm` command, or makes it a shell command if it starts with `PROMPT`.
pub fn command_line(text: &str) -> Vec<String> {
    if let Some(line) = text.strip_prefix(PROMPT) {
        return ["sh", "-c", line].map(str::to_owned).into();
    }
    std::iter::once("kubeadm").chain(text.split_ascii_whitespace()).map(str::to_owned).collect()
}

/// Wraps a script so that `kubeadm` in it is the real kubeadm.
pub fn prepare(script: &str) -> String {
    if script.is_empty() { String::new() } else { format!("PATH={REFERENCE_DIRECTORY}:$PATH\n{script}") }
}

/// A reader that knows the keys of a run.
pub fn reader(case: &Case, outcome: &Outcome) -> Reader {
    let printed = outcome.executions.iter().map(|execution| execution.stdout.as_str());
    Reader::new(&outcome.entries, printed.chain([case.config.as_str()]))
}
