//! `cargo xtask campaign diagnoses`: checks that `kubewright doctor` finds an injected fault, and reports none on a healthy cluster.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::Value;

use super::{BUILD, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{CampaignReport, WRITE};
use crate::error::Error;
use crate::progress::Progress;

const ONLY: Flag = Flag {
    name: "--only",
    value: Some("WORDS,..."),
    help: "only faults and clusters whose name contains these words, or those after a comma",
};
const KIND: Flag =
    Flag { name: "--kind", value: Some("KIND"), help: "only one kind of case: single, pair or healthy" };
const KEEP: Flag = Flag {
    name: "--keep",
    value: None,
    help: "make each fault, and leave its cluster to somebody who wants to look for the cause",
};
pub const FLAGS: &[Flag] = &[BUILD, KIND, ONLY, KEEP, WRITE];

/// The number of clusters that are tested at the same time. Most of the time is spent waiting.
const LANES: usize = 2;
/// The default number of seconds until a fault is visible.
const USUAL_WAIT: u64 = 20;
/// The number of diagnoses of a healthy cluster. The first one runs right after its creation.
const LOOKS: usize = 10;
const DIAGNOSIS_INTERVAL: Duration = Duration::from_secs(3);
/// A script that signs certificates with other validity periods. The faults' scripts call it.
const AUTHORITY: &str = include_str!("ca.sh");

/// The contents of `faults.toml`.
#[derive(Deserialize)]
struct Cases {
    fault: Vec<Fault>,
    pair: Vec<Pair>,
    healthy: Vec<Healthy>,
}

#[derive(Clone, Deserialize)]
struct Fault {
    name: String,
    /// The code that `doctor` must report.
    code: String,
    /// The machine on which the fault is injected.
    #[serde(default = "first")]
    on: String,
    /// The seconds until the fault is visible.
    #[serde(default = "usual")]
    wait: u64,
    /// The shell script that injects the fault.
    inject: String,
}

#[derive(Deserialize)]
struct Pair {
    faults: [String; 2],
}

#[derive(Deserialize)]
struct Healthy {
    name: String,
    /// The flags for `dev up`.
    flags: String,
}

fn first() -> String {
    "cp1".into()
}

fn usual() -> u64 {
    USUAL_WAIT
}

/// A test case. Each gets its own cluster.
enum Case {
    /// The fault must be reported as the first cause.
    Single(Fault),
    /// Both faults must be among the causes.
    Pair(Fault, Fault),
    Healthy(Healthy),
}

struct Outcome {
    is_right: bool,
    /// A row of the table.
    row: String,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let program = build::chosen(&arguments)?;
    let words = arguments.text(ONLY.name).unwrap_or_default();
    let kind = arguments.text(KIND.name);
    if let Some(value) = kind.filter(|kind| !KINDS.iter().any(|known| known.name == *kind)) {
        return Err(Error::NoChoice {
            flag: KIND.name,
            allowed: "single, pair, healthy",
            value: value.into(),
        });
    }
    let is_wanted = |case: &Case| {
        words.split(',').any(|words| case.name().contains(words))
            && kind.is_none_or(|kind| case.kind() == kind)
    };
    let cases: Vec<Case> = cases()?.into_iter().filter(is_wanted).collect();
    arguments.check_only(|_| !cases.is_empty())?;
    let progress = Progress::begin();
    if arguments.has(KEEP.name) {
        for (number, case) in cases.iter().enumerate() {
            let cluster = Cluster { program: &program, name: format!("diagnosis{number}") };
            cluster.make(case)?;
            progress.tell(&format!("{}: {}", cluster.name, case.name()));
        }
        return Ok(ExitCode::SUCCESS);
    }
    let next = AtomicUsize::new(0);
    let outcomes: Mutex<Vec<(usize, Outcome)>> = Mutex::default();
    let work = || {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(case) = cases.get(number) else { return Ok::<_, Error>(()) };
            let cluster = Cluster { program: &program, name: format!("diagnosis{number}") };
            let outcome = cluster.try_out(case);
            cluster.down();
            let outcome = outcome?;
            progress.tell(&outcome.row);
            outcomes.lock().unwrap_or_else(PoisonError::into_inner).push((number, outcome));
        }
    };
    thread::scope(|scope| {
        let lanes: Vec<_> = (0..LANES).map(|_| scope.spawn(work)).collect();
        lanes.into_iter().try_for_each(|lane| lane.join().unwrap_or(Ok(())))
    })?;
    let mut outcomes = outcomes.into_inner().unwrap_or_else(PoisonError::into_inner);
    outcomes.sort_by_key(|(number, _)| *number);
    let mut report = CampaignReport::new(&arguments, "diagnoses");
    for kind in &KINDS {
        let rows = outcomes
            .iter()
            .filter(|(number, _)| cases.get(*number).is_some_and(|case| case.kind() == kind.name));
        let rows: Vec<&Outcome> = rows.map(|(_, outcome)| outcome).collect();
        if !rows.is_empty() {
            report.add(kind.title, &kind.table(&rows))?;
        }
    }
    let is_right = outcomes.len() == cases.len() && outcomes.iter().all(|(_, outcome)| outcome.is_right);
    Ok(if is_right { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn cases() -> Result<Vec<Case>, Error> {
    let Cases { fault, pair, healthy } = toml::from_str(include_str!("faults.toml"))
        .map_err(|e| Error::Scenario { fact: "faults.toml lists faults".into(), found: e.to_string() })?;
    let find = |name: &String| fault.iter().find(|fault| fault.name == *name).cloned();
    let pairs = pair.iter().filter_map(|Pair { faults: [a, b] }| Some(Case::Pair(find(a)?, find(b)?)));
    let pairs: Vec<Case> = pairs.collect();
    let healthy = healthy.into_iter().map(Case::Healthy);
    Ok(fault.iter().cloned().map(Case::Single).chain(pairs).chain(healthy).collect())
}

/// A kind of case. Each has its own section in the report.
struct Kind {
    name: &'static str,
    title: &'static str,
    columns: &'static str,
}

const KINDS: [Kind; 3] = [
    Kind { name: "single", title: "One fault", columns: "fault | causes | time" },
    Kind { name: "pair", title: "Two faults at once", columns: "faults | causes | time" },
    Kind { name: "healthy", title: "Healthy clusters", columns: "cluster | errors reported | time" },
];

impl Kind {
    fn table(&self, rows: &[&Outcome]) -> String {
        let right = rows.iter().filter(|outcome| outcome.is_right).count();
        let mut table = format!("{right} of {} right.\n\n| {} |\n|---|---|---|\n", rows.len(), self.columns);
        rows.iter().for_each(|outcome| _ = writeln!(table, "| {} |", outcome.row));
        table
    }
}

impl Case {
    fn kind(&self) -> &'static str {
        match self {
            Self::Single(_) => "single",
            Self::Pair(..) => "pair",
            Self::Healthy(_) => "healthy",
        }
    }

    fn name(&self) -> String {
        match self {
            Self::Single(fault) => fault.name.clone(),
            Self::Pair(one, other) => format!("{}; {}", one.name, other.name),
            Self::Healthy(healthy) => healthy.name.clone(),
        }
    }
}

/// A cluster for one case.
struct Cluster<'a> {
    program: &'a Path,
    name: String,
}

impl Cluster<'_> {
    fn try_out(&self, case: &Case) -> Result<Outcome, Error> {
        match case {
            Case::Healthy(healthy) => self.look_again_and_again(healthy),
            Case::Single(fault) => {
                self.make(case)?;
                let (found, seconds) = self.diagnose(&fault.on)?;
                let is_right = found.first() == Some(&fault.code);
                Ok(Outcome { is_right, row: row(case, is_right, &found, seconds) })
            }
            Case::Pair(one, other) => {
                self.make(case)?;
                let (found, seconds) = self.diagnose(&one.on)?;
                let is_right = found.contains(&one.code) && found.contains(&other.code);
                Ok(Outcome { is_right, row: row(case, is_right, &found, seconds) })
            }
        }
    }

    /// Creates a cluster, injects the faults, and waits until they are visible.
    fn make(&self, case: &Case) -> Result<(), Error> {
        let faults = match case {
            Case::Single(fault) => vec![fault],
            // The order matters: the API server may be gone after `other`.
            Case::Pair(one, other) => vec![one, other],
            Case::Healthy(healthy) => {
                return self.up(&healthy.flags.split_whitespace().collect::<Vec<_>>());
            }
        };
        let Some(first) = faults.first() else { return Ok(()) };
        self.begin(&first.on)?;
        faults.iter().try_for_each(|fault| self.inject(fault))?;
        let wait = faults.iter().map(|fault| fault.wait).max().unwrap_or_default();
        thread::sleep(Duration::from_secs(wait));
        Ok(())
    }

    /// Creates a cluster that includes `machine`, and waits until CoreDNS has rolled out.
    fn begin(&self, machine: &str) -> Result<(), Error> {
        self.up(&["--workers", if machine == "cp1" { "0" } else { "1" }])?;
        self.shell(
            "cp1",
            "until kubectl -n kube-system rollout status deployment coredns --timeout=60s; do sleep 1; done",
        )?;
        self.shell(machine, &format!("cat >/root/ca.sh <<'SCRIPT'\n{AUTHORITY}SCRIPT\n")).map(drop)
    }

    fn up(&self, flags: &[&str]) -> Result<(), Error> {
        super::packages::answer(Command::new(self.program).args(["dev", "up", &self.name]).args(flags))
            .map(drop)
    }

    fn down(&self) {
        // If this fails, the next run with the same name removes the rest.
        let _ = Command::new(self.program).args(["dev", "down", &self.name]).output();
    }

    fn shell(&self, machine: &str, script: &str) -> Result<(bool, String), Error> {
        let place = format!("{}/{machine}", self.name);
        let mut command = Command::new(self.program);
        command.args(["dev", "exec", &place, "--", "sh", "-c", script]);
        let output =
            command.output().map_err(|source| Error::File { path: PathBuf::from(self.program), source })?;
        Ok((output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned()))
    }

    fn inject(&self, fault: &Fault) -> Result<(), Error> {
        self.shell(&fault.on, &fault.inject).map(drop)
    }

    /// The codes of all errors, root cause first, and the seconds that the diagnosis took.
    fn diagnose(&self, machine: &str) -> Result<(Vec<String>, f64), Error> {
        let begin = Instant::now();
        // Run as after a normal login, without the kubeconfig that `dev exec` sets.
        let (_, text) = self.shell(machine, "unset KUBECONFIG; HOME=/root kubewright doctor -o json")?;
        let seconds = begin.elapsed().as_secs_f64();
        let found: Value = serde_json::from_str(&text).map_err(|e| Error::Scenario {
            fact: "`doctor -o json` prints JSON".into(),
            found: format!("{e}: {text}"),
        })?;
        let causes = found["causes"].as_array().into_iter().flatten();
        let errors = causes.filter(|cause| cause["severity"] == "error");
        Ok((errors.filter_map(|cause| cause["code"].as_str().map(str::to_owned)).collect(), seconds))
    }

    fn look_again_and_again(&self, healthy: &Healthy) -> Result<Outcome, Error> {
        self.up(&healthy.flags.split_whitespace().collect::<Vec<_>>())?;
        // Nodes that kubeadm has set up do not have the program.
        let place = format!("{}/cp1:/usr/local/bin/kubewright", self.name);
        super::packages::answer(Command::new(self.program).args(["dev", "cp"]).arg(self.program).arg(place))?;
        self.shell("cp1", "chmod 755 /usr/local/bin/kubewright")?;
        let mut errors = Vec::new();
        let mut longest: f64 = 0.0;
        for _ in 0..LOOKS {
            let (found, seconds) = self.diagnose("cp1")?;
            errors.extend(found);
            longest = longest.max(seconds);
            thread::sleep(DIAGNOSIS_INTERVAL);
        }
        let is_right = errors.is_empty();
        Ok(Outcome {
            is_right,
            row: row(
                &Case::Healthy(Healthy { name: healthy.name.clone(), flags: String::new() }),
                is_right,
                &errors,
                longest,
            ),
        })
    }
}

fn row(case: &Case, is_right: bool, found: &[String], seconds: f64) -> String {
    let found = match found {
        [] => "none".to_owned(),
        found => found.iter().map(|code| format!("`{code}`")).collect::<Vec<_>>().join(", "),
    };
    let mark = if is_right { "" } else { "**wrong:** " };
    format!("{} | {mark}{found} | {seconds:.1} s", case.name())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_pair_is_made_of_faults_that_are_there() {
        let pairs = include_str!("faults.toml").matches("[[pair]]").count();
        let cases = cases().unwrap();
        assert_eq!(cases.iter().filter(|case| matches!(case, Case::Pair(..))).count(), pairs);
        let names: BTreeSet<String> = cases.iter().map(Case::name).collect();
        assert_eq!(names.len(), cases.len(), "a name is given twice");
    }
}
