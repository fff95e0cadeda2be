//! Tests nodes whose administrators have set kubelet flags outside kubeadm.

use dev::cluster::kubeadm_config::PATH;
use lab::cluster::TestCluster as _;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

const FLAGS: &str = "/etc/default/kubelet";

/// A worker joins with the name from `--hostname-override` in `/etc/default/kubelet`, in lower case, as the kubelet registers it.
pub fn worker(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    let usual = worker.read_file(FLAGS)?;
    cluster.reset(worker)?;
    worker.write_file(FLAGS, b"KUBELET_EXTRA_ARGS=\"--hostname-override=Rack-7 --v=2\"\n", 0o644)?;
    cluster.join(worker, &cluster.join_ticket(false)?)?;
    let limit = format!("--timeout={}s", STEP_TIMEOUT.as_secs());
    cluster.kubectl(&["wait", "--for=create", "node/rack-7", &limit])?;
    cluster.kubectl(&["wait", "--for=condition=Ready", "node/rack-7", &limit])?;
    cluster.reset(worker)?;
    cluster.kubectl(&["delete", "node", "rack-7"])?;
    worker.write_file(FLAGS, &usual, 0o644)?;
    cluster.join(worker, &cluster.join_ticket(false)?)?;
    Ok(cluster.wait_for_nodes(STEP_TIMEOUT)?)
}

/// If kubeadm and the administrator set the same kubelet flag, the administrator's value wins.
pub fn last_word(stage: &mut Stage<'_>) -> Result<(), Error> {
    const CAPACITY: [&str; 2] = ["--output", "jsonpath={.status.capacity.pods}"];
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    let usual = worker.read_file(FLAGS)?;
    cluster.reset(worker)?;
    worker.write_file(FLAGS, b"KUBELET_EXTRA_ARGS=--max-pods=60\n", 0o644)?;
    let ticket = cluster.join_ticket(false)?;
    cluster.write_join_config(worker, cluster.discovery_by(&ticket)?, None)?;
    let config = String::from_utf8_lossy(&worker.read_file(PATH)?).into_owned();
    let flag = "nodeRegistration:\n  kubeletExtraArgs: [{name: max-pods, value: \"50\"}]\n";
    worker.write_file(PATH, config.replace("nodeRegistration:\n", flag).as_bytes(), 0o600)?;
    cluster.kubeadm(worker, &["join", "--config", PATH])?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    let pods = cluster.kubectl(&[&["get", "node", worker.name()], &CAPACITY[..]].concat())?.text();
    expect("the node takes 60 Pods", pods == "60", &pods)?;
    worker.write_file(FLAGS, &usual, 0o644)?;
    stage.run(worker, &["systemctl", "restart", "kubelet"]).map(drop)
}
