//! `cargo xtask test`: runs every test and writes a machine-readable report.

mod differential;
mod end_to_end;
pub mod releases;
mod report;
mod requirements;
mod unit;

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread;

use dev::components::{self, ComponentSet};
use dev::machine::Lab;

use super::{DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

use differential::Comparison;
use end_to_end::EndToEnd;
pub use end_to_end::{expect, idle_flannel};
use report::Report;

pub const FLAGS: &[Flag] = &[
    Flag {
        name: "--only",
        value: Some("PART"),
        help: "unit, differential or end-to-end (default: all of them and the requirements)",
    },
    Flag {
        name: "--scenario",
        value: Some("NAME"),
        help: "of the end-to-end tests only this one, and what makes its cluster",
    },
    Flag {
        name: "--program",
        value: Some("PATH"),
        help: "the program under test, besides unit tests (default: built from this tree)",
    },
];

/// Selects the cases that are compared with each older release: those about configuration files. `cargo xtask campaign
/// releases` compares the rest.
const OLDER_RELEASES: &str = "files/config/";

const PARTS: [&str; 3] = ["unit", "differential", "end-to-end"];

/// Runs the tests, writes `target/test-report.json`, and fails if any of them failed.
pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let only = arguments.text("--only");
    if let Some(part) = only.filter(|part| !PARTS.contains(part)) {
        return Err(Error::UnexpectedWord { word: part.to_owned() });
    }
    let wanted = |part: &str| only.is_none_or(|only| only == part);
    let progress = Progress::begin();
    let tell = |line: &str| progress.tell(line);
    let mut report = Report::default();
    components::ensure_host_packages(&mut &progress)?;
    let on_hosts = wanted("differential") || wanted("end-to-end");
    let built = thread::scope(|scope| {
        // Linking the program keeps one processor busy for minutes, so the unit tests run on the other one meanwhile.
        let building = on_hosts.then(|| scope.spawn(|| build_both(&arguments)));
        if wanted("unit") {
            tell("unit and golden tests");
            unit::run(&mut report)?;
        }
        building.map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).transpose()
    })?;
    if let Some((program, comparer)) = built {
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
    if only.is_none() {
        requirements::check(&mut report)?;
    }
    report.write()?;
    println!("\n{} passed, {} failed", report.passed(), report.failed());
    Ok(if report.failed() == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Gives the program and the kubeadm of each release the same input.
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
    for version in components::releases().filter(|version| version != DEFAULT_VERSION) {
        tell(&format!("a part of them against {version}"));
        let reference = components::ensure_reference(&lab.dirs().cache, &version, &mut progress)?;
        let older = Comparison { version: &version, reference: &reference, filter: OLDER_RELEASES, ..newest };
        differential::run(older, &mut report)?;
    }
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
    EndToEnd { lab, set, program, comparer, name: "e2e", only }.run(&mut report, progress)?;
    Ok(report)
}

/// Builds the program under test and the tool that compares it with kubeadm.
fn build_both(arguments: &Arguments) -> Result<(PathBuf, PathBuf), Error> {
    Ok((build::chosen(arguments)?, build::tool("acceptance")?))
}
