//! Creates clusters of several control-plane nodes, with a proxy to the healthy API servers on every machine.

use std::path::Path;
use std::time::Duration;

use dev::cluster::{Cluster, ControlPlaneJoins, Endpoint};

use crate::error::Error;

const NODE_READY_TIMEOUT: Duration = Duration::from_secs(600);

/// Bootstraps the cluster, and returns the address of the proxies.
pub fn bootstrap(cluster: &Cluster<'_>, program: &Path) -> Result<String, Error> {
    let endpoint = cluster.provide_endpoint(program, Endpoint::Local)?;
    let config = cluster.init_config()?;
    let set = |line: &str| {
        if line.starts_with("controlPlaneEndpoint:") {
            format!("controlPlaneEndpoint: \"{endpoint}\"\n")
        } else {
            format!("{line}\n")
        }
    };
    let config: String = config.lines().map(set).collect();
    cluster.bootstrap_with(&config, ControlPlaneJoins::OneByOne, &mut |_: &str| {})?;
    cluster.wait_for_nodes(NODE_READY_TIMEOUT)?;
    Ok(endpoint)
}
