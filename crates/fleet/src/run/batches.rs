//! Worker nodes that join in batches, so that the control plane, registries and providers are not asked for everything at once.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::thread;
use std::time::{Duration, Instant};

use lifecycle::settings::requests::ListNodes;

use crate::FleetError;
use crate::connection::Connection;

/// The timeout for the nodes of a batch to become Ready.
const READY_TIMEOUT: Duration = Duration::from_secs(300);
/// Each poll lists all Nodes.
const READY_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// How many machines become nodes together, and the time between two batches.
#[derive(Clone, Copy, Debug)]
pub struct Batches {
    /// The number of machines in a batch.
    pub size: NonZeroUsize,
    /// The pause after the nodes of a batch have become Ready.
    pub pause: Duration,
}

/// Waits until these nodes are Ready. Returns those that are not when the time is up.
pub(crate) fn wait_until_ready(
    member: &Connection,
    mut nodes: BTreeSet<String>,
) -> Result<BTreeSet<String>, FleetError> {
    let begin = Instant::now();
    loop {
        // An API server may fail for a while when many nodes have just joined.
        let listed = member.query(&ListNodes);
        for node in listed.iter().flatten().filter(|node| node.is_ready) {
            nodes.remove(&node.name);
        }
        if nodes.is_empty() {
            return Ok(nodes);
        }
        if begin.elapsed() > READY_TIMEOUT {
            return listed.map(|_| nodes);
        }
        thread::sleep(READY_POLL_INTERVAL);
    }
}

/// Returns the error for a node that [`wait_until_ready`] has given up on.
pub(crate) fn not_ready(node: &str) -> FleetError {
    FleetError::Command {
        host: node.into(),
        command: "waiting for the node".into(),
        reason: format!("it has joined, but is not Ready after {} s", READY_TIMEOUT.as_secs()),
        help: Some("find the cause, such as a missing Pod network: kubewright doctor".into()),
    }
}
