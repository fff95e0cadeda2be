//! Removes machines from their cluster and deletes them.

use fleet::file::record::{FileRecord, by_hand};
use fleet::file::{ClusterFile, HostSpec, Hosts, MachineProvider, Role, State};
use fleet::observed::member;
use fleet::operations::apply::Scope;
use fleet::operations::machines::provider::Machine;
use fleet::plan::{Action, Plan, Step};
use host::Code;
use kubeadm::actions::node::drain::forecast::DrainEffect;
use serde_json::json;

use super::listed::Listed;
use super::{agree, beyond, existing, failed, names_of, open, unnamed};
use crate::cli::names;
use crate::commands::cluster::operator::convergence;
use crate::commands::cluster::{connect, drains, parse, refuse_empty};
use crate::commands::{Command, Failure};

/// Deletes the machines of a zone, or all machines.
pub(in super::super) fn down(command: &Command<'_>) -> Result<(), Failure> {
    let (record, provider) = existing(command)?;
    let zone = command.invocation.flags.string(names::ZONE);
    refuse_empty(command, names::ZONE, zone.is_empty())?;
    let others = command.invocation.flags.list(names::EXCEPT);
    let listed = Listed::look(command, &record, &provider, &others, true)?;
    let is_meant = |machine: &Machine| zone.is_empty() || machine.zone.as_deref() == Some(zone);
    let (going, staying): (Vec<Machine>, Vec<Machine>) = listed.machines.iter().cloned().partition(is_meant);
    if going.is_empty() {
        if staying.is_empty() {
            forget(command, record, &[])?;
        }
        let text = format!("There is no such machine.{}\n", listed.others());
        command.report(&text, json!({ "result": "already-done", "changed": false }));
        return Ok(());
    }
    let rules = |machines: &[Machine]| machines.iter().any(|machine| machine.role == Role::ControlPlane);
    if rules(&going) && command.invocation.flags.bool(names::USE_EXISTING_CONTROL_PLANE) {
        let message =
            format!("the control plane is to stay, but these machines include it: {}", names_of(&going));
        let help = "name another zone with --zone, or leave out --use-existing-control-plane and KUBE_USE_EXISTING_MASTER";
        return Err(Failure::refused(Code("cluster.down-order"), message, help));
    }
    if !staying.is_empty() && rules(&going) && !rules(&staying) {
        let mut zones: Vec<&str> = staying.iter().filter_map(|machine| machine.zone.as_deref()).collect();
        zones.dedup();
        let message = format!(
            "zone {zone} has the control plane, without which the other machines are useless: {}",
            names_of(&staying)
        );
        let help = format!(
            "delete the other zones first: {}; or delete everything: leave out --zone",
            zones.join(", ")
        );
        return Err(Failure::refused(Code("cluster.down-order"), message, &help));
    }
    if !staying.is_empty() || listed.lives_without(&going) {
        return dismiss(command, record, &provider, &listed, &going);
    }
    listed.refuse_half(command, &record.path, &going)?;
    end(command, record, &provider, &listed, &going)
}

/// Removes nodes from the cluster and deletes their machines.
pub(super) fn dismiss(
    command: &Command<'_>,
    record: FileRecord,
    provider: &MachineProvider,
    listed: &Listed,
    going: &[Machine],
) -> Result<(), Failure> {
    let mut file = parse(command, &record.path, &record.text)?;
    let strangers = unnamed(&record, going)?;
    listed.refuse_doubtful(&record.path, going)?;
    marked(&record, going)?;
    // A machine that the file does not list may still be a node.
    file.hosts.extend(strangers.iter().map(Machine::host));
    let is_going = |host: &&mut HostSpec| going.iter().any(|machine| machine.name == host.name);
    file.hosts.iter_mut().filter(is_going).for_each(|host| host.state = State::Absent);
    let names: Vec<String> = going.iter().map(|machine| machine.name.clone()).collect();
    // With --yes, the plan that follows is early enough.
    if !command.invocation.flags.bool(names::YES) {
        show_losses(command, &file, &names)?;
    }
    let question = format!("Empty and delete the machines {}.", names_of(going));
    agree(command, &(question + &beyond(&record.path, &strangers) + &listed.others()))?;
    let scope = Scope::Leaving(names.clone());
    let mut report = convergence(command, &record.path, None).apply_confirmed(&file, &scope)?;
    delete(command, record, provider, &[going])?;
    (report["result"], report["changed"], report["deleted"]) = ("done".into(), true.into(), names.into());
    command.report(&format!("The machines are gone: {}\n", names_of(going)), report);
    Ok(())
}

