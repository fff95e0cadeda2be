//! Renders the measurements as a table. Has no side effects.

use std::collections::BTreeMap;

use super::floor;
use super::pairs::{Arm, Pair};
use super::statistics::{Ratio, Summary};
use super::target::Target::{self, Floor, NineOfTen, OfKubeadm};
use crate::documents::results::MISSED;

/// The unit in which a quantity is printed.
#[derive(Clone, Copy)]
enum Unit {
    Seconds,
    Milliseconds,
    MebibytesOfKibibytes,
    Megabytes,
}

impl Unit {
    fn show(self, value: f64) -> String {
        match self {
            Unit::Seconds => format!("{value:.2}"),
            Unit::Milliseconds => format!("{:.1}", value * 1e3),
            Unit::MebibytesOfKibibytes => format!("{:.1}", value / 1024.0),
            Unit::Megabytes => format!("{:.2}", value / 1e6),
        }
    }
}

/// A row of the table.
struct Row {
    measure: &'static str,
    quantity: &'static str,
    title: &'static str,
    unit: Unit,
    target: Option<Target>,
}

const fn row(
    measure: &'static str,
    quantity: &'static str,
    title: &'static str,
    unit: Unit,
    target: Option<Target>,
) -> Row {
    Row { measure, quantity, title, unit, target }
}

