//! What `cluster apply` needs of the program that runs it.

use std::collections::BTreeSet;
use std::path::PathBuf;

use kubeadm::actions::bundled::Pin;

use crate::FleetError;
use crate::connection::hosts::Arrival;
use crate::file::ClusterFile;
use crate::observed::off_workers::LeftOut;
use crate::plan::{Plan, Step};
use crate::run::HostEvent;
use crate::run::bundles::WantedBundle;
use crate::run::conclusion::FailedRun;

/// The operator's side of a run: the way to the hosts and to downloads, the prompts, and the output. It decides nothing.
pub trait Operator: Sync {
    /// Why a run has failed or was declined.
    type Error: From<FleetError> + From<FailedRun> + From<RejectedFiles>;
    /// The output of one plan, from its display to its end.
    type Story;
    /// The result of a plan whose steps have all succeeded.
    type Report;

    /// Connects to the hosts of the file that are not `skipped`.
    fn connect<'f>(
        &self,
        file: &'f ClusterFile,
        skipped: &BTreeSet<String>,
    ) -> Result<Arrival<'f>, Self::Error>;

    /// The description of this run that other runs see when they try to take its locks.
    fn holder(&self) -> String;

    /// Downloads a bundle, and returns its path with the digest that it must have.
    fn download(&self, wanted: WantedBundle<'_>) -> Result<(PathBuf, Pin), Self::Error>;

    /// Asks the user, and fails unless the answer is yes.
    fn confirm(&self, confirmation: Confirmation) -> Result<(), Self::Error>;

    /// Shows something that belongs to no step.
    fn notify(&self, notice: Notice<'_>);

    /// Shows a plan.
    fn show(&self, file: &ClusterFile, plan: &Plan, purpose: Purpose) -> Self::Story;

    /// Runs `work`, and shows the events of hosts that it passes to its argument.
    fn follow<T>(
        &self,
        story: &Self::Story,
        work: impl FnOnce(&(dyn Fn(&str, HostEvent<'_>) + Sync)) -> T,
    ) -> T;

    /// Shows that the plan has succeeded with these steps.
    fn end(&self, story: Self::Story, plan: &Plan, done: &[Step]) -> Self::Report;

    /// Turns the last report of a run into its error, because it has left out workers.
    fn end_partly(&self, report: Self::Report, left_out: LeftOut) -> Self::Error;
}

/// What a plan achieves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The nodes get the addresses of the file.
    Addresses,
    /// The hosts become what the file says.
    WholeFile,
    /// The same, but the command has more to do afterwards.
    PartOfCommand,
}

/// What the user is asked to agree to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// The plan that was just shown.
    Plan,
    /// The same, and the plan has a note that the backups get another key.
    PlanWithOtherKey,
    /// A node gets files for its API server that the sandbox could not try.
    UntriedFiles,
}

/// Something that happens outside the steps of a plan.
#[derive(Clone, Copy, Debug)]
pub enum Notice<'a> {
    /// The run waits for a command that an interrupted run has left running.
    Waiting {
        /// The name of the host in the cluster file.
        host: &'a str,
        /// The description of the command.
        command: &'a str,
    },
    /// The sandbox of this host starts the new API server.
    TrialBegun(&'a str),
    /// The new API server has started in the sandbox.
    TrialPassed {
        /// What the sandbox could not check.
        unjudged: &'a [String],
    },
    /// The sandbox could not run.
    TrialNotRun {
        /// The name of the host in the cluster file.
        host: &'a str,
        /// The host's explanation.
        reason: &'a str,
    },
    /// A sentence on a line of the cluster file that was changed, or that the user has to change.
    FileNote(&'a str),
}

/// The API server has not started in the sandbox with the files and settings of the cluster file. Nothing was changed.
#[derive(Debug)]
pub struct RejectedFiles {
    /// The host whose sandbox has tried them.
    pub host: String,
    /// The API server's complaint.
    pub reason: String,
}
