//! `cargo xtask campaign bench`: compares the program's speed and size with kubeadm's.
//!
//! The measurements are listed in [`MEASURES`]. Each can be run by itself, and its results are stored, so that one document
//! covers all of them. Nothing here passes or fails: no test depends on a time.

mod circumstances;
mod document;
mod error;
pub mod floor;
mod local;
mod nodes;
pub mod pairs;
mod phases;
mod stand;
mod start_up;
pub mod state;
pub mod statistics;
mod store;
mod target;
mod timed;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use dev::components;

use super::{DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::progress::Progress;

pub use error::BenchError;
use pairs::{Arm, Pair};
use stand::Stand;
use start_up::StartUp;
use store::Store;

pub const FLAGS: &[Flag] = &[
    Flag { name: "--pairs", value: Some("N"), help: "runs of each program (default: 10, of short ones 30)" },
    WRITE,
    Flag {
        name: "--program",
        value: Some("FILE"),
        help: "measure this build of the program (default: make one)",
    },
    Flag { name: "--render", value: None, help: "measure nothing, print what was measured before" },
];

/// The prefix of the quantities that are the duration of a phase.
const PHASE: &str = "phase ";

/// The two programs on the host.
pub struct Programs {
    reference: PathBuf,
    ours: PathBuf,
}

impl Programs {
    fn of(&self, arm: Arm) -> &Path {
        match arm {
            Arm::Reference => &self.reference,
            Arm::Ours => &self.ours,
        }
    }
}

/// What a measure needs.
struct Bench<'a> {
    stand: &'a Stand<'a>,
    programs: &'a Programs,
}

impl Bench<'_> {
    fn start_up(
        &self,
        arguments: &'static [&'static str],
        pairs: usize,
        tell: &mut dyn FnMut(&str),
    ) -> Result<Vec<Pair>, Error> {
        let version = self.stand.cluster().version();
        start_up::start_up(self.programs, version, StartUp(arguments), pairs, tell)
    }
}

/// Measures the given number of pairs and reports its progress.
type Measuring = fn(&Bench<'_>, usize, &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error>;

/// One benchmark.
struct Measure {
    name: &'static str,
    pairs: usize,
    run: Measuring,
}

const MEASURES: &[Measure] = &[
    Measure { name: "size", pairs: 1, run: |bench, _, _| local::size(bench.programs) },
    Measure {
        name: "start-up",
        pairs: 30,
        run: |bench, pairs, tell| bench.start_up(&["version", "-o", "short"], pairs, tell),
    },
    Measure {
        name: "migrate",
        pairs: 30,
        run: |bench, pairs, tell| {
            bench.start_up(&["config", "migrate", "--old-config", "kubeadm.yaml"], pairs, tell)
        },
    },
    Measure {
        name: "images",
        pairs: 30,
        run: |bench, pairs, tell| {
            bench.start_up(&["config", "images", "list", "--config", "kubeadm.yaml"], pairs, tell)
        },
    },
    Measure {
        name: "token",
        pairs: 30,
        run: |bench, pairs, tell| bench.start_up(&["token", "generate"], pairs, tell),
    },
    Measure {
        name: "expiration",
        pairs: 30,
        run: |bench, pairs, tell| {
            bench.start_up(&["certs", "check-expiration", "--config", "kubeadm.yaml"], pairs, tell)
        },
    },
    Measure {
        name: "certs",
        pairs: 30,
        run: |bench, pairs, tell| local::certs(bench.stand, "RSA-2048", pairs, tell),
    },
    Measure {
        name: "certs-ecdsa",
        pairs: 30,
        run: |bench, pairs, tell| local::certs(bench.stand, "ECDSA-P256", pairs, tell),
    },
    Measure { name: "init", pairs: 10, run: |bench, pairs, tell| nodes::init(bench.stand, pairs, tell) },
    Measure {
        name: "early-join",
        pairs: 10,
        run: |bench, pairs, tell| nodes::early_join(bench.stand, pairs, tell),
    },
    Measure { name: "join", pairs: 10, run: |bench, pairs, tell| nodes::join(bench.stand, pairs, tell) },
    Measure {
        name: "control-plane-join",
        pairs: 10,
        run: |bench, pairs, tell| nodes::control_plane_join(bench.stand, pairs, tell),
    },
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mut wanted = arguments.parts(MEASURES.iter(), |it| it.name)?;
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let ours = build::chosen(&arguments)?;
    let programs = Programs { reference: set.kubeadm_reference.clone(), ours };
    let circumstances = circumstances::observe(&set, &programs);
    circumstances.iter().for_each(|(name, value)| tell(&format!("{name}: {value}")));
    let store = Store::of(&[&programs.reference, &programs.ours])?;
    if !arguments.has("--render") {
        let stand = Stand::prepare(&lab, &set, &programs.ours)?;
        let bench = Bench { stand: &stand, programs: &programs };
        let pairs = |measure: &Measure| arguments.count("--pairs", measure.pairs);
        // A whole run that has stopped goes on with what it lacks.
        let is_lacking =
            |measure: &&Measure| store.load(measure.name).map_or(true, |it| it.len() != measure.pairs);
        if arguments.words.is_empty() && !arguments.has("--pairs") && wanted.iter().any(is_lacking) {
            wanted.retain(is_lacking);
        }
        for measure in wanted {
            tell(measure.name);
            store.keep(measure.name, &(measure.run)(&bench, pairs(measure)?, &mut tell)?)?;
        }
    }
    let mut stored = std::collections::BTreeMap::new();
    for measure in MEASURES {
        stored.insert(measure.name, store.load(measure.name)?);
    }
    let load = |measure: &str| stored.get(measure).cloned().unwrap_or_default();
    let body = document::render(&circumstances, &load);
    publish(&arguments, "bench", "Benchmarks", &body)?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::offers;

    #[test]
    fn the_usage_lists_all_measures() {
        let all: Vec<_> = MEASURES.iter().map(|measure| measure.name).collect();
        assert!(offers("bench", &all));
    }
}
