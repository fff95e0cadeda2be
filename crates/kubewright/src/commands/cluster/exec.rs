//! `cluster exec`: one command on all hosts.

use fleet::FleetError;
use fleet::file::State;
use host::Code;
use host::diagnostic::ExitStatus;
use host::diagnostic::Explain;

use super::{Command, Failure, connect, file, refuse_empty};
use crate::cli::names;
use crate::render;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let usage = "kubewright cluster exec FILE -- COMMAND";
    let invalid = |message: String| Failure::invalid(Code("cluster.usage"), message, Some(usage.into()));
    let (_, mut file) = file(command)?;
    let words = command.invocation.positionals.get(1..).unwrap_or_default();
    if words.is_empty() {
        return Err(invalid("no command was given".into()));
    }
    let wanted = command.invocation.flags.list(names::HOSTS);
    refuse_empty(command, names::HOSTS, wanted.is_empty())?;
    if let Some(unknown) = wanted.iter().find(|name| !file.hosts.iter().any(|host| host.name == **name)) {
        return Err(invalid(format!("the file names no host {unknown}")));
    }
    file.hosts.retain(|host| wanted.is_empty() || wanted.contains(&host.name));
    let is_serial = command.invocation.flags.bool(names::SERIAL);
    if is_serial && wanted.is_empty() {
        file.hosts.retain(|host| host.state == State::Present);
    }
    let width = file.hosts.iter().map(|host| host.name.len()).max().unwrap_or_default();
    let arrival = connect(command, &file)?;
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
        let faults: Vec<String> = error.faults().into_iter().map(|fault| fault.message).collect();
        let cause = if faults.is_empty() { Failure::of(error).reference_text } else { faults.join("; ") };
        render::print_error(&format!("{host:width$}  {cause}\n"));
    }
    let names: Vec<&str> = failed.iter().map(|(host, _)| host.as_str()).collect();
    let message =
        format!("the command failed on {} of {} hosts: {}", failed.len(), file.hosts.len(), names.join(", "));
    let is_partly = !is_serial && failed.len() < file.hosts.len();
    let status = if is_partly { ExitStatus::Partly } else { ExitStatus::General };
    Err(Failure::plain(Code("cluster.exec"), message, help.map(Into::into)).with_status(status))
}
