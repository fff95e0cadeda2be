//! Runs `join` of a worker phase by phase.

use dev::cluster::kubeadm_config::PATH;
use lab::cluster::TestCluster as _;

use super::ordinary::WORKER;
use super::phase_tree::leaf_phases;
use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";

/// Running all phases of `join` in order gives the same files as one `join`. The phases for control-plane nodes read
/// `admin.conf`, so that file must exist even though they do nothing on a worker.
pub fn one_by_one(stage: &mut Stage<'_>) -> Result<(), Error> {
    const KEPT: &str = "join-phase-by-phase";
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    cluster.reset(worker)?;
    let ticket = cluster.join_ticket(false)?;
    cluster.write_join_config(worker, cluster.discovery_by(&ticket)?, None)?;
    let help = stage.run(worker, &["kubeadm", "join", "--help"])?;
    let phases = leaf_phases(&help);
    expect("join has phases", phases.len() > 8, &help)?;
    let wait = ["kubeadm", "join", "phase", "kubelet-wait-bootstrap", "--config", PATH];
    stage.refused(worker, &wait, &format!("File {ADMIN_CONF} does not exists"))?;
    worker.write_file(ADMIN_CONF, &cluster.first()?.read_file(ADMIN_CONF)?, 0o600)?;
    for phase in &phases {
        let command = [&["kubeadm", "join", "phase"], phase.as_slice()].concat();
        let takes_config =
            stage.run(worker, &[command.as_slice(), &["--help"]].concat())?.contains("--config ");
        let config: &[&str] = if takes_config { &["--config", PATH] } else { &[] };
        stage.run(worker, &[command.as_slice(), config].concat())?;
    }
    stage.run(worker, &["rm", ADMIN_CONF])?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    stage.captures.keep(KEPT, worker)?;
    stage.captures.compare(WORKER, KEPT)
}
