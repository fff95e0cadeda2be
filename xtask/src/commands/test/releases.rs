//! `cargo xtask campaign releases`: runs the program as the kubeadm of each release, and compares it with the real one.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use dev::cluster::scenario::check_network;
use dev::cluster::{ClusterSpec, ControlPlaneJoins, Kubeadm};
use dev::components::{self, ComponentSet};
use dev::machine::Lab;

use super::differential::Comparison;
use super::end_to_end::{EndToEnd, STEP_TIMEOUT};
use super::report::{Outcome, Report};
use super::{DEFAULT_VERSION, build, differential, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{CampaignReport, WRITE};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[
    Flag {
        name: "--program",
        value: Some("PATH"),
        help: "the program under test (default: built from this tree)",
    },
    WRITE,
];

/// The scenarios that run for each release. The first three create a two-node cluster and use it.
const SCENARIOS: &str = "cluster,network,reset-and-init-again,control-plane-join,control-plane-leave";
const KUBELET: &str = "/usr/bin/kubelet";

/// Runs all comparisons and the scenarios in `SCENARIOS` for each release.
pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let all = components::candidate().into_iter().chain(components::releases());
    let versions = arguments
        .parts_where(all, |version, word| version == word || version.starts_with(&format!("{word}.")))?;
    let progress = Progress::begin();
    let tell = |line: &str| progress.tell(line);
    components::ensure_host_packages(&mut &progress)?;
    let program: PathBuf = build::chosen(&arguments)?;
    let comparer = build::tool("acceptance")?;
    let lab = open_lab()?;
    let mut report = CampaignReport::new(&arguments, "releases");
    let mut clean = true;
    for version in versions {
        tell(&format!("as kubeadm {version}"));
        let set = components::ensure(&lab.dirs().cache, &version, &mut &progress)?;
        let (mut compared, mut ran) = (Report::default(), Report::default());
        let reference = &set.kubeadm_reference;
        let comparison =
            Comparison { comparer: &comparer, program: &program, version: &version, reference, filter: "" };
        differential::run(comparison, &mut compared)?;
        EndToEnd {
            lab: &lab,
            set: &set,
            program: &program,
            comparer: &comparer,
            name: "releases",
            only: Some(SCENARIOS),
        }
        .run(Vec::new(), &mut ran, &progress)?;
        let mut older = String::new();
        if version == DEFAULT_VERSION {
            let oldest = components::releases().last().unwrap_or_default();
            let outcome = match older_kubelet(&lab, &set, &oldest, &program, &mut &progress) {
                Ok(()) => {
                    older = format!(
                        "\nA worker node with kubelet {oldest} joined a control plane of {version}, and ran Pods.\n"
                    );
                    Outcome::Passed
                }
                Err(error) => Outcome::Failed(error.to_string()),
            };
            ran.add(format!("end-to-end:ours/kubelet-of-{oldest}"), outcome);
        }
        let body = render(&compared, &ran) + &older;
        report.add(&version, &body)?;
        clean &= compared.failed() + ran.failed() == 0;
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

fn render(compared: &Report, ran: &Report) -> String {
    let mut text = format!(
        "| | passed | failed |\n|---|---|---|\n| comparisons with kubeadm | {} | {} |\n| scenarios on machines | {} | {} |\n",
        compared.passed(),
        compared.failed(),
        ran.passed(),
        ran.failed()
    );
    for name in compared.failures().chain(ran.failures()) {
        let _ = write!(text, "\nFailed: `{name}`\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_names_what_failed() {
        let (mut compared, ran) = (Report::default(), Report::default());
        compared.add("a", Outcome::Passed);
        compared.add("b", Outcome::Failed("why".into()));
        let text = render(&compared, &ran);
        assert!(text.contains("| comparisons with kubeadm | 1 | 1 |\n"), "{text}");
        assert!(text.ends_with("| 0 | 0 |\n\nFailed: `b`\n"), "{text}");
    }
}
