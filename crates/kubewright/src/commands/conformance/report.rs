//! Test results as text, as JSON, and as an exit status.

use std::path::Path;
use std::time::Duration;

use conformance::course::in_words;
use conformance::outcome::{Failed, Passed, Skipped, TestResults, beginning};
use host::Code;
use host::files::FileSpec;

use crate::commands::{Command, Failure};
use crate::render::document::Document;
use crate::render::own_voice::indent;

pub(super) fn seconds(time: Duration) -> Document {
    Document::Number(i64::try_from(time.as_secs()).unwrap_or(i64::MAX))
}

/// The summary for the terminal. `title` says what was tested.
pub(super) fn text(title: &str, results: &Path, outcome: &TestResults, took: Duration) -> String {
    let mut text = String::new();
    for Failed { name, message, place, .. } in &outcome.failed {
        text.push_str(&format!(
            "FAILED   {name}\n         {}\n         {place}\n\n",
            indent(&beginning(message))
        ));
    }
    for Skipped { name, reason } in &outcome.skipped {
        text.push_str(&format!("SKIPPED  {name}\n         {}\n\n", indent(reason)));
    }
    let counts = [
        (outcome.passed.len(), "passed"),
        (outcome.failed.len(), "failed"),
        (outcome.skipped.len(), "skipped"),
    ];
    let counts: Vec<String> = counts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, what)| format!("{count} {what}"))
        .collect();
    text.push_str(&format!(
        "{title}: {} in {}\nResults: {}\n",
        counts.join(", "),
        in_words(took),
        results.display()
    ));
    text
}

/// The JSON fields `failed`, `skipped` and `passed`, each with its tests.
pub(super) fn tests(outcome: &TestResults) -> [(&'static str, Document); 3] {
    let passed = |Passed { name, took }: &Passed| {
        Document::Object(vec![("name", Document::text(name.as_str())), ("seconds", seconds(*took))])
    };
    let failed = |Failed { name, took, message, place }: &Failed| {
        Document::Object(vec![
            ("name", Document::text(name.as_str())),
            ("seconds", seconds(*took)),
            ("message", Document::text(message.as_str())),
            ("place", Document::text(place.as_str())),
        ])
    };
    let skipped = |Skipped { name, reason }: &Skipped| {
        let reason = Document::text(reason.as_str());
        Document::Object(vec![("name", Document::text(name.as_str())), ("reason", reason)])
    };
    [
        ("failed", Document::List(outcome.failed.iter().map(failed).collect())),
        ("skipped", Document::List(outcome.skipped.iter().map(skipped).collect())),
        ("passed", Document::List(outcome.passed.iter().map(passed).collect())),
    ]
}

/// Writes `report.json` to the results directory.
pub(super) fn save(command: &Command<'_>, results: &Path, report: &Document) -> Result<(), Failure> {
    let (path, json) = (results.join("report.json"), format!("{}\n", report.to_json(2)));
    let written = command.context.host.write_file(&FileSpec::new(&path, 0o644, json.as_bytes()));
    written.map_err(|e| Failure::of(&e))
}

/// Fails the command if a test failed or the run was interrupted.
pub(super) fn verdict(outcome: &TestResults, is_interrupted: bool, results: &Path) -> Result<(), Failure> {
    match outcome.failed.len() {
        _ if is_interrupted => Err(Failure::plain(
            Code("conformance.interrupted"),
            "the run was interrupted before all tests had ended",
            None,
        )),
        0 => Ok(()),
        count => Err(Failure::plain(
            Code("conformance.failed"),
            format!("{count} of {} tests failed", count + outcome.passed.len()),
            Some(format!("see {}", results.join("e2e.log").display())),
        )),
    }
}
