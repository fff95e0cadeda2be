//! `cargo xtask campaign upgrade-faults`: kills upgrades at every recorded change, and makes upgrades fail. Before the point
//! of no return, the earlier version must come back without help. After it, the later version must.

mod cases;
pub mod stage;
mod watch;

use std::path::PathBuf;
use std::process::ExitCode;

use dev::components;

use super::build;
use super::killed_commands::trace::{self, Mutation};
use super::test::expect;
use super::{DEFAULT_VERSION, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;
use cases::{FAULTS, Fault};
use stage::{End, Stage};

pub const FLAGS: &[Flag] = &[
    Flag {
        name: "--from",
        value: Some("VERSION"),
        help: "the release that there is (default: the one before the newest)",
    },
    Flag {
        name: "--every",
        value: Some("N"),
        help: "before the point of no return, kill at recorded changes and at each N-th other mutation (default: 1)",
    },
    Flag {
        name: "--program",
        value: Some("FILE"),
        help: "try this build of the program, with its feature failpoints (default: make one)",
    },
];

const FROM: &str = upstream::PREVIOUS;
/// The exit status that a shell reports for a process killed by SIGKILL.
const KILLED: i32 = 128 + 9;
const RECORD: &str = "records/upgrade.jsonl";
/// The completion of this step is the point of no return.
const NO_RETURN: &str = "control-plane/static-pods";
const AFTER_NO_RETURN: &str = "control-plane/certificates";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let from = arguments.text("--from").unwrap_or(FROM);
    let earlier = components::ensure(&lab.dirs().cache, from, &mut &progress)?;
    let later = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let program = match arguments.text("--program") {
        Some(path) => PathBuf::from(path),
        None => build::for_this_machine(&["failpoints"])?,
    };
    let make = || Stage::new(&lab, &earlier, &later, &program);
    let mut stage = make()?;
    FAULTS.iter().try_for_each(|fault| meet(&mut stage, fault, &tell))?;

    let every = arguments.count("--every", 1_usize)?;
    let (trace, recorded_here) = unbroken(&mut stage)?;
    // The scenario `upgrade-killed` has the switch of each manifest, which a stride would miss.
    let is_due = |number: &usize| number.is_multiple_of(every) || recorded_here.contains(number);
    let before = (1..=trace.len()).filter(|number| !is_final(&trace, *number)).filter(is_due);
    drop(stage);
    let mut stage = make()?;
    for number in before {
        let what = describe(&trace, number);
        kill(&mut stage, &format!("after:{number}"), &what, End::Earlier, &tell)?;
    }
    // This point is selected by step name, because its number depends on what earlier runs left behind.
    let first = format!("entering:{AFTER_NO_RETURN}");
    kill(&mut stage, &first, AFTER_NO_RETURN, End::Later, &tell)?;
    // From here on the cluster runs the later version, and the remaining steps of an upgrade can be repeated.
    let (trace, recorded_there) = unbroken(&mut stage)?;
    for point in recorded_there.into_iter().filter(|number| is_final(&trace, *number)) {
        let what = describe(&trace, point);
        kill(&mut stage, &format!("after:{point}"), &what, End::Later, &tell)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Upgrades without a fault. Returns the trace, and the numbers of the mutations that recorded a change.
fn unbroken(stage: &mut Stage<'_>) -> Result<(Vec<Mutation>, Vec<usize>), Error> {
    let output = stage.upgrade(None, &[])?;
    expect("an upgrade without a fault ends well", output.success(), &output.both())?;
    stage.settle(End::Later)?;
    let trace = trace::parse(&stage.trace()?);
    let recorded = recorded(&trace).collect();
    Ok((trace, recorded))
}

/// The numbers, counted from 1, of the mutations that append to the upgrade record.
fn recorded(trace: &[Mutation]) -> impl Iterator<Item = usize> {
    let appended = trace.iter().enumerate();
    appended
        .filter(|(_, mutation)| mutation.kind == "append" && mutation.what.ends_with(RECORD))
        .map(|(index, _)| index + 1)
}

/// Whether a mutation comes after the point of no return.
fn is_final(trace: &[Mutation], number: usize) -> bool {
    let last = trace.iter().rposition(|mutation| mutation.step == NO_RETURN);
    // The last mutation of that step records its completion.
    last.is_some_and(|last| number > last)
}

fn meet(stage: &mut Stage<'_>, fault: &Fault, tell: &dyn Fn(&str)) -> Result<(), Error> {
    let watch = stage.watch()?;
    stage.shell(fault.inject)?;
    let begin = std::time::Instant::now();
    let output = stage.upgrade(None, fault.flags)?;
    let failed = begin.elapsed().as_secs_f64();
    let text = output.both();
    expect(fault.name, !output.success() && fault.says.iter().all(|words| text.contains(words)), &text)?;
    let settled = stage.settle(End::Earlier)?.as_secs_f64();
    stage.shell(fault.repair)?;
    expect("no manifest was missing", watch.missing().is_empty(), &watch.missing().join(" "))?;
    tell(&format!("{}: an error after {failed:.1} s, the earlier version after {settled:.1} s", fault.name));
    Ok(())
}

/// Describes what a run was about to do after mutation `number`.
fn describe(trace: &[Mutation], number: usize) -> String {
    let next = trace.get(number);
    next.map(|next| format!("{}: {} {}", next.step, next.kind, next.what)).unwrap_or_default()
}

fn kill(stage: &mut Stage<'_>, point: &str, what: &str, end: End, tell: &dyn Fn(&str)) -> Result<(), Error> {
    let watch = stage.watch()?;
    let output = stage.upgrade(Some(point), &[])?;
    expect("the upgrade is killed", output.status == KILLED, &output.both())?;
    let settled = stage.settle(end)?.as_secs_f64();
    expect("no manifest was missing", watch.missing().is_empty(), &watch.missing().join(" "))?;
    let followed = match end {
        End::Earlier => format!("earlier version, healthy after {settled:.1} s"),
        End::Later => format!("new version, upgrade finished after {settled:.1} s"),
    };
    tell(&format!("{point}, {what}: {followed}"));
    Ok(())
}
