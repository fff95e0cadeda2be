//! Reports a run on many hosts, as lines of text or as JSON events.

use std::ptr;

use fleet::FleetError;
use fleet::file::ClusterFile;
use fleet::plan::{DrainOutlook, Plan, Step};
use fleet::run::HostEvent;
use fleet::run::conclusion::FailedRun;
use host::{Diagnostic, Explain};
use serde_json::{Value, json};

use super::plan::steps_and_notes;
use super::{Command, Failure, Output, drains, impact};
use crate::commands::operation;
use crate::commands::remaining::Remaining;
use crate::render::{self, HostLines, JsonReporter, table};

/// The output of a run, in one of the two formats.
pub(super) enum Story {
    Lines { lines: HostLines, remaining: Remaining, schedules_backups: bool },
    Events { events: JsonReporter, remaining: Remaining },
}

impl Story {
    pub(super) fn begin(command: &Command<'_>, file: &ClusterFile) -> Self {
        let names = file.hosts.iter().map(|host| host.name.as_str());
        let remaining = command.remaining.clone();
        match command.output {
            Output::Json => {
                Self::Events { events: JsonReporter::new(&operation(command.invocation)), remaining }
            }
            Output::Text => Self::Lines {
                lines: HostLines::new(render::run_begin(), names),
                remaining,
                schedules_backups: file.backup.is_some(),
            },
        }
    }

    /// Reports the plan.
    pub(super) fn planned(&self, file: &ClusterFile, plan: &Plan) {
        match self {
            Self::Lines { .. } => render::print(&steps_and_notes(file, plan)),
            Self::Events { events, .. } => {
                for step in &plan.steps {
                    let mut event = json!({ "event": "planned", "action": step.action });
                    for (name, value) in impact::fields(plan, step) {
                        event[name] = value.to_value();
                    }
                    events.on(&step.host, event);
                }
                if let Some(member) = plan.member.as_ref().filter(|_| plan.drains != DrainOutlook::default())
                {
                    let drains = drains::document(&plan.drains).to_value();
                    events.on(member, json!({ "event": "foreseen", "drains": drains }));
                }
                for worker in &plan.left_out {
                    events.on(&worker.host, json!({ "event": "left-out", "message": worker.reason }));
                }
                if let Some((note, member)) = plan.key_change().zip(plan.member.as_ref()) {
                    let message = format!("{} {}", note.field, note.message);
                    events.on(member, json!({ "event": "warning", "message": message }));
                }
            }
        }
    }

    /// Reports that a run without steps has found nothing to do. Call it after the last check of that run.
    pub(super) fn found_nothing(&self, all_is_well: &str) {
        if let Self::Lines { .. } = self {
            render::print(&format!("No changes. {all_is_well}.\n"));
        }
    }

    /// Runs `work`, and keeps updating the elapsed times on the screen meanwhile.
    pub(super) fn follow<T>(&self, work: impl FnOnce() -> T) -> T {
        let Self::Lines { lines, .. } = self else { return work() };
        render::print("\n");
        render::with_ticks(|| lines.tick(), work)
    }

    /// Reports an event of a host.
    pub(super) fn report_event(&self, host: &str, host_event: HostEvent<'_>) {
        let (Self::Lines { remaining, .. } | Self::Events { remaining, .. }) = self;
        if let HostEvent::Event(event) = host_event {
            remaining.add_from(host, event);
        }
        let events = match self {
            Self::Events { events, .. } => events,
            Self::Lines { lines, schedules_backups, .. } => {
                return match host_event {
                    HostEvent::Event(event)
                        if *schedules_backups
                            && event["message"]
                                .as_str()
                                .is_some_and(lifecycle::backup::is_advice_to_schedule) => {}
                    HostEvent::Begun(action) => lines.begun(host, &action.to_string()),
                    HostEvent::Activity(text) => lines.begun(host, text),
                    HostEvent::Event(event) => lines.event(host, event),
                    HostEvent::Done(_) => lines.ended(host, "done"),
                    HostEvent::Batch(text) => lines.ended(host, text),
                    HostEvent::PassedOver(error) => lines.ended(host, &format!("later: {error}")),
                    HostEvent::Failed(error) => lines.ended(host, &format!("failed: {error}")),
                };
            }
        };
        events.on(host, as_json(host_event));
    }

