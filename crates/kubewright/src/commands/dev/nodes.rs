//! `dev nodes`: simulated nodes join a cluster, and leave it again.

use std::time::Duration;

use host::Code;
use kubeadm::token::find_kubeconfig;
use serde_json::{Value, json};
use simulated_nodes::{JoinSequence, Simulation, SimulationReport, SimulationRequest};

use crate::cli::names;
use crate::commands::{Command, Failure, wait};

/// The errors of at most this many nodes are shown.
const ERRORS_SHOWN: usize = 3;
/// The shortest interval of `--heartbeat`.
const SHORTEST_HEARTBEAT: Duration = Duration::from_secs(1);

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let request = request(command)?;
    wait(async {
        let failed = |e| Failure::of(&e);
        let simulation = Simulation::prepare(command.context, &request).await.map_err(failed)?;
        if request.nodes == 0 {
            let removed = simulation.remove_nodes().await.map_err(failed)?;
            let report = json!({ "result": "done", "changed": removed > 0, "removed": removed });
            command.report(&format!("{removed} simulated nodes were removed.\n"), report);
            return Ok(());
        }
        let question = format!(
            "{} simulated nodes will join the cluster at {} at once, and leave again. DaemonSets will create Pods for them. \
             This is a heavy load, under which real nodes and clients may get no response. Continue?",
            request.nodes,
            simulation.endpoint()
        );
        command.confirm(Code("dev.not-confirmed"), &question)?;
        simulation.remove_nodes().await.map_err(failed)?;
        let outcome = simulation.run().await;
        command
            .context
            .say("[nodes] Removing the simulated nodes; if this is interrupted: kubewright dev nodes 0");
        let removed = simulation.remove_nodes().await;
        let report = outcome.map_err(failed)?;
        conclude(command, &request, &report, removed.map_err(failed))
    })?
}

fn conclude(
    command: &Command<'_>,
    request: &SimulationRequest,
    report: &SimulationReport,
    removed: Result<usize, Failure>,
) -> Result<(), Failure> {
    let missing = request.nodes as usize - report.joined.len();
    let failure = removed.err().or_else(|| {
        let help =
            format!("see what a cluster of this size needs: kubewright capacity --nodes {}", request.nodes);
        let message = format!("{missing} of {} simulated nodes did not join", request.nodes);
        (missing > 0).then(|| Failure::plain(Code("dev.nodes-failed"), message, Some(help)))
    });
    let mut fields = document(report);
    match failure {
        Some(failure) => Err(command.report_failed(&text(report), fields, failure)),
        None => {
            fields["result"] = "done".into();
            command.report(&text(report), fields);
            Ok(())
        }
    }
}

fn request(command: &Command<'_>) -> Result<SimulationRequest, Failure> {
    let flags = &command.invocation.flags;
    let invalid = |message: &str| {
        Failure::invalid(Code("dev.usage"), message, Some("see: kubewright dev nodes --help".into()))
    };
    let nodes = command.invocation.positionals.first().and_then(|count| count.parse().ok());
    let heartbeat = flags.duration(names::HEARTBEAT).or_zero();
    if heartbeat < SHORTEST_HEARTBEAT {
        return Err(invalid("--heartbeat must be at least 1s"));
    }
    Ok(SimulationRequest {
        kubeconfig: match flags.string(names::KUBECONFIG) {
            "" => find_kubeconfig(command.context.host, command.context.environment),
            path => path.into(),
        },
        nodes: nodes.ok_or_else(|| invalid("give the number of nodes, such as 100"))?,
        sequence: if flags.string(names::SEQUENCE) == "kubeadm" {
            JoinSequence::Kubeadm
        } else {
            JoinSequence::Kubewright
        },
        hold: flags.duration(names::HOLD).or_zero(),
        heartbeat,
    })
}

/// The seconds after which half of the nodes, and all of them, had joined.
fn times(report: &SimulationReport) -> Option<(f64, f64)> {
    Some((report.joined.get(report.joined.len() / 2)?.as_secs_f64(), report.joined.last()?.as_secs_f64()))
}

fn text(report: &SimulationReport) -> String {
    let joined = report.joined.len();
    let mut text = match times(report) {
        Some((half, all)) => {
            format!(
                "joined  {joined} in {all:.1} s: {:.1} a second, half of them after {half:.1} s\n",
                joined as f64 / all
            )
        }
        None => "joined  0\n".to_owned(),
    };
    text.push_str(&format!("failed  {}\n", report.failed.len()));
    text.extend(report.failed.iter().take(ERRORS_SHOWN).map(|(node, error)| format!("  {node}: {error}\n")));
    text
}

fn document(report: &SimulationReport) -> Value {
    let failed: Vec<Value> =
        report.failed.iter().map(|(node, error)| json!({ "node": node, "error": error })).collect();
    let (half, all) = times(report).unzip();
    json!({ "joined": report.joined.len(), "seconds": all, "medianSeconds": half, "failed": failed })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_has_the_rate_and_the_first_errors() {
        let failed = (1..=5).map(|number| (format!("n{number}"), "timeout".to_owned())).collect();
        let report = SimulationReport { joined: [1, 2, 6].map(Duration::from_secs).into(), failed };
        let expected = "joined  3 in 6.0 s: 0.5 a second, half of them after 2.0 s\nfailed  5\n  n1: timeout\n  n2: timeout\n  n3: timeout\n";
        assert_eq!(text(&report), expected);
        assert_eq!(text(&SimulationReport::default()), "joined  0\nfailed  0\n");
    }
}
