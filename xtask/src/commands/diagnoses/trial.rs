//! Makes faults, waits until `doctor` names them, and follows its advice until the cluster works again.

use std::fmt::Write as _;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::cases::{CONTROL_PLANE, Fault};
use super::cluster::{Cause, Cluster, Diagnosis, ScriptOutcome, Step, StepKind};
use crate::error::Error;

/// How often advice is followed for each fault.
const ROUNDS: usize = 3;
/// How long a fault may take to show, and a cluster to recover. `doctor` gives new Pods two minutes.
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);
pub const DIAGNOSIS_INTERVAL: Duration = Duration::from_secs(3);
/// After advice was followed, a cause counts only if it lasts this long, because restarted parts show passing ones.
const LASTING: Duration = Duration::from_secs(15);
/// The shell's status for a program that does not exist.
const NOT_FOUND: i32 = 127;

/// One case with faults.
pub struct Trial<'a> {
    cluster: &'a Cluster<'a>,
    faults: &'a [Fault],
    machine: &'a str,
    /// The faults whose person has not decided yet.
    undecided: Vec<&'a Fault>,
    /// The diagnosis that has named the faults, or else the last one.
    pub diagnosis: Option<Diagnosis>,
    pub rounds: usize,
    /// All that was run, with its output.
    pub transcript: String,
}

/// Why a case is wrong, unless it is right.
pub type TrialVerdict = Result<(), String>;

impl<'a> Trial<'a> {
    pub fn new(cluster: &'a Cluster<'a>, faults: &'a [Fault]) -> Self {
        let machine = faults.first().map_or(CONTROL_PLANE, |fault| &fault.on);
        let undecided = faults.iter().filter(|fault| fault.person.is_some()).collect();
        Self { cluster, faults, machine, undecided, diagnosis: None, rounds: 0, transcript: String::new() }
    }

