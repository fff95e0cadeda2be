//! Tests clusters with default settings.

use dev::cluster::ControlPlaneJoins;
use lab::cluster::{TestCluster as _, check_network};

use super::stage::Stage;
use crate::error::Error;

/// The files of the control plane that one `init` makes.
pub const CONTROL_PLANE: &str = "cluster-control-plane";
/// The files of the worker that one `join` makes.
pub const WORKER: &str = "cluster-worker";

/// `init` and `join` make a cluster whose nodes and Pods are Ready.
pub fn cluster(stage: &mut Stage<'_>) -> Result<(), Error> {
    stage.cluster.bootstrap(ControlPlaneJoins::OneByOne, stage.progress)?;
    stage.wait_until_ready()?;
    stage.captures.keep(CONTROL_PLANE, stage.cluster.first()?)?;
    stage.captures.keep(WORKER, stage.worker()?)
}

/// Pods reach one another, Services, node ports and names; logs and exec work.
pub fn network(stage: &mut Stage<'_>) -> Result<(), Error> {
    Ok(check_network(stage.cluster, stage.progress)?)
}

/// Creates a cluster and tests its network, with another IP family.
pub fn cluster_with_network(stage: &mut Stage<'_>) -> Result<(), Error> {
    stage.cluster.bootstrap(ControlPlaneJoins::OneByOne, stage.progress)?;
    stage.wait_until_ready()?;
    stage.captures.keep("ipv6-control-plane", stage.cluster.first()?)?;
    network(stage)
}
