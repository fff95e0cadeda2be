//! One more real `join`, and the commands that read the whole cluster, beside more and more simulated nodes.

use std::thread;
use std::time::Duration;

use dev::cluster::KUBEWRIGHT;
use dev::cluster::kubeadm_config::PATH;

use super::stand::{HEARTBEAT, Measured, STEP_TIMEOUT, Stand, measure, median};
use crate::commands::test::expect;
use crate::error::Error;

/// Each figure is the median of this many runs.
const RUNS: usize = 5;
/// The controllers still work on new nodes for about this long after their Pods run.
const BACKLOG_PER_NODE: Duration = Duration::from_millis(20);
const READERS: [&[&str]; 4] = [
    &["status"],
    &["doctor"],
    &["capacity"],
    &["upgrade", "plan", "VERSION", "--ignore-preflight-errors=SystemVerification"],
];
const HOLD: &str = "exec systemd-run --unit simulator --collect --property TimeoutStopSec=600 --property LimitNOFILE=65536 \
                    \"$1\" dev nodes \"$2\" --kubeconfig /root/.kube/config --hold 30m \"$3\" --yes";

pub fn run(stand: &mut Stand<'_>, sizes: [u32; 3]) -> Result<(), Error> {
    let mut first_requests = None;
    for size in sizes {
        stand.simulator.exec(&["sh", "-c", HOLD, "sh", KUBEWRIGHT, &size.to_string(), HEARTBEAT])?;
        // Of thousands of joins at once, a few run into the timeout of `join`.
        stand.wait_for_proxies(size - size / 100..=size + 1)?;
        thread::sleep(BACKLOG_PER_NODE * size);
        read(stand, size)?;
        let (seconds, mebibytes, requests) = join(stand)?;
        let is_independent_of_size = requests == *first_requests.get_or_insert(requests);
        let seen = format!("{seconds:.2} s, {mebibytes:.1} MiB, {requests} requests");
        stand.tell(&format!("`join` beside {size} nodes"), &seen, is_independent_of_size);
        stand.simulator.command(&["systemctl", "stop", "simulator"]).timeout(STEP_TIMEOUT).succeed()?;
        stand.wait_for_proxies(1..=1)?;
    }
    Ok(())
}

/// Returns the seconds, the peak memory and the number of requests of a real join.
fn join(stand: &Stand<'_>) -> Result<(f64, f64, f64), Error> {
    let cluster = &stand.cluster;
    let (machine, ticket) = (cluster.machine("w2")?, cluster.join_ticket(false)?);
    let mut runs = [Vec::new(), Vec::new(), Vec::new()];
    // The first run waits for the token's signature, and is not counted.
    for run in 0..=RUNS {
        cluster.write_join_config(&machine, cluster.discovery_by(&ticket)?, None)?;
        let [earlier, before] = [stand.requests_of_joins()?, stand.requests_of_joins()?];
        let Measured { seconds, mebibytes, status, output } = measure(&machine, &["join", "--config", PATH])?;
        expect("`join` succeeds", status == 0, &output)?;
        let requests = stand.requests_of_joins()?.saturating_sub(before + before.saturating_sub(earlier));
        if run > 0 {
            runs.iter_mut().zip([seconds, mebibytes, requests as f64]).for_each(|(all, one)| all.push(one));
        }
        machine.command(&[KUBEWRIGHT, "reset", "--force"]).timeout(STEP_TIMEOUT).succeed()?;
        cluster.kubectl(&["delete", "node", machine.name(), "--ignore-not-found"])?;
    }
    Ok(runs.map(median).into())
}

fn read(stand: &mut Stand<'_>, size: u32) -> Result<(), Error> {
    let (first, version) = (stand.cluster.first()?.clone(), stand.cluster.version().to_owned());
    for command in READERS {
        let command: Vec<&str> =
            command.iter().map(|word| if *word == "VERSION" { &version } else { *word }).collect();
        let runs = (0..RUNS).map(|_| measure(&first, &command)).collect::<Result<Vec<_>, _>>()?;
        let seconds = median(runs.iter().map(|run| run.seconds).collect());
        let mebibytes = median(runs.iter().map(|run| run.mebibytes).collect());
        let failure = runs.iter().find(|run| run.status != 0 || run.output.contains("not checked: parts"));
        let lines = runs.iter().map(|run| run.output.lines().count()).max().unwrap_or_default();
        let complaint = failure.map_or(String::new(), |run| format!("; {}", run.output.replace('\n', " / ")));
        let seen = format!("{seconds:.2} s, {mebibytes:.1} MiB, {lines} lines{complaint}");
        stand.tell(
            &format!("`{}` with {size} nodes", command[..command.len().min(2)].join(" ")),
            &seen,
            failure.is_none(),
        );
    }
    Ok(())
}
