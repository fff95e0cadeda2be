//! `capacity`: a cluster or a cluster file against the limits, as text or JSON.

mod planned;
mod report;

use std::path::Path;

use host::Code;
use kubeadm::token::find_kubeconfig;
use lifecycle::capacity::{Facts, Row, assess, observe};

use super::format::format;
use super::{Command, Failure, wait};
use crate::cli::names;
use crate::render;

/// Prints the assessment. Fails if the cluster outgrows a limit.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let (format, wanted) = (format(command)?, wanted(command)?);
    let facts = facts(command)?;
    let wanted = wanted.unwrap_or(facts.nodes);
    let found = assess(&facts, wanted);
    let rendered = format.render(&[report::document(&facts, wanted, &found)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| report::text(&facts, wanted, &found)));
    match found.exceeded() {
        Some(Row { subject, usage: Some(usage), advice, .. }) => {
            let message = format!("with {wanted} nodes, the cluster is above a limit: {subject}, {usage}");
            Err(Failure::plain(Code("capacity.exceeded"), message, advice.clone()))
        }
        _ => Ok(()),
    }
}

/// The value of `--nodes`, if it was given.
fn wanted(command: &Command<'_>) -> Result<Option<u64>, Failure> {
    let flags = &command.invocation.flags;
    match u64::try_from(flags.int32(names::NODES)) {
        _ if !flags.changed(names::NODES) => Ok(None),
        Ok(nodes) if nodes > 0 => Ok(Some(nodes)),
        _ => Err(usage("--nodes must be at least 1".into(), "for today's size, leave out the flag")),
    }
}

fn facts(command: &Command<'_>) -> Result<Facts, Failure> {
    let kubeconfig =
        match (command.invocation.positionals.first(), command.invocation.flags.string(names::KUBECONFIG)) {
            (Some(file), "") => return planned::facts(command, Path::new(file)),
            (Some(file), _) => {
                let help = "leave out the file to ask the cluster, or --kubeconfig to read the file";
                return Err(usage(format!("{file} and --kubeconfig both name a cluster"), help));
            }
            (None, "") => find_kubeconfig(command.context.host, command.context.environment),
            (None, path) => path.into(),
        };
    wait(observe(command.context, &kubeconfig))?.map_err(|reason| {
        let help = "run it on a control-plane node, or name a kubeconfig with --kubeconfig. For a cluster that does not exist yet: \
                    kubewright capacity cluster.yaml";
        Failure::plain(Code("capacity.no-cluster"), format!("cannot list the nodes: {reason}"), Some(help.into()))
    })
}

fn usage(message: String, help: &str) -> Failure {
    Failure::invalid(Code("capacity.usage"), message, Some(help.to_owned()))
}
