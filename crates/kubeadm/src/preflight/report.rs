//! The findings of all checks, and the error that follows from them.

use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use super::IgnoredChecks;
use crate::context::finding::{Finding, Severity};

/// What a run of checks found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Findings in the order of the checks.
    pub findings: Vec<Finding>,
    /// The output of the system verification, with colours. Present only if the verification failed.
    pub verification: Option<String>,
}

impl Report {
    /// Turns the errors of ignored checks into warnings.
    pub fn ignore(&mut self, ignored: &IgnoredChecks) {
        for finding in self.findings.iter_mut().filter(|finding| ignored.covers(&finding.check)) {
            finding.severity = Severity::Warning;
        }
    }

    /// Removes duplicates, because one cause can fail several checks. An error replaces a warning with the same message.
    pub fn tell_once(&mut self) {
        let mut told: Vec<Finding> = Vec::new();
        for finding in std::mem::take(&mut self.findings) {
            match told.iter_mut().find(|earlier| earlier.message == finding.message) {
                None => told.push(finding),
                Some(earlier) if earlier.severity == Severity::Warning => *earlier = finding,
                Some(_) => {}
            }
        }
        self.findings = told;
    }

    /// The findings that do not stop the operation.
    pub fn warnings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.severity == Severity::Warning)
    }

    /// The reason to stop, if there is one.
    pub fn error(&self) -> Option<PreflightError> {
        let errors = self.findings.iter().filter(|finding| finding.severity == Severity::Error);
        PreflightError::of(errors.cloned().collect())
    }
}

/// The host is not ready; nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("preflight checks failed")]
pub struct PreflightError {
    findings: Vec<Finding>,
}

impl PreflightError {
    /// An error that consists of these findings; none when there are none.
    pub fn of(findings: Vec<Finding>) -> Option<Self> {
        (!findings.is_empty()).then_some(Self { findings })
    }

    /// The errors that the user has to fix.
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// What kubeadm writes to standard error before it ends with this error.
    pub fn reference_text(&self) -> String {
        let lines: String = self.findings.iter().map(Finding::reference_line).collect();
        format!(
            "[preflight] Some fatal errors occurred:\n{lines}[preflight] If you know what you are doing, you can make a \
             check non-fatal with `--ignore-preflight-errors=...`\n"
        )
    }
}

impl Explain for PreflightError {
    /// The code of the only finding, or a general code. Several findings are each shown with their own.
    fn code(&self) -> Code {
        match self.findings.as_slice() {
            [only] => only.code,
            _ => Code("preflight.failed"),
        }
    }

    fn help(&self) -> Option<String> {
        match self.findings.as_slice() {
            [only] => only.remedy.clone(),
            _ => None,
        }
    }

    fn place(&self) -> Option<String> {
        match self.findings.as_slice() {
            [only] => only.place(),
            _ => Some("preflight".into()),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Preflight
    }
}
