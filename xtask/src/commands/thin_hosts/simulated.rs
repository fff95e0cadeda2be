//! Simulated clusters, in which a fake `ssh` answers for the hosts, so that only Kubewright's own work is measured.

use std::time::{Duration, Instant};

use dev::machine::Machine;
use serde_json::json;

use super::STEP_TIMEOUT;
use crate::commands::test::expect;
use crate::error::Error;

/// The cluster sizes to measure.
pub const NUMBERS: [usize; 3] = [100, 250, 500];
const PLACE: &str = "/root/simulated";
const CONTROL_PLANES: usize = 3;

/// Adds a host to a cluster of `nodes` nodes, and returns how long that took.
pub fn add_one(machine: &Machine, nodes: usize) -> Result<Duration, Error> {
    let known = (1..=nodes).map(|number| {
        json!({
            "name": format!("n{number}"),
            "machine": format!("m{number}"),
            "isReady": true,
            "isControlPlane": number <= CONTROL_PLANES,
            "version": "v1.37.0",
        })
    });
    let known = serde_json::Value::Array(known.collect()).to_string();
    let hosts: String = (1..=nodes + 1)
        .map(|number| {
            let role = if number <= CONTROL_PLANES { "control-plane" } else { "worker" };
            format!("- {{name: n{number}, role: {role}}}\n")
        })
        .collect();
    let file = format!(
        "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nendpoint: 10.0.0.1:6443\nhosts:\n{hosts}"
    );
    let new = nodes + 1;
    machine
        .command(&["sh", "-c", &format!("rm -rf {PLACE}; mkdir {PLACE}; : >{PLACE}/new-n{new}")])
        .succeed()?;
    machine.write_file(&format!("{PLACE}/ssh"), include_bytes!("ssh.sh"), 0o700)?;
    machine.write_file(&format!("{PLACE}/nodes.json"), known.as_bytes(), 0o600)?;
    machine.write_file(&format!("{PLACE}/cluster.yaml"), file.as_bytes(), 0o600)?;
    let begin = Instant::now();
    let apply = format!("PATH={PLACE}:$PATH; kubewright cluster apply --yes {PLACE}/cluster.yaml");
    let told = machine.command(&["sh", "-c", &apply]).timeout(STEP_TIMEOUT).succeed()?.text();
    let took = begin.elapsed();
    expect("one host joins", told.matches("join as a worker node: done").count() == 1, &told)?;
    Ok(took)
}
