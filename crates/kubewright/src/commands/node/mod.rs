//! `node`: prepare a machine to become a node, or change one.

mod check;
pub(super) mod patch;
mod prepare;
mod readdress;
mod runtime;
mod windows;

use std::path::PathBuf;

use cri::CgroupDriver;
use host::Code;
use kubeadm::actions::node::drain::Losses;
use lifecycle::machine::prepare::windows::unprepare as unprepare_windows;
use lifecycle::machine::prepare::{Preparation, unprepare};
use lifecycle::maintenance::{MigrateRequest, Migration, migrate_cgroup_driver};
use lifecycle::node::{DrainRequest, Removal, RemoveRequest, drain_node, remove_node};
use serde_json::json;

use super::system::IS_WINDOWS;
use super::{Command, Failure, wait};
use crate::cli::task::Node;
use crate::cli::{Flags, names};

const DRIVERS: [CgroupDriver; 2] = [CgroupDriver::Systemd, CgroupDriver::Cgroupfs];

/// Dispatches the subcommands of `node`.
pub fn run(command: &Command<'_>, task: Node) -> Result<(), Failure> {
    match task {
        Node::Check => check::run(command),
        Node::Prepare if IS_WINDOWS => windows::run(command),
        Node::Prepare => prepare::run(command),
        Node::Unprepare => run_unprepare(command),
        Node::Drain => run_drain(command),
        Node::Patch => patch::run(command),
        Node::PatchAbort => patch::abort(command),
        Node::PatchContinue => patch::resume(command),
        Node::Readdress => readdress::run(command),
        Node::Remove => run_remove(command),
        Node::RuntimeUpgrade => runtime::upgrade(command),
        Node::RuntimeContinue => runtime::resume(command),
        Node::RuntimeAbort => runtime::abort(command),
        Node::RuntimeRollback => runtime::roll_back(command),
        Node::MigrateCgroupDriver => run_migrate(command),
    }
}

fn run_unprepare(command: &Command<'_>) -> Result<(), Failure> {
    let dry_run = command.invocation.flags.bool(names::DRY_RUN);
    let preparation = if IS_WINDOWS {
        unprepare_windows(command.context, dry_run).map_err(|e| Failure::of(&e))?
    } else {
        unprepare(command.context, dry_run).map_err(|e| Failure::of(&e))?
    };
    match preparation {
        Preparation::Done(left) => {
            let paths: String = left.iter().map(|path| format!("  {}\n", path.display())).collect();
            let text = match paths.as_str() {
                "" => "\nThe original state of this machine was restored.\n".to_owned(),
                paths => format!(
                    "\nThe original state of this machine was restored, except for these paths, which now \
                     belong to a package or are not regular files:\n{paths}"
                ),
            };
            command.report(&text, json!({ "result": "done", "changed": true, "left": left }));
        }
        Preparation::NothingToDo => command.report(
            "This machine was not prepared; nothing was changed.\n",
            json!({ "result": "already-done", "changed": false }),
        ),
        Preparation::DryRun => {
            command.report(prepare::NOTHING_CHANGED, json!({ "result": "dry-run", "changed": false }));
        }
    }
    Ok(())
}

/// The node name from the command line.
fn named(command: &Command<'_>) -> Result<String, Failure> {
    let verb = command.invocation.command.last().copied().unwrap_or_default();
    let help = format!("add its name: kubewright node {verb} NODE; kubectl get nodes lists the nodes");
    let missing = || Failure::invalid(Code("node.unknown"), "no node was given", Some(help));
    // An empty name probably comes from an unset variable in a script.
    let name = command.invocation.positionals.first().filter(|name| !name.is_empty());
    name.cloned().ok_or_else(missing)
}

fn kubeconfig(command: &Command<'_>) -> Option<PathBuf> {
    Some(command.invocation.flags.string(names::KUBECONFIG)).filter(|path| !path.is_empty()).map(Into::into)
}

/// What may be lost when a node is drained.
pub(super) fn losses(flags: &Flags) -> Losses {
    Losses {
        local_data: flags.bool(names::DELETE_EMPTYDIR_DATA),
        unmanaged: flags.bool(names::DELETE_UNMANAGED),
    }
}

fn run_drain(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = DrainRequest {
        node: named(command)?,
        kubeconfig: kubeconfig(command),
        losses: losses(flags),
        limit: flags.duration(names::TIMEOUT).or_zero(),
        is_temporary: flags.bool(names::TEMPORARY),
    };
    wait(drain_node(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    command.report(&format!("Node {} is drained.\n", request.node), json!({ "result": "done" }));
    Ok(())
}

fn run_remove(command: &Command<'_>) -> Result<(), Failure> {
    let node = named(command)?;
    let request = RemoveRequest {
        node: node.clone(),
        kubeconfig: kubeconfig(command),
        is_stopped: command.invocation.flags.bool(names::STOPPED),
    };
    let Removal { member, had_node } =
        wait(remove_node(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let mut text = String::new();
    if let Some(member) = &member {
        text.push_str(&format!("Removed the etcd member at {member}.\n"));
    }
    if had_node {
        text.push_str(&format!("Removed node {node}.\n"));
    }
    let is_changed = had_node || member.is_some();
    command.report(&text, json!({ "result": "done", "changed": is_changed, "etcdMember": member }));
    Ok(())
}

fn run_migrate(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = MigrateRequest {
        driver: driver(command)?,
        kubeconfig: kubeconfig(command),
        losses: losses(flags),
        drain_limit: flags.duration(names::TIMEOUT).or_zero(),
        dry_run: flags.bool(names::DRY_RUN),
    };
    let migration = wait(migrate_cgroup_driver(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let driver = request.driver.name();
    let (result, text) = match migration {
        Migration::Done => (
            "done",
            format!("\nThis node now uses the cgroup driver {driver}. Continue with the next node.\n"),
        ),
        Migration::NothingToDo => {
            ("already-done", format!("This node already uses the cgroup driver {driver}.\n"))
        }
        Migration::DryRun => ("dry-run", prepare::NOTHING_CHANGED.to_owned()),
    };
    command.report(&text, json!({ "result": result, "changed": migration == Migration::Done }));
    Ok(())
}

fn driver(command: &Command<'_>) -> Result<CgroupDriver, Failure> {
    let named = command.invocation.positionals.first().map_or("", String::as_str);
    DRIVERS.into_iter().find(|driver| driver.name() == named).ok_or_else(|| {
        let message = match named {
            "" => "no cgroup driver was given".to_owned(),
            other => format!("{other:?} is not a cgroup driver"),
        };
        Failure::invalid(Code("node.cgroup-driver"), message, Some("choose systemd or cgroupfs".into()))
    })
}
