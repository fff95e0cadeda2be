//! `cargo xtask campaign all`: runs the parts that have not passed with the present sources, and records how each ends.

mod plan;

use std::process::{self, ExitCode};
use std::time::Instant;

use self::plan::Plan;
use super::campaigns::CAMPAIGNS;
use super::{answer, build, expect};
use crate::arguments::{Arguments, Flag};
use crate::command::Command;
use crate::documents::results::WRITE;
use crate::documents::verdicts::{Verdict, Verdicts};
use crate::documents::{in_tree, origin, read, write};
use crate::error::Error;
use crate::fixture::ensure_bundle;
use crate::progress::Progress;

const SHORT: Flag = Flag { name: "--short", value: None, help: "take the fixed sample of each campaign" };
const LIST: Flag = Flag { name: "--list", value: None, help: "only print the parts that are due" };

pub const COMMAND: Command = Command::campaign("all", &[SHORT, LIST], run)
    .about("runs what has not passed with the present sources, and records it in tests/results")
    .takes("[CAMPAIGN]...")
    .example("--short");

fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let names = &arguments.words;
    if let Some(name) = names.iter().find(|name| CAMPAIGNS.iter().all(|it| it.name != *name)) {
        return Err(Error::UnknownCampaign { name: name.clone() });
    }
    let (mut plans, progress, mut failed) = (Plan::read()?, Progress::begin(), Vec::new());
    for campaign in CAMPAIGNS.iter().filter(|it| names.is_empty() || names.iter().any(|name| name == it.name))
    {
        let plan = plans.remove(campaign.name).unwrap_or_default();
        let (sources, mut verdicts) = (plan.sources(campaign.name), Verdicts::of(campaign.name)?);
        verdicts.parts.retain(|it| git(&["diff", "--quiet", &it.commit], &sources).is_ok());
        for part in due(&plan, arguments.has(SHORT.name), &verdicts) {
            let line = format!("{} {part}", campaign.name);
            progress.tell(&line);
            if arguments.has(LIST.name) {
                continue;
            }
            let changes = git(&["status", "--porcelain"], &sources)?;
            expect(
                "the sources are committed, so that a result can name them",
                changes.is_empty(),
                &changes,
            )?;
            let verdict = run_part(campaign, part)?;
            failed.extend((!verdict.passed).then_some(line));
            verdicts.parts.retain(|it| it.arguments != verdict.arguments);
            verdicts.parts.push(verdict);
            verdicts.store(campaign.name)?;
        }
    }
    failed.iter().for_each(|line| println!("failed: {line}"));
    Ok(if failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The parts that have not passed. A campaign that has passed whole needs no sample.
fn due(plan: &Plan, is_short: bool, verdicts: &Verdicts) -> Vec<String> {
    let has_passed = |part: &String| verdicts.parts.iter().any(|it| it.passed && it.arguments == *part);
    let is_whole = plan.parts(false).iter().all(has_passed);
    plan.parts(is_short).into_iter().filter(|part| !is_whole && !has_passed(part)).collect()
}

/// Runs a part in a process of its own, which cannot take the others down.
fn run_part(campaign: &Command, arguments: String) -> Result<Verdict, Error> {
    let commit = git(&["log", "-1", "--format=%h"], &[])?.trim().to_owned();
    let failed = |source| Error::Build { command: format!("cargo xtask campaign {}", campaign.name), source };
    let xtask = std::env::current_exe().map_err(failed)?;
    let report = xtask.with_file_name(format!("report-{}.md", campaign.name));
    write(&report, "")?;
    let words: Vec<_> = arguments.split_whitespace().map(with_bundles).collect::<Result<_, _>>()?;
    let mut command = process::Command::new(xtask);
    command.args(["campaign", campaign.name]).args(words);
    if campaign.accepts(&format!("{} FILE", WRITE.name)) {
        command.arg(WRITE.name).arg(&report);
    }
    let begin = Instant::now();
    let passed = command.status().map_err(failed)?.success();
    let seconds = begin.elapsed().as_secs();
    Ok(Verdict { arguments, commit, machine: origin::machine(), passed, seconds, figures: read(&report)? })
}

/// Replaces each `{VERSION}` by the path of a bundle.
fn with_bundles(word: &str) -> Result<String, Error> {
    let path = |version| Ok(ensure_bundle(&build::for_this_machine(&[])?, version)?.display().to_string());
    let pieces = word.split(['{', '}']).enumerate();
    pieces.map(|(index, piece)| if index % 2 == 0 { Ok(piece.to_owned()) } else { path(piece) }).collect()
}

fn git(arguments: &[&str], paths: &[String]) -> Result<String, Error> {
    answer(process::Command::new("git").current_dir(in_tree(".")).args(arguments).arg("--").args(paths))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_has_passed_is_not_due() {
        let plan = toml::from_str("parts = ['a', 'b']\nshort = ['s']").unwrap();
        let due = |is_short, ended: &[(&str, bool)]| {
            let verdict = |&(arguments, passed): &(&str, bool)| {
                let [commit, machine, figures] = Default::default();
                Verdict { arguments: arguments.into(), commit, machine, passed, seconds: 0, figures }
            };
            due(&plan, is_short, &Verdicts { parts: ended.iter().map(verdict).collect() }).concat()
        };
        assert_eq!(due(false, &[("a", true), ("b", false), ("s", true)]), "b");
        assert_eq!(due(true, &[("a", true)]), "s");
        assert_eq!(due(true, &[("a", true), ("b", true)]), "");
    }
}