#[rustfmt::skip]
const ROWS: &[Row] = &[
    row("init", "exit", "`init`, to exit (s)", Unit::Seconds, Some(Floor)),
    row("init", "ready", "`init`, to exit and node Ready (s)", Unit::Seconds, None),
    row("init", "cpu", "`init`, processor time of the program (s)", Unit::Seconds, None),
    row("early-join", "exit", "`join` right after `init`, to exit (s)", Unit::Seconds, Some(Floor)),
    row("early-join", "ready", "`join` right after `init`, to exit and node Ready (s)", Unit::Seconds, None),
    row("join", "exit", "`join`, cluster at rest, to exit (s)", Unit::Seconds, Some(OfKubeadm(0.8))),
    row("join", "ready", "`join`, cluster at rest, to exit and node Ready (s)", Unit::Seconds, None),
    row("control-plane-join", "exit", "`join --control-plane`, to exit (s)", Unit::Seconds, Some(NineOfTen(0.45))),
    row("control-plane-join", "ready", "`join --control-plane`, to exit and node Ready (s)", Unit::Seconds, None),
    row("init", "reset", "`reset` of the only control-plane node (s)", Unit::Seconds, Some(OfKubeadm(1.0))),
    row("control-plane-join", "reset", "`reset` of a second control-plane node (s)", Unit::Seconds, Some(OfKubeadm(1.0))),
    row("join", "reset", "`reset` of a worker (s)", Unit::Seconds, Some(OfKubeadm(1.0))),
    row("join", "cpu", "`join`, processor time of the program (s)", Unit::Seconds, None),
    row("certs", "exit", "`init phase certs all`, RSA-2048 (s)", Unit::Seconds, Some(OfKubeadm(0.55))),
    row("certs", "cpu", "the same, processor time (s)", Unit::Seconds, None),
    row("certs-ecdsa", "exit", "`init phase certs all`, ECDSA-P256 (s)", Unit::Seconds, None),
    row("certs-ecdsa", "cpu", "the same, processor time (s)", Unit::Seconds, None),
    row("start-up", "exit", "`version -o short` (ms)", Unit::Milliseconds, Some(OfKubeadm(0.10))),
    row("migrate", "exit", "`config migrate` (ms)", Unit::Milliseconds, Some(OfKubeadm(0.15))),
    row("images", "exit", "`config images list` (ms)", Unit::Milliseconds, Some(OfKubeadm(0.15))),
    row("token", "exit", "`token generate` (ms)", Unit::Milliseconds, Some(OfKubeadm(0.15))),
    row("expiration", "exit", "`certs check-expiration` (ms)", Unit::Milliseconds, Some(OfKubeadm(0.15))),
    row("init", "memory", "peak memory, `init` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("join", "memory", "peak memory, `join` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("start-up", "memory", "peak memory, `version` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("migrate", "memory", "peak memory, `config migrate` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("images", "memory", "peak memory, `config images list` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("token", "memory", "peak memory, `token generate` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("expiration", "memory", "peak memory, `certs check-expiration` (MiB)", Unit::MebibytesOfKibibytes, None),
    row("size", "bytes", "stripped program (MB)", Unit::Megabytes, None),
];

/// Renders everything that was measured.
pub fn render(measured: &BTreeMap<&str, Vec<Pair>>) -> String {
    let head = "| measure | pairs | kubeadm | Kubewright | floor | ratio | target |\n|---|---|---|---|---|---|---|\n";
    let rows = ROWS.iter().filter_map(|row| Some(render_row(row, measured.get(row.measure)?)));
    rows.fold(head.to_owned(), |text, row| text + &row)
}

fn render_row(row: &Row, pairs: &[Pair]) -> String {
    let values = values(pairs, row.quantity);
    let (Some(ratio), Some(reference), Some(ours)) =
        (Ratio::of(&values), summary(&values, Arm::Reference), summary(&values, Arm::Ours))
    else {
        return format!("| {} | 0 | not measured | | | | |\n", row.title);
    };
    let floor = floor::median(pairs, row.quantity);
    let verdict =
        |target: Target| target.render(&values, floor).unwrap_or_else(|| format!("no floor, {MISSED}"));
    let target = row.target.map(verdict).unwrap_or_default();
    format!(
        "| {} | {} | {} | {} | {} | {} | {target} |\n",
        row.title,
        values.len(),
        render_summary(row.unit, &reference),
        render_summary(row.unit, &ours),
        floor.map(|floor| row.unit.show(floor)).unwrap_or_default(),
        render_ratio(&ratio, values.len()),
    )
}

fn render_summary(unit: Unit, summary: &Summary) -> String {
    let median = unit.show(summary.median);
    if summary.count == 1 {
        return median;
    }
    let [p90, least, most] = [summary.p90, summary.least, summary.most].map(|value| unit.show(value));
    format!("{median} ({p90}; {least} to {most})")
}

fn render_ratio(ratio: &Ratio, count: usize) -> String {
    let (low, high) = ratio.interval;
    if count == 1 {
        return format!("{:.3}", ratio.median);
    }
    format!("{:.3} ({low:.3} to {high:.3})", ratio.median)
}

fn values(pairs: &[Pair], quantity: &str) -> Vec<(f64, f64)> {
    pairs
        .iter()
        .filter_map(|pair| Some((*pair.reference.get(quantity)?, *pair.ours.get(quantity)?)))
        .collect()
}

fn summary(values: &[(f64, f64)], arm: Arm) -> Option<Summary> {
    let of_arm = |(reference, ours): &(f64, f64)| if arm == Arm::Reference { *reference } else { *ours };
    Summary::of(&values.iter().map(of_arm).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::super::pairs::Sample;
    use super::*;

    fn pair(quantity: &str, reference: f64, ours: f64) -> Pair {
        let sample = |value| Sample::from([(quantity.to_owned(), value)]);
        Pair { reference: sample(reference), ours: sample(ours) }
    }

    #[track_caller]
    fn check(target: f64, pairs: &[Pair], expected: &str) {
        let row = row("m", "exit", "it", Unit::Seconds, Some(OfKubeadm(target)));
        assert_eq!(render_row(&row, pairs), expected);
    }

    #[test]
    fn a_row_has_both_arms_their_ratio_and_the_verdict() {
        let pairs = [pair("exit", 2.0, 1.0), pair("exit", 4.0, 2.0)];
        check(
            0.5,
            &pairs,
            "| it | 2 | 3.00 (3.80; 2.00 to 4.00) | 1.50 (1.90; 1.00 to 2.00) |  | 0.500 (0.500 to 0.500) | 0.50, met |\n",
        );
        check(0.4, &pairs[..1], "| it | 1 | 2.00 | 1.00 |  | 0.500 | 0.40, **missed** |\n");
        let mut near = pairs[0].clone();
        near.ours.insert(floor::of("exit"), 0.95);
        check(0.4, &[near], "| it | 1 | 2.00 | 1.00 | 0.95 | 0.500 | 0.40, at the floor |\n");
        check(0.4, &[], "| it | 0 | not measured | | | | |\n");
    }

    #[test]
    fn units_are_as_titles_say() {
        assert_eq!(Unit::Milliseconds.show(0.0021), "2.1");
        assert_eq!(Unit::MebibytesOfKibibytes.show(2048.0), "2.0");
        assert_eq!(Unit::Megabytes.show(74_789_026.0), "74.79");
    }
}
