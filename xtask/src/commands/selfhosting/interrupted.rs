//! Tests a self-hosted control plane with power cuts, and with runs that are killed.

use std::thread::sleep;
use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterError};
use dev::machine::{ExecError, Machine};

use super::super::test::expect;
use super::{MANIFESTS, PIVOT, STEP_TIMEOUT, UNPIVOT, expect_pivoted, pivot};
use crate::error::Error;
use crate::fixture::eventually;
use crate::story::Story;

/// The longest allowed downtime of the API server after a power cut.
const BOOT_LIMIT: Duration = Duration::from_secs(60);
/// Waits until the service that runs after a boot has finished.
const AT_REST: &str = "while systemctl is-active --quiet kubewright-selfhosting; do sleep 0.5; done";
/// Kills a command as soon as it has printed a line with these words.
const UNTIL: &str = r#"
words=$1; shift
"$@" >/root/killed.log 2>&1 &
until grep -q "$words" /root/killed.log; do kill -0 $! || exit 1; sleep 0.05; done
kill -9 $!
"#;
/// What a run prints at each of its steps.
const STEPS: [&str; 6] = [
    "Restarting the static Pods",
    "kube-apiserver: starting",
    "kube-apiserver: moved",
    "kube-scheduler: starting",
    "kube-scheduler: moved",
    "kube-controller-manager: starting",
];

/// Cuts the power at pseudo-random moments, also while the node is being pivoted again after the previous cut.
pub fn by_power_cuts(
    cluster: &Cluster<'_>,
    node: &Machine,
    cuts: usize,
    story: &mut Story<'_>,
) -> Result<(), Error> {
    pivot(node)?;
    let mut slowest = Duration::ZERO;
    for cut in 0..cuts {
        sleep(Duration::from_millis(cut as u64 * 7919 % 60_000));
        node.kill().map_err(ExecError::from)?;
        let begin = Instant::now();
        cluster.claim().start(node).map_err(ClusterError::from)?;
        let ready = ["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "get", "--raw", "/readyz"];
        eventually(STEP_TIMEOUT, || Ok(node.command(&ready).timeout(Duration::from_secs(5)).succeed()?))?;
        slowest = slowest.max(begin.elapsed());
    }
    story.tell(
        &format!("{cuts} power cuts: the API server is back, without a person"),
        &format!("after at most {:.0} s", slowest.as_secs_f64()),
    );
    expect("the API server is back in time", slowest < BOOT_LIMIT, &format!("{slowest:?}"))?;
    eventually(STEP_TIMEOUT, || expect_pivoted(node))?;
    node.command(&["sh", "-c", AT_REST]).timeout(STEP_TIMEOUT).succeed()?;
    Ok(())
}

/// Kills `pivot` at each step, and checks that it can be resumed or undone.
pub fn by_kills(node: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    node.command(&UNPIVOT).timeout(STEP_TIMEOUT).succeed()?;
    let before = node.command(&MANIFESTS).succeed()?.text();
    for (number, step) in STEPS.into_iter().enumerate() {
        let command = [&["bash", "-c", UNTIL, "until", step], &PIVOT[..]].concat();
        node.command(&command).timeout(STEP_TIMEOUT).succeed()?;
        if number % 2 == 0 {
            pivot(node)?;
            expect_pivoted(node)?;
        }
        node.command(&UNPIVOT).timeout(STEP_TIMEOUT).succeed()?;
        let after = node.command(&MANIFESTS).succeed()?.text();
        expect("a killed run can be taken back", before == after, &after)?;
    }
    story.tell(
        &format!("`pivot` killed at {} steps", STEPS.len()),
        "goes on, or goes back to the same manifests",
    );
    Ok(())
}
