//! `cargo xtask campaign encryption`: Secrets are encrypted, get other keys and are decrypted, while runs are killed and servers fail.
//!
//! A small Go program, `witness`, writes and reads the Secrets, looks into etcd, and serves as the KMS plugin.

mod load;
mod nodes;

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

use dev::cluster::{ClusterSpec, KUBEWRIGHT, Kubeadm};
use dev::machine::{Machine, Running};

use super::packages::answer;
use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::story::Story;

const ONLY: Flag =
    Flag { name: "--only", value: Some("PART"), help: "\"load\" or \"nodes\" (default: both)" };
const SECRETS: Flag = Flag {
    name: "--secrets",
    value: Some("N"),
    help: "how many Secrets the part \"load\" has (default: 12000)",
};
pub const FLAGS: &[Flag] = &[VERSION, BUILD, ONLY, SECRETS];

const CLUSTER: &str = "encryption";
const PATIENCE: Duration = Duration::from_secs(1200);
const WITNESS: &str = "/usr/local/bin/witness";
const SNAPSHOT: &str = "/root/etcd.db";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let only = arguments.text(ONLY.name);
    if let Some(value) = only.filter(|only| !["load", "nodes"].contains(only)) {
        return Err(Error::NoChoice { flag: ONLY.name, allowed: "load, nodes", value: value.into() });
    }
    let secrets = arguments.number(SECRETS.name, 12_000)?;
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let (program, witness) = (build::chosen(&arguments)?, build_witness(&lab.dirs().cache)?);
    let mut story = Story::begin(&progress);
    for (part, control_planes) in [("load", 1), ("nodes", 2)] {
        if only.is_some_and(|only| only != part) {
            continue;
        }
        let spec = ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()));
        let spec = ClusterSpec { control_planes, workers: 0, ..spec };
        let cluster = prepared_machines(&lab, &set, &spec)?;
        for machine in cluster.machines() {
            machine.copy_in(&program, KUBEWRIGHT, 0o755)?;
            machine.copy_in(&witness, WITNESS, 0o755)?;
        }
        match part {
            "load" => load::run(&cluster, secrets, &mut story)?,
            _ => nodes::run(&cluster, &mut story)?,
        }
    }
    println!("\n| what happens | result |\n|---|---|\n{}", story.rows());
    Ok(ExitCode::SUCCESS)
}

fn build_witness(cache: &Path) -> Result<PathBuf, Error> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/commands/encryption/witness");
    let program = cache.join("tools/witness");
    let mut build = Command::new("go");
    build.current_dir(source).env("CGO_ENABLED", "0").args(["build", "-trimpath", "-buildvcs=false", "-o"]);
    answer(build.arg(&program))?;
    Ok(program)
}

/// A command of the program, whose words are separated by spaces.
fn words(line: &str) -> Vec<&str> {
    std::iter::once(KUBEWRIGHT).chain(line.split(' ')).collect()
}

/// Runs a command of the program that has to succeed, and returns what it printed.
fn succeed(machine: &Machine, line: &str) -> Result<String, Error> {
    Ok(machine.command(&words(line)).timeout(PATIENCE).succeed()?.both())
}

/// Runs a command of the program that has to fail with a code.
fn refused(machine: &Machine, line: &str, code: &str) -> Result<(), Error> {
    let output = machine.command(&words(line)).timeout(PATIENCE).run()?;
    let is_refused = !output.success() && output.both().contains(&format!("[{code}]"));
    expect(&format!("`{line}` fails with {code}"), is_refused, &output.both())
}

/// Starts a command of the program, and kills it some time after it has printed a line with these words. Returns what it printed.
fn kill_after(machine: &Machine, line: &str, sign: &str, delay: Duration) -> Result<String, Error> {
    let mut running =
        machine.command(&[&["sh", "-c", "exec \"$@\" 2>&1", "sh"], &words(line)[..]].concat()).spawn()?;
    let mut printed = String::new();
    let stdout = running.child().stdout.take().into_iter();
    let mut lines = stdout.flat_map(|stdout| BufReader::new(stdout).lines().map_while(Result::ok));
    let is_seen = lines.any(|line| {
        printed.push_str(&format!("{line}\n"));
        line.contains(sign)
    });
    std::thread::sleep(delay);
    let was_running = is_seen && running.child().try_wait().is_ok_and(|status| status.is_none());
    let is_killed = was_running && running.kill().is_ok();
    let _ = running.wait();
    expect(&format!("`{line}` is killed after it has printed {sign:?}"), is_killed, &printed)?;
    Ok(printed)
}

fn shell(machine: &Machine, script: &str) -> Result<String, Error> {
    Ok(machine.command(&["sh", "-ec", script]).timeout(PATIENCE).succeed()?.text())
}

/// Makes sure that all values of a resource in etcd have one prefix, and returns their number and this prefix.
fn expect_stored(machine: &Machine, directory: &str, part: &str) -> Result<(usize, String), Error> {
    let found = shell(machine, &format!("{WITNESS} stored /registry/{directory}"))?;
    let (count, prefix) = found.split_once(' ').map_or(("", ""), |(count, prefix)| (count, prefix.trim()));
    let fits = if part.is_empty() { prefix.is_empty() } else { prefix.contains(part) };
    expect(
        &format!("all {directory} have one prefix, with {part:?}"),
        fits && found.lines().count() == 1,
        &found,
    )?;
    Ok((count.parse().unwrap_or_default(), prefix.to_owned()))
}

/// Makes sure that the API server of a machine reads every Secret as it was written.
fn expect_readable(machine: &Machine, secrets: usize) -> Result<(), Error> {
    shell(machine, &format!("{WITNESS} read {secrets}")).map(drop)
}

/// A client that writes Secrets and reads them back, ten times a second at most.
struct Load<'a> {
    machine: &'a Machine,
    running: Running,
}

impl<'a> Load<'a> {
    fn begin(machine: &'a Machine, secrets: usize) -> Result<Self, Error> {
        machine.write_file("/root/load", b"", 0o600)?;
        let script = format!("exec {WITNESS} load {secrets} >/root/load.out 2>/root/load.err");
        Ok(Self { machine, running: machine.command(&["sh", "-c", &script]).spawn()? })
    }

    /// Makes sure that no read failed, and says what the client has seen.
    fn end(mut self) -> Result<String, Error> {
        shell(self.machine, "rm /root/load")?;
        let _ = self.running.wait();
        let seen = shell(self.machine, "cat /root/load.out /root/load.err")?;
        let numbers: Vec<&str> = seen.split_whitespace().collect();
        let [written, away, "0"] = numbers[..] else {
            return Err(Error::Scenario { fact: "no read fails or is wrong".into(), found: seen });
        };
        Ok(format!("the client wrote {written} times and read nothing wrong; {away} writes failed"))
    }
}
