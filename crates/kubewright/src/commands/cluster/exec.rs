//! `cluster exec`: one command on all hosts.

use std::collections::BTreeMap;

use fleet::FleetError;
use fleet::connection::hosts::Dated;
use fleet::file::{ClusterFile, HostSpec, Role, State};
use fleet::observed::refuse_other_nodes;
use host::Code;
use host::diagnostic::ExitStatus;

use super::hosts::connect_only;
use super::{Command, Failure, file, operands, refuse_empty};
use crate::cli::names;
use crate::render;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let usage = "kubewright cluster exec [FILE] -- COMMAND";
    let invalid = |message: String| Failure::invalid(Code("cluster.usage"), message, Some(usage.into()));
    let words = operands(command);
    if words.is_empty() {
        return Err(invalid("no command was given".into()));
    }
    let (_, file) = file(command)?;
    let wanted = command.invocation.flags.list(names::HOSTS);
    refuse_empty(command, names::HOSTS, wanted.is_empty())?;
    if let Some(unknown) = wanted.iter().find(|name| !file.hosts.iter().any(|host| host.name == **name)) {
        return Err(invalid(format!("the file names no host {unknown}")));
    }
    let is_target = |host: &&HostSpec| {
        if wanted.is_empty() { host.state == State::Present } else { wanted.contains(&host.name) }
    };
    let targets: Vec<&HostSpec> = file.hosts.iter().filter(is_target).collect();
    let width = targets.iter().map(|host| host.name.len()).max().unwrap_or_default();
    let arrival = connect_only(command, &file, |host| is_target(&host))?;
    check_identity(command, &file, &targets, &arrival.hosts)?;
    let is_serial = command.invocation.flags.bool(names::SERIAL);
    let unreached = arrival.errors.into_iter().map(|(host, error)| (host.name.clone(), error));
    let mut failed: Vec<(String, FleetError)> = unreached.collect();
    let line = |host: &str, text: &str| render::print(&format!("{host:width$}  {text}\n"));
    let help = if !is_serial {
        failed.extend(arrival.fleet.execute(words, line));
        None
    } else if failed.is_empty() {
        failed.extend(arrival.fleet.execute_serially(words, line));
        Some(
            "the command has not run on the hosts after that one; fix the cause, and name that host and the remaining ones with --hosts",
        )
    } else {
        Some("the command has run on no host; to leave out unreachable hosts, choose the others with --hosts")
    };
    if failed.is_empty() {
        return Ok(());
    }
    for (host, error) in &failed {
        render::print_error(&format!("{host:width$}  {}\n", error.reason()));
    }
    let names: Vec<&str> = failed.iter().map(|(host, _)| host.as_str()).collect();
    let message =
        format!("the command failed on {} of {} hosts: {}", failed.len(), targets.len(), names.join(", "));
    let is_partly = !is_serial && failed.len() < targets.len();
    let status = if is_partly { ExitStatus::Partly } else { ExitStatus::General };
    Err(Failure::plain(Code("cluster.exec"), message, help.map(Into::into)).with_status(status))
}

/// Fails if one of the `reached` targets is another node than the file means. The other control-plane hosts are asked for their CA only
/// if the file's hash does not decide that, because they may be down.
fn check_identity(
    command: &Command<'_>,
    file: &ClusterFile,
    targets: &[&HostSpec],
    reached: &BTreeMap<String, Dated>,
) -> Result<(), Failure> {
    let is_in_doubt = |(found, _): &Dated| {
        found.authority.is_some() && !file.ca_cert_hash.as_ref().is_some_and(|hash| found.has_authority(hash))
    };
    let mut hosts = reached.clone();
    if reached.values().any(is_in_doubt) {
        let is_other = |host: &HostSpec| {
            (host.role, host.state) == (Role::ControlPlane, State::Present)
                && targets.iter().all(|target| target.name != host.name)
        };
        hosts.extend(connect_only(command, file, is_other)?.hosts);
    }
    refuse_other_nodes(file, &hosts, reached).map_err(|e| Failure::of(&e))
}
