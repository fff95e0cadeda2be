//! What a check found.

use std::fmt;

use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use crate::{CalledAs, Difference};

/// The name users give to `--ignore-preflight-errors`: `Port-6443`, `FileAvailable--etc-kubernetes-kubelet.conf`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckName(pub String);

/// How much a finding matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The finding is shown, and the operation continues.
    Warning,
    /// The operation stops before it changes anything.
    Error,
}

/// A problem that a check has found. It is displayed as kubeadm's message.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct Finding {
    /// The check that found it.
    pub check: CheckName,
    /// The error code for this kind of check.
    pub code: Code,
    /// The severity, after `--ignore-preflight-errors` was applied.
    pub severity: Severity,
    /// What is wrong, in kubeadm's words.
    pub message: String,
    /// The cause, if more is known than kubeadm's message says.
    pub cause: Option<String>,
    /// How to fix the problem, preferably as a command to copy.
    pub remedy: Option<String>,
}

impl Finding {
    /// The line kubeadm writes to standard error.
    pub fn reference_line(&self) -> String {
        let severity = match self.severity {
            Severity::Warning => "WARNING",
            Severity::Error => "ERROR",
        };
        format!("\t[{severity} {}]: {}\n", self.check, self.message)
    }
}

impl Explain for Finding {
    fn code(&self) -> Code {
        self.code
    }

    fn help(&self) -> Option<String> {
        self.remedy.clone()
    }

    fn place(&self) -> Option<String> {
        Some(format!("preflight / {}", self.check))
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Preflight
    }
}

impl fmt::Display for CheckName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The remedy for a machine that lacks the software of a node.
pub(crate) const PREPARE: &str =
    "install everything that a node needs: kubewright node prepare --bundle FILE";

/// A finding before it is known which check it belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub severity: Severity,
    pub message: String,
    pub cause: Option<String>,
    pub remedy: Option<String>,
    /// A clearer wording for `kubewright`, if kubeadm's hides the cause.
    pub plain: Option<Box<Problem>>,
}

impl Problem {
    pub fn error(message: impl Into<String>) -> Self {
        Self { severity: Severity::Error, message: message.into(), cause: None, remedy: None, plain: None }
    }

    pub fn warning(message: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::error(message) }
    }

    /// Adds the cause, if it is known.
    pub fn because(self, cause: Option<String>) -> Self {
        Self { cause, ..self }
    }

    /// Adds the remedy.
    pub fn fixed_by(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }

    /// Adds the wording for `kubewright`. If several checks fail with the same wording, their cause is reported only once.
    pub fn plainly(self, plain: Problem) -> Self {
        Self { plain: Some(Box::new(Problem { severity: self.severity, ..plain })), ..self }
    }

    /// Chooses the wording for the program's name.
    pub fn in_words_of(self, called_as: CalledAs) -> Self {
        match self.plain {
            Some(plain) if called_as.does(Difference::UsesOwnWords) => *plain,
            plain => Self { plain, ..self },
        }
    }

    /// Adds the remedy, if one is known.
    pub fn maybe_fixed_by(self, remedy: Option<String>) -> Self {
        Self { remedy, ..self }
    }
}
