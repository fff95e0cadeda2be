//! Failures of real machines: a clock without a battery, and a kernel panic in the middle of an upgrade.

use std::time::Duration;

use dev::cluster::ClusterError;
use dev::machine::{Claim, Machine};
use lab::machine::TestMachine as _;
use lab::vm::{Hardware, change_hardware};

use super::DEFAULT_VERSION;
use super::stage::Stage;
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::eventually;

/// The time at which the wrong clock starts. Services start with this time, which is then corrected as an NTP server would.
const LONG_AGO: &str = "2024-02-29T12:00:00";

const UPGRADE: &str = "systemd-run --quiet --unit upgrade kubewright upgrade apply --yes";
/// Waits until a manifest has the new version. The manifest may have changed before this script starts.
const BEGUN: &str = "until grep --quiet VERSION /etc/kubernetes/manifests/*.yaml; do
        systemctl is-active --quiet upgrade || exit 1; sleep 1
    done";
/// Triggers the panic in the background, because otherwise the command would never return.
const PANIC: &str = "(sleep 1; echo c >/proc/sysrq-trigger) >/dev/null 2>&1 &";
/// What the kernel then writes to its console.
const CRASH: &str = "sysrq triggered crash";
const PANIC_TIMEOUT: Duration = Duration::from_secs(120);
/// Waits until the upgrade's service is gone, which means that the upgrade was rolled back or finished.
const SETTLED: &str = "while systemctl cat kubewright-upgrade >/dev/null 2>&1; do sleep 2; done";

/// Shuts a machine down, and boots it with a clock in the past.
pub fn reboot_in_the_past(stage: &Stage<'_>, claim: &Claim<'_>, machine: &Machine) -> Result<(), Error> {
    let hardware = Hardware::load(machine.directory())
        .map_err(|source| Error::File { path: machine.name().into(), source })?;
    machine.stop()?;
    let wrong = Hardware { clock: Some(LONG_AGO.to_owned()), ..hardware.clone() };
    change_hardware(machine, &wrong).map_err(ClusterError::from)?;
    stage.switch_on(claim, machine)?;
    change_hardware(machine, &hardware).map_err(ClusterError::from)?;
    Ok(())
}

/// Causes a kernel panic once the first component has been replaced, and boots the machine again.
pub fn panic_in_upgrade(stage: &Stage<'_>, claim: &Claim<'_>, machine: &Machine) -> Result<(), Error> {
    stage.step(machine, "upgrade apply begins", &format!("{UPGRADE} {DEFAULT_VERSION}"))?;
    stage.step(machine, "the first component is replaced", &BEGUN.replace("VERSION", DEFAULT_VERSION))?;
    machine.command(&["sh", "-c", PANIC]).succeed()?;
    eventually(PANIC_TIMEOUT, || {
        let console = machine.console();
        expect("the kernel panics", console.contains(CRASH), &console)
    })?;

    stage.switch_on(claim, machine)?;
    stage.step(machine, "the upgrade is taken back or finished", SETTLED).map(drop)
}
