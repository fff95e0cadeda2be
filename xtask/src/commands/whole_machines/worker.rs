//! A virtual machine as the worker of a control plane in namespaces, which leaves it the processors. `cluster apply` makes
//! both of them nodes.

use std::path::PathBuf;

use dev::components;
use dev::machine::vm::Hardware;

use super::DEFAULT_VERSION;
use super::stage::Stage;
use crate::commands::cluster_file::trial::{ClusterSpec, Listed, Trial};
use crate::error::Error;

/// The name of the virtual machine.
pub const WORKER: &str = "w1";
const READY: &str = "kubectl wait --for=condition=Ready node --all --timeout=380s";

/// Creates the cluster with `program`. `other_bundles` are for a worker with another processor.
pub fn join<'a>(
    stage: &Stage<'a>,
    program: PathBuf,
    hardware: &Hardware,
    other_bundles: Vec<PathBuf>,
) -> Result<Trial<'a>, Error> {
    let set = components::ensure(&stage.lab.dirs().cache, DEFAULT_VERSION, &mut { stage.progress })?;
    let bundle = stage.luggage.scratch(stage.name)?.join("node.bundle");
    stage.luggage.bundle(DEFAULT_VERSION, &[], &bundle)?;
    let spec = ClusterSpec { version: set.version, bundle, other_bundles, ..ClusterSpec::default() };
    let size = (&*stage.cluster()?.to_string(), 1, 0);
    let mut trial = Trial::begin(stage.lab, &set.rootfs, stage.progress, (program, spec), size)?;
    trial.add_virtual(WORKER, hardware)?;
    trial.describe(|_| Listed::Present)?;
    trial.apply("cluster apply makes both machines nodes", "install Kubernetes from the bundle")?;
    trial.on_first("both nodes are Ready", READY)?;
    Ok(trial)
}
