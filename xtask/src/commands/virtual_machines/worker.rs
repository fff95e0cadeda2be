//! A virtual machine as the worker of a control plane in namespaces, which leaves it the processors.

use lab::vm::Hardware;
use serde_json::json;

use super::DEFAULT_VERSION;
use super::stage::Stage;
use crate::commands::cluster_file::trial::{ClusterSpec, Listed, Trial};
use crate::error::Error;

/// The name of the virtual machine.
const WORKER: &str = "w1";
const READY: &str = "kubectl wait --for=condition=Ready node --all --timeout=380s";

/// Creates the cluster from a bundle, with `cluster apply`.
pub fn join<'a>(stage: &Stage<'a>, hardware: &Hardware) -> Result<Trial<'a>, Error> {
    let set = stage.luggage.components(DEFAULT_VERSION)?;
    let bundle = stage.luggage.scratch(stage.name)?.join("node.bundle");
    stage.luggage.bundle(DEFAULT_VERSION, &bundle)?;
    let spec = ClusterSpec { version: set.version, bundle, ..ClusterSpec::default() };
    let program = stage.luggage.program.to_owned();
    let size = (&*stage.cluster()?.to_string(), 1, 0);
    let mut trial = Trial::begin(stage.lab, &set.rootfs, stage.progress, (program, spec), size)?;
    // The campaign removes the machines of each scenario, unless it is to keep them.
    trial.claim.keep();
    trial.add_virtual(WORKER, hardware)?;
    trial.describe(|_| Listed::Present)?;
    trial.apply("cluster apply", "install Kubernetes from the bundle")?;
    trial.on_first("all nodes are Ready", READY)?;
    Ok(trial)
}

/// Moves CoreDNS to the worker. Its Service then shows whether Pods run there, and whether other nodes reach them.
pub fn move_coredns(trial: &Trial<'_>) -> Result<(), Error> {
    let patch = json!({ "spec": { "template": { "spec": { "nodeSelector": { "kubernetes.io/hostname": WORKER } } } } });
    let moved = format!(
        "kubectl --namespace kube-system patch deployment coredns --patch '{patch}' &&
        kubectl --namespace kube-system rollout status deployment coredns --timeout=380s"
    );
    trial.on_first("CoreDNS runs on the worker", &moved).map(drop)
}
