//! `cargo xtask campaign upgrade-times`: upgrades clusters to the next release, with kubeadm and with Kubewright, while a client writes.

mod outcome;
mod round;

use std::cell::RefCell;
use std::fmt::Write as _;
use std::process::ExitCode;

use dev::components;

use super::bench::floor;
use super::bench::pairs::{self, Pair};
use super::bench::statistics::{Ratio, Summary};
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::progress::Progress;
use round::Stand;

const FROM: &str = upstream::PREVIOUS;

pub const FLAGS: &[Flag] = &[
    Flag {
        name: "--from",
        value: Some("VERSION"),
        help: "the release that there is (default: the one before the newest)",
    },
    Flag { name: "--to", value: Some("VERSION"), help: "the one that is wanted (default: the newest)" },
    Flag { name: "--pairs", value: Some("N"), help: "upgrades by each program (default: 5)" },
    Flag { name: "--workers", value: Some("N"), help: "number of workers (default: 2)" },
    WRITE,
    BUILD,
];

/// The key of each measurement, and its label in the report.
const QUANTITIES: [(&str, &str); 4] = [
    ("plan", "`upgrade plan`, to exit"),
    ("apply", "`upgrade apply`, to exit"),
    ("outage", "longest time without an acknowledged write"),
    ("node", "`upgrade node` on a worker, to exit"),
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let (from, to) =
        (arguments.text("--from").unwrap_or(FROM), arguments.text("--to").unwrap_or(DEFAULT_VERSION));
    let earlier = components::ensure(&lab.dirs().cache, from, &mut &progress)?;
    let later = components::ensure(&lab.dirs().cache, to, &mut &progress)?;
    let program = build::chosen(&arguments)?;
    let stand = Stand {
        lab: &lab,
        earlier: &earlier,
        later: &later,
        program: &program,
        workers: arguments.number("--workers", 2)?,
        outcome: RefCell::default(),
    };
    let mut lines = |line: &str| progress.tell(line);
    let measured =
        pairs::measure(arguments.count("--pairs", 5)?, &mut tell, |arm| stand.upgrade(arm, &mut lines))?;
    let body = render(from, to, &measured);
    publish(&arguments, "upgrade-times", &body, true)
}

fn render(from: &str, to: &str, pairs: &[Pair]) -> String {
    let mut text = format!(
        "kubeadm {to} and Kubewright upgrade the same cluster from {from} to {to} in turn (A-B-B-A, {} pairs). All the while a client writes about \
         15 times a second. After each upgrade all nodes are Ready with the new version, all Pods in `kube-system` are Ready, and no acknowledged \
         write is lost. Files, objects and renewed certificates are the same after every upgrade, whichever program made it.\n\n\
         | | kubeadm | Kubewright | ratio (95 % interval) |\n|---|---|---|---|\n",
        pairs.len()
    );
    for (quantity, name) in QUANTITIES {
        let both: Vec<_> = pairs
            .iter()
            .filter_map(|pair| Some((*pair.reference.get(quantity)?, *pair.ours.get(quantity)?)))
            .collect();
        let median = |values: Vec<f64>| Summary::of(&values).map_or(0.0, |summary| summary.median);
        let reference = median(both.iter().map(|(reference, _)| *reference).collect());
        let ours = median(both.iter().map(|(_, ours)| *ours).collect());
        let ratio = Ratio::of(&both).map_or_else(String::new, |ratio| {
            format!("{:.2} ({:.2} to {:.2})", ratio.median, ratio.interval.0, ratio.interval.1)
        });
        let _ = writeln!(text, "| {name} | {reference:.1} s | {ours:.1} s | {ratio} |");
    }
    if let Some(floor) = floor::median(pairs, "apply") {
        let _ = writeln!(
            text,
            "\nThe floor of `upgrade apply`, one restart of the kubelet and the control plane, is {floor:.1} s."
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::bench::pairs::Sample;

    #[test]
    fn the_document_compares_medians_and_gives_the_ratio_of_pairs() {
        let sample = |value: f64| Sample::from(QUANTITIES.map(|(name, _)| (name.to_owned(), value)));
        let pairs = vec![Pair { reference: sample(10.0), ours: sample(3.0) }; 3];
        let text = render("v1", "v2", &pairs);
        assert!(
            text.contains("| `upgrade apply`, to exit | 10.0 s | 3.0 s | 0.30 (0.30 to 0.30) |"),
            "{text}"
        );
    }
}