/// Shows what is lost with these nodes. Fails if the file does not accept the loss of their volumes.
fn show_losses(command: &Command<'_>, file: &ClusterFile, leaving: &[String]) -> Result<(), Failure> {
    let control_planes =
        ClusterFile { hosts: file.present(Role::ControlPlane).cloned().collect(), ..file.clone() };
    let arrival = connect(command, &control_planes)?;
    let mut plan = Plan {
        steps: leaving.iter().map(|name| Step::new(name, Action::Remove)).collect(),
        member: member(file, &arrival.hosts).map(|host| host.name.clone()),
        ..Plan::default()
    };
    plan.drains.deleted_machines = leaving.iter().cloned().collect();
    arrival.fleet.foresee_drains(command.context.host, &mut plan)?;
    plan.drains.require_no_lost_volume(&file.drain)?;
    // A machine that cannot be reached leaves without a drain, so only the whole plan knows what blocks.
    plan.drains.forecast.findings.retain(|finding| finding.effect != DrainEffect::Blocks);
    let notes = drains::text(&plan.drains);
    if !notes.is_empty() {
        command.context.say(notes.trim_start());
    }
    Ok(())
}

/// Deletes a whole cluster.
fn end(
    command: &Command<'_>,
    record: FileRecord,
    provider: &MachineProvider,
    listed: &Listed,
    going: &[Machine],
) -> Result<(), Failure> {
    let strangers = unnamed(&record, going)?;
    listed.refuse_doubtful(&record.path, going)?;
    marked(&record, going)?;
    let question =
        format!("Delete the whole cluster with all its data, and the machines {}.", names_of(going));
    agree(command, &(question + &beyond(&record.path, &strangers) + &listed.others()))?;
    // Delete the workers first, because they would only log errors without their control plane.
    let (control_planes, workers): (Vec<Machine>, Vec<Machine>) =
        going.iter().cloned().partition(|machine| machine.role == Role::ControlPlane);
    delete(command, record, provider, &[&workers, &control_planes])?;
    let deleted: Vec<&str> = going.iter().map(|machine| machine.name.as_str()).collect();
    let report = json!({ "result": "done", "changed": true, "deleted": deleted });
    command.report("The cluster is deleted, and its machines are gone.\n", report);
    Ok(())
}

/// Returns the text of the file with these machines marked `absent`.
fn marked(record: &FileRecord, machines: &[Machine]) -> Result<String, Failure> {
    let mut text = record.text.clone();
    for machine in machines {
        let absent = Hosts::read(&text).and_then(|hosts| hosts.mark_absent(&machine.host()));
        text = absent.ok_or_else(|| by_hand(&record.path, "remove", &[&machine.name]))?;
    }
    Ok(text)
}

/// Deletes machines, one group after the other. The file lists them as `absent` until they are gone, so that they are
/// found again after a killed run.
fn delete(
    command: &Command<'_>,
    mut record: FileRecord,
    provider: &MachineProvider,
    groups: &[&[Machine]],
) -> Result<(), Failure> {
    record.reload(command.context)?;
    let all = groups.concat();
    let text = marked(&record, &all)?;
    record.save(command.context, text)?;
    for group in groups.iter().filter(|group| !group.is_empty()) {
        let names: Vec<String> = group.iter().map(|machine| machine.name.clone()).collect();
        open(&record.path, provider).delete(&names).map_err(failed)?;
    }
    forget(command, record, &all)
}

/// Removes machines from the file. If no present host is left, also removes the other entries and the CA hash.
fn forget(command: &Command<'_>, mut record: FileRecord, gone: &[Machine]) -> Result<(), Failure> {
    record.reload(command.context)?;
    let mut text = record.text.clone();
    let is_over = record.hosts()?.present().next().is_none();
    let all: Vec<String> = record.hosts()?.names().map(str::to_owned).collect();
    for name in all.iter().filter(|name| is_over || gone.iter().any(|machine| machine.name == **name)) {
        let without = Hosts::read(&text).and_then(|hosts| hosts.remove(name));
        text = without.ok_or_else(|| by_hand(&record.path, "remove", &[name]))?;
    }
    if is_over {
        text = Hosts::read(&text).and_then(|file| file.with_identity(fleet::file::CA, None)).unwrap_or(text);
    }
    Ok(record.save(command.context, text)?)
}
