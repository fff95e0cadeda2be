//! Runs one fuzz target, and manages its files.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::files;

use super::outcome::Outcome;
use crate::error::Error;

/// The corpus in the repository.
const CORPUS: &str = "fuzz/corpus";
/// The output of a run: inputs with new coverage, failing inputs, and libFuzzer's log.
const WORK: &str = "target/fuzz/work";

/// The limits that a parser must keep for any input: seconds for one input, and memory in MiB.
const LIMITS: [&str; 2] = ["-timeout=10", "-rss_limit_mb=256"];
/// Longer inputs find little more. The tests of `tests/hostile` include inputs of the maximum file size.
const LENGTH: &str = "-max_len=16384";

/// The number of lines at the end of libFuzzer's log that show why it stopped.
const LAST_LINES: usize = 40;

/// A fuzz target with its files.
pub struct Hunt<'a> {
    program: &'a Path,
    corpus: PathBuf,
    found: PathBuf,
    /// The prefix of the files with failing inputs.
    findings: String,
    log: PathBuf,
}

impl<'a> Hunt<'a> {
    /// Creates the directories.
    pub fn prepare(name: &str, program: &'a Path) -> Result<Self, Error> {
        let hunt = Self {
            program,
            corpus: Path::new(CORPUS).join(name),
            found: Path::new(WORK).join(name),
            findings: format!("{WORK}/{name}-"),
            log: Path::new(WORK).join(format!("{name}.log")),
        };
        for directory in [&hunt.corpus, &hunt.found] {
            files::create_directory(directory)?;
        }
        Ok(hunt)
    }

    /// Fuzzes for `seconds` seconds, or until an input fails.
    pub fn run(&self, seconds: u64) -> Result<Outcome, Error> {
        let limit = format!("-max_total_time={seconds}");
        let findings = format!("-artifact_prefix={}", self.findings);
        let flags = [&limit, &findings, LENGTH, "-print_final_stats=1"];
        let clean = self.fuzzer(&[&flags[..], &LIMITS].concat(), [&self.found, &self.corpus])?;
        Ok(Outcome::parse(clean, &self.said()?))
    }

    /// Adds the inputs with new coverage to the corpus.
    pub fn keep(&self) -> Result<(), Error> {
        self.fuzzer(&["-merge=1", "-use_counters=0", LENGTH], [&self.corpus, &self.found]).map(drop)
    }

    /// The end of libFuzzer's log, and the command that reproduces the failure.
    pub fn explain(&self) -> Result<String, Error> {
        let said = self.said()?;
        let lines: Vec<&str> = said.lines().collect();
        let last = lines.get(lines.len().saturating_sub(LAST_LINES)..).unwrap_or_default().join("\n");
        Ok(format!("{last}\n\nrepeat it with: {} {}...", self.program.display(), self.findings))
    }

    fn said(&self) -> Result<String, Error> {
        let bytes = fs::read(&self.log).map_err(|source| Error::File { path: self.log.clone(), source })?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Runs the fuzzer at the lowest priority. Returns whether it succeeded.
    fn fuzzer(&self, flags: &[&str], directories: [&PathBuf; 2]) -> Result<bool, Error> {
        let log = File::create(&self.log).map_err(|source| Error::File { path: self.log.clone(), source })?;
        let mut command = Command::new("nice");
        command.args(["-n", "19"]).arg(self.program).args(flags).args(directories).stderr(log);
        let status = command
            .status()
            .map_err(|source| Error::Build { command: self.program.display().to_string(), source })?;
        Ok(status.success())
    }
}
