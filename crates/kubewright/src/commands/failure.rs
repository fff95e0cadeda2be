//! The failure of a command, in a form that can be printed under either name of the program.

use host::diagnostic::ExitStatus;
use host::{Code, Diagnostic, Explain};
use kubeadm::preflight::PreflightError;
use serde_json::Value;

#[derive(Clone, Debug)]
pub struct Failure {
    /// The whole error under the name `kubewright`. Under the name `kubeadm` it supplies the place and the help.
    pub diagnostic: Diagnostic,
    /// What kubeadm prints after `error: `.
    pub reference_text: String,
    /// What kubeadm prints on standard error before the `error: ` line.
    pub reference_prelude: String,
    /// Findings of preflight checks, which are shown one by one.
    pub findings: Vec<kubeadm::context::finding::Finding>,
    /// Messages from the components that the command waited for in vain.
    pub evidence: Vec<String>,
    /// What the operation achieved despite the failure, as additional fields of its JSON report.
    pub came_to: Value,
}

impl Failure {
    /// Converts any error that implements `Explain`. kubeadm's text is the message with its causes.
    pub fn of(error: &dyn Explain) -> Self {
        let diagnostic = Diagnostic::of(error);
        let text = diagnostic.one_line();
        Self {
            reference_text: match diagnostic.phase {
                Some(phase) => in_phase(phase, &text),
                None => text,
            },
            diagnostic,
            reference_prelude: String::new(),
            findings: Vec::new(),
            evidence: Vec::new(),
            came_to: Value::Null,
        }
    }

    /// Converts failed preflight checks. kubeadm lists them first, and then names the phase that failed.
    pub fn preflight(phase: &str, error: &PreflightError) -> Self {
        Self {
            diagnostic: Diagnostic::of(error),
            reference_text: in_phase(phase, &error.to_string()),
            reference_prelude: error.reference_text(),
            findings: error.findings().to_vec(),
            evidence: Vec::new(),
            came_to: Value::Null,
        }
    }

    /// One line for each finding.
    pub fn finding_lines(&self) -> Vec<String> {
        self.findings.iter().map(|finding| finding.reference_line().trim().to_owned()).collect()
    }

    /// A failure with the given message and exit status 1.
    pub fn plain(code: Code, message: impl Into<String>, help: Option<String>) -> Self {
        let message = message.into();
        let diagnostic = Diagnostic {
            code,
            message: message.clone(),
            phase: None,
            place: None,
            causes: Vec::new(),
            faults: Vec::new(),
            help,
            exit_status: 1,
        };
        Self {
            diagnostic,
            reference_text: message,
            reference_prelude: String::new(),
            findings: Vec::new(),
            evidence: Vec::new(),
            came_to: Value::Null,
        }
    }

    /// A failure whose details have been printed already. It only sets the exit status.
    pub fn shown(code: Code) -> Self {
        Self::plain(code, "", None)
    }

    /// A failure for invalid input.
    pub fn invalid(code: Code, message: impl Into<String>, help: Option<String>) -> Self {
        Self::plain(code, message, help).with_status(ExitStatus::Validation)
    }

    /// A refusal to do something that could destroy data without the user's consent.
    pub fn refused(code: Code, message: impl Into<String>, help: &str) -> Self {
        Self::plain(code, message, Some(help.to_owned())).with_status(ExitStatus::Unsafe)
    }

    /// Sets the exit status.
    pub fn with_status(mut self, status: ExitStatus) -> Self {
        self.diagnostic.exit_status = status as u8;
        self
    }

    /// The async runtime could not be started.
    pub fn runtime(error: std::io::Error) -> Self {
        Self::plain(
            Code("program.runtime"),
            format!("cannot start the program's network functions: {error}"),
            None,
        )
    }
}

/// kubeadm's message for a failed phase.
fn in_phase(phase: &str, text: &str) -> String {
    format!("error execution phase {phase}: {text}")
}
