//! `cargo xtask campaign conformance`: runs upstream's conformance tests on a cluster of Kubewright and on one of kubeadm.
//! The same tests must pass on both. `--node` tries `conformance node` instead.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use dev::cluster::{Cluster, ClusterSpec, ControlPlaneJoins, Kubeadm};
use dev::components::{Image, ensure_conformance};
use dev::machine::Machine;
use lab::cluster::TestCluster as _;
use serde::Deserialize;

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{ensure_bundle, prepared_machines};
use crate::jobs::{self, Job};

const MODE: Flag = Flag { name: "--mode", value: Some("MODE"), help: "quick or full (default: quick)" };
const FOCUS: Flag = Flag {
    name: "--focus",
    value: Some("REGEX"),
    help: "only tests whose names match, to repeat some that a busy host has disturbed",
};
const NODE: Flag = Flag {
    name: "--node",
    value: None,
    help: "try `conformance node` on a good and on broken machines instead",
};
pub const FLAGS: &[Flag] = &[VERSION, BUILD, MODE, FOCUS, NODE, WRITE];

const CLUSTER: &str = "conformance";
const PROGRAM: &str = "/root/kubewright";
const BUNDLE: &str = "/root/tests.bundle";
const RESULTS: &str = "/root/results";
const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// Allows for the longest run on two processors.
const CONFORMANCE_RUN_TIMEOUT: Duration = Duration::from_secs(12 * 3600);
/// Lists the cluster-scoped objects.
const INVENTORY: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf
for kind in $(kubectl api-resources --verbs=list,delete --namespaced=false --output=name); do
    kubectl get \"$kind\" --output=name 2>/dev/null
done | sort";

/// The parts of `report.json` that are compared.
#[derive(Deserialize)]
struct Report {
    seconds: u64,
    failed: Vec<Test>,
    skipped: Vec<Test>,
    passed: Vec<Test>,
}

impl Report {
    fn parse(json: &[u8]) -> Result<Self, Error> {
        let unreadable = |e: serde_json::Error| Error::Scenario {
            fact: "report.json is read".into(),
            found: e.to_string(),
        };
        serde_json::from_slice(json).map_err(unreadable)
    }
}

#[derive(Deserialize)]
struct Test {
    name: String,
    /// Why it failed.
    #[serde(default)]
    message: String,
    /// Why it was skipped.
    #[serde(default)]
    reason: String,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mode = arguments.text(MODE.name).unwrap_or("quick");
    if !["quick", "full"].contains(&mode) {
        return Err(Error::NoChoice { flag: MODE.name, allowed: "quick, full", value: mode.into() });
    }
    let focus: Vec<&str> = arguments.text(FOCUS.name).into_iter().flat_map(|it| [FOCUS.name, it]).collect();
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let tests = ensure_conformance(&lab.dirs().cache, &set.version, &mut &progress)?;
    let images = Image { reference: "tests".into(), archive: tests.images.archive, of_nodes: false };
    let bundle = ensure_bundle(&program, &set.version, &["--with=conformance"])?;
    if arguments.has(NODE.name) {
        let spec = ClusterSpec { workers: 0, ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Reference) };
        let cluster = prepared_machines(&lab, &set, &spec)?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut &progress)?;
        let script = ["bash", "-c", include_str!("node.sh"), "bash", PROGRAM, BUNDLE];
        let machine = equip(&cluster, &program, &bundle)?;
        print!("{}", machine.command(&script).timeout(CONFORMANCE_RUN_TIMEOUT).succeed()?.text());
        return Ok(ExitCode::SUCCESS);
    }

    let test_cluster_of = &|name: &'static str, kubeadm| {
        let spec = ClusterSpec {
            workers: 2,
            further_images: vec![images.clone()],
            ..ClusterSpec::new(format!("{CLUSTER}-{}", name.to_lowercase()).parse()?, kubeadm)
        };
        let cluster = prepared_machines(&lab, &set, &spec)?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut &progress)?;
        progress.tell(&format!("{name}: testing the cluster"));
        let chosen = [&["--mode", mode][..], &focus].concat();
        let report = test(&cluster, &program, &bundle, &chosen)?;
        progress.tell(&format!("{name}: {} passed, {} failed", report.passed.len(), report.failed.len()));
        Ok((name, report))
    };
    // The tests mostly wait, so both clusters run at once.
    let jobs = [("Kubewright", Kubeadm::Program(program.clone())), ("kubeadm", Kubeadm::Reference)]
        .map(|(name, kubeadm)| Job::new(1, move || test_cluster_of(name, kubeadm)));
    let reports = jobs::run(jobs.into()).into_iter().collect::<Result<Vec<_>, Error>>()?;

    let (body, is_same) = compare(&reports);
    publish(&arguments, "conformance", &body, is_same)
}

/// Returns the first machine, with the program and the bundle, once the system's Pods are ready.
fn equip<'a>(cluster: &'a Cluster<'_>, program: &Path, bundle: &Path) -> Result<&'a Machine, Error> {
    let machine = cluster.first()?;
    machine.copy_in(program, PROGRAM, 0o755)?;
    machine.copy_in(bundle, BUNDLE, 0o600)?;
    cluster.kubectl(&[
        "--namespace",
        "kube-system",
        "wait",
        "--for=condition=Ready",
        "pod",
        "--all",
        "--timeout=300s",
    ])?;
    Ok(machine)
}

