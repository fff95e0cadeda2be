//! Runs host programs on behalf of a virtual machine. They run in its cgroups, so they end with it.

use std::ffi::OsStr;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use dev::machine::netns;
use serde::{Deserialize, Serialize};

/// The argument of the hidden helper. It is followed by an [`AttendantPlan`].
pub const ATTEND: &str = "__machine-attend";
/// The exit status when the helper itself fails, as with `env` and container runtimes.
const HELPER_FAILED: i32 = 125;

/// A host program that runs on behalf of a machine, and ends with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttendantPlan {
    /// The machine's cgroups, one directory per hierarchy.
    pub groups: Vec<PathBuf>,
    /// The network namespace to run in, if not the host's.
    pub network: Option<String>,
    /// Program and arguments.
    pub command: Vec<String>,
    /// The file that receives the program's output. A program with a log runs in the background.
    pub log: Option<PathBuf>,
}

/// Runs the helper and exits if the first argument names it.
pub fn attend_if_asked() {
    let mut arguments = std::env::args_os().skip(1);
    let (Some(_), Some(plan)) = (arguments.next().filter(|word| word == ATTEND), arguments.next()) else {
        return;
    };
    let Err(error) = attend(&plan) else { std::process::exit(0) };
    // If writing to standard error fails, there is no other way to report the error.
    let _ = writeln!(io::stderr(), "machine-attend: {error}");
    std::process::exit(HELPER_FAILED)
}

/// Executes the program in place of this process. If the plan has a log, starts it in the background instead.
fn attend(plan: &OsStr) -> io::Result<()> {
    let plan: AttendantPlan = serde_json::from_slice(plan.as_encoded_bytes())?;
    let failed = |step: String, error: io::Error| io::Error::other(format!("can't {step}: {error}"));
    for group in &plan.groups {
        let joined = fs::write(group.join("cgroup.procs"), "0");
        joined.map_err(|error| failed(format!("join the control group {}", group.display()), error))?;
    }
    if let Some(network) = &plan.network {
        netns::enter(network)
            .map_err(|error| failed(format!("enter the network namespace {network}"), error))?;
    }
    let Some((program, arguments)) = plan.command.split_first() else { return Ok(()) };
    let mut command = Command::new(program);
    command.args(arguments);
    let Some(log) = &plan.log else { return Err(failed(format!("run {program}"), command.exec())) };
    let log = OpenOptions::new()
        .create(true)
        .append(true)
        .open(log)
        .map_err(|error| failed(format!("open {}", log.display()), error))?;
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    // A separate process group keeps signals to the caller's group, such as Ctrl-C, from stopping the machine.
    command.process_group(0).spawn().map(drop).map_err(|error| failed(format!("run {program}"), error))
}
