//! `cargo xtask campaign killed-applies`: kills `cluster apply` at each request that it sends to a host, and cuts its connections.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Output, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use dev::machine::Machine;

use super::READY;
use super::trial::{ClusterSpec, Listed, Trial, attempt};
use crate::arguments::{Arguments, Flag};
use crate::commands::test::expect;
use crate::commands::{BUILD, Ground, build};
use crate::error::Error;
use crate::fixture::ensure_bundle;

const EVERY: Flag =
    Flag { name: "--every", value: Some("N"), help: "interrupt at each N-th request (default: 1)" };
pub const FLAGS: &[Flag] = &[EVERY, BUILD];

const NAME: &str = "cluster-kills";
/// Prints the names of the cordoned nodes.
const CORDONED: &str =
    "kubectl get nodes --output jsonpath='{.items[?(@.spec.unschedulable)].metadata.name}'";
/// The exit status of a run that finds the cluster locked by another run.
const LOCKED: i32 = 5;
/// The approximate number of requests of a run at which the connection is cut.
const CUTS: usize = 8;
/// Run on a host, this drops all packets to its SSH server.
const CUT: &str = "nft 'add table ip cut; add chain ip cut i { type filter hook input priority 0; }; \
                   add rule ip cut i tcp dport 22 drop'";
const MEND: &str = "nft delete table ip cut";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Kill,
    Cut,
}

/// The changes that are interrupted: a worker leaves the cluster, and joins it again.
const CHANGES: [(&str, Listed); 2] = [("leaves", Listed::Absent), ("joins", Listed::Present)];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let bundle = ensure_bundle(&program, &set.version, &[])?;
    let wanted = ClusterSpec {
        version: set.version.clone(),
        bundle,
        ssh_options: "ServerAliveInterval: '1', ServerAliveCountMax: '3'",
        ..ClusterSpec::default()
    };
    let trial = Trial::begin(&lab, &set.rootfs, &progress, (program, wanted), (NAME, 1, 2))?;
    trial.describe(|_| Listed::Present)?;
    trial.apply("all hosts become a cluster", "All hosts match the file")?;
    trial.on_first("all nodes are Ready", READY)?;
    let campaign = Campaign { place: trial.place.join("bin"), trial: &trial };
    campaign.install()?;
    let every = arguments.count(EVERY.name, 1_usize)?;
    let (killed, longest) = campaign.kill(every)?;
    progress.tell(&format!(
        "{killed} runs were killed; the longest wait for a lock: {:.1} s",
        longest.as_secs_f64()
    ));
    let (cut, until) = campaign.cut(killed * every / 2, every)?;
    progress
        .tell(&format!("{cut} lines were cut; the longest wait for a lock: {:.1} s", until.as_secs_f64()));
    expect("runs were killed and cut off", killed > 0 && cut > 0, &format!("{killed} and {cut}"))?;
    trial.end()?;
    Ok(ExitCode::SUCCESS)
}

struct Campaign<'a> {
    trial: &'a Trial<'a>,
    /// The directory with the script that replaces `ssh`.
    place: PathBuf,
}

