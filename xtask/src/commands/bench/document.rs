//! Renders the measurements as tables. Has no side effects.

use super::PHASE;
use super::pairs::{Arm, Pair};
use super::statistics::{Ratio, Summary};
use super::target::Target::{self, Floor, NineOfTen, OfKubeadm};
use super::{floor, phases};
use crate::documents::records::MISSED;

/// The conditions of a measurement, as names and values.
pub type Circumstances = [(&'static str, String)];

/// If `mark-control-plane` takes more seconds than this, the node has missed a registration attempt. kubeadm polls every
/// half second. A node that misses the kubelet's attempt at 3.1 s waits for the one at 6.3 s.
const SLOT_MISSED: f64 = 2.0;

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

/// A row of the first table.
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
    row("init", "memory", "peak memory, `init` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("join", "memory", "peak memory, `join` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("start-up", "memory", "peak memory, `version` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("migrate", "memory", "peak memory, `config migrate` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("images", "memory", "peak memory, `config images list` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("token", "memory", "peak memory, `token generate` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("expiration", "memory", "peak memory, `certs check-expiration` (MiB)", Unit::MebibytesOfKibibytes, Some(OfKubeadm(0.25))),
    row("size", "bytes", "stripped program (MB)", Unit::Megabytes, Some(OfKubeadm(0.25))),
];

/// Renders everything that was measured.
pub fn render(circumstances: &Circumstances, load: &dyn Fn(&str) -> Vec<Pair>) -> String {
    let mut text = String::new();
    for (name, value) in circumstances {
        text.push_str(&format!("- {name}: {value}\n"));
    }
    text.push_str(
        "\n| measure | pairs | kubeadm | Kubewright | floor | ratio | target |\n|---|---|---|---|---|---|---|\n",
    );
    for row in ROWS {
        text.push_str(&render_row(row, &load(row.measure)));
    }
    for (measure, title) in [
        ("init", "init"),
        ("early-join", "join right after init"),
        ("join", "join"),
        ("control-plane-join", "join --control-plane"),
    ] {
        text.push_str(&render_phases(title, &load(measure)));
    }
    text.push_str(&render_slots(&load("init")));
    text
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

/// The table of the time per phase, derived from the output of both programs.
fn render_phases(title: &str, pairs: &[Pair]) -> String {
    let mut text = format!(
        "\n## Where the time of `{title}` goes\n\nMedians in seconds, from a phase's first line to the next one's.\n\n\
         | phase | kubeadm | Kubewright |\n|---|---|---|\n"
    );
    for phase in phases::names() {
        let name = format!("{PHASE}{phase}");
        let median = |arm| {
            let values: Vec<f64> =
                pairs.iter().filter_map(|pair| side(pair, arm).get(&name).copied()).collect();
            Summary::of(&values).map(|summary| format!("{:.2}", summary.median))
        };
        let (reference, ours) = (median(Arm::Reference), median(Arm::Ours));
        if reference.is_some() || ours.is_some() {
            let shown = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
            text.push_str(&format!("| {phase} | {} | {} |\n", shown(reference), shown(ours)));
        }
    }
    text
}

fn render_slots(pairs: &[Pair]) -> String {
    let missed = |arm| {
        let times =
            pairs.iter().filter_map(|pair| side(pair, arm).get(&format!("{PHASE}mark-control-plane")));
        times.filter(|time| **time > SLOT_MISSED).count()
    };
    format!(
        "\nIn `init` the kubelet registers the node at fixed times after its start; `mark-control-plane` waits for it. It \
         waited longer than {SLOT_MISSED} s in {} of {count} runs of kubeadm, and in {} of {count} of Kubewright.\n",
        missed(Arm::Reference),
        missed(Arm::Ours),
        count = pairs.len(),
    )
}

fn side(pair: &Pair, arm: Arm) -> &super::pairs::Sample {
    match arm {
        Arm::Reference => &pair.reference,
        Arm::Ours => &pair.ours,
    }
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

    #[test]
    fn phases_that_neither_told_have_no_line() {
        let text = render_phases("init", &[pair("phase certs", 1.0, 0.25)]);
        assert!(text.ends_with("|---|---|---|\n| certs | 1.00 | 0.25 |\n"), "{text}");
    }

    #[test]
    fn missed_registrations_are_counted() {
        let text = render_slots(&[
            pair("phase mark-control-plane", 6.5, 0.1),
            pair("phase mark-control-plane", 0.1, 0.1),
        ]);
        assert!(text.contains("in 1 of 2 runs of kubeadm, and in 0 of 2 of Kubewright"), "{text}");
    }

    #[test]
    fn every_row_and_circumstance_is_in_the_document() {
        let text = render(&[("kernel", "6.1".to_owned())], &|_| Vec::new());
        assert!(text.contains("- kernel: 6.1\n"));
        assert!(ROWS.iter().all(|row| text.contains(row.title)));
    }
}
