//! `cargo xtask campaign selfhosting`: pivots control planes of one and three nodes to DaemonSets and back while a client
//! reads. It also cuts the power and kills runs.

mod interrupted;
mod reader;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterSpec, ControlPlaneJoins, KUBEWRIGHT, Kubeadm, Role};
use dev::machine::Machine;

use super::proxied;
use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::story::Story;
use reader::{Answer, Reader, failures};

const CUTS: Flag = Flag { name: "--cuts", value: Some("N"), help: "how often the power fails (default: 10)" };
const ONLY: Flag =
    Flag { name: "--only", value: Some("N"), help: "only the cluster with 1 or 3 control-plane nodes" };
pub const FLAGS: &[Flag] = &[VERSION, BUILD, WRITE, CUTS, ONLY];

const CLUSTER: &str = "selfhosting";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const PIVOT: [&str; 5] = [KUBEWRIGHT, "alpha", "selfhosting", "pivot", "--force"];
const UNPIVOT: [&str; 4] = [KUBEWRIGHT, "alpha", "selfhosting", "unpivot"];
const MANIFESTS: [&str; 3] = ["sh", "-c", "sha256sum /etc/kubernetes/manifests/*"];

/// Runs a command, and prefixes each line of its output with the time.
const WITH_TIMES: &str =
    r#"set -o pipefail; "$@" | while read -r line; do echo "$(date +%s%3N) $line"; done"#;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let cuts = arguments.number(CUTS.name, 10)?;
    let mut story = Story::begin(&progress);
    let spec = ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()));
    let only = arguments.number(ONLY.name, 0_usize)?;
    if only != 3 {
        let cluster = prepared_machines(&lab, &set, &spec)?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut |_: &str| {})?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        let node = cluster.first()?;
        node.copy_in(&program, KUBEWRIGHT, 0o755)?;
        wait_in_vain(node, &mut story)?;
        alone(&cluster, node, &mut story)?;
        interrupted::by_power_cuts(&cluster, node, cuts, &mut story)?;
        interrupted::by_kills(node, &mut story)?;
    }
    if only != 1 {
        let spec = ClusterSpec { control_planes: 3, ..spec };
        let cluster = prepared_machines(&lab, &set, &spec)?;
        three(&cluster, &program, &mut story)?;
    }
    let body = format!(
        "The control plane of {} moves into DaemonSets and back. A client reads 20 times a second all the while, each time over a new \
         connection.\n\n| what happens | result |\n|---|---|\n{}",
        set.version,
        story.rows()
    );
    publish(&arguments, "selfhosting", "Self-hosted control planes", &body)?;
    Ok(ExitCode::SUCCESS)
}

/// The time at which a run printed a line with these words.
fn moment(printed: &str, words: &str) -> Result<u64, Error> {
    let line = printed.lines().find(|line| line.contains(words));
    let moment = line.and_then(|line| line.split(' ').next()?.parse().ok());
    moment.ok_or_else(|| Error::Scenario { fact: format!("the run prints {words:?}"), found: printed.into() })
}

fn pivot(machine: &Machine) -> Result<String, Error> {
    let command = [&["bash", "-c", WITH_TIMES, "pivot"], &PIVOT[..]].concat();
    Ok(machine.command(&command).timeout(STEP_TIMEOUT).succeed()?.text())
}

/// Makes sure that only etcd is a static Pod.
fn expect_pivoted(machine: &Machine) -> Result<(), Error> {
    let manifests = machine.command(&["ls", "/etc/kubernetes/manifests"]).succeed()?.text();
    expect("only etcd is a static Pod", manifests.trim() == "etcd.yaml", &manifests)
}

/// `BREAK` breaks the scheduler's static Pod, and `MEND` repairs it.
const BREAK: &str = "sed -i 's/^    - kube-scheduler$/&\\n    - --no-such-flag/' /etc/kubernetes/manifests/kube-scheduler.yaml";
const MEND: &str = "sed -i '/--no-such-flag/d' /etc/kubernetes/manifests/kube-scheduler.yaml";

