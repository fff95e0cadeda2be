//! Measures commands so short that the program's start-up is most of their time.
//!
//! They change nothing outside their own directory, so they need no machine.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Instant;

use super::pairs::{Arm, Pair, Sample, measure};
use super::{BenchError, Programs};
use crate::error::Error;
use crate::memory;

/// The number of starts in one sample. A single start is so short that scheduling noise dominates it.
const STARTS: u32 = 10;
const CONFIG: &str = "kubeadm.yaml";
const PKI: &str = "pki";

/// The arguments of a command. It runs in the directory that holds [`CONFIG`] and [`PKI`].
#[derive(Clone, Copy, Debug)]
pub struct StartUp(pub &'static [&'static str]);

/// The temporary directory with the commands' input files.
struct Place {
    directory: PathBuf,
}

impl Place {
    /// Writes a configuration and generates its certificates.
    fn prepare(programs: &Programs, version: &str) -> Result<Self, Error> {
        let directory = std::env::temp_dir().join(format!("kubewright-bench-{}", std::process::id()));
        let place = Self { directory };
        let directory = &place.directory;
        let failed = |source| Error::File { path: directory.clone(), source };
        fs::create_dir_all(directory).map_err(failed)?;
        let config = format!(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint:\n  advertiseAddress: \
             192.0.2.1\n---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: \
             {version}\ncertificatesDir: {}\n",
            directory.join(PKI).display()
        );
        fs::write(directory.join(CONFIG), config).map_err(failed)?;
        let certificates = StartUp(&["init", "phase", "certs", "all", "--config", CONFIG]);
        let mut making = place.command(programs.of(Arm::Reference), certificates);
        ended_well(certificates, making.status())?;
        Ok(place)
    }

    fn command(&self, program: &Path, StartUp(arguments): StartUp) -> Command {
        let mut command = Command::new(program);
        command.arg0("kubeadm").args(arguments).current_dir(&self.directory);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// The peak memory of one run. Polls without sleeping, because the run lasts only a few milliseconds.
    fn peak_of(&self, program: &Path, start_up: StartUp) -> Result<u64, Error> {
        let failed = |source| BenchError::Io { what: describe(start_up), source };
        let mut child = self.command(program, start_up).spawn().map_err(failed)?;
        let mut peak = 0;
        while let Some(now) = memory::peak_of(child.id()) {
            peak = now.max(peak);
        }
        ended_well(start_up, child.wait())?;
        Ok(peak)
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        // A leftover in the temporary directory is harmless.
        _ = fs::remove_dir_all(&self.directory);
    }
}

/// Measures a command from its spawn to its exit.
pub fn start_up(
    programs: &Programs,
    version: &str,
    start_up: StartUp,
    pairs: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<Pair>, Error> {
    let place = Place::prepare(programs, version)?;
    measure(pairs, tell, |arm| {
        let program = programs.of(arm);
        let (mut seconds, mut peak) = (0.0, 0);
        for _ in 0..STARTS {
            let begin = Instant::now();
            ended_well(start_up, place.command(program, start_up).status())?;
            seconds += begin.elapsed().as_secs_f64();
        }
        for _ in 0..STARTS {
            peak = peak.max(place.peak_of(program, start_up)?);
        }
        Ok(Sample::from([
            ("exit".to_owned(), seconds / f64::from(STARTS)),
            ("memory".to_owned(), peak as f64),
        ]))
    })
}

fn ended_well(start_up: StartUp, status: std::io::Result<ExitStatus>) -> Result<(), Error> {
    let what = || describe(start_up);
    let status = status.map_err(|source| BenchError::Io { what: what(), source })?;
    if status.success() {
        return Ok(());
    }
    let source = std::io::Error::other(format!("it ended with {status}"));
    Err(BenchError::Io { what: what(), source }.into())
}

fn describe(StartUp(arguments): StartUp) -> String {
    format!("run kubeadm {}", arguments.join(" "))
}
