//! Checks that a control plane does not restart after `upgrade node` has ended.

use dev::machine::Machine;

use crate::commands::test::expect;
use crate::error::Error;

/// The controller manager and the scheduler are left out: they exit when they lose their lease on a busy machine.
const PROCESSES: [&str; 3] = ["pidof", "etcd", "kube-apiserver"];

/// The processes of a control plane at one moment.
pub struct Settled<'a> {
    machine: &'a Machine,
    processes: String,
}

impl<'a> Settled<'a> {
    pub fn observe(machine: &'a Machine) -> Result<Self, Error> {
        Ok(Self { machine, processes: machine.command(&PROCESSES).succeed()?.text().trim().to_owned() })
    }

    /// Fails unless the same processes still run.
    pub fn check(&self) -> Result<(), Error> {
        let now = Self::observe(self.machine)?.processes;
        expect(&format!("etcd and the API server are still {}", self.processes), now == self.processes, &now)
    }
}
