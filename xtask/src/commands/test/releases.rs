//! `cargo xtask campaign kubeadm-releases`: runs the program as the kubeadm of each release, and compares it with the real one.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use dev::cluster::{ClusterSpec, ControlPlaneJoins, Kubeadm};
use dev::components::{self, ComponentSet};
use dev::machine::Lab;
use lab::cluster::{TestCluster as _, check_network};

use super::differential::Comparison;
use super::end_to_end::{EndToEnd, STEP_TIMEOUT};
use super::report::{Outcome, Report};
use super::{DEFAULT_VERSION, build, differential, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[Flag {
    name: "--program",
    value: Some("PATH"),
    help: "the program under test (default: built from this tree)",
}];

/// The scenarios that run for each release. The first three create a two-node cluster and use it.
const SCENARIOS: &str = "cluster,network,reset-and-init-again,control-plane-join,control-plane-leave";
const KUBELET: &str = "/usr/bin/kubelet";

/// Runs all comparisons and the scenarios in `SCENARIOS` for each release.
pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let all = lab::components::candidate().into_iter().chain(components::releases());
    let versions = arguments
        .parts_where(all, |version, word| version == word || version.starts_with(&format!("{word}.")))?;
    let progress = Progress::begin();
    let tell = |line: &str| progress.tell(line);
    components::ensure_host_packages(&mut &progress)?;
    let program: PathBuf = build::chosen(&arguments)?;
    let comparer = build::tool("acceptance")?;
    let lab = open_lab()?;
    let mut clean = true;
    for version in versions {
        tell(&format!("as kubeadm {version}"));
        let set = components::ensure(&lab.dirs().cache, &version, &mut &progress)?;
        let mut report = Report::default();
        let reference = &set.kubeadm_reference;
        let comparison =
            Comparison { comparer: &comparer, program: &program, version: &version, reference, filter: "" };
        differential::run(comparison, &mut report)?;
        EndToEnd {
            lab: &lab,
            set: &set,
            program: &program,
            comparer: &comparer,
            name: "releases",
            only: Some(SCENARIOS),
        }
        .run(Vec::new(), &mut report, &progress)?;
        if version == DEFAULT_VERSION {
            let oldest = components::releases().last().unwrap_or_default();
            let outcome = Outcome::of(older_kubelet(&lab, &set, &oldest, &program, &mut &progress));
            report.add(format!("end-to-end:ours/kubelet-of-{oldest}"), outcome);
        }
        report.failures().for_each(|name| println!("failed: {name}"));
        println!("{version}: {} passed, {} failed", report.passed(), report.failed());
        clean &= report.failed() == 0;
    }
    Ok(if clean { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// A worker whose kubelet is three minor versions older than the control plane joins and runs Pods.
fn older_kubelet(
    lab: &Lab,
    set: &ComponentSet,
    oldest: &str,
    program: &Path,
    progress: &mut dyn dev::progress::Progress,
) -> Result<(), Error> {
    let older = components::ensure(&lab.dirs().cache, oldest, progress)?;
    let spec = ClusterSpec::new("skew".parse()?, Kubeadm::Program(program.to_owned()));
    let cluster = prepared_machines(lab, set, &spec)?;
    let kubelet =
        fs::read(&older.kubelet).map_err(|source| Error::File { path: older.kubelet.clone(), source })?;
    for worker in cluster.machines_of(dev::cluster::Role::Worker) {
        worker.write_file(KUBELET, &kubelet, 0o755).map_err(dev::cluster::ClusterError::from)?;
    }
    cluster.bootstrap(ControlPlaneJoins::OneByOne, progress)?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    cluster.wait_for_pods(&["--all-namespaces"], STEP_TIMEOUT)?;
    check_network(&cluster, progress)?;
    let versions = ["get", "nodes", "--output", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}"];
    let found = cluster.kubectl(&versions)?.text();
    if found.contains(oldest) {
        return Ok(());
    }
    Err(Error::Scenario { fact: format!("a node with a kubelet {oldest}"), found })
}
