//! Shuts the machines down and starts them again.

use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::ClusterError;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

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
    let begin = Instant::now();
    // A node that was down has an extra taint until it is Ready.
    loop {
        let found = cluster.kubectl(&SAID).map_or_else(|e| e.to_string(), |output| output.text());
        if found == before {
            break;
        }
        expect("the nodes are what they were", begin.elapsed() < STEP_TIMEOUT, &found)?;
        thread::sleep(Duration::from_secs(1));
    }
    cluster.kubectl(&["taint", "node", worker.name(), "rack-"])?;
    stage.wait_until_ready()
}
