//! Runs `init` phase by phase.

use dev::cluster::kubeadm_config::PATH;
use lab::cluster::TestCluster as _;

use super::ordinary::CONTROL_PLANE;
use super::phase_tree::leaf_phases;
use super::stage::{Stage, expect};
use crate::error::Error;

/// This phase prints results of earlier phases of the same run, so it cannot run alone.
const DEPENDENT: &str = "show-join-command";

/// Running all phases of `init` in order gives the same files as one `init`.
pub fn one_by_one(stage: &mut Stage<'_>) -> Result<(), Error> {
    const KEPT: &str = "init-phase-by-phase";
    let cluster = stage.cluster;
    let first = cluster.first()?;
    cluster.reset(first)?;
    first.write_file(PATH, cluster.init_config()?.as_bytes(), 0o600)?;
    let help = stage.run(first, &["kubeadm", "init", "--help"])?;
    let phases = leaf_phases(&help);
    expect("init has phases", phases.len() > 30, &help)?;
    for phase in &phases {
        let command = [&["kubeadm", "init", "phase"], phase.as_slice()].concat();
        if *phase == [DEPENDENT] {
            stage.refused(first, &command, "missing [bootstrap-token upload-certs] phase(s)")?;
            continue;
        }
        // Phases that have no use for a configuration don't take one.
        let takes_config =
            stage.run(first, &[command.as_slice(), &["--help"]].concat())?.contains("--config ");
        let config: &[&str] = if takes_config { &["--config", PATH] } else { &[] };
        stage.run(first, &[command.as_slice(), config].concat())?;
    }
    cluster.wait_for_pods(
        &["--namespace", "kube-system", "--selector", "tier=control-plane"],
        super::stage::STEP_TIMEOUT,
    )?;
    stage.captures.keep(KEPT, first)?;
    stage.captures.compare(CONTROL_PLANE, KEPT)
}
