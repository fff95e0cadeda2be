//! The commands that list, use and remove existing machines.

use std::path::Path;

use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use dev::cluster::import_images;
use dev::machine::{Down, ExecError, Machine};
use kubeadm::context::event::Item;
use serde_json::json;

use super::error::DevError;
use super::{cluster_name, find_machine, open_lab};
use crate::cli::names;
use crate::commands::Command;
use crate::render::{self, table};

pub fn list() -> Result<(), DevError> {
    let lab = open_lab()?;
    let mut text = "MACHINE\tADDRESS\tSTATE\tNODE\n".to_owned();
    for name in lab.clusters()? {
        let recorded = lab.recorded(&name)?;
        for machine in lab.machines(&name)? {
            let stage = recorded.machines.get(&machine.identity().name).map(|machine| machine.stage);
            let node = if stage == Some(dev::machine::Stage::Member) { "yes" } else { "no" };
            let state = if machine.is_running()? { "running" } else { "stopped" };
            text.push_str(&format!("{machine}\t{}\t{state}\t{node}\n", machine.addresses().v4));
        }
    }
    render::print(&table::align(&text));
    Ok(())
}

pub fn execute(command: &Command<'_>) -> Result<(), DevError> {
    let words: Vec<&str> = command.invocation.positionals.iter().map(String::as_str).collect();
    let (machine, words) = words.split_first().ok_or_else(nameless)?;
    let machine = find_machine(machine)?;
    machine.hand_over().map_err(dev::cluster::ClusterError::from)?;
    run_there(&machine, if words.is_empty() { &["bash"] } else { words })
}

pub fn show_logs(command: &Command<'_>) -> Result<(), DevError> {
    let flags = &command.invocation.flags;
    let machine = find_machine(command.invocation.positionals.first().ok_or_else(nameless)?)?;
    let mut words = vec!["journalctl", "--no-pager"];
    let unit = flags.string(names::UNIT);
    if !unit.is_empty() {
        words.extend(["--unit", unit]);
    }
    if flags.bool(names::FOLLOW) {
        words.push("--follow");
    }
    run_there(&machine, &words)
}

fn run_there(machine: &Machine, words: &[&str]) -> Result<(), DevError> {
    // `KUBECONFIG` makes kubectl work on a control-plane machine without flags.
    match machine.command(words).env("KUBECONFIG", ADMIN_KUBECONFIG).interactive()? {
        0 => Ok(()),
        status => Err(DevError::Ended(status)),
    }
}

fn nameless() -> DevError {
    DevError::Usage("no machine was given; `kubewright dev ls` lists them".into())
}

pub fn load(command: &Command<'_>) -> Result<(), DevError> {
    let cluster = command.invocation.flags.string(names::CLUSTER).parse()?;
    let machines = open_lab()?.machines(&cluster)?;
    for archive in &command.invocation.positionals {
        for machine in &machines {
            import_images(machine, Path::new(archive)).map_err(|e| match e {
                ExecError::Failed { .. } => DevError::Usage(format!("{archive} cannot be imported: {e}")),
                other => other.into(),
            })?;
            let line = format!("{machine}: imported {archive}");
            command.context.tell(Item::new("machine", machine.to_string(), "imported", line).into());
        }
    }
    command.report("", json!({ "result": "done" }));
    Ok(())
}

pub fn remove(command: &Command<'_>) -> Result<(), DevError> {
    let lab = open_lab()?;
    let names = match command.invocation.positionals.as_slice() {
        _ if command.invocation.flags.bool(names::ALL) => lab.clusters()?,
        [] => vec![cluster_name(command)?],
        named => named.iter().map(|name| name.parse()).collect::<Result<_, _>>()?,
    };
    for name in names {
        let (outcome, text) = match lab.down(&name)? {
            Down::Removed => ("removed", "removed"),
            Down::Absent => ("missing", "there is nothing to remove"),
        };
        command
            .context
            .tell(Item::new("cluster", name.to_string(), outcome, format!("{name}: {text}")).into());
    }
    command.report("", json!({ "result": "done" }));
    Ok(())
}
