//! Many nodes join at once, with Kubewright's requests and with kubeadm's in turn.

use dev::cluster::KUBEWRIGHT;
use serde_json::Value;

use super::stand::{HEARTBEAT, RowChecks, STEP_TIMEOUT, Stand, median};
use crate::error::Error;

/// Settings of the control plane, and the seconds in which all nodes must have joined with them.
pub struct Settings {
    name: &'static str,
    seconds: f64,
}

pub const DEFAULTS: Settings = Settings { name: "default settings", seconds: 120.0 };
pub const TUNED: Settings = Settings { name: "proposed settings", seconds: 60.0 };
const SEQUENCES: [&str; 2] = ["kubewright", "kubeadm"];
/// Where the controller manager's rate limit decides, both take equally long, and rounds differ by this much.
const NOISE: f64 = 1.02;

pub fn compare(stand: &mut Stand<'_>, settings: &Settings, nodes: u32, rounds: u32) -> Result<(), Error> {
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
            let checks = RowChecks {
                has_worked: seconds.is_finite()
                    && (turn == 1 || (report["joined"] == nodes && error.is_none())),
                meets_targets: turn == 1 || seconds <= settings.seconds,
            };
            stand.tell(&format!("{}, round {}, {sequence}", settings.name, round + 1), &seen, checks);
            times[turn].push(seconds);
            stand.wait_for_proxies(1..=1)?;
        }
    }
    let ratio = median(times[0].iter().zip(&times[1]).map(|(ours, theirs)| ours / theirs).collect());
    let [ours, theirs] = times.map(median);
    let seen = format!("{ours:.1} s against {theirs:.1} s; ratio {ratio:.3}");
    let checks = RowChecks { has_worked: true, meets_targets: ratio <= NOISE };
    stand.tell(&format!("{}, medians", settings.name), &seen, checks);
    Ok(())
}
