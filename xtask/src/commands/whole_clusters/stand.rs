//! A workstation and its hosts, on which one tool goes through the rows.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use dev::cluster::node_files::render_hosts;
use dev::cluster::{CONFLIST, ClusterError, IpFamilies, add_plain, render_conflist};
use dev::machine::{Claim, ExecError, Lab, Machine, MachineCommand};

use super::report::Measurement;
use super::rows::{CREATE, Hosts, Row};
use super::supplies::SUPPLIES;
use super::transcript::Transcript;
use crate::commands::bench::pairs::Arm;
use crate::commands::{DEFAULT_VERSION, expect, writer};
use crate::error::Error;
use crate::fixture::{Removal, Temporary, eventually, shell};

/// The name of the test cluster.
pub const CLUSTER: &str = "whole-clusters";
const WORKSTATION: &str = "ops";
const HOSTS: [&str; 5] = ["cp1", "cp2", "cp3", "w1", "w2"];
const WORKER_THAT_GOES_OFF: &str = "w2";
const FURTHER_WORKER: &str = "w3";
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(30);
const READY_TIMEOUT: Duration = Duration::from_mins(5);

/// The machines of one cluster.
pub struct Stand<'a> {
    claim: Temporary<Claim<'a>>,
    layers: &'a [PathBuf],
    workstation: Machine,
    arm: Arm,
    /// The worker that is off.
    off: Option<Machine>,
}

impl<'a> Stand<'a> {
    /// Boots the machines.
    pub fn boot(lab: &'a Lab, layers: &'a [PathBuf], arm: Arm) -> Result<Self, Error> {
        let name = CLUSTER.parse()?;
        lab.down(&name)?;
        let claim = Removal::of(lab, &name).after(lab.claim(&name).map_err(ClusterError::from)?);
        boot_empty(&claim, layers, &[&HOSTS[..], &[WORKSTATION]].concat())?;
        let workstation = find(&claim, WORKSTATION)?;
        Ok(Self { claim, layers, workstation, arm, off: None })
    }

    /// Prepares the hosts for a release. `delay` is added to each round trip from the workstation, in milliseconds.
    pub fn set_up(&self, version: &str, delay: u32) -> Result<(), Error> {
        self.run(&format!("set_up {version} {delay}"))?;
        if self.arm == Arm::Reference {
            self.run("set_up_kubeadm")?;
        }
        Ok(())
    }

    /// Leaves the machines running.
    pub fn keep(&mut self) {
        self.claim.keep();
    }

    /// Runs a row, and writes its output to `log`. A lost write is an error.
    pub fn measure(&mut self, row: &Row, log: &Path) -> Result<Measurement, Error> {
        self.prepare(row)?;
        if row.has_client {
            self.run("begin_writes")?;
        }
        let script = match (&row.kubeadm, self.arm) {
            (Some(baseline), Arm::Reference) => &baseline.run,
            _ => &row.run,
        };
        let (time, silence) = self.time(script, log)?;
        let writes = row.has_client.then(|| self.end_writes(&log.with_extension("writes"))).transpose()?;
        if row.name == CREATE {
            self.run("deploy")?;
        } else {
            let lost = eventually(READY_TIMEOUT, || self.run("lost_writes"))?;
            expect("no acknowledged write is lost", lost.is_empty(), &lost)?;
        }
        Ok(Measurement { time, silence, writes })
    }

    /// Measures a part of floors, and returns its mean time in seconds.
    pub fn measure_part(&self, part: &str) -> Result<f64, Error> {
        self.wait_for_rest()?;
        let printed = self.run(&format!("time_{part}"))?;
        let microseconds: Vec<f64> = printed.lines().filter_map(|line| line.parse().ok()).collect();
        expect(&format!("times of {part}"), !microseconds.is_empty(), &printed)?;
        Ok(microseconds.iter().sum::<f64>() / microseconds.len() as f64 / 1e6)
    }

    /// Does the untimed work before a row.
    fn prepare(&mut self, row: &Row) -> Result<(), Error> {
        self.switch_worker(row.hosts == Hosts::WorkerOff)?;
        if row.name != CREATE {
            self.wait_for_rest()?;
        }
        if row.hosts == Hosts::FurtherWorker {
            boot_empty(&self.claim, self.layers, &[FURTHER_WORKER])?;
        }
        self.run(&row.prepare)?;
        if row.hosts == Hosts::Empty {
            let hosts = self.run("present_hosts")?;
            boot_empty(&self.claim, self.layers, &Vec::from_iter(hosts.lines()))?;
            self.run("meet $(present_hosts)")?;
        }
        Ok(())
    }

