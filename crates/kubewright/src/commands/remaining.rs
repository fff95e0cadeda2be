//! Work that a command leaves undone although nothing has failed. It decides the result in the report, and the exit status.
//!
//! An operation names such work with [`Event::unfinished`], and a command with [`Remaining::add`].

use std::sync::{Arc, Mutex, PoisonError};

use host::Code;
use host::diagnostic::ExitStatus;
use kubeadm::{CalledAs, Difference, Event, Reporter};
use lifecycle::reconcile::Task;
use serde_json::Value;

use super::Failure;
use crate::render::table;

/// One sentence for each thing that is still to be done. Clones share the list.
#[derive(Clone, Debug, Default)]
pub struct Remaining(Arc<Mutex<Vec<String>>>);

impl Remaining {
    /// Adds a sentence that says what is not done, and if possible what to do.
    pub fn add(&self, sentence: impl Into<String>) {
        let (mut all, sentence) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), sentence.into());
        if !all.contains(&sentence) {
            all.push(sentence);
        }
    }

    /// Adds what nodes must still do after a restore.
    pub fn add_tasks(&self, tasks: &[Task]) {
        tasks
            .iter()
            .for_each(|Task { node, reason, command }| self.add(format!("{node}: {reason}: {command}")));
    }

    /// Adds what a command on `host` has left undone, if its event says so.
    pub fn add_from(&self, host: &str, event: &Value) {
        if let Some(message) = event["message"].as_str().filter(|_| event["unfinished"] == true) {
            self.add(format!("{host}: {message}"));
        }
    }

    fn all(&self) -> Vec<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Adds the list to a JSON report. Unless the operation has failed, its result is then `unfinished`.
    pub fn complete(&self, mut report: Value) -> Value {
        let all = self.all();
        if !all.is_empty() {
            if report["result"] != "failed" {
                report["result"] = "unfinished".into();
            }
            report["remaining"] = all.into();
        }
        report
    }

    /// How a command ends that has not failed; `None` stands for status 0.
    pub fn ending(&self, called_as: CalledAs) -> Option<Failure> {
        let all = self.all();
        if all.is_empty() || !called_as.does(Difference::HasExitStatuses) {
            return None;
        }
        let help = "everything else is done; see above for what to do next";
        let mut failure =
            Failure::plain(Code("program.unfinished"), "the work is not finished", Some(help.into()));
        failure.evidence = all.iter().map(|sentence| table::cell(sentence)).collect();
        Some(failure.with_status(ExitStatus::Unfinished))
    }
}

/// Passes events on, and collects the warnings about unfinished work.
pub struct Collector<'a> {
    pub reporter: &'a dyn Reporter,
    pub remaining: &'a Remaining,
}

impl Reporter for Collector<'_> {
    fn event(&self, event: &Event) {
        if let Event::Warning(warning) = event
            && warning.is_unfinished
        {
            self.remaining.add(&warning.message);
        }
        self.reporter.event(event);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    struct Silence;

    impl Reporter for Silence {
        fn event(&self, _: &Event) {}
    }

    #[test]
    fn only_warnings_about_unfinished_work_change_the_result() {
        let remaining = Remaining::default();
        let collector = Collector { reporter: &Silence, remaining: &remaining };
        collector.event(&Event::warning("an old certificate"));
        remaining.add_from("w1", &json!({ "event": "warning", "message": "an old certificate" }));
        assert_eq!(remaining.complete(json!({ "result": "done" })), json!({ "result": "done" }));
        collector.event(&Event::unfinished("no timer"));
        collector.event(&Event::unfinished("no timer"));
        remaining.add_from("w1", &json!({ "event": "warning", "message": "no timer", "unfinished": true }));
        let left = ["no timer", "w1: no timer"];
        assert_eq!(
            remaining.complete(json!({ "result": "already-done", "changed": false })),
            json!({ "result": "unfinished", "changed": false, "remaining": left })
        );
        assert_eq!(
            remaining.complete(json!({ "result": "failed" })),
            json!({ "result": "failed", "remaining": left })
        );
    }

    #[test]
    fn the_status_is_9_except_under_the_name_kubeadm() {
        let remaining = Remaining::default();
        let status = |called_as| remaining.ending(called_as).map(|failure| failure.diagnostic.exit_status);
        assert_eq!(status(CalledAs::Kubewright), None);
        remaining.add("no timer");
        assert_eq!((status(CalledAs::Kubewright), status(CalledAs::Kubeadm)), (Some(9), None));
    }
}