impl Campaign<'_> {
    fn install(&self) -> Result<(), Error> {
        fs::create_dir_all(&self.place).map_err(|source| Error::File { path: self.place.clone(), source })?;
        let path = self.place.join("ssh");
        self.write("ssh", include_str!("asked.sh"))?;
        crate::commands::packages::answer(Command::new("chmod").arg("755").arg(path)).map(drop)
    }

    fn write(&self, name: &str, text: &str) -> Result<(), Error> {
        let path = self.place.join(name);
        fs::write(&path, text).map_err(|source| Error::File { path, source })
    }

    /// Kills runs at their first request, at the second, and so on, until a run finishes first. Returns the number of kills, and the
    /// longest time that the next run waited for the lock.
    fn kill(&self, every: usize) -> Result<(usize, Duration), Error> {
        let (mut killed, mut longest) = (0, Duration::ZERO);
        let mut is_over = [false; 2];
        for question in (1..).step_by(every) {
            for (over, (what, listed)) in is_over.iter_mut().zip(CHANGES) {
                self.describe(listed)?;
                let run = self.disturb(question, Fault::Kill)?;
                let has_failed = run.status.code().is_some_and(|code| code != 0);
                expect("a run that is not killed succeeds", !has_failed, &run.status.to_string())?;
                *over |= run.status.success();
                killed += usize::from(run.status.code().is_none());
                let waited = self.complete(&format!("w2 {what}, killed at {question}"), listed)?;
                longest = longest.max(waited);
            }
            if is_over == [true; 2] {
                break;
            }
        }
        Ok((killed, longest))
    }

    /// Cuts the connection at requests that are spread evenly over a run with `questions` requests.
    fn cut(&self, questions: usize, every: usize) -> Result<(usize, Duration), Error> {
        let (mut cut, mut longest) = (0, Duration::ZERO);
        for question in (1..=questions).step_by((questions / CUTS).max(every)) {
            for (what, listed) in CHANGES {
                self.describe(listed)?;
                let run = self.disturb(question, Fault::Cut)?;
                cut += usize::from(!run.status.success());
                let waited = self.complete(&format!("w2 {what}, line cut at {question}"), listed)?;
                longest = longest.max(waited);
            }
        }
        Ok((cut, longest))
    }

    fn describe(&self, listed: Listed) -> Result<(), Error> {
        self.trial.describe(|name| if name == "w2" { listed } else { Listed::Present })
    }

    /// Runs `cluster apply`, and injects the fault at the request with this number.
    fn disturb(&self, question: usize, fault: Fault) -> Result<Output, Error> {
        self.write("asked", "")?;
        self.write("chosen", &format!("{question}\n"))?;
        self.write("fault", if fault == Fault::Kill { "kill" } else { "cut" })?;
        let search = std::env::var("PATH").unwrap_or_default();
        let mut command = self.trial.command();
        command.env("PATH", format!("{}:{search}", self.place.display()));
        let failed = |source| Error::File { path: self.trial.program.clone(), source };
        let mut run = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .map_err(failed)?;
        let mut cut = None;
        while run.try_wait().map_err(failed)?.is_none() {
            let line = self.place.join("line");
            if let Ok(address) = fs::read_to_string(&line) {
                let is_meant = |it: &&Machine| it.addresses().v4.to_string() == address.trim();
                if let Some(machine) = self.trial.machines.iter().find(is_meant) {
                    machine.command(&["sh", "-c", CUT]).succeed()?;
                    cut = Some(machine);
                }
                fs::remove_file(&line).map_err(|source| Error::File { path: line, source })?;
            }
            thread::sleep(Duration::from_millis(50));
        }
        if let Some(machine) = cut {
            machine.command(&["sh", "-c", MEND]).succeed()?;
        }
        run.wait_with_output().map_err(failed)
    }

    /// Runs `cluster apply` until it completes the change, and returns how long it waited for the lock.
    fn complete(&self, what: &str, listed: Listed) -> Result<Duration, Error> {
        let begin = Instant::now();
        let mut waited = Duration::ZERO;
        loop {
            match attempt(&mut self.trial.command())? {
                (Some(LOCKED), _) => waited = begin.elapsed(),
                (status, said) => {
                    expect(what, status == Some(0), &said)?;
                    break;
                }
            }
        }
        let nodes = self.trial.ask_first("kubectl get nodes")?;
        expect(what, nodes.contains("w2 ") == (listed == Listed::Present), &nodes)?;
        let cordoned = self.trial.ask_first(CORDONED)?;
        expect("no node is cordoned", cordoned.trim().is_empty(), &cordoned)?;
        self.trial.progress.tell(&format!("{what}: completed after {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(waited)
    }
}
