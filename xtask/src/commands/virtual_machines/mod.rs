//! `cargo xtask campaign virtual-machines`: creates clusters on virtual machines that have their own kernel, boot loader and
//! cgroup v2.
//!
//! Each scenario is a file; [`SCENARIOS`] lists them.

mod certificates;
mod firewall;
mod life;
mod limits;
mod luggage;
mod misfortunes;
mod objections;
mod selinux;
mod settled;
mod sites;
mod stage;
mod swap;
mod worker;

use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use dev::causes::in_a_line;
use dev::components::Debian;
use lab::components::VIRTUAL as DISTRIBUTIONS;

use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;
use luggage::Luggage;
use stage::Stage;

const SUITE: Flag = Flag {
    name: "--suite",
    value: Some("NAME"),
    help: "only this release of Debian: trixie or bookworm (default: both, where a scenario needs no special one)",
};
const KEEP: Flag = Flag {
    name: "--keep",
    value: None,
    help: "keep the machines of a scenario that fails; cargo xtask exec reaches them",
};
pub const FLAGS: &[Flag] = &[SUITE, KEEP, BUILD];

/// The release from which clusters are upgraded.
const EARLIER_VERSION: &str = upstream::PREVIOUS;

/// A test that needs machines with their own kernel.
struct Scenario {
    name: &'static str,
    /// What the scenario demonstrates.
    shows: &'static str,
    suites: Suites,
    run: fn(&Stage<'_>) -> Result<(), Error>,
}

/// The Debian releases on which a scenario runs.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Suites {
    All,
    Newest,
    Older,
}

const SCENARIOS: &[Scenario] = &[
    Scenario {
        name: "short",
        shows: "a machine whose saved state has containerd and the images becomes a node",
        suites: Suites::Newest,
        run: life::short,
    },
    Scenario {
        name: "life",
        shows: "two machines with firewalls and swap space become a cluster by a bundle, meet with misfortunes, are upgraded, and are \
                what they were",
        suites: Suites::All,
        run: life::from_bundle,
    },
    Scenario {
        name: "selinux",
        shows: "a machine on which SELinux enforces its policy becomes a node, runs the proxy of an endpoint, renews its \
                certificates and replaces its CAs",
        suites: Suites::Newest,
        run: selinux::enforced,
    },
    Scenario {
        name: "permissive",
        shows: "the advice of `node check` makes SELinux permissive, also after a reboot, and `node unprepare` takes that back",
        suites: Suites::Newest,
        run: selinux::permissive,
    },
    Scenario {
        name: "limits",
        shows: "containerd has its OOM score, Pods have their limit of open files, and a kernel that was installed by hand gets its reboot",
        suites: Suites::Older,
        run: limits::of_containerd_and_kernel,
    },
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let selected = arguments.parts(SCENARIOS.iter(), |it| it.name)?;
    let only = arguments.text(SUITE.name).map(debian).transpose()?;
    let lab = open_lab()?;
    let program = build::chosen(&arguments)?;
    let luggage = Luggage { lab: &lab, program: &program, progress: &progress };
    let mut failed = 0;
    for scenario in selected {
        for debian in DISTRIBUTIONS {
            let is_newest = debian.suite == DISTRIBUTIONS[0].suite;
            let is_wanted = only
                .map_or(scenario.suites != if is_newest { Suites::Older } else { Suites::Newest }, |only| {
                    only.suite == debian.suite
                });
            if !is_wanted {
                continue;
            }
            let begin = Instant::now();
            let name = format!("{} on {}", scenario.name, debian.suite);
            progress.tell(&format!("{name}: {}", scenario.shows));
            let stage = Stage {
                lab: &lab,
                debian,
                luggage: &luggage,
                name: &format!("{}-{}", scenario.name, debian.suite),
                progress: &progress,
                failed: Mutex::default(),
            };
            let outcome = (scenario.run)(&stage);
            let failed_acts = stage.failed.lock().unwrap_or_else(PoisonError::into_inner);
            let minutes = begin.elapsed().as_secs_f64() / 60.0;
            let has_passed = outcome.is_ok() && failed_acts.is_empty();
            let word = match &outcome {
                Ok(()) if has_passed => "passed".to_owned(),
                Ok(()) => format!("failed: {}", failed_acts.join("; ")),
                Err(error) => format!("failed: {}", in_a_line(error)),
            };
            progress.tell(&format!("{name}: {minutes:.1} min: {word}"));
            failed += u32::from(!has_passed);
            if has_passed || !arguments.has(KEEP.name) {
                lab.down(&stage.cluster()?)?;
                luggage.unpack(stage.name)?;
            }
        }
    }
    Ok(if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Finds the Debian release for virtual machines by its suite name.
fn debian(suite: &str) -> Result<Debian, Error> {
    let found = DISTRIBUTIONS.into_iter().find(|debian| debian.suite == suite);
    found.ok_or_else(|| Error::NoChoice {
        flag: SUITE.name,
        allowed: "trixie, bookworm",
        value: suite.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::offers;

    #[test]
    fn the_usage_lists_all_scenarios() {
        let names: Vec<_> = SCENARIOS.iter().map(|scenario| scenario.name).collect();
        assert!(offers("virtual-machines", &names));
    }
}
