//! Runs upstream's node tests of cgroups, limits, probes and termination on a node of Kubewright, and again after kubeadm has
//! joined the same machine.

use std::time::Duration;

use dev::machine::Machine;
use lab::vm::Pace;

use super::luggage::Item;
use super::stage::Stage;
use super::worker;
use crate::commands::conformance::{Report, compare};
use crate::commands::test::expect;
use crate::error::Error;

/// Parts of the names of the tests.
const TESTS: &[&str] = &[
    "should provide container's cpu limit",
    "should provide container's memory limit",
    "should provide node allocatable .memory. as default memory limit",
    "should provide container's limits.cpu/memory and requests.cpu/memory as env vars",
    "should provide default limits.cpu/memory from node allocatable",
    "should be restarted with a exec .cat /tmp/health. liveness probe",
    "should be restarted with a /healthz http liveness probe",
    "should be restarted with a GRPC liveness probe",
    "with readiness probe should not be ready before initial delay and never restart",
    "with readiness probe that fails should never be ready and never restart",
    "should report termination message",
    "should run with the expected status",
    "should execute prestop exec hook properly",
    "should have an terminated reason",
];
const RUN_TIMEOUT: Duration = Duration::from_secs(3600);
const RESULTS: &str = "/root/results";
/// Resets the node. A join command follows, which then names the original kubeadm.
const REJOIN: &str = "kubewright reset --force && /luggage/";

pub fn same_as_with_kubeadm(stage: &Stage<'_>) -> Result<(), Error> {
    let hardware = stage.hardware(&[Item::Tests, Item::Reference], Pace::Host)?;
    let trial = worker::join(stage, stage.luggage.program.to_owned(), &hardware, Vec::new())?;
    let Some(node) = trial.machines.last() else { return Err(Error::MissingMachine) };
    stage.unpack(node)?;
    let ours = test(stage, node)?;
    trial.ask_first(&format!("kubectl delete node {}", node.name()))?;
    let join = trial.ask_first("kubeadm token create --print-join-command")?;
    stage.step(node, "kubeadm joins the machine", &format!("{REJOIN}{join}"))?;
    let reports = [("Kubewright", ours), ("kubeadm", test(stage, node)?)];
    let (table, is_same) = compare(&reports);
    println!("{table}");
    expect("tests pass", reports.iter().all(|(_, report)| report.has_passes()), "none did")?;
    expect("the same tests pass on both nodes", is_same, "see the table")?;
    trial.end()
}

fn test(stage: &Stage<'_>, node: &Machine) -> Result<Report, Error> {
    let run = "kubewright conformance node --bundle /luggage/tests.bundle --mode full --results";
    let focus = TESTS.join("|");
    let command: Vec<&str> = run.split(' ').chain([RESULTS, "--focus", &focus]).collect();
    // Ignore the exit status: failed tests are part of the comparison.
    let output = node.command(&command).timeout(RUN_TIMEOUT).run()?;
    stage.progress.tell(&output.both());
    let take = format!("cat {RESULTS}/report.json && mv {RESULTS} $(mktemp --directory)");
    Report::parse(stage.step(node, "the report", &take)?.as_bytes())
}
