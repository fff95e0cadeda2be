//! Runs host programs on behalf of a machine. They run in its cgroups, so they end with it.

use std::ffi::{OsStr, OsString};
use std::fs::OpenOptions;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use super::super::netns;
use super::super::plan::AttendantPlan;
use super::boot::join;
use super::{EnterError, step};

/// Executes the program in place of this process. If the plan has a log, starts it in the background instead.
pub fn attend(plan: &OsStr) -> Result<(), EnterError> {
    let plan: AttendantPlan = serde_json::from_slice(plan.as_encoded_bytes())
        .map_err(|error| EnterError::Plan { plan: "of a program".to_owned(), source: error.into() })?;
    join(&plan.groups)?;
    if let Some(network) = &plan.network {
        step(netns::enter(network), || format!("enter the network namespace {network}"))?;
    }
    let Some((program, arguments)) = plan.command.split_first() else { return Ok(()) };
    let mut command = Command::new(program);
    command.args(arguments.iter().map(OsString::from));
    let failed = |source| EnterError::Step { step: format!("run {program}"), source };
    let Some(log) = &plan.log else { return Err(failed(command.exec())) };
    let open = || OpenOptions::new().create(true).append(true).open(log);
    let what = || format!("open {}", log.display());
    command.stdin(Stdio::null()).stdout(step(open(), what)?).stderr(step(open(), what)?);
    // A separate process group keeps signals to the caller's group, such as Ctrl-C, from stopping the machine.
    command.process_group(0).spawn().map(drop).map_err(failed)
}
