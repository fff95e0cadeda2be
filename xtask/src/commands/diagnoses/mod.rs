//! `cargo xtask campaign diagnoses`: checks that `kubewright doctor` names a fault, that its advice repairs it, and that it reports
//! none on a healthy cluster.

mod cases;
mod cluster;
mod trial;

use std::process::ExitCode;
use std::thread::sleep;

use self::cases::{CONTROL_PLANE, Case, Fault, Healthy};
use self::cluster::{Cause, Cluster};
use self::trial::{DIAGNOSIS_INTERVAL, Trial};
use super::{BUILD, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

const FROM: Flag = Flag {
    name: "--from",
    value: Some("WORDS"),
    help: "begin with the first case whose name contains these words",
};
const CLUSTER: Flag = Flag {
    name: "--cluster",
    value: Some("NAME"),
    help: "the cluster to use, which stays for the next run; default: diagnosis, which is removed",
};
const KEEP: Flag = Flag {
    name: "--keep",
    value: None,
    help: "make each fault, and leave its cluster to somebody who wants to look for the cause",
};
pub const FLAGS: &[Flag] = &[BUILD, FROM, CLUSTER, KEEP];

/// The number of diagnoses of a healthy cluster. The first one runs right after its creation.
const LOOKS: usize = 10;

struct CaseOutcome {
    is_right: bool,
    /// The line that describes the outcome.
    row: String,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let program = build::chosen(&arguments)?;
    let cases = chosen_cases(&arguments)?;
    let (progress, name) = (Progress::begin(), arguments.text(CLUSTER.name).unwrap_or("diagnosis"));
    if arguments.has(KEEP.name) {
        for (number, case) in cases.iter().enumerate() {
            let cluster = Cluster { program: &program, name: format!("{name}{number}") };
            match case {
                Case::Faults(faults) => {
                    cluster.up_for_faults()?;
                    Trial::new(&cluster, faults).make()?.unwrap_or_else(|reason| progress.tell(&reason));
                }
                Case::Healthy(healthy) => cluster.up(&Vec::from_iter(healthy.flags.split_whitespace()))?,
            }
            progress.tell(&format!("{}: {}", cluster.name, case.name()));
        }
        return Ok(ExitCode::SUCCESS);
    }
    let cluster = Cluster { program: &program, name: name.into() };
    let outcomes = try_all(&cluster, &cases, &progress);
    if !arguments.has(CLUSTER.name) {
        cluster.down();
    }
    let (right, wrong): (Vec<_>, Vec<_>) = outcomes?.into_iter().partition(|outcome| outcome.is_right);
    wrong.iter().for_each(|outcome| println!("failed: {}", outcome.row));
    println!("{} right, {} wrong", right.len(), wrong.len());
    Ok(if wrong.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn chosen_cases(arguments: &Arguments) -> Result<Vec<Case>, Error> {
    let first = arguments.text(FROM.name).unwrap_or_default();
    let named = arguments.parts_where(cases::load()?, |case, word| {
        format!("{}/{}", case.kind(), case.name()).contains(word)
    })?;
    let cases: Vec<Case> = named.into_iter().skip_while(|case| !case.name().contains(first)).collect();
    if cases.is_empty() {
        return Err(Error::NoChoice {
            flag: FROM.name,
            allowed: "words from the name of a case",
            value: first.into(),
        });
    }
    Ok(cases)
}

/// The faults share one cluster, because each is repaired before the next. It is replaced only if it may no longer be an ordinary one.
fn try_all(cluster: &Cluster<'_>, cases: &[Case], progress: &Progress) -> Result<Vec<CaseOutcome>, Error> {
    let (mut outcomes, mut is_ready) = (Vec::new(), false);
    for case in cases {
        let outcome = match case {
            Case::Faults(faults) => {
                if !is_ready {
                    cluster.up_for_faults()?;
                }
                let outcome = try_faults(cluster, case, faults, progress)?;
                is_ready = outcome.is_right && !faults.iter().any(|fault| fault.changes_cluster);
                outcome
            }
            Case::Healthy(healthy) => {
                is_ready = false;
                try_healthy(cluster, case, healthy)?
            }
        };
        progress.tell(&outcome.row);
        outcomes.push(outcome);
        if !is_ready {
            cluster.down();
        }
    }
    Ok(outcomes)
}

fn try_faults(
    cluster: &Cluster<'_>,
    case: &Case,
    faults: &[Fault],
    progress: &Progress,
) -> Result<CaseOutcome, Error> {
    if faults.iter().any(|fault| fault.needs_flannel) {
        cluster.load_flannel(progress)?;
    }
    let mut trial = Trial::new(cluster, faults);
    let verdict = match trial.make()? {
        Ok(()) => trial.repair()?,
        wrong => wrong,
    };
    let has_person = faults.iter().any(|fault| fault.person.is_some());
    let way = if has_person { "with a person's decision" } else { "as printed" };
    let repaired = match &verdict {
        Ok(()) if trial.rounds == 1 => way.into(),
        Ok(()) => format!("{way}, in {} rounds", trial.rounds),
        Err(reason) => {
            progress.tell(&trial.transcript);
            format!("wrong: {reason}")
        }
    };
    let (causes, seconds) = trial.diagnosis.map(|found| (found.causes, found.seconds)).unwrap_or_default();
    let row = format!("{} | {} | {seconds:.1} s | {repaired}", case.name(), codes(&causes));
    Ok(CaseOutcome { is_right: verdict.is_ok(), row })
}

fn try_healthy(cluster: &Cluster<'_>, case: &Case, healthy: &Healthy) -> Result<CaseOutcome, Error> {
    cluster.down();
    cluster.up(&Vec::from_iter(healthy.flags.split_whitespace()))?;
    let (mut errors, mut longest) = (Vec::new(), 0.0_f64);
    for _ in 0..LOOKS {
        let found = cluster.diagnose(CONTROL_PLANE)?;
        errors.extend(found.causes);
        longest = longest.max(found.seconds);
        sleep(DIAGNOSIS_INTERVAL);
    }
    let mark = if errors.is_empty() { "" } else { "wrong: " };
    let row = format!("{} | {mark}{} | {longest:.1} s", case.name(), codes(&errors));
    Ok(CaseOutcome { is_right: errors.is_empty(), row })
}

fn codes(causes: &[Cause]) -> String {
    if causes.is_empty() {
        return "none".into();
    }
    Vec::from_iter(causes.iter().map(|cause| format!("`{}`", cause.code))).join(", ")
}
