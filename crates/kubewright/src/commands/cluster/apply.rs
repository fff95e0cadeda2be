//! `cluster apply`: brings the hosts in line with the cluster file.

mod next_steps;

use std::path::Path;

use fleet::operations::apply::Scope;
use fleet::plan::{Action, Plan};
use host::Code;
use serde_json::{Value, json};

use super::operator::convergence;
use super::plan::KIND;
use super::restore::practice;
use super::{Command, Failure, batches, file, usage};
use crate::cli::names;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let batches = batches(command)?;
    let (path, file) = file(command)?;
    let saved = saved_plan(command)?;
    let takes_over = command.invocation.flags.bool(names::TAKE_OVER);
    if takes_over && file.backup.is_none() {
        return Err(usage(format!("{} has no field backup", path.display()), "leave out --take-over"));
    }
    let scope = if takes_over { Scope::TakeOver } else { Scope::File };
    let mut may_be_held = takes_over;
    convergence(command, &path, batches).apply(&file, &scope, saved, |report| {
        if std::mem::take(&mut may_be_held) {
            practice::warn_of_hold(command, &file, &path);
        }
        let mut done = report["done"].as_array().into_iter().flatten();
        let is_new = done.any(|step| step["action"] == json!(Action::Init));
        command.report(&if is_new { next_steps::text(&file, &path) } else { String::new() }, report);
    })
}

/// Reads the saved plan that `--plan` names.
fn saved_plan(command: &Command<'_>) -> Result<Option<Plan>, Failure> {
    let path = command.invocation.flags.string(names::PLAN);
    if path.is_empty() {
        return Ok(None);
    }
    let invalid = |reason: String| {
        let help = "make one: kubewright cluster plan FILE -o json";
        Failure::invalid(Code("cluster.usage"), format!("{path} is no plan: {reason}"), Some(help.into()))
    };
    let text = command.context.host.read(Path::new(path)).map_err(|e| Failure::of(&e))?;
    let text = text.ok_or_else(|| invalid("it does not exist".into()))?;
    let found: Value = serde_json::from_slice(&text).map_err(|e| invalid(e.to_string()))?;
    if found["kind"] != KIND {
        return Err(invalid(format!("it is not of the kind {KIND}")));
    }
    serde_json::from_value(found).map(Some).map_err(|e| invalid(e.to_string()))
}
