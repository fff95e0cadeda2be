//! The machines for the benchmarks, with both programs installed, and their reset between runs.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{Cluster, ClusterSpec, JoinTicket, Kubeadm};
use dev::components::ComponentSet;
use dev::machine::{Lab, Machine};

use super::BenchError;
use super::pairs::Arm;
use super::timed::{self, Run};
use crate::commands::expect;
use crate::error::Error;
use crate::fixture::{Temporary, eventually, prepared_machines};

const CLUSTER: &str = "bench";
const STEP_TIMEOUT: Duration = Duration::from_secs(120);

/// Lists containers, to verify that none is left from an earlier round.
const CONTAINERS: &[&str] = &["ctr", "--namespace", "k8s.io", "containers", "list", "--quiet"];

/// Prints the status of the node's Ready condition whenever the node changes.
const READY: &str = r#"jsonpath={.status.conditions[?(@.type=="Ready")].status}{"\n"}"#;

/// Machines for two control-plane nodes and a worker.
pub struct Stand<'lab> {
    cluster: Temporary<Cluster<'lab>>,
    /// The first control-plane node.
    pub control_plane: Machine,
    /// The second control-plane node.
    pub further: Machine,
    pub worker: Machine,
}

/// A program's path on the machines. Both are called `kubeadm`, because the name selects Kubewright's behaviour.
pub fn program(arm: Arm) -> String {
    format!("/opt/{arm}/kubeadm")
}

impl<'lab> Stand<'lab> {
    /// Creates the machines and installs both programs.
    pub fn prepare(lab: &'lab Lab, set: &ComponentSet, ours: &Path) -> Result<Stand<'lab>, Error> {
        let spec =
            ClusterSpec { control_planes: 2, ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Reference) };
        let cluster = prepared_machines(lab, set, &spec)?;
        let (control_plane, further) = (cluster.machine("cp1")?, cluster.machine("cp2")?);
        let worker = cluster.machine("w1")?;
        for machine in cluster.machines() {
            machine.copy_in(&set.kubeadm_reference, &program(Arm::Reference), 0o755)?;
            machine.copy_in(ours, &program(Arm::Ours), 0o755)?;
        }
        Ok(Stand { cluster, control_plane, further, worker })
    }

    pub fn cluster(&self) -> &Cluster<'lab> {
        &self.cluster
    }

    /// Runs and measures `init`.
    pub fn init(&self, arm: Arm) -> Result<Run, Error> {
        let config = self.cluster.init_config()?;
        self.control_plane.write_file(PATH, config.as_bytes(), 0o600)?;
        timed::run(&self.control_plane, arm, &["init", "--config", PATH])
    }

    /// Writes what the worker needs to join with the token that `init` has printed.
    pub fn write_ticket(&self, init: &Run) -> Result<JoinTicket, Error> {
        let missing = || BenchError::Unexpected { what: "join command", found: init.stdout.clone() };
        let ticket = JoinTicket::parse(&init.stdout).ok_or_else(missing)?;
        let discovery = self.cluster.discovery_by(&ticket)?;
        self.cluster.write_join_config(&self.worker, discovery, None)?;
        Ok(ticket)
    }

    /// Writes the join configuration of the second control-plane node.
    pub fn write_control_plane_ticket(&self) -> Result<(), Error> {
        let ticket = self.cluster.join_ticket(true)?;
        let discovery = self.cluster.discovery_by(&ticket)?;
        Ok(self.cluster.write_join_config(&self.further, discovery, ticket.certificate_key.as_deref())?)
    }

    /// Runs and measures `join`.
    pub fn join(&self, machine: &Machine, arm: Arm) -> Result<Run, Error> {
        timed::run(machine, arm, &["join", "--config", PATH])
    }

    /// Waits for a node, and returns the instant at which kubectl reported it as Ready.
    pub fn wait_until_ready(&self, node: &Machine) -> Result<Instant, Error> {
        let selector = format!("metadata.name={}", node.name());
        let command = [
            "kubectl",
            "--kubeconfig=/etc/kubernetes/admin.conf",
            "get",
            "nodes",
            "--watch",
            "--field-selector",
            &selector,
            "--output",
            READY,
        ];
        let failed = |source| BenchError::Io { what: "watch the nodes".to_owned(), source };
        let mut watching = self.control_plane.command(&command).spawn()?;
        let (sender, receiver) = channel();
        if let Some(stdout) = watching.child().stdout.take() {
            thread::spawn(move || {
                let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
                if lines.any(|line| line == "True") {
                    // The receiver is gone after a timeout.
                    _ = sender.send(Instant::now());
                }
            });
        }
        let ready = receiver.recv_timeout(STEP_TIMEOUT);
        watching.kill().map_err(failed)?;
        let late = |_| BenchError::NotReady { node: node.name().to_owned(), seconds: STEP_TIMEOUT.as_secs() };
        Ok(ready.map_err(late)?)
    }

    /// Deletes a machine's Node and its Pods. Otherwise the control plane takes 40 s to notice that the Pods have no node.
    pub fn forget(&self, machine: &Machine) -> Result<(), Error> {
        let name = machine.name();
        self.cluster.kubectl(&["delete", "node", name, "--ignore-not-found"])?;
        let selector = format!("spec.nodeName={name}");
        let pods = ["delete", "pods", "--all-namespaces", "--force", "--field-selector", &selector];
        self.cluster.kubectl(&pods)?;
        Ok(())
    }

    /// Undoes `init` or `join`, and makes sure that no container is left. Returns the seconds of the command.
    pub fn reset(&self, machine: &Machine, arm: Arm) -> Result<f64, Error> {
        let run = timed::run(machine, arm, &["reset", "--force"])?;
        eventually(STEP_TIMEOUT, || {
            let left = machine.command(CONTAINERS).succeed()?.text();
            // kubeadm misses a Pod that the kubelet was just creating.
            if arm == Arm::Reference && !left.is_empty() {
                timed::run(machine, arm, &["reset", "--force"])?;
            }
            expect(&format!("{arm} leaves no container on {}", machine.name()), left.is_empty(), &left)
        })?;
        Ok(run.sample.get("exit").copied().unwrap_or_default())
    }
}
