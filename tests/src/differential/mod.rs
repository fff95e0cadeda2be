//! The differential suite: the program and kubeadm do the same things in the same environment, and everything they write and
//! print is compared.
//!
//! - [`files`]: certificates, kubeconfigs, manifests, the kubelet's files, and output;
//! - [`objects`]: the objects that are created in a cluster;
//! - [`refusals`]: the input that is refused, and the messages;
//! - [`command_lines`]: command line parsing, and help;
//! - [`trees`]: directory trees that were collected elsewhere.
//!
//! `mask.toml` lists what may differ between any two runs, and `differences.toml` lists where the program differs on
//! purpose. An unlisted difference fails the suite, and so does a listed one that does not occur.

mod arms;
mod case;
mod command_lines;
mod compare;
#[cfg(test)]
mod coverage;
mod differences;
mod documents;
mod files;
mod layout;
mod mask;
mod meaning;
mod objects;
mod refusals;
mod suite;
mod trees;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::components;

use crate::arguments::Arguments;
use crate::error::Error;
use crate::program;
use crate::report::{Report, Verdict};
use arms::Arms;
pub use case::DataError;
use case::load_cases;
use differences::Differences;
use mask::{Mask, Reference};
pub use objects::run_hidden_helper_if_asked;
use suite::Suite;
pub use trees::{FLAGS as TREE_FLAGS, compare_trees};

/// The flags of the suite.
pub const FLAGS: &[&str] = &["--ours", "--release", "--reference", "--filter", "--keep", "--report"];

/// The release that the cases are written for. For another release, its version is substituted.
const VERSION: &str = upstream::NEWEST;
const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/differential");
const REPORT: &str = "target/acceptance-report.json";

pub fn run(arguments: &Arguments) -> Result<ExitCode, Error> {
    let begin = Instant::now();
    let data = Path::new(DATA);
    let release = arguments.text("--release").unwrap_or(VERSION);
    let cases = load_cases(&data.join("cases"), release)?;
    let refused = load_cases(&data.join("refusals"), release)?;
    let mut tell = |line: &str| eprintln!("{line}");
    let cache = lab::components::default_cache_dir();
    let set = components::ensure(&cache, VERSION, &mut tell)?;
    let ours = arguments.path("--ours").map_or_else(program::build, Ok)?;
    let reference = match arguments.path("--reference") {
        Some(reference) => reference,
        None if release == VERSION => set.kubeadm_reference.clone(),
        None => lab::components::ensure_reference(&cache, release, &mut tell)?,
    };
    let suite = Suite {
        arms: Arms::prepare(&set, release, &reference, &ours)?,
        mask: Mask::load(
            &data.join("mask.toml"),
            if release == VERSION { Reference::Newest } else { Reference::Older },
        )?,
        differences: Differences::load(&data.join("differences.toml"), release)?,
        filter: arguments.text("--filter").filter(|filter| !filter.is_empty()).map(str::to_owned),
        keep: arguments.path("--keep"),
        report: Report::default(),
    };
    let ran = suite.run_command_lines(&command_lines::load()?)
        + suite.run_files(&cases)
        + suite.run_refusals(&refused)
        + suite.run_objects(&cases, &set);
    match &suite.filter {
        Some(filter) if ran == 0 => return Err(Error::NothingSelected { filter: filter.clone() }),
        Some(_) => {}
        _ if release != VERSION => {}
        // Only a full run can show that a difference occurs nowhere.
        None => {
            suite.report.add("differences", Duration::ZERO, &suite.differences.not_occurred());
        }
    }
    let path = arguments.path("--report").unwrap_or_else(|| PathBuf::from(REPORT));
    let verdict = suite.report.close(&path)?;
    println!("in {:.0} s", begin.elapsed().as_secs_f64());
    Ok(if verdict == Verdict::Passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