    fn switch_worker(&mut self, is_off: bool) -> Result<(), Error> {
        if is_off && self.off.is_none() {
            let worker = find(&self.claim, WORKER_THAT_GOES_OFF)?;
            worker.kill().map_err(ExecError::from)?;
            self.off = Some(worker);
            self.run("drop_packets $OFF")?;
        } else if let Some(worker) = self.off.take_if(|_| !is_off) {
            self.claim.start(&worker).map_err(ClusterError::from)?;
            self.run(&format!("pass_packets {WORKER_THAT_GOES_OFF}; meet {WORKER_THAT_GOES_OFF}"))?;
        }
        Ok(())
    }

    /// Returns the time until a script has ended and all nodes are Ready, and the script's longest silence.
    fn time(&self, script: &str, log: &Path) -> Result<(Duration, Duration), Error> {
        let failed = |source| Error::File { path: log.to_owned(), source };
        let mut file = File::create(log).map_err(failed)?;
        let (mut transcript, mut written) = (Transcript::default(), Ok(()));
        let begin = Instant::now();
        let output = self.command(&format!("exec 2>&1\n{script}")).stream(&mut |_, bytes| {
            if written.is_ok() {
                written = file.write_all(&transcript.add(begin.elapsed(), bytes));
            }
        })?;
        written.map_err(failed)?;
        let exit = format!("-- exit status {}\n", output.status);
        file.write_all(&transcript.add(begin.elapsed(), exit.as_bytes())).map_err(failed)?;
        expect(&format!("`{script}` succeeds"), output.success(), &output.text())?;
        let silence = transcript.longest_silence;
        // The check that finds all nodes Ready is not part of the time.
        let time = eventually(READY_TIMEOUT, || {
            let time = begin.elapsed();
            self.run("nodes_are_ready").map(|_| time)
        })?;
        file.write_all(&transcript.add(time, b"-- all nodes are Ready\n")).map_err(failed)?;
        Ok((time, silence))
    }

    /// Stops the client, and saves its log.
    fn end_writes(&self, log: &Path) -> Result<writer::Writes, Error> {
        let lines = self.run("end_writes; cat writes")?;
        crate::documents::write(log, &lines)?;
        writer::parse(&lines).map_err(writer::unexpected)
    }

    fn wait_for_rest(&self) -> Result<(), Error> {
        eventually(READY_TIMEOUT, || self.run("is_at_rest")).map(drop)
    }

    /// Runs a script that must succeed on the workstation, and returns its output.
    fn run(&self, script: &str) -> Result<String, Error> {
        Ok(self.command(script).succeed()?.text())
    }

    fn command(&self, script: &str) -> MachineCommand<'_> {
        self.workstation
            .command(&["bash", "-c", &format!(". $SUPPLIES/workstation.sh\n{script}")])
            .env("SUPPLIES", SUPPLIES)
            .env("NEWEST", DEFAULT_VERSION)
            .env("OFF", self.off.as_ref().map_or("", |worker| worker.name()))
            .timeout(SCRIPT_TIMEOUT)
    }
}

fn find(claim: &Claim<'_>, name: &str) -> Result<Machine, Error> {
    let mut machines = claim.machines().into_iter().map(|(machine, _)| machine);
    machines.find(|machine| machine.name() == name).ok_or(Error::MissingMachine)
}

/// Boots machines with only a distribution, the workstation's key and routes for Pods, also in place of earlier ones.
fn boot_empty(claim: &Claim<'_>, layers: &[PathBuf], names: &[&str]) -> Result<(), Error> {
    for machine in add_plain(claim, layers, names)? {
        shell(&machine, &format!("install -D -m 600 {SUPPLIES}/key.pub /root/.ssh/authorized_keys"))?;
        let pods = render_conflist(IpFamilies::Ipv4, &machine.identity().pod_ranges());
        machine.write_file(CONFLIST, pods.as_bytes(), 0o600)?;
    }
    let all = Vec::from_iter(claim.machines().iter().map(|(machine, _)| machine.identity().clone()));
    Ok(find(claim, WORKSTATION)?.write_file("/etc/hosts", render_hosts(&all).as_bytes(), 0o644)?)
}
