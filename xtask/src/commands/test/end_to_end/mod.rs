//! End-to-end tests on real clusters. kubeadm runs the scenarios whose files are compared, on machines of its own. It also runs
//! every scenario that is selected by name: if one fails there, the scenario is wrong.
//!
//! - [`series`]: the table of what runs on which machines;
//! - [`stage`]: what a scenario has to work with;
//! - [`captures`]: files of machines, kept and compared;
//! - the other modules: one family of scenarios each.

mod again;
mod captures;
mod certificates;
mod cgroup_driver;
mod control_planes;
mod diagnosed;
mod discovery;
mod edited;
mod encryption;
mod external_ca;
mod external_etcd;
mod init_phases;
mod join_phases;
mod moved;
mod named_by_hand;
mod ordinary;
mod outlived;
mod patches;
mod phase_tree;
mod printed;
mod restarted;
mod secrets;
mod series;
mod serving;
mod shared_certificates;
mod stage;
mod unattended;
mod windows_nodes;

use std::path::Path;
use std::time::Instant;

use dev::causes::in_a_line;
use dev::cluster::{ClusterSpec, Kubeadm};
use dev::components::ComponentSet;
use dev::machine::Lab;

use super::report::{Outcome, Report};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::jobs::{self, Job};
use crate::progress::Progress;

use captures::{Captures, OURS, REFERENCE};
use series::{SERIES, Scenario, Series};
use stage::Stage;
pub use stage::{STEP_TIMEOUT, expect};
pub use windows_nodes::idle_flannel;

/// The settings that all scenarios share.
pub struct EndToEnd<'a> {
    pub lab: &'a Lab,
    /// The components that the machines run.
    pub set: &'a ComponentSet,
    /// The program under test.
    pub program: &'a Path,
    /// The package `acceptance`, which compares files.
    pub comparer: &'a Path,
    /// The prefix of the clusters' names, so that parallel runs do not collide.
    pub name: &'a str,
    /// A comma-separated list of the scenarios to run. Those that create their clusters run too.
    pub only: Option<&'a str>,
}

impl EndToEnd<'_> {
    /// Runs the scenarios and the jobs `beside` them, and compares what the two programs leave on machines.
    pub fn run(
        &self,
        beside: Vec<Job<'_, Report>>,
        report: &mut Report,
        progress: &Progress,
    ) -> Result<(), Error> {
        let captures = Captures::begin(self.comparer, &self.set.version)?;
        let mut jobs = beside;
        for arm in [OURS, REFERENCE] {
            for (number, series) in
                SERIES.iter().enumerate().filter(|(_, series)| self.wants_any(arm, series))
            {
                let run = move || self.report_series(number, series, &captures.of(arm), progress);
                jobs.push(Job::new(series.control_planes, run));
            }
        }
        if jobs.is_empty() {
            return Err(Error::UnexpectedWord { word: self.only.unwrap_or_default().to_owned() });
        }
        jobs::run(jobs).into_iter().for_each(|part| report.take_in(part));
        for name in captures.of_both_arms()? {
            let outcome = Outcome::of(captures.compare_arms(&name));
            report.add(format!("end-to-end:both/{name}"), outcome);
        }
        Ok(())
    }

    fn wants_any(&self, arm: &str, series: &Series) -> bool {
        series.all().any(|scenario| self.wants(arm, scenario))
    }

    fn wants(&self, arm: &str, scenario: &Scenario) -> bool {
        match self.only {
            Some(only) => only.split(',').any(|name| scenario.name == name),
            None => arm == OURS || scenario.is_compared,
        }
    }

    /// Runs a series with one program. Machines that cannot be made count as a failed test.
    fn report_series(
        &self,
        number: usize,
        series: &Series,
        captures: &Captures<'_>,
        progress: &Progress,
    ) -> Report {
        let mut report = Report::default();
        let mut tell = |line: &str| progress.tell(&format!("{}: {line}", captures.arm));
        if let Err(error) = self.run_series(number, series, captures, &mut report, &mut tell) {
            let name = format!("end-to-end:{}/machines for {}", captures.arm, series.founding.name);
            report.add(name, Outcome::Failed(in_a_line(&error)));
        }
        report
    }

    /// Makes machines for a series, runs its scenarios on them, and removes them.
    fn run_series(
        &self,
        number: usize,
        series: &Series,
        captures: &Captures<'_>,
        report: &mut Report,
        told: &mut dyn dev::progress::Progress,
    ) -> Result<(), Error> {
        let kubeadm =
            if captures.arm == OURS { Kubeadm::Program(self.program.to_owned()) } else { Kubeadm::Reference };
        let spec = ClusterSpec {
            control_planes: series.control_planes,
            workers: series.workers,
            families: series.families,
            ..ClusterSpec::new(format!("{}-{}-{number}", self.name, captures.arm).parse()?, kubeadm)
        };
        let cluster = prepared_machines(self.lab, self.set, &spec)?;
        let mut stage = Stage { cluster: &cluster, set: self.set, captures, progress: told };
        let mut possible = true;
        for scenario in series.all() {
            let founds = std::ptr::eq(scenario, &raw const series.founding);
            if !founds && !self.wants(captures.arm, scenario) {
                continue;
            }
            let begin = Instant::now();
            let outcome = if possible {
                Outcome::of((scenario.run)(&mut stage))
            } else {
                Outcome::Failed(format!("{} failed, and nothing works without it", series.founding.name))
            };
            possible &= !founds || outcome == Outcome::Passed;
            let word = if outcome == Outcome::Passed { "passed" } else { "failed" };
            stage.progress.tell(&format!(
                "{} {word} in {:.1} s",
                scenario.name,
                begin.elapsed().as_secs_f64()
            ));
            report.add(format!("end-to-end:{}/{}", captures.arm, scenario.name), outcome);
        }
        Ok(())
    }
}
