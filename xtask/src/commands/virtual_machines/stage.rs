//! The helpers of a scenario: booting machines, and running steps with progress output.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use dev::causes::in_a_line;
use dev::cluster::ClusterError;
use dev::components::Debian;
use dev::machine::{Claim, ClusterName, Lab, Machine};
use lab::machine::TestMachine as _;
use lab::vm::{Hardware, Pace, boot_virtual, complete_node, ensure_saved, ensure_saved_node};

use super::DEFAULT_VERSION;
use super::luggage::{Item, Luggage};
use crate::error::Error;
use crate::progress::Progress;

/// How long a step may take on an emulated processor.
const STEP_TIMEOUT: Duration = Duration::from_secs(3600);

const UNPACK: &str =
    "mkdir -p /luggage && mount -o ro LABEL=luggage /luggage && cp /luggage/kubewright /usr/local/bin/";

/// The environment of a scenario.
pub struct Stage<'a> {
    pub lab: &'a Lab,
    pub debian: Debian,
    pub luggage: &'a Luggage<'a>,
    /// The name of the scenario and of the suite, so that runs with different suites share nothing.
    pub name: &'a str,
    pub progress: &'a Progress,
    /// The checks that failed without ending the scenario.
    pub failed: Mutex<Vec<&'static str>>,
}

impl<'a> Stage<'a> {
    /// The name of the test cluster that the machines belong to.
    pub fn cluster(&self) -> Result<ClusterName, Error> {
        Ok(format!("whole-{}", self.name).parse()?)
    }

    /// Boots machines with these names, each with the luggage disk mounted and the program installed. They can carry a control
    /// plane, because their time advances with their work.
    pub fn boot(&self, names: &[&str], luggage: &[Item]) -> Result<(Claim<'a>, Vec<Machine>), Error> {
        self.resume(&self.hardware(luggage, Pace::Instructions)?, names)
    }

    /// Like [`Self::boot`], for machines that need no `node prepare`: their saved state has containerd, the kubelet and the images.
    pub fn boot_prepared(&self, names: &[&str]) -> Result<(Claim<'a>, Vec<Machine>), Error> {
        let set = self.luggage.components(DEFAULT_VERSION)?;
        let saved =
            ensure_saved_node(self.lab, self.debian, &set, Pace::Instructions, &mut { self.progress })?;
        let further_disks = vec![self.luggage.pack(&[], self.name)?];
        let (claim, machines) = self.resume(&Hardware { further_disks, ..saved }, names)?;
        machines.iter().try_for_each(complete_node)?;
        Ok((claim, machines))
    }

    fn resume(&self, hardware: &Hardware, names: &[&str]) -> Result<(Claim<'a>, Vec<Machine>), Error> {
        let begin = Instant::now();
        let (claim, machines) = boot_virtual(self.lab, hardware, &self.cluster()?, names)?;
        self.progress.tell(&format!(
            "{} machines are up: {:.1} s",
            names.len(),
            begin.elapsed().as_secs_f64()
        ));
        machines.iter().try_for_each(|machine| self.unpack(machine))?;
        Ok((claim, machines))
    }

    /// A machine that resumes from the saved state of the distribution, with a luggage disk.
    pub fn hardware(&self, luggage: &[Item], pace: Pace) -> Result<Hardware, Error> {
        let mut progress = self.progress;
        let luggage = self.luggage.pack(luggage, self.name)?;
        let saved =
            ensure_saved(self.lab, self.debian, &[], pace, &mut progress).map_err(ClusterError::from)?;
        Ok(Hardware { further_disks: vec![luggage], ..saved })
    }

    /// Mounts the luggage disk, and installs the program from it.
    pub fn unpack(&self, machine: &Machine) -> Result<(), Error> {
        self.step(machine, "the luggage is there", UNPACK).map(drop)
    }

    /// Runs a script in a machine, which has to succeed, and returns what it prints.
    pub fn step(&self, machine: &Machine, what: &str, script: &str) -> Result<String, Error> {
        let begin = Instant::now();
        let output = machine.command(&["sh", "-c", script]).timeout(STEP_TIMEOUT).succeed()?.text();
        self.progress.tell(&format!("{}: {what}: {:.1} s", machine.name(), begin.elapsed().as_secs_f64()));
        Ok(output)
    }

    /// Runs a check. A failure is recorded, and the scenario continues.
    pub fn act(&self, what: &'static str, act: impl FnOnce() -> Result<(), Error>) {
        if let Err(error) = act() {
            self.progress.tell(&format!("{what}: failed: {}", in_a_line(&error)));
            self.failed.lock().unwrap_or_else(PoisonError::into_inner).push(what);
        }
    }

    /// Shuts a machine down cleanly and boots it again.
    pub fn reboot(&self, claim: &Claim<'_>, machine: &Machine) -> Result<(), Error> {
        machine.stop()?;
        self.switch_on(claim, machine)
    }

    /// Boots a machine. If it is still running, its power is cut first.
    pub fn switch_on(&self, claim: &Claim<'_>, machine: &Machine) -> Result<(), Error> {
        let begin = Instant::now();
        claim.start(machine).map_err(ClusterError::from)?;
        self.step(machine, "the luggage is there", "mount -o ro LABEL=luggage /luggage")?;
        self.progress.tell(&format!("{}: on again: {:.1} s", machine.name(), begin.elapsed().as_secs_f64()));
        Ok(())
    }
}