    /// Makes the faults, and waits until `doctor` names them.
    pub fn make(&mut self) -> Result<TrialVerdict, Error> {
        for fault in self.faults {
            self.run(&fault.on, &fault.inject, &[])?;
        }
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            let found = self.cluster.diagnose(self.machine)?;
            // A single fault must be the first cause.
            let causes = || found.causes.iter().take(if self.faults.len() == 1 { 1 } else { usize::MAX });
            let is_named = self.faults.iter().all(|fault| causes().any(|cause| names(cause, fault)));
            self.diagnosis = Some(found);
            if is_named {
                return Ok(Ok(()));
            }
            if Instant::now() > deadline {
                return self.give_up("not named");
            }
            sleep(DIAGNOSIS_INTERVAL);
        }
    }

    /// Follows the advice until the cluster works.
    pub fn repair(&mut self) -> Result<TrialVerdict, Error> {
        let mut next = self.diagnosis.as_ref().and_then(|found| self.followable(found));
        if next.is_none() {
            return self
                .give_up("the advice repairs nothing, or needs a person that the fault does not have");
        }
        while let Some(cause) = next {
            self.rounds += 1;
            if let Err(reason) = self.follow(&cause)? {
                return self.give_up(&reason);
            }
            next = match self.wait()? {
                Ok(next) => next,
                Err(reason) => return self.give_up(&reason),
            };
        }
        if !self.undecided.is_empty() {
            return self.give_up("the advice has not needed the fault's person");
        }
        for fault in self.faults {
            fault.after.iter().try_for_each(|script| self.run(&fault.on, script, &[]).map(drop))?;
        }
        Ok(Ok(()))
    }

    /// Waits until the cluster works, or until a cause lasts whose advice can be followed.
    fn wait(&mut self) -> Result<Result<Option<Cause>, String>, Error> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        let mut lasting: Option<(String, Instant)> = None;
        while Instant::now() < deadline {
            let found = self.cluster.diagnose(self.machine)?;
            if found.causes.is_empty() && self.works(&found)? {
                return Ok(Ok(None));
            }
            let next = self.followable(&found).filter(|_| self.rounds < ROUNDS * self.faults.len());
            let since = lasting.filter(|(code, _)| next.as_ref().is_some_and(|cause| cause.code == *code));
            if since.as_ref().is_some_and(|(_, since)| since.elapsed() > LASTING) {
                return Ok(Ok(next));
            }
            lasting = since.or(next.map(|cause| (cause.code, Instant::now())));
            sleep(DIAGNOSIS_INTERVAL);
        }
        Ok(Err("the cluster does not work again".into()))
    }

    /// `doctor` is not the only judge. A worker has no kubeconfig, so only the control-plane node can see everything.
    fn works(&mut self, found: &Diagnosis) -> Result<bool, Error> {
        let is_well = |found: &Diagnosis| found.causes.is_empty() && found.unseen.is_empty();
        let is_well = if self.machine == CONTROL_PLANE {
            is_well(found)
        } else {
            is_well(&self.cluster.diagnose(CONTROL_PLANE)?)
        };
        Ok(is_well && self.run(CONTROL_PLANE, "works", &[])?.is_success())
    }

    /// The first cause whose advice either needs no person, or has one.
    fn followable(&self, found: &Diagnosis) -> Option<Cause> {
        let is_followable = |cause: &&Cause| {
            let has = |kind| cause.steps.iter().any(|step| step.kind == kind);
            if has(StepKind::Decision) {
                self.undecided.iter().any(|fault| names(cause, fault))
            } else {
                has(StepKind::Repair)
            }
        };
        found.causes.iter().find(is_followable).cloned()
    }

    fn follow(&mut self, cause: &Cause) -> Result<TrialVerdict, Error> {
        let _ = writeln!(self.transcript, "== {}: {}", cause.code, cause.message);
        let mut alternatives = cause.steps.iter().filter(|step| step.kind == StepKind::Alternative);
        let alternative = alternatives.find_map(|step| step.command.as_deref()).unwrap_or_default();
        for step in &cause.steps {
            let (machine, command) = (self.place(step), step.command.as_deref().unwrap_or_default());
            let is_done = match step.kind {
                StepKind::Alternative => true,
                StepKind::Inspection => self.run(&machine, "advised", &[command])?.status != Some(NOT_FOUND),
                // `doctor --fix` also fails if the cluster has not recovered by the time it ends.
                StepKind::Repair => {
                    let status = self.run(&machine, "advised", &[command])?.status;
                    status == Some(0) || status == Some(1) && command.starts_with("kubewright doctor")
                }
                StepKind::Decision => {
                    let index = self.undecided.iter().position(|fault| names(cause, fault));
                    match index.and_then(|index| self.undecided.remove(index).person.as_ref()) {
                        Some(script) => self.run(&machine, script, &[command, alternative])?.is_success(),
                        None => true,
                    }
                }
            };
            if !is_done {
                return Ok(Err(format!("the step \"{}\" has failed", step.text)));
            }
        }
        Ok(Ok(()))
    }

    fn place(&self, step: &Step) -> String {
        step.on
            .as_deref()
            .map_or(self.machine, |place| place.strip_prefix("node ").unwrap_or(CONTROL_PLANE))
            .into()
    }

    fn run(&mut self, machine: &str, script: &str, arguments: &[&str]) -> Result<ScriptOutcome, Error> {
        let outcome = self.cluster.shell(machine, script, arguments)?;
        let ScriptOutcome { status, stdout, stderr } = &outcome;
        let _ =
            writeln!(self.transcript, "{machine}$ {script} {arguments:?}\n{stdout}{stderr}status {status:?}");
        Ok(outcome)
    }

    fn give_up(&mut self, reason: &str) -> Result<TrialVerdict, Error> {
        self.run(self.machine, "unset KUBECONFIG; kubewright doctor", &[])?;
        Ok(Err(reason.into()))
    }
}

fn names(cause: &Cause, fault: &Fault) -> bool {
    cause.code == fault.code
        && cause.seen.iter().chain([&cause.message]).any(|text| text.contains(&fault.shows))
}
