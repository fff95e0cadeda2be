//! Reports the workers that a command has left out, because they are off.

use fleet::connection::hosts::OffWorker;
use fleet::observed::off_workers::LeftOut;
use serde_json::{Value, json};

use super::Failure;
use crate::render::document::Document;
use crate::render::table;

/// The note that names the workers, or nothing.
pub(super) fn note(workers: &[OffWorker]) -> String {
    let line = |worker: &OffWorker| format!("  {}  {}\n", worker.host, table::cell(&worker.reason));
    let lines: String = workers.iter().map(line).collect();
    if lines.is_empty() { lines } else { format!("\nnote: these workers are down, and are skipped\n{lines}") }
}

/// The workers as a field of a document.
pub(super) fn field(workers: &[OffWorker]) -> (&'static str, Document) {
    let object = |worker: &OffWorker| {
        Document::Object(vec![
            ("host", Document::text(&worker.host)),
            ("reason", Document::text(&worker.reason)),
            ("kubeletVersion", Document::text(&worker.kubelet_version)),
        ])
    };
    ("leftOut", Document::List(workers.iter().map(object).collect()))
}

/// Ends a command that prints a document, and no report.
pub(super) fn require_none(workers: &[OffWorker]) -> Result<(), Failure> {
    LeftOut::of(workers).map_or(Ok(()), |error| Err(Failure::of(&error)))
}

/// The failure of a run that has done everything else. It keeps the fields of that `report`.
pub(super) fn failure(error: &LeftOut, mut report: Value) -> Failure {
    report["leftOut"] = json!(error.hosts);
    if let Some(fields) = report.as_object_mut() {
        fields.remove("result");
    }
    Failure { came_to: report, ..Failure::of(error) }
}
