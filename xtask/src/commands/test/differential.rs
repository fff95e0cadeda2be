//! Runs the differential tests with the program `acceptance`, and imports its report.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use super::DEFAULT_VERSION;
use super::report::{Outcome, Report};
use crate::error::Error;

const PATH: &str = "target/acceptance-report.json";

/// The programs and cases to compare.
#[derive(Clone, Copy, Debug)]
pub struct Comparison<'a> {
    /// The program `acceptance`.
    pub comparer: &'a Path,
    /// The program under test.
    pub program: &'a Path,
    /// The kubeadm release that the program acts as.
    pub version: &'a str,
    /// The real kubeadm of that release.
    pub reference: &'a Path,
    /// Only the cases whose names contain this text run.
    pub filter: &'a str,
}

/// Runs the tests. The cases of a release other than the default one are reported below its minor version.
pub fn run(comparison: Comparison<'_>, report: &mut Report) -> Result<(), Error> {
    let Comparison { comparer, program, version, reference, filter } = comparison;
    let failed = |source| Error::Build { command: comparer.display().to_string(), source };
    let status = Command::new(comparer)
        .args(["differential", "--report", PATH, "--ours"])
        .arg(program)
        .args(["--filter", filter, "--release", version, "--reference"])
        .arg(reference)
        .status()
        .map_err(failed)?;
    let text = fs::read(PATH).map_err(|source| Error::File { path: PATH.into(), source })?;
    let parsed: Value = serde_json::from_slice(&text).map_err(|e| failed(e.into()))?;
    let tests = parsed.get("tests").and_then(Value::as_object);
    for (name, outcome) in tests.into_iter().flatten() {
        let text = outcome.as_str().or_else(|| outcome.get("outcome").and_then(Value::as_str));
        let reason = outcome.get("reason").and_then(Value::as_str).unwrap_or("see above");
        let outcome =
            if text == Some("passed") { Outcome::Passed } else { Outcome::Failed(reason.to_owned()) };
        let minor = version.split('.').take(2).collect::<Vec<_>>().join(".");
        let place = if version == DEFAULT_VERSION { String::new() } else { format!("{minor}/") };
        report.add(format!("differential:{place}{name}"), outcome);
    }
    if !status.success() && report.failed() == 0 {
        report.add("differential:run", Outcome::Failed("it ended with a failure".into()));
    }
    Ok(())
}