    /// Reports that the run has succeeded with these steps, and returns its report. `all_is_well` is the sentence for a run that
    /// changed something.
    pub(super) fn end(&self, done: &[Step], all_is_well: &str) -> Value {
        let mut came_to = summary(done, &[]);
        let changed = !done.is_empty();
        if let Self::Lines { .. } = self
            && changed
        {
            render::print(&format!(
                "\n{all_is_well}, after {} s.\n",
                render::run_begin().elapsed().as_secs()
            ));
        }
        came_to["result"] = json!(if changed { "done" } else { "already-done" });
        came_to["changed"] = json!(changed);
        came_to
    }
}

impl From<FailedRun> for Failure {
    fn from(run: FailedRun) -> Self {
        let (error, failed) = (run.error(), &run.summary.failed);
        let mut failure = Self { came_to: summary(&run.summary.done, failed), ..Self::of(error) };
        // The error of the run stands for those of its hosts, whose help appears nowhere else in the text.
        let of_hosts = failed.iter().map(|(_, it)| it).filter(|it| !ptr::eq(*it, error));
        if let Some(of_hosts) = FleetError::help_of_all(of_hosts) {
            let own = failure.diagnostic.help.take().map(|own| format!("\n{own}"));
            failure.diagnostic.help = Some(of_hosts + &own.unwrap_or_default());
        }
        if let Some(progress) = run.progress() {
            failure.diagnostic.help = Some(format!("{progress}\n{}", error.help().unwrap_or_default()));
        }
        failure
    }
}

fn as_json(host_event: HostEvent<'_>) -> Value {
    match host_event {
        HostEvent::Begun(action) => json!({ "event": "step-started", "action": action }),
        HostEvent::Event(event) => event.clone(),
        HostEvent::Done(action) => json!({ "event": "step-finished", "action": action }),
        HostEvent::Activity(text) | HostEvent::Batch(text) => json!({ "event": "notice", "message": text }),
        HostEvent::PassedOver(error) => failure_event("passed-over", error),
        HostEvent::Failed(error) => failure_event("step-failed", error),
    }
}

fn failure_event(event: &str, error: &FleetError) -> Value {
    json!({ "event": event, "message": error.to_string(), "help": error.help() })
}

/// Like [`show`], for the events that runs with a plan have too.
pub(super) fn show_host_event(output: Output, operation: &str, host: &str, event: HostEvent<'_>) {
    show(output, operation, host, &as_json(event));
}

/// Shows an event of a host, in a run that has no plan.
pub(super) fn show(output: Output, operation: &str, host: &str, event: &Value) {
    match (output, event["message"].as_str()) {
        (Output::Json, _) => JsonReporter::new(operation).on(host, event.clone()),
        (Output::Text, Some(message)) => {
            for line in message.lines() {
                let line = line.strip_prefix(host).and_then(|rest| rest.strip_prefix(": ")).unwrap_or(line);
                render::print(&format!("{host}  {}\n", table::cell(line)));
            }
        }
        (Output::Text, None) => {}
    }
}

/// Returns the finished steps and the failures of a run, for its report.
fn summary(done: &[Step], failed: &[(String, FleetError)]) -> Value {
    let failure = |(host, error): &(String, FleetError)| {
        let Diagnostic { code, help, .. } = Diagnostic::of(error);
        json!({ "host": host, "code": code, "message": error.to_string(), "help": help })
    };
    json!({
        "done": done,
        "failed": failed.iter().map(failure).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use fleet::run::RunSummary;

    use super::*;

    fn help_after(hosts: &[&str], is_cut_short: bool) -> String {
        let failed = |host: &&str| {
            let (host, help) = ((*host).to_owned(), Some("free space".into()));
            (
                host.clone(),
                FleetError::Command { host, command: "`join`".into(), reason: "full".into(), help },
            )
        };
        let summary =
            RunSummary { failed: hosts.iter().map(failed).collect(), is_cut_short, ..RunSummary::default() };
        let run = summary.conclude(&ClusterFile::default(), &Plan::default()).unwrap_err();
        assert_eq!(as_json(HostEvent::Failed(&run.summary.failed[0].1))["help"], "on w1: free space");
        Failure::from(run).diagnostic.help.unwrap()
    }

    #[test]
    fn the_advice_of_failed_hosts_is_in_the_error_of_the_run() {
        assert_eq!(help_after(&["w1"], true), "on w1: free space");
        assert!(help_after(&["w1"], false).starts_with("on w1: free space\n"));
        assert!(help_after(&["w1", "w2"], true).starts_with("on w1, w2: free space\n"));
    }
}