/// Checks that `pivot` waits for a component that is down, and then fails without a change.
fn wait_in_vain(node: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    node.command(&["sh", "-c", BREAK]).succeed()?;
    // The kubelet stops the working Pod before it starts the broken one.
    node.command(&["sh", "-c", "while pgrep -x kube-scheduler; do sleep 0.5; done"])
        .timeout(STEP_TIMEOUT)
        .succeed()?;
    let before = node.command(&MANIFESTS).succeed()?.text();
    let refused = node.command(&[&PIVOT[..], &["--timeout", "20s"]].concat()).timeout(STEP_TIMEOUT).run()?;
    let said = refused.both();
    expect("pivot names the scheduler", !refused.success() && said.contains("kube-scheduler"), &said)?;
    let after = node.command(&MANIFESTS).succeed()?.text();
    expect("the manifests are what they were", before == after, &after)?;
    node.command(&["sh", "-c", MEND]).succeed()?;
    let healthy = "until curl -sk --fail https://127.0.0.1:10259/livez; do sleep 0.5; done";
    node.command(&["sh", "-c", healthy]).timeout(STEP_TIMEOUT).succeed()?;
    story.tell("`pivot` while the scheduler does not start", "waits for it, and changes nothing");
    Ok(())
}

/// Pivots a single control-plane node and back.
fn alone(cluster: &Cluster<'_>, node: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    let worker = cluster.machines_of(Role::Worker).next().unwrap_or(node);
    let before = node.command(&MANIFESTS).succeed()?.text();
    let reader = Reader::begin(worker, node, "")?;
    let begin = Instant::now();
    let printed = pivot(node)?;
    let took = begin.elapsed().as_secs_f64();
    let shared = moment(&printed, "kube-apiserver: starting")?;
    let answers = reader.end()?;
    let (_, restart) = failures(&answers, 0, shared);
    let (failed, _) = failures(&answers, shared, u64::MAX);
    let after: Vec<&Answer> = answers.iter().filter(|(begin, ..)| *begin >= shared).collect();
    let repeated: usize = after.iter().map(|(_, _, repeated)| repeated).sum();
    story.tell("one control-plane node: `pivot`", &format!("{took:.0} s"));
    story.tell("the planned restart, during which requests fail", &format!("{restart:.1} s"));
    let text = format!("{failed} of {} failed; {repeated} were told to try again, and did so", after.len());
    story.tell("requests after it", &text);
    let unanswered: Vec<_> = after.iter().filter(|(_, status, _)| *status != 200).collect();
    expect("no request fails after the restart", failed == 0, &format!("{unanswered:?}"))?;
    expect_pivoted(node)?;

    for command in [&["upgrade", "apply", upstream::NEWEST, "--yes"][..], &["certs", "renew", "all"]] {
        let refused = node.command(&[&[KUBEWRIGHT], command].concat()).run()?;
        let text = refused.both();
        expect("upgrades and renewals are refused", text.contains("[selfhosting.in-force]"), &text)?;
    }

    let reader = Reader::begin(worker, node, "")?;
    let begin = Instant::now();
    node.command(&UNPIVOT).timeout(STEP_TIMEOUT).succeed()?;
    let took = begin.elapsed().as_secs_f64();
    let (_, restart) = failures(&reader.end()?, 0, u64::MAX);
    let after = node.command(&MANIFESTS).succeed()?.text();
    expect("the manifests are what they were", before == after, &after)?;
    story.tell(
        "`unpivot`",
        &format!("{took:.0} s, during which requests fail for {restart:.1} s; the manifests are the same"),
    );
    Ok(())
}

/// Three control-plane nodes behind a proxy on every machine, pivoted one after the other.
fn three(cluster: &Cluster<'_>, program: &std::path::Path, story: &mut Story<'_>) -> Result<(), Error> {
    let endpoint = proxied::bootstrap(cluster, program)?;
    let worker = cluster.machines_of(Role::Worker).next().map_or_else(|| cluster.first(), Ok)?;
    let nodes: Vec<&Machine> = cluster.machines_of(Role::ControlPlane).collect();
    let reader = Reader::begin(worker, cluster.first()?, &format!("https://{endpoint}"))?;
    let begin = Instant::now();
    for node in &nodes {
        pivot(node)?;
        expect_pivoted(node)?;
    }
    let pivoted = begin.elapsed().as_secs_f64();
    for node in &nodes {
        node.command(&UNPIVOT).timeout(STEP_TIMEOUT).succeed()?;
    }
    let answers = reader.end()?;
    let (failed, _) = failures(&answers, 0, u64::MAX);
    let sets =
        cluster.kubectl(&["--namespace", "kube-system", "get", "daemonsets", "--output", "name"])?.text();
    expect("no DaemonSet is left", !sets.contains("self-hosted"), &sets)?;
    story.tell("three control-plane nodes: `pivot` on each", &format!("{pivoted:.0} s"));
    let text = format!("{failed} of {} requests failed", answers.len());
    story.tell("the same and `unpivot` on each, read through the proxy", &text);
    Ok(())
}
