//! `cargo xtask test`: runs every test and writes a machine-readable report.

mod differential;
mod end_to_end;
mod lints;
mod other_tools;
pub mod releases;
mod report;
mod unit;

use std::panic::resume_unwind;
use std::path::Path;
use std::process::ExitCode;
use std::thread;

use dev::components::{self, ComponentSet};
use dev::machine::Lab;

use super::scenarios::{Options, Scenario};
use super::{DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::Supplies;
use crate::jobs::Job;
use crate::progress::Progress;

use differential::Comparison;
use end_to_end::EndToEnd;
pub use end_to_end::{expect, idle_flannel};
use report::{Outcome, Report};

pub const FLAGS: &[Flag] = &[
    Flag {
        name: "--only",
        value: Some("PART"),
        help: "lints, unit, differential or end-to-end (default: all of them)",
    },
    Flag {
        name: "--scenario",
        value: Some("NAME"),
        help: "of the end-to-end tests only this one, such as `life`, and what makes its cluster",
    },
    Flag {
        name: "--program",
        value: Some("PATH"),
        help: "the program under test, besides unit tests (default: an unoptimized build of this tree)",
    },
];

/// Selects the cases that are compared with the oldest release, whose kubeadm the end-to-end tests need anyway: those about configuration
/// files. `files/v1beta3/init` is not among them, because the imitated patch release orders arguments differently. `cargo xtask campaign
/// kubeadm-releases` compares all cases with all releases, each of which takes minutes to compile.
const CASES_OF_OLDEST_RELEASE: &str =
    "files/config/,files/v1beta3/limits,files/v1beta3/what-it-does-not-have,files/v1beta3/join";

const LOWEST_PRIORITY: i32 = 19;

const PARTS: [&str; 4] = ["lints", "unit", "differential", "end-to-end"];

/// The file of `tests/scenarios` that shows what the README promises.
const LIFE: &str = "life";

/// Runs the tests, writes `target/test-report.json`, and fails if any of them failed. What fails fastest comes first,
/// and after a failed lint or unit test no cluster is made.
pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let only = arguments.text("--only");
    if let Some(part) = only.filter(|part| !PARTS.contains(part)) {
        return Err(Error::UnexpectedWord { word: part.to_owned() });
    }
    let wanted = |part: &str| only.is_none_or(|only| only == part);
    let progress = Progress::begin();
    let tell = |line: &str| progress.tell(line);
    let mut report = Report::default();
    thread::scope(|scope| {
        if only.is_none() {
            scope.spawn(|| build_components_meanwhile(&progress));
        }
        if wanted("lints") {
            tell("rustfmt and clippy");
            lints::run(&mut report)?;
        }
        if wanted("unit") && report.failed() == 0 {
            tell("unit and golden tests");
            unit::run(&mut report)?;
        }
        Ok::<_, Error>(())
    })?;
    if (wanted("differential") || wanted("end-to-end")) && report.failed() == 0 {
        let (program, comparer) = (build::chosen_for_tests(&arguments)?, build::tool("acceptance")?);
        components::ensure_host_packages(&mut &progress)?;
        let lab = open_lab()?;
        let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
        // The end-to-end tests mostly wait, so the comparisons run at the same time.
        let (compared, tried) = thread::scope(|scope| {
            let comparing = scope.spawn(|| {
                if wanted("differential") {
                    compare(&lab, &set, &program, &comparer, &progress)
                } else {
                    Ok(Report::default())
                }
            });
            let tried = if wanted("end-to-end") {
                try_on_machines(&lab, &set, &program, &comparer, arguments.text("--scenario"), &progress)
            } else {
                Ok(Report::default())
            };
            (comparing.join().unwrap_or_else(|panic| resume_unwind(panic)), tried)
        });
        report.take_in(compared?);
        report.take_in(tried?);
    }
    report.write()?;
    report.failures().for_each(|name| println!("failed: {name}"));
    println!("\n{} passed, {} failed", report.passed(), report.failed());
    Ok(if report.failed() == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Fills the cache while the compiler leaves a processor idle, and the compiler works while this waits for downloads. A failure is
/// left to the step that needs the components, which tries again.
fn build_components_meanwhile(mut progress: &Progress) {
    // On Linux, this concerns only this thread and what it starts.
    let _ = rustix::process::nice(LOWEST_PRIORITY);
    let cache = lab::components::default_cache_dir();
    if components::ensure(&cache, DEFAULT_VERSION, &mut progress).is_ok() {
        let _ = lab::components::ensure_oldest_upgrade(&cache, &mut progress);
    }
}

/// Gives the program and the kubeadm of the newest and the oldest release the same input, and does the same with kubectl and Helm.
fn compare(
    lab: &Lab,
    set: &ComponentSet,
    program: &Path,
    comparer: &Path,
    mut progress: &Progress,
) -> Result<Report, Error> {
    let tell = |line: &str| progress.tell(line);
    let mut report = Report::default();
    tell("differential tests against the reference");
    let newest = Comparison {
        comparer,
        program,
        version: DEFAULT_VERSION,
        reference: &set.kubeadm_reference,
        filter: "",
    };
    differential::run(newest, &mut report)?;
    let [_, oldest] = lab::components::ensure_oldest_upgrade(&lab.dirs().cache, &mut progress)?;
    tell(&format!("a part of them against {}", oldest.version));
    let older = Comparison {
        version: &oldest.version,
        reference: &oldest.kubeadm_reference,
        filter: CASES_OF_OLDEST_RELEASE,
        ..newest
    };
    differential::run(older, &mut report)?;
    tell("manifests and values against kubectl and Helm");
    other_tools::run(&set.kubectl, &mut report)?;
    Ok(report)
}

fn try_on_machines(
    lab: &Lab,
    set: &ComponentSet,
    program: &Path,
    comparer: &Path,
    only: Option<&str>,
    progress: &Progress,
) -> Result<Report, Error> {
    let mut report = Report::default();
    progress.tell("end-to-end tests on machines, with the reference as well");
    let mut beside = Vec::new();
    if only.is_none_or(|only| only.split(',').any(|name| name == LIFE)) {
        let life = Scenario::named(LIFE)?;
        let supplies = Supplies::provide(program.to_owned(), &[&life.needs], progress)?;
        beside.push(Job::new(life.needs.control_planes(), move || {
            let mut report = Report::default();
            let outcome = Outcome::of(life.play(&supplies, Options::default(), progress));
            report.add(format!("end-to-end:ours/{LIFE}"), outcome);
            report
        }));
    }
    EndToEnd { lab, set, program, comparer, name: "e2e", only }.run(beside, &mut report, progress)?;
    Ok(report)
}
