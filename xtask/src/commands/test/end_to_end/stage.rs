//! The environment and helpers of an end-to-end scenario.

use std::time::Duration;

use dev::cluster::{Cluster, ClusterError, Role};
use dev::components::ComponentSet;
use dev::machine::Machine;
use dev::progress::Progress;
use lab::cluster::TestCluster as _;

use super::captures::{Captures, REFERENCE};
use crate::error::Error;

/// Nodes and Pods become Ready within this time on a busy host.
pub const STEP_TIMEOUT: Duration = Duration::from_secs(240);

pub struct Stage<'a> {
    /// The machines and the cluster that runs on them.
    pub cluster: &'a Cluster<'a>,
    /// The Kubernetes components.
    pub set: &'a ComponentSet,
    /// Stores files captured from the machines.
    pub captures: &'a Captures<'a>,
    pub progress: &'a mut dyn Progress,
}

impl<'a> Stage<'a> {
    /// Whether the machines run kubeadm. If so, a scenario performs the steps that kubeadm leaves to the user.
    pub fn is_reference(&self) -> bool {
        self.captures.arm == REFERENCE
    }

    /// Links the program under test, which is installed as `kubeadm`, to the name `kubewright`.
    pub fn call_by_own_name(&self, machine: &Machine) -> Result<(), Error> {
        let link = ["ln", "--symbolic", "--force", "/usr/bin/kubeadm", "/usr/local/bin/kubewright"];
        self.run(machine, &link).map(drop)
    }

    /// Restarts the control plane in the documented way: the manifests are moved away until the components have exited.
    pub fn restart_by_hand(&self, machine: &Machine) -> Result<(), Error> {
        const RESTART: &str = "cd /etc/kubernetes && mkdir --parents tmp && mv manifests/*.yaml tmp/ && \
            while pgrep 'etcd|kube-apiserver|kube-controller|kube-scheduler'; do sleep 0.5; done; \
            mv tmp/*.yaml manifests/";
        self.run(machine, &["sh", "-c", RESTART]).map(drop)
    }

    /// The first worker.
    pub fn worker(&self) -> Result<&'a Machine, Error> {
        let missing = || Error::Scenario { fact: "a worker".into(), found: "there is none".into() };
        self.cluster.machines_of(Role::Worker).next().ok_or_else(missing)
    }

    /// Waits until every machine is a Ready node and all Pods are Ready.
    pub fn wait_until_ready(&self) -> Result<(), Error> {
        self.cluster.wait_for_nodes(STEP_TIMEOUT)?;
        Ok(self.cluster.wait_for_pods(&["--all-namespaces"], STEP_TIMEOUT)?)
    }

    /// Runs a command that must succeed, and returns what it printed.
    pub fn run(&self, machine: &Machine, command: &[&str]) -> Result<String, Error> {
        let output = machine.command(command).timeout(STEP_TIMEOUT).succeed().map_err(ClusterError::from)?;
        Ok(output.text())
    }

    /// Runs a command that must fail with `reason` in its stderr.
    pub fn refused(&self, machine: &Machine, command: &[&str], reason: &str) -> Result<(), Error> {
        let output = machine.command(command).timeout(STEP_TIMEOUT).run().map_err(ClusterError::from)?;
        let said = output.error_text();
        if !output.success() && said.contains(reason) {
            return Ok(());
        }
        Err(Error::Scenario {
            fact: format!("\"{}\" fails with \"{reason}\"", command.join(" ")),
            found: format!("status {}: {said}", output.status),
        })
    }
}

/// Fails the scenario with `fact` and `found` unless `holds` is true.
pub fn expect(fact: &str, holds: bool, found: &str) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(Error::Scenario { fact: fact.to_owned(), found: found.to_owned() }) }
}
