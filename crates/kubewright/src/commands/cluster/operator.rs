//! The terminal's side of `cluster apply`: its prompts, its output and its downloads.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use downloads::ContainerdChoice;
use fleet::FleetError;
use fleet::connection::hosts::Arrival;
use fleet::file::ClusterFile;
use fleet::observed::off_workers::LeftOut;
use fleet::operations::apply::{Confirmation, Convergence, Notice, Operator, Purpose, RejectedFiles};
use fleet::operations::identity::FileIdentity;
use fleet::plan::{Plan, Step};
use fleet::run::Batches;
use fleet::run::HostEvent;
use fleet::run::bundles::WantedBundle;
use host::Code;
use kubeadm::Event;
use kubeadm::actions::bundled::Pin;
use serde_json::Value;

use super::http_proxy::download_through;
use super::plan::{all_is_well, leave_unapplied};
use super::story::Story;
use super::{Command, Failure, confirm, connect_except, holder, left_out, waits};
use crate::cli::task::{Cluster, Task};
use crate::commands::bundle::published::Wanted;
use crate::commands::bundle::{PROGRAMS, fetch, fetch_runtime};
use crate::commands::verdict;
use crate::render;

const OTHER_KEY: &str = "\nDo this, and encrypt all new backups with the key of this file?";
const UNTRIED_FILES: &str = "One node gets the untried files first, and goes back to its former ones if its API server does not start. Continue?";

/// The user who has run a command on a cluster file.
pub(super) struct Terminal<'a> {
    pub(super) command: &'a Command<'a>,
    pub(super) path: &'a Path,
    /// Whether the command schedules remote backups after steps whose file has none, as a restore does.
    pub(super) schedules_backups_later: bool,
}

impl Terminal<'_> {
    /// Begins the output for the hosts of `file`.
    pub(super) fn story(&self, file: &ClusterFile) -> Story {
        let mut story = Story::begin(self.command, file);
        if let Story::Lines { schedules_backups, .. } = &mut story {
            *schedules_backups |= self.schedules_backups_later;
        }
        story
    }
}

/// Returns the operation that brings hosts in line with the file at `path`.
pub(super) fn convergence<'a>(
    command: &'a Command<'a>,
    path: &'a Path,
    batches: Option<Batches>,
) -> Convergence<'a, Terminal<'a>> {
    let operator = Terminal { command, path, schedules_backups_later: false };
    Convergence { context: command.context, path, batches, operator }
}

/// Returns the editor of the fields that say which cluster the file at `path` describes.
pub(super) fn identity<'a>(command: &Command<'a>, path: &'a Path) -> FileIdentity<'a> {
    FileIdentity { context: command.context, path, on_note: &print_note }
}

/// Downloads a bundle into the user's cache.
pub(super) fn download(command: &Command<'_>, wanted: WantedBundle<'_>) -> Result<(PathBuf, Pin), Failure> {
    match wanted {
        WantedBundle::Kubernetes { version, architecture, containerd, proxy } => {
            download_through(command, proxy, |command| {
                fetch(command, Wanted { architecture, containerd, ..Wanted::here(version, &PROGRAMS) })
            })
        }
        WantedBundle::Runtime { version, architecture, proxy } => {
            download_through(command, proxy, |command| {
                fetch_runtime(command, ContainerdChoice::Exactly(version), architecture)
            })
        }
    }
}

impl Operator for Terminal<'_> {
    type Error = Failure;
    type Story = (Story, Purpose);
    type Report = Value;

    fn connect<'f>(&self, file: &'f ClusterFile, skipped: &BTreeSet<String>) -> Result<Arrival<'f>, Failure> {
        connect_except(self.command, file, skipped)
    }

    fn holder(&self) -> String {
        holder(self.command, self.path)
    }

    fn download(&self, wanted: WantedBundle<'_>) -> Result<(PathBuf, Pin), Failure> {
        download(self.command, wanted)
    }

    fn confirm(&self, confirmation: Confirmation) -> Result<(), Failure> {
        match confirmation {
            Confirmation::Plan => confirm(self.command),
            Confirmation::PlanWithOtherKey => self.command.confirm(Code("cluster.not-confirmed"), OTHER_KEY),
            Confirmation::UntriedFiles => self.command.confirm(Code("cluster.not-confirmed"), UNTRIED_FILES),
        }
    }

    fn notify(&self, notice: Notice<'_>) {
        let context = self.command.context;
        match notice {
            Notice::Waiting { host, command } => waits(host, command),
            Notice::TrialBegun(host) => {
                context.say(format!("\nTrying the new API server in a sandbox on {host}."));
            }
            Notice::TrialPassed { unjudged } => {
                context.say(format!("It starts.\n{}", verdict::text_of_unjudged(unjudged)).trim_end());
            }
            Notice::TrialNotRun { host, reason } => {
                context.tell(Event::warning(verdict::not_run(&trial_on(host), reason).diagnostic.message));
            }
            Notice::FileNote(note) => print_note(note),
        }
    }

    fn show(&self, file: &ClusterFile, plan: &Plan, purpose: Purpose) -> Self::Story {
        let story = self.story(file);
        story.planned(file, plan);
        (story, purpose)
    }

    fn follow<T>(
        &self,
        (story, _): &Self::Story,
        work: impl FnOnce(&(dyn Fn(&str, HostEvent<'_>) + Sync)) -> T,
    ) -> T {
        story.follow(|| work(&|host, event| story.report_event(host, event)))
    }

    fn end(&self, (story, purpose): Self::Story, plan: &Plan, done: &[Step]) -> Value {
        let sentence = match purpose {
            Purpose::Addresses => "All nodes use the new addresses",
            Purpose::WholeFile => all_is_well(plan),
            Purpose::PartOfCommand => "These steps are done",
        };
        if plan.steps.is_empty() && matches!(purpose, Purpose::WholeFile) {
            story.found_nothing(sentence);
        }
        // The other commands apply only a part of the file.
        if matches!(self.command.invocation.task, Task::Cluster(Cluster::Apply)) {
            leave_unapplied(self.command, plan);
        }
        story.end(done, sentence)
    }

    fn end_partly(&self, report: Value, error: LeftOut) -> Failure {
        left_out::failure(&error, report)
    }
}

impl From<FleetError> for Failure {
    fn from(error: FleetError) -> Self {
        Self::of(&error)
    }
}

impl From<RejectedFiles> for Failure {
    fn from(RejectedFiles { host, reason }: RejectedFiles) -> Self {
        let help = "nothing was changed; correct the file, and run the command again";
        let found = verdict::failed(&trial_on(&host), help, &reason).diagnostic;
        Self::invalid(found.code, found.message, found.help)
    }
}

fn trial_on(host: &str) -> String {
    format!("the trial of the API server's files on {host}")
}

fn print_note(note: &str) {
    render::print_error(&format!("note: {note}\n"));
}
