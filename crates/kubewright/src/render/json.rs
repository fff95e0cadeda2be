//! Prints events as JSON lines. Only available under the name `kubewright`.

use jiff::Timestamp;
use kubeadm::Reporter;
use kubeadm::context::event::{Event, Item, PhaseEvent};
use kubeadm::context::finding::Severity;
use serde_json::{Map, Value, json};

use super::{notices, print};

const SCHEMA: &str = "kubewright.dev/events/v1";

/// The fields that every event has.
const HEAD: [&str; 3] = ["schema", "time", "op"];

/// Prints one JSON document for each event. Secrets never appear: a token or key is a result, not an event.
pub struct JsonReporter {
    operation: String,
}

impl JsonReporter {
    /// A reporter for an operation such as `init`.
    pub fn new(operation: &str) -> Self {
        Self { operation: operation.to_owned() }
    }

    /// Prints the last line, which holds the result of the operation.
    pub fn report(&self, report: Value) {
        self.line(json!({ "event": "report", "report": report }));
    }

    /// Prints a line of progress.
    pub fn notice(&self, message: &str) {
        self.line(json!({ "event": "notice", "message": message }));
    }

    /// Prints an event of a remote host. The event keeps its fields, except that those in `HEAD` are set here.
    pub fn on(&self, host: &str, event: Value) {
        let mut fields = Map::from_iter([("host".to_owned(), host.into())]);
        if let Value::Object(told) = event {
            fields.extend(told.into_iter().filter(|(name, _)| !HEAD.contains(&name.as_str())));
        }
        self.line(Value::Object(fields));
    }

    fn line(&self, event: Value) {
        let mut line = Map::new();
        line.insert("schema".into(), SCHEMA.into());
        line.insert("time".into(), Timestamp::now().to_string().into());
        line.insert("op".into(), self.operation.as_str().into());
        if let Value::Object(fields) = event {
            line.extend(fields);
        }
        print(&format!("{}\n", Value::Object(line)));
    }
}

impl Reporter for JsonReporter {
    fn event(&self, event: &Event) {
        if let Some(described) = describe(event) {
            self.line(described);
        }
    }
}

/// The fields of an event, as `docs/reference/events.md` lists them. Returns `None` for an event that is not printed.
fn describe(event: &Event) -> Option<Value> {
    Some(match event {
        Event::Phase(PhaseEvent::Started { phase, step }) => {
            json!({ "event": "started", "phase": phase, "step": step })
        }
        Event::Phase(PhaseEvent::Finished { phase, step, took }) => {
            json!({ "event": "finished", "phase": phase, "step": step, "ms": took.as_millis() as u64 })
        }
        Event::Notice(notice) if notices::is_secret(notice) => return None,
        Event::Notice(notice) => {
            let text = notices::text(notice);
            json!({ "event": "notice", "message": text.strip_suffix('\n').unwrap_or(&text) })
        }
        Event::Item(Item { kind, name, outcome, message }) => json!({
            "event": "item",
            "kind": kind,
            "name": name,
            "outcome": outcome,
            "message": message,
        }),
        // Scripts read the prefix.
        Event::Warning(warning) => {
            json!({ "event": "warning", "message": warning.reference_text(), "unfinished": warning.is_unfinished })
        }
        Event::Finding(finding) => json!({
            "event": "finding",
            "check": finding.check.0,
            "severity": match finding.severity {
                Severity::Warning => "warning",
                Severity::Error => "error",
            },
            "code": finding.code,
            "message": finding.message,
            "cause": finding.cause,
            "help": finding.remedy,
        }),
        Event::Waiting(wait) => json!({
            "event": "waiting",
            "for": wait.awaited,
            "cause": wait.cause,
            "secondsLeft": wait.left.as_secs(),
        }),
        Event::Detail { .. } => return None,
    })
}

#[cfg(test)]
mod tests;
