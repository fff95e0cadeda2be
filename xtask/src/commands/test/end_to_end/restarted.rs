//! Shuts the machines down and starts them again.

use dev::cluster::ClusterError;
use lab::machine::TestMachine as _;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

/// Prints the labels, annotations and taints of the nodes. A restarted kubelet must not revert what others have set there.
const SAID: [&str; 5] = [
    "get",
    "nodes",
    "--output",
    "jsonpath={range .items[*]}{.metadata.name}{.metadata.labels}{.metadata.annotations}{.spec.taints}{'\\n'}{end}",
    "--ignore-not-found",
];

/// After all nodes are shut down and started, everything runs again without help, and labels, annotations and taints are unchanged.
pub fn machines(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    cluster.kubectl(&["label", "node", worker.name(), "rack=7"])?;
    cluster.kubectl(&["taint", "node", worker.name(), "rack=7:PreferNoSchedule"])?;
    let before = cluster.kubectl(&SAID)?.text();
    for machine in cluster.machines() {
        machine.stop()?;
    }
    for machine in cluster.machines() {
        cluster.claim().start(machine).map_err(ClusterError::from)?;
    }
    // A node that was down has an extra taint until it is Ready.
    eventually(STEP_TIMEOUT, || {
        let found = cluster.kubectl(&SAID)?.text();
        expect("the nodes are what they were", found == before, &found)
    })?;
    cluster.kubectl(&["taint", "node", worker.name(), "rack-"])?;
    stage.wait_until_ready()
}
