//! `cargo xtask campaign bench`: compares the program's speed and size with kubeadm's.
//!
//! The measurements are listed in [`MEASURES`]. Nothing here passes or fails: no test depends on a time.

mod document;
mod error;
pub mod floor;
mod local;
mod nodes;
pub mod pairs;
mod stand;
mod start_up;
pub mod state;
pub mod statistics;
mod target;
mod timed;

use std::collections::BTreeMap;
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

pub const FLAGS: &[Flag] = &[
    Flag { name: "--pairs", value: Some("N"), help: "runs of each program (default: 10, of short ones 30)" },
    WRITE,
    Flag {
        name: "--program",
        value: Some("FILE"),
        help: "measure this build of the program (default: make one)",
    },
];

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
    let wanted = arguments.parts(MEASURES.iter(), |it| it.name)?;
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let ours = build::chosen(&arguments)?;
    let programs = Programs { reference: set.kubeadm_reference.clone(), ours };
    let stand = Stand::prepare(&lab, &set, &programs.ours)?;
    let (bench, mut measured) = (Bench { stand: &stand, programs: &programs }, BTreeMap::new());
    for measure in wanted {
        tell(measure.name);
        let pairs = arguments.count("--pairs", measure.pairs)?;
        measured.insert(measure.name, (measure.run)(&bench, pairs, &mut tell)?);
    }
    let body =
        format!("kubeadm and the components are of {}.\n\n{}", set.version, document::render(&measured));
    publish(&arguments, "bench", &body, true)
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