/// Tests a cluster from its first machine, and checks that the tests leave no cluster-scoped objects behind.
fn test(cluster: &Cluster<'_>, program: &Path, bundle: &Path, chosen: &[&str]) -> Result<Report, Error> {
    let machine = equip(cluster, program, bundle)?;
    let inventory = || -> Result<BTreeSet<String>, Error> {
        let listed =
            machine.command(&["sh", "-c", INVENTORY]).timeout(CONFORMANCE_RUN_TIMEOUT).succeed()?.text();
        Ok(listed.lines().map(str::to_owned).collect())
    };
    let before = inventory()?;
    let arguments = ["--kubeconfig", ADMIN_CONF, "--bundle", BUNDLE, "--results", RESULTS];
    let command = [&[PROGRAM, "conformance", "cluster"][..], &arguments, chosen].concat();
    // Ignore the exit status: failed tests are part of the comparison.
    let output = machine.command(&command).timeout(CONFORMANCE_RUN_TIMEOUT).run()?;
    let report = machine.read_file(&format!("{RESULTS}/report.json"));
    let report =
        report.map_err(|_| Error::Scenario { fact: "tests run".into(), found: output.error_text() })?;
    let after = inventory()?;
    let left: Vec<&String> = after.difference(&before).collect();
    expect("the tests leave nothing in the cluster", left.is_empty(), &format!("{left:?}"))?;
    Report::parse(&report)
}

/// Returns the table, and whether the same tests pass on both clusters, and at least one.
fn compare(reports: &[(&str, Report)]) -> (String, bool) {
    let mut body = String::from("| cluster of | passed | failed | skipped | time |\n|---|---|---|---|---|\n");
    for (name, report) in reports {
        let Report { seconds, failed, skipped, passed } = report;
        let (minutes, seconds) = (seconds / 60, seconds % 60);
        let counts = [passed.len(), failed.len(), skipped.len()].map(|count| count.to_string()).join(" | ");
        let _ = writeln!(body, "| {name} | {counts} | {minutes} min {seconds} s |");
    }
    // The results of each test that did not pass on both clusters.
    let mut others: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (cluster, report) in reports {
        for test in &report.failed {
            let message = first_words(&test.message).replace('|', "\\|");
            others.entry(&test.name).or_default().push(format!("{cluster}: failed: {message}"));
        }
        for test in &report.skipped {
            others.entry(&test.name).or_default().push(format!("{cluster}: skipped: {}", test.reason));
        }
    }
    if !others.is_empty() {
        body.push_str("\n| test | |\n|---|---|\n");
        for (name, ends) in &others {
            let _ = writeln!(body, "| {name} | {} |", ends.join("<br>"));
        }
    }
    let names = |tests: &[Test]| tests.iter().map(|test| test.name.clone()).collect::<BTreeSet<_>>();
    let mut passed = reports.iter().map(|(_, report)| names(&report.passed));
    let first = passed.next();
    if first.as_ref().is_none_or(BTreeSet::is_empty) {
        return (body + "\n**No test has passed.**\n", false);
    }
    let is_same = passed.all(|other| Some(&other) == first.as_ref());
    body.push_str(if is_same {
        "\nThe same tests pass on both clusters.\n"
    } else {
        "\n**Not the same tests pass on both clusters.**\n"
    });
    (body, is_same)
}

/// The beginning of a message. Some tests append all fields of their Pods.
fn first_words(message: &str) -> String {
    const WIDTH: usize = 160;
    let line = message.lines().next().unwrap_or_default();
    let mut words: String = line.chars().take(WIDTH).collect();
    if words.len() < line.len() {
        words.push('…');
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(passed: &[&str], failed: &[&str]) -> Report {
        let tests = |names: &[&str]| {
            let test =
                |name: &&str| Test { name: (*name).into(), message: "a|b\nc".into(), reason: String::new() };
            names.iter().map(test).collect()
        };
        Report { seconds: 61, failed: tests(failed), skipped: Vec::new(), passed: tests(passed) }
    }

    #[test]
    fn long_messages_are_cut() {
        assert_eq!(first_words("short\nand more"), "short");
        assert_eq!(first_words(&"é".repeat(200)), "é".repeat(160) + "…");
    }

    #[test]
    fn clusters_are_the_same_if_the_same_tests_pass() {
        let (body, is_same) = compare(&[("A", report(&["x"], &["y"])), ("B", report(&["x"], &["y"]))]);
        assert!(is_same && body.contains("| A | 1 | 1 | 0 | 1 min 1 s |"), "{body}");
        assert!(body.contains("| y | A: failed: a\\|b<br>B: failed: a\\|b |"), "{body}");
        assert!(!compare(&[("A", report(&[], &["y"])), ("B", report(&[], &["y"]))]).1);
        assert!(!compare(&[("A", report(&["x", "y"], &[])), ("B", report(&["x"], &["y"]))]).1);
    }
}
