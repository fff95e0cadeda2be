//! `cargo xtask campaign all`: runs the parts that have not passed with the present sources, and records how each ends.

mod plan;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{self, ExitCode};
use std::time::Instant;

use self::plan::{Plan, Selection};
use super::build::{self, BuildIdentity};
use super::campaigns::CAMPAIGNS;
use super::{BUILD, answer, expect};
use crate::arguments::{Arguments, Flag};
use crate::command::Command;
use crate::documents::records::{Part, Record};
use crate::documents::results::WRITE;
use crate::documents::{figures, in_tree, origin, read, write};
use crate::error::{Error, report};
use crate::progress::Progress;

/// How many lines are kept of a campaign that writes no report.
const LAST_LINES: usize = 30;
const SHORT: Flag = Flag { name: "--short", value: None, help: "take the fixed sample of each campaign" };
const RELEASE: Flag = Flag {
    name: "--release",
    value: None,
    help: "take the parts that check a release, which need at most 150 minutes",
};
const LIST: Flag = Flag { name: "--list", value: None, help: "only print the parts that are due" };
const PART: Flag =
    Flag { name: "--part", value: Some("TEXT"), help: "only the parts whose arguments begin with this" };
const PROGRAM: Flag =
    Flag { help: "test this build of the present sources, wherever no failpoints are needed", ..BUILD };
const FAILPOINTS: Flag =
    Flag { name: "--failpoints", help: "test this build wherever failpoints are needed", ..BUILD };

pub const COMMAND: Command =
    Command::campaign("all", &[SHORT, RELEASE, LIST, PART, PROGRAM, FAILPOINTS], run)
        .about("runs what has not passed with the present sources, and records it in tests/results")
        .takes("[CAMPAIGN]...")
        .example("--short");

fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let selection = match [SHORT, RELEASE].map(|flag| arguments.has(flag.name)) {
        [false, false] => Selection::Whole,
        [true, false] => Selection::Short,
        [false, true] => Selection::Release,
        [true, true] => return Err(Error::UnexpectedWord { word: SHORT.name.into() }),
    };
    let (mut plans, progress, mut failed) = (Plan::read()?, Progress::begin(), Vec::new());
    let given = |flag: &Flag, has_failpoints| {
        arguments.text(flag.name).map(|path| copy_aside(Path::new(path), has_failpoints)).transpose()
    };
    let (plain, with_failpoints) = (given(&PROGRAM, false)?, given(&FAILPOINTS, true)?);
    // Once a build has replaced this file, the kernel no longer tells its path.
    let xtask =
        std::env::current_exe().map_err(|source| Error::File { path: "/proc/self/exe".into(), source })?;
    for campaign in arguments.parts(CAMPAIGNS, |it| it.name)? {
        let plan = plans.remove(campaign.name).unwrap_or_default();
        if plan.only_if_named && arguments.words.is_empty() {
            continue;
        }
        let (sources, record) = (plan.sources(campaign.name), Record::of(campaign.name)?);
        let is_current = |part: &Part| {
            build::is_same_program(&[&part.commit])
                && git(&["diff", "--quiet", &part.harness], &sources).is_ok()
        };
        let is_chosen = |part: &String| part.starts_with(arguments.text(PART.name).unwrap_or_default());
        for part in due(&plan, selection, &record, is_current).into_iter().filter(is_chosen) {
            let line = format!("{} {part}", campaign.name);
            progress.tell(&line);
            if arguments.has(LIST.name) {
                continue;
            }
            let needs_failpoints = plan.needs_failpoints(&part);
            let given = if needs_failpoints { &with_failpoints } else { &plain };
            let program = require_committed(&sources)
                .and_then(|()| program_for(campaign, given.as_deref(), needs_failpoints));
            let Ok(program) = program.inspect_err(report) else {
                failed.push(line);
                continue;
            };
            // A part that hangs and is interrupted must not keep its earlier verdict.
            update(campaign, |record| record.parts.retain(|it| it.arguments != part))?;
            let part = Part {
                sample: !plan.parts(Selection::Whole).contains(&part),
                ..run_part(&xtask, campaign, part, program.as_deref())?
            };
            if plan.minutes(selection, &part.arguments).is_some_and(|minutes| part.seconds > minutes * 60) {
                progress.tell(&format!("{line}: took longer than its minutes in tests/campaigns.toml"));
            }
            update(campaign, |record| add(record, part, &plan))?;
        }
        if !arguments.has(LIST.name) {
            let parts = failures(&plan, selection, Record::of(campaign.name)?);
            failed.extend(parts.iter().map(|part| format!("{} {part}", campaign.name)));
        }
    }
    failed.iter().for_each(|line| println!("failed: {line}"));
    Ok(if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The recorded parts that fail a run. One that has missed a target is not repeated, but is among them. The check of a release answers
/// only for its own parts.
fn failures(plan: &Plan, selection: Selection, record: Record) -> Vec<String> {
    let counts = |part: &String| selection != Selection::Release || plan.parts(selection).contains(part);
    record.parts.into_iter().filter(|it| !it.has_passed()).map(|it| it.arguments).filter(counts).collect()
}

fn require_committed(sources: &[String]) -> Result<(), Error> {
    let changes = git(&["status", "--porcelain"], sources)?;
    let are_committed = changes.is_empty() && build::is_same_program(&["HEAD"]);
    expect("the sources are committed, so that a result can name them", are_committed, &changes)
}

/// Changes a record and the pages that show it. Reads it again, because a part may have ended in another process.
fn update(campaign: &Command, change: impl FnOnce(&mut Record)) -> Result<(), Error> {
    let mut record = Record::of(campaign.name)?;
    change(&mut record);
    record.store(campaign.name)?;
    figures::publish()
}

/// The build that a part tests. `None` if its campaign takes no `--program`.
fn program_for(
    campaign: &Command,
    given: Option<&Path>,
    needs_failpoints: bool,
) -> Result<Option<PathBuf>, Error> {
    let features: &[&str] = if needs_failpoints { &["failpoints"] } else { &[] };
    let build = || match given {
        Some(program) => Ok(program.into()),
        None => copy_aside(&build::for_this_machine(features)?, needs_failpoints),
    };
    campaign.accepts(&format!("{} FILE", PROGRAM.name)).then(build).transpose()
}

/// Copies a build of the present sources to a place of its own, because some campaigns build the packages again.
fn copy_aside(program: &Path, needs_failpoints: bool) -> Result<PathBuf, Error> {
    let BuildIdentity { commit, sha256, failpoints } = BuildIdentity::of(program)?;
    expect(
        "the binary of --failpoints has that feature, and that of --program does not",
        failpoints == needs_failpoints,
        &program.display().to_string(),
    )?;
    expect(
        "the binary was built from the committed sources of this checkout",
        build::is_same_program(&[&commit]),
        &commit,
    )?;
    let copy = in_tree(&format!("target/tested/{sha256}/kubewright"));
    answer(process::Command::new("install").args(["-D", "--compare"]).arg(program).arg(&copy))?;
    Ok(copy)
}

/// Whether the latest run of each part of a campaign has passed. A sample counts only against that.
pub fn has_passed_whole(campaign: &str) -> Result<bool, Error> {
    let plan = Plan::read()?.remove(campaign).unwrap_or_default();
    let record = Record::of(campaign)?;
    Ok(record.parts.iter().all(Part::has_passed)
        && due(&plan, Selection::Whole, &record, |_| true).is_empty())
}

/// Records how a part has ended. A campaign that has passed whole replaces its earlier samples, but not the check of a release.
fn add(record: &mut Record, part: Part, plan: &Plan) {
    let (planned, is_sample) = (plan.planned(), part.sample);
    record.parts.retain(|it| it.arguments != part.arguments && planned.contains(&it.arguments));
    record.parts.push(part);
    if due(plan, Selection::Whole, record, |_| true).is_empty() {
        let of_release = plan.parts(Selection::Release);
        record.parts.retain(|it| is_sample || !it.sample || of_release.contains(&it.arguments));
    }
}

/// The parts that have not run to their end. A campaign that has passed whole needs no sample.
fn due(
    plan: &Plan,
    selection: Selection,
    record: &Record,
    is_current: impl Fn(&Part) -> bool,
) -> Vec<String> {
    let has_passed =
        |part: &String| record.parts.iter().any(|it| it.passed && it.arguments == *part && is_current(it));
    let is_whole = plan.parts(Selection::Whole).iter().all(has_passed);
    plan.parts(selection).into_iter().filter(|part| !is_whole && !has_passed(part)).collect()
}

/// Runs a part in a process of its own, which cannot take the others down.
fn run_part(
    xtask: &Path,
    campaign: &Command,
    arguments: String,
    program: Option<&Path>,
) -> Result<Part, Error> {
    let harness = git(&["log", "-1", "--format=%h"], &[])?.trim().to_owned();
    let BuildIdentity { commit, sha256, .. } = match program {
        Some(program) => BuildIdentity::of(program)?,
        None => BuildIdentity { commit: harness.clone(), ..BuildIdentity::default() },
    };
    let failed = |source| Error::Build { command: format!("cargo xtask campaign {}", campaign.name), source };
    let report = xtask.with_file_name(format!("report-{}.md", campaign.name));
    write(&report, "")?;

    let mut command = process::Command::new(xtask);
    command.args(["campaign", campaign.name]).args(arguments.split_whitespace());
    if campaign.accepts(&format!("{} FILE", WRITE.name)) {
        command.arg(WRITE.name).arg(&report);
    }
    if let Some(program) = program {
        command.arg(PROGRAM.name).arg(program);
    }
    let begin = Instant::now();
    let mut child = command.stdout(process::Stdio::piped()).spawn().map_err(failed)?;
    let lines =
        child.stdout.take().into_iter().flat_map(|it| BufReader::new(it).split(b'\n').map_while(Result::ok));
    let lines: Vec<_> = lines
        .map(|line| format!("    {}\n", String::from_utf8_lossy(&line)))
        .inspect(|line| print!("{line}"))
        .collect();
    let (passed, seconds) = (child.wait().map_err(failed)?.success(), begin.elapsed().as_secs());
    let mut figures = read(&report)?;
    if figures.is_empty() {
        figures =
            format!("It ended with:\n\n{}", lines.rchunks(LAST_LINES).next().unwrap_or_default().concat());
    }
    Ok(Part {
        arguments,
        sample: false,
        commit,
        sha256,
        harness,
        machine: origin::machine(),
        passed,
        seconds,
        figures,
    })
}

fn git(arguments: &[&str], paths: &[String]) -> Result<String, Error> {
    answer(process::Command::new("git").current_dir(in_tree(".")).args(arguments).arg("--").args(paths))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_has_passed_is_not_due() {
        let plan = toml::from_str("parts = ['a', 'b']\nshort = ['s']\nrelease = { q = 1, r = 1 }").unwrap();
        let due = |selection, ended: &[(&str, bool)]| {
            let part = |&(arguments, passed): &(&str, bool)| Part {
                arguments: arguments.into(),
                passed,
                ..Part::default()
            };
            let record = Record { parts: ended.iter().map(part).collect() };
            assert_eq!(due(&plan, selection, &record, |_| false), plan.parts(selection));
            due(&plan, selection, &record, |_| true).concat()
        };
        assert_eq!(due(Selection::Whole, &[("a", true), ("b", false), ("s", true)]), "b");
        assert_eq!(due(Selection::Short, &[("a", true)]), "s");
        assert_eq!(due(Selection::Short, &[("a", true), ("b", true)]), "");
        assert_eq!(due(Selection::Release, &[("q", true), ("r", false)]), "r");
        assert!(Plan::default().parts(Selection::Release).is_empty());
    }

    #[test]
    fn the_check_of_a_release_keeps_other_verdicts_and_does_not_fail_by_them() {
        let plan = toml::from_str("parts = ['a']\nrelease = { r = 1 }").unwrap();
        let failed = |selection| {
            let mut record = Record::default();
            for arguments in ["a", "r"] {
                let part = Part { arguments: arguments.into(), sample: arguments == "r", ..Part::default() };
                add(&mut record, part, &plan);
            }
            failures(&plan, selection, record).concat()
        };
        assert_eq!([Selection::Whole, Selection::Release].map(failed), ["ar", "r"]);
    }

    #[test]
    fn a_whole_campaign_replaces_earlier_samples_only() {
        let (plan, mut record) =
            (toml::from_str("parts = ['a']\nshort = ['s']\nrelease = { r = 1 }").unwrap(), Record::default());
        let mut after = |arguments: &str, passed| {
            let part =
                Part { arguments: arguments.into(), sample: arguments != "a", passed, ..Part::default() };
            add(&mut record, part, &plan);
            record.parts.iter().map(|it| it.arguments.as_str()).collect::<String>()
        };
        assert_eq!(after("s", false), "s");
        assert_eq!(after("a", false), "sa");
        assert_eq!(after("a", true), "a");
        assert_eq!(after("s", false), "as");
        assert_eq!(after("r", true), "asr");
        assert_eq!(after("a", true), "ra");
    }
}
