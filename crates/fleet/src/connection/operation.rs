//! Reads what an operation prints with `-o json`: its events, and last its report.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::advice::Adviser;
use super::transport::title;
use crate::FleetError;

/// The error in the report of an operation that has failed.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ReportedError {
    message: Option<String>,
    causes: Vec<String>,
    help: Option<String>,
}

/// What an operation has printed about its result.
#[derive(Default)]
pub(super) struct OperationOutput {
    /// Null until the operation ends.
    pub(super) report: Value,
    /// The messages of the findings that are errors. The error in the report only summarizes them.
    findings: Vec<String>,
}

impl OperationOutput {
    /// Keeps a line that concerns the result, and returns any other event.
    pub(super) fn read(&mut self, line: &str) -> Option<Value> {
        let event: Value = serde_json::from_str(line).ok()?;
        match event["event"].as_str() {
            Some("report") => self.report = event["report"].clone(),
            Some("finding") if event["severity"] == "error" => self.findings.extend(text(&event["message"])),
            _ => return Some(event),
        }
        None
    }

    /// The error of an operation that has failed. `said` is the end of its standard error.
    pub(super) fn into_error(self, adviser: Adviser<'_>, said: String) -> FleetError {
        let Self { report, mut findings } = self;
        // Some operations send their findings as events, others only in the report.
        if findings.is_empty() {
            findings.extend(report["findings"].as_array().into_iter().flatten().filter_map(text));
        }
        let ReportedError { message, causes, help } =
            ReportedError::deserialize(&report["error"]).unwrap_or_default();
        // The causes may quote other programs, and stay as they are.
        let fit = |text: String| adviser.fit(&text);
        let parts: Vec<String> =
            message.map(fit).into_iter().chain(causes).chain(findings.into_iter().map(fit)).collect();
        // There is no report if the connection broke or the program did not start.
        let reason = if parts.is_empty() { said } else { parts.join(": ") };
        FleetError::Command {
            host: adviser.host.into(),
            command: title(adviser.words),
            reason,
            help: help.map(fit),
        }
    }
}

/// Parses the report of the operation with these `words`.
pub(super) fn parse_report<R: DeserializeOwned + Default>(
    host: &str,
    words: &[&str],
    report: &Value,
) -> Result<R, FleetError> {
    Option::deserialize(report).map(Option::unwrap_or_default).map_err(|e| {
        FleetError::unfit(host, &format!("the report of {} is not understood: {e}", title(words)), None)
    })
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn error_after(events: &[Value]) -> (String, Option<String>) {
        let mut output = OperationOutput::default();
        assert_eq!(output.read("Welcome to w1"), None);
        assert!(events.iter().all(|event| output.read(&event.to_string()).is_none()));
        match output.into_error(
            Adviser { host: "w1", words: &["join", "--config"], has_input: true },
            "killed".into(),
        ) {
            FleetError::Command { reason, help, .. } => (reason, help),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_report_that_is_not_understood_is_not_an_empty_one() {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Report {
            nodes: Vec<String>,
        }
        let nodes = |report| parse_report("cp1", &["reset"], &report).map(|Report { nodes }| nodes).ok();
        assert_eq!(nodes(json!({ "result": "done", "nodes": ["cp2"] })), Some(vec!["cp2".to_owned()]));
        assert_eq!(nodes(json!({ "result": "already-done" })), Some(Vec::new()));
        assert_eq!(nodes(json!({ "nodes": [{ "name": "cp2" }] })), None);
    }

    #[test]
    fn the_error_of_an_operation_has_its_causes_and_findings() {
        let error =
            json!({ "code": "c", "message": "checks fail", "causes": ["two"], "help": "see --patches" });
        let report = json!({ "event": "report", "report": { "error": error, "findings": ["listed"] } });
        let finding = json!({ "event": "finding", "severity": "error", "message": "sent" });
        let help = || Some("see `hosts[].patches` in the cluster file".to_owned());
        assert_eq!(error_after(&[finding, report.clone()]), ("checks fail: two: sent".into(), help()));
        assert_eq!(error_after(&[report]), ("checks fail: two: listed".into(), help()));
        assert_eq!(error_after(&[]), ("killed".into(), None));
    }
}
