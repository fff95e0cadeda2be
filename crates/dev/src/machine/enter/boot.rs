//! Starts a machine's PID 1 from a host process: first it joins the cgroups, then it creates the namespaces.

use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::thread::{UnshareFlags, unshare_unsafe};

use super::super::netns;
use super::super::plan::BootPlan;
use super::{EnterError, INIT, PROGRAM, step};

/// Starts the machine's init, and doesn't wait for it.
pub fn boot(plan_path: &Path) -> Result<(), EnterError> {
    let plan = load(plan_path)?;
    join(&plan.groups)?;
    step(netns::enter(&plan.network), || format!("enter the network namespace {}", plan.network))?;
    // The root of the new cgroup namespace is the groups that were just joined.
    let namespaces = UnshareFlags::NEWNS
        | UnshareFlags::NEWUTS
        | UnshareFlags::NEWIPC
        | UnshareFlags::NEWPID
        | UnshareFlags::NEWCGROUP;
    // SAFETY: file descriptors stay shared, and this process has no other thread.
    step(unsafe { unshare_unsafe(namespaces) }, || "make namespaces".to_owned())?;
    let console = || OpenOptions::new().create(true).append(true).open(&plan.console);
    let open = || format!("open {}", plan.console.display());
    Command::new(PROGRAM)
        .args([INIT.as_ref(), plan_path.as_os_str()])
        .stdin(Stdio::null())
        .stdout(step(console(), open)?)
        .stderr(step(console(), open)?)
        .spawn()
        .map(drop)
        .map_err(|source| EnterError::Step { step: "start the init".to_owned(), source })
}

/// Reads a plan.
pub fn load(path: &Path) -> Result<BootPlan, EnterError> {
    BootPlan::load(path).map_err(|source| EnterError::Plan { plan: path.display().to_string(), source })
}

/// Joins the machine's cgroups. Until then nothing ties the process to the machine, so nothing may be created
/// earlier. If the machine has been removed, its groups are gone and this fails.
pub fn join(groups: &[PathBuf]) -> Result<(), EnterError> {
    for group in groups {
        let joined = std::fs::write(group.join("cgroup.procs"), "0");
        step(joined, || format!("join the control group {}", group.display()))?;
    }
    Ok(())
}
