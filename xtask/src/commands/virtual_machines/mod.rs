//! `cargo xtask campaign virtual-machines`: creates clusters on virtual machines that have their own kernel, boot loader and
//! cgroup v2.
//!
//! Each scenario is a file; [`SCENARIOS`] lists them.

mod arm64;
mod certificates;
mod conformance;
mod dev_up;
mod firewall;
mod guarded;
mod life;
mod limits;
mod luggage;
mod misfortunes;
mod objections;
mod packages;
mod patches;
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
use lab::components::VIRTUAL as DISTRIBUTIONS;

use super::{BUILD, DEFAULT_VERSION, build, machine_guarantees, open_lab};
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
    /// The kernels of later releases lack controllers of cgroup v1.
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
        name: "node",
        shows: "one machine becomes a node by a bundle, and is what it was",
        suites: Suites::Newest,
        run: life::one_node,
    },
    Scenario {
        name: "life",
        shows: "two machines with firewalls and swap space become a cluster by a bundle, meet with misfortunes, are upgraded, and are \
                what they were",
        suites: Suites::All,
        run: life::from_bundle,
    },
    Scenario {
        name: "packages",
        shows: "two machines become a cluster by packages, with the distribution's own container runtime, reboot, are upgraded, have a \
                full disk, and are what they were",
        suites: Suites::All,
        run: packages::life,
    },
    Scenario {
        name: "certificates",
        shows: "a node renews its certificates and replaces its CAs",
        suites: Suites::Newest,
        run: certificates::over_time,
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
        name: "guarded",
        shows: "a worker with firewalld, AppArmor and a swap partition, then with ufw and SELinux, runs Pods that other nodes reach",
        suites: Suites::Newest,
        run: guarded::joins,
    },
    Scenario {
        name: "patches",
        shows: "`cluster patch` boots a new kernel on a worker, and the guide's command moves it from cgroup v1 to v2",
        suites: Suites::Older,
        run: patches::kernel_and_cgroups,
    },
    Scenario {
        name: "limits",
        shows: "containerd has its OOM score, Pods have their limit of open files, and a kernel that was installed by hand gets its reboot",
        suites: Suites::Older,
        run: limits::of_containerd_and_kernel,
    },
    Scenario {
        name: "conformance",
        shows: "the same node tests pass whether Kubewright or kubeadm has made a machine a node",
        suites: Suites::Newest,
        run: conformance::same_as_with_kubeadm,
    },
    Scenario {
        name: "arm64",
        shows: "an arm64 worker with Debian 12 joins an amd64 control plane, and runs Pods",
        suites: Suites::Newest,
        run: arm64::joins,
    },
    Scenario {
        name: "dev-up",
        shows: "`dev up` works on a host with cgroup v2 and without apt",
        suites: Suites::Newest,
        run: dev_up::on_another_distribution,
    },
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let selected = arguments.parts(SCENARIOS.iter(), |it| it.name)?;
    let only = arguments.text(SUITE.name).map(machine_guarantees::debian).transpose()?;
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
