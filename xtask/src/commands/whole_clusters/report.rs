//! The figures of the benchmark, and their tables. Has no side effects.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::time::Duration;

use super::rows::Row;
use crate::commands::bench::pairs::Arm;
use crate::commands::bench::statistics::{Ratio, Summary};
use crate::commands::writer::Writes;
use crate::documents::results::MISSED;

/// The multiple of its floor that a row may take.
const FLOOR_TARGET: f64 = 1.3;
/// The multiple of a changed flag's time that turning on encryption may take.
const ENCRYPTION_TARGET: f64 = 1.5;
/// The longest silence that a run of Kubewright may have, in seconds.
const SILENCE_TARGET: f64 = 10.0;

/// The figures of one run of a row.
#[derive(Debug)]
pub struct Measurement {
    /// The time until the command had ended and all nodes were Ready.
    pub time: Duration,
    /// The longest time in which the command printed nothing.
    pub silence: Duration,
    /// What the client saw, if the row has one.
    pub writes: Option<Writes>,
}

impl fmt::Display for Measurement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} s; silent for {:.1} s", self.time.as_secs_f64(), self.silence.as_secs_f64())?;
        let Some(Writes { outage, failed, .. }) = &self.writes else { return Ok(()) };
        write!(f, "; {:.1} s without a write; {failed} failed requests", outage.as_secs_f64())
    }
}

/// Everything that the campaign has measured.
#[derive(Debug, Default)]
pub struct Report {
    /// The name of the row, the tool and the figures of each run, in the order of the runs.
    pub runs: Vec<(String, Arm, Measurement)>,
    /// The time of each part of the floors, in seconds.
    pub parts: BTreeMap<String, f64>,
}

impl Report {
    /// The floor of a row in seconds, if it has one.
    pub fn floor(&self, row: &Row) -> Option<f64> {
        let times = row.floor.iter().map(|(part, count)| Some(self.parts.get(part)? * f64::from(*count)));
        times.sum::<Option<f64>>().filter(|_| !row.floor.is_empty())
    }

    /// Renders the tables in Markdown.
    pub fn render(&self, rows: &[Row]) -> String {
        let mut text =
            "| | kubeadm | floor | Kubewright | ratio | target |\n|---|---|---|---|---|---|\n".to_owned();
        for row in rows {
            text.push_str(&self.render_times(row));
        }
        if let [Some(encryption), Some(flag)] =
            ["encryption", "flag"].map(|row| median(&self.times(row, Arm::Ours)))
        {
            let ratio = against(encryption / flag, ENCRYPTION_TARGET);
            let _ =
                writeln!(text, "| encryption, beside a changed flag | | | | {ratio} | {ENCRYPTION_TARGET} |");
        }
        text.push_str(
            "\nNo acknowledged write was lost. These are the worst figures of all runs:\n\n\
             | | longest silence | longest time without a write | failed requests |\n|---|---|---|---|\n",
        );
        for row in rows {
            text.extend(
                [Arm::Reference, Arm::Ours].into_iter().filter_map(|arm| self.render_worst(row, arm)),
            );
        }
        if !self.parts.is_empty() {
            let parts = Vec::from_iter(self.parts.iter().map(|(part, time)| format!("`{part}` {time:.2} s")));
            let _ = writeln!(text, "\nThe parts of the floors: {}.", parts.join(", "));
        }
        text
    }

    fn render_times(&self, row: &Row) -> String {
        let [reference, ours] = [Arm::Reference, Arm::Ours].map(|arm| self.times(&row.name, arm));
        let floor = self.floor(row);
        let (ratio, target) = match &row.kubeadm {
            Some(baseline) => {
                let pairs = Vec::from_iter(reference.iter().copied().zip(ours.iter().copied()));
                (Ratio::of(&pairs).map(|ratio| ratio.median), baseline.target)
            }
            None => (median(&ours).zip(floor).map(|(time, floor)| time / floor), FLOOR_TARGET),
        };
        let times = [median(&reference), floor, median(&ours)].map(seconds).join(" | ");
        let ratio = ratio.map(|ratio| against(ratio, target)).unwrap_or_default();
        format!("| {} | {times} | {ratio} | {target} |\n", row.about)
    }

    fn render_worst(&self, row: &Row, arm: Arm) -> Option<String> {
        let runs = || self.runs_of(&row.name, arm);
        let writes = || runs().filter_map(|run| run.writes.as_ref());
        let silence = runs().map(|run| run.silence).max()?.as_secs_f64();
        let outage = seconds(writes().map(|writes| writes.outage).max().map(|outage| outage.as_secs_f64()));
        let failed =
            writes().map(|writes| writes.failed).max().map(|count| count.to_string()).unwrap_or_default();
        let (tool, mark) = match arm {
            Arm::Reference => (", with kubeadm", String::new()),
            Arm::Ours => ("", mark(silence, SILENCE_TARGET)),
        };
        Some(format!("| {}{tool} | {silence:.1} s{mark} | {outage} | {failed} |\n", row.about))
    }

    fn runs_of(&self, row: &str, arm: Arm) -> impl Iterator<Item = &Measurement> {
        self.runs.iter().filter(move |(name, tool, _)| name == row && *tool == arm).map(|(_, _, run)| run)
    }

    fn times(&self, row: &str, arm: Arm) -> Vec<f64> {
        self.runs_of(row, arm).map(|run| run.time.as_secs_f64()).collect()
    }
}

fn median(values: &[f64]) -> Option<f64> {
    Summary::of(values).map(|summary| summary.median)
}

fn seconds(time: Option<f64>) -> String {
    time.map(|time| format!("{time:.1} s")).unwrap_or_default()
}

fn against(ratio: f64, target: f64) -> String {
    format!("{ratio:.2}{}", mark(ratio, target))
}

/// What follows a figure in a table: nothing, unless the figure is above its target.
fn mark(figure: f64, target: f64) -> String {
    if figure > target { format!(" {MISSED}") } else { String::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::whole_clusters::rows;

    #[test]
    fn a_row_is_compared_with_kubeadm_or_with_its_floor() {
        let run = |row: &str, arm, seconds| {
            let time = Duration::from_secs(seconds);
            (row.to_owned(), arm, Measurement { time, silence: time / 2, writes: None })
        };
        let report = Report {
            runs: vec![
                run("create", Arm::Reference, 40),
                run("create", Arm::Ours, 10),
                run("flag", Arm::Ours, 32),
            ],
            parts: [("login".to_owned(), 1.0), ("api_server".to_owned(), 5.0)].into(),
        };
        let text = report.render(&rows::load().unwrap());
        for line in [
            "| create, on prepared hosts | 40.0 s |  | 10.0 s | 0.25 | 0.35 |",
            "| change a flag of the API server |  | 16.0 s | 32.0 s | 2.00 **missed** | 1.3 |",
            "| create, on prepared hosts, with kubeadm | 20.0 s |  |  |",
            "| change a flag of the API server | 16.0 s **missed** |  |  |",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}
