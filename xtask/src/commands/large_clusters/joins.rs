//! Many nodes join at once, with Kubewright's requests and with kubeadm's in turn.

use dev::cluster::KUBEWRIGHT;
use serde_json::Value;

use super::stand::{HEARTBEAT, STEP_TIMEOUT, Stand, median};
use crate::documents::results::MISSED;
use crate::error::Error;

const SEQUENCES: [&str; 2] = ["kubewright", "kubeadm"];
/// The most that Kubewright may take, as a multiple of kubeadm's sequence, whose simulation leaves out more.
const TARGET_RATIO: f64 = 1.2;

/// Adds a row for each round, and one for the ratio. `settings` names the present settings of the control plane.
pub fn compare(stand: &mut Stand<'_>, settings: &str, nodes: u32, rounds: u32) -> Result<(), Error> {
    let mut times = [Vec::new(), Vec::new()];
    for round in 0..rounds {
        for turn in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
            let (sequence, count) = (SEQUENCES[turn], nodes.to_string());
            let command = [
                KUBEWRIGHT,
                "dev",
                "nodes",
                &count,
                "--sequence",
                sequence,
                HEARTBEAT,
                "--yes",
                "--output=json",
            ];
            let output = stand.simulator.command(&command).timeout(STEP_TIMEOUT).run()?.text();
            let last: Value = output.lines().last().and_then(|line| line.parse().ok()).unwrap_or_default();
            let report = &last["report"];
            let seconds = report["seconds"].as_f64().unwrap_or(f64::INFINITY);
            let error = [&report["failed"][0], &report["error"]].into_iter().find(|error| !error.is_null());
            let seen = format!(
                "{} joined in {seconds:.1} s{}",
                report["joined"],
                error.map_or(String::new(), |e| format!("; {e}"))
            );
            // A round of kubeadm that has no time would make any ratio look good.
            let has_worked =
                seconds.is_finite() && (turn == 1 || (report["joined"] == nodes && error.is_none()));
            stand.tell(&format!("{settings}, round {}, {sequence}", round + 1), &seen, has_worked);
            times[turn].push(seconds);
            stand.wait_for_proxies(1..=1)?;
        }
    }
    stand.story.tell(&format!("{settings}, medians"), &render_ratio(times));
    Ok(())
}

/// The medians of both sides, and the median of the rounds' ratios beside its target.
fn render_ratio(times: [Vec<f64>; 2]) -> String {
    let ratio = median(times[0].iter().zip(&times[1]).map(|(ours, theirs)| ours / theirs).collect());
    let [ours, theirs] = times.map(median);
    let verdict = if ratio <= TARGET_RATIO { "met" } else { MISSED };
    format!("{ours:.1} s against {theirs:.1} s; ratio {ratio:.2}; target {TARGET_RATIO}, {verdict}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_ratio_is_judged() {
        let slow_host = render_ratio([vec![590.0, 900.0, 450.0], vec![500.0; 3]]);
        assert_eq!(slow_host, "590.0 s against 500.0 s; ratio 1.18; target 1.2, met");
        assert!(render_ratio([vec![12.1], vec![10.0]]).ends_with(MISSED));
        assert!(render_ratio([vec![], vec![]]).ends_with(MISSED));
    }
}
