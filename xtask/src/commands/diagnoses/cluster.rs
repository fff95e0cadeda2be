//! A test cluster, and `doctor` on its machines.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use dev::components::ensure_flannel;
use lab::components::default_cache_dir;
use serde::Deserialize;

use super::cases::{self, CONTROL_PLANE};
use crate::commands::DEFAULT_VERSION;
use crate::commands::packages::answer;
use crate::error::Error;
use crate::progress::Progress;

/// Where the program under test is put. Nodes that kubeadm has set up do not have it, and those of an earlier run have an older one.
const PROGRAM: &str = "/usr/local/bin/kubewright";
const WORKER: &str = "w1";

/// A cluster of `kubewright dev`.
pub struct Cluster<'a> {
    pub program: &'a Path,
    pub name: String,
}

/// What a script has done.
pub struct ScriptOutcome {
    pub status: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

/// The errors that `doctor` reports, root cause first.
#[derive(Deserialize)]
pub struct Diagnosis {
    pub causes: Vec<Cause>,
    pub unseen: Vec<String>,
    #[serde(skip)]
    pub seconds: f64,
}

/// A cause, as `doctor -o json` prints it.
#[derive(Clone, Debug, Deserialize)]
pub struct Cause {
    pub code: String,
    severity: String,
    pub message: String,
    pub seen: Vec<String>,
    pub steps: Vec<Step>,
}

/// A step of advice.
#[derive(Clone, Debug, Deserialize)]
pub struct Step {
    pub kind: StepKind,
    pub text: String,
    pub command: Option<String>,
    pub on: Option<String>,
}

/// What following a step means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StepKind {
    Repair,
    Inspection,
    Decision,
    Alternative,
}

impl ScriptOutcome {
    pub fn is_success(&self) -> bool {
        self.status == Some(0)
    }
}

impl Cluster<'_> {
    /// Creates the cluster with these flags of `dev up`.
    pub fn up(&self, flags: &[&str]) -> Result<(), Error> {
        answer(Command::new(self.program).args(["dev", "up", &self.name]).args(flags))?;
        self.install(CONTROL_PLANE)
    }

    /// Sets up the cluster for faults. One that an earlier run has left is used again if it works.
    pub fn up_for_faults(&self) -> Result<(), Error> {
        if self.shell(CONTROL_PLANE, "prepare && works", &[])?.is_success() {
            self.install(CONTROL_PLANE)?;
        } else {
            self.down();
            self.up(&["--workers", "1", "--config", &cases::path("cluster.yaml").to_string_lossy()])?;
            let prepared = self.shell(CONTROL_PLANE, "soon prepare && { works || works || works; }", &[])?;
            if !prepared.is_success() {
                return Err(Error::Scenario { fact: "a new cluster works".into(), found: prepared.stderr });
            }
        }
        self.install(WORKER)
    }

    fn install(&self, machine: &str) -> Result<(), Error> {
        let place = format!("{}/{machine}:{PROGRAM}", self.name);
        answer(Command::new(self.program).args(["dev", "cp"]).arg(self.program).arg(place))?;
        self.shell(machine, &format!("chmod 755 {PROGRAM}"), &[]).map(drop)
    }

    /// Gives all machines the images of Flannel, which they cannot pull.
    pub fn load_flannel(&self, mut progress: &Progress) -> Result<(), Error> {
        let images = ensure_flannel(&default_cache_dir(), DEFAULT_VERSION, &mut progress)?;
        let archives = images.iter().map(|image| &image.archive);
        answer(Command::new(self.program).args(["dev", "load", "--cluster", &self.name]).args(archives))
            .map(drop)
    }

    pub fn down(&self) {
        // If this fails, the next run with the same name removes the rest.
        let _ = Command::new(self.program).args(["dev", "down", &self.name]).output();
    }

    /// Runs a script with the campaign's functions.
    pub fn shell(&self, machine: &str, script: &str, arguments: &[&str]) -> Result<ScriptOutcome, Error> {
        let script = [cases::text("functions.sh")?, cases::text("ca.sh")?, script.into()].join("\n");
        let place = format!("{}/{machine}", self.name);
        let mut command = Command::new(self.program);
        command
            .args(["dev", "exec", &place, "--", "sh", "-c", &script, "sh"])
            .args(arguments)
            .stdin(Stdio::null());
        let output = command.output().map_err(|source| Error::File { path: self.program.into(), source })?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Ok(ScriptOutcome {
            status: output.status.code(),
            stdout: text(&output.stdout),
            stderr: text(&output.stderr),
        })
    }

    /// Runs `doctor` as after a normal login, without the kubeconfig that `dev exec` sets.
    pub fn diagnose(&self, machine: &str) -> Result<Diagnosis, Error> {
        let begin = Instant::now();
        let printed = self.shell(machine, "unset KUBECONFIG; HOME=/root kubewright doctor -o json", &[])?;
        let mut found: Diagnosis = serde_json::from_str(&printed.stdout).map_err(|e| Error::Scenario {
            fact: "`doctor -o json` prints JSON".into(),
            found: format!("{e}: {}{}", printed.stdout, printed.stderr),
        })?;
        found.causes.retain(|cause| cause.severity == "error");
        Ok(Diagnosis { seconds: begin.elapsed().as_secs_f64(), ..found })
    }
}
