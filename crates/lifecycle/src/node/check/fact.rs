//! What is known of one property of a machine, and who has to act on it.

use kubeadm::context::finding::{Finding, Severity};

/// Who has to act, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostReadiness {
    /// It is right.
    Ok,
    /// A node works with it, but somebody should know.
    Note,
    /// `node prepare` changes it.
    Prepare,
    /// A person has to change it.
    Fix,
}

/// What was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckResult {
    /// It cannot be told.
    Unknown,
    Text(String),
    Number(u64),
    Bytes(u64),
    List(Vec<String>),
}

/// What is to be said of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    pub verdict: HostReadiness,
    /// The preflight check that finds it: `init` and `join` can be told to ignore it.
    pub check: Option<String>,
    pub message: String,
    /// What to do, to copy.
    pub help: Option<String>,
    /// What `init` can be told, so that nothing has to be changed.
    pub flags: Option<String>,
}

/// One property of a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// As scripts know it.
    pub name: &'static str,
    pub found: CheckResult,
    pub remarks: Vec<Remark>,
}

impl HostReadiness {
    /// As scripts know it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Note => "note",
            Self::Prepare => "prepare",
            Self::Fix => "fix",
        }
    }
}

impl Fact {
    pub(super) fn new(name: &'static str, found: CheckResult) -> Self {
        Self { name, found, remarks: Vec::new() }
    }

    /// With something to be said of it.
    pub(super) fn with(mut self, remarks: impl IntoIterator<Item = Remark>) -> Self {
        self.remarks.extend(remarks);
        self
    }

    /// Who has to act: the worst of what is to be said.
    pub fn verdict(&self) -> HostReadiness {
        self.remarks.iter().map(|remark| remark.verdict).max().unwrap_or(HostReadiness::Ok)
    }
}

impl Remark {
    pub(super) fn new(verdict: HostReadiness, message: impl Into<String>) -> Self {
        Self { verdict, check: None, message: message.into(), help: None, flags: None }
    }

    pub(super) fn fixed_by(self, help: impl Into<String>) -> Self {
        Self { help: Some(help.into()), ..self }
    }

    pub(super) fn settled_by(self, flags: impl Into<String>) -> Self {
        Self { flags: Some(flags.into()), ..self }
    }

    /// What a preflight check has found, which stops `init` and `join` or does not.
    pub(super) fn of(finding: Finding) -> Self {
        let verdict = match finding.severity {
            Severity::Warning => HostReadiness::Note,
            Severity::Error => HostReadiness::Fix,
        };
        let message = match finding.cause {
            Some(cause) => format!("{}: {cause}", finding.message),
            None => finding.message,
        };
        Self { verdict, check: Some(finding.check.0), message, help: finding.remedy, flags: None }
    }

    /// The same where `node prepare` cares for it.
    pub(super) fn prepared(self) -> Self {
        Self { verdict: HostReadiness::Prepare, help: None, ..self }
    }
}

impl CheckResult {
    pub(super) fn texts<T: ToString>(texts: impl IntoIterator<Item = T>) -> Self {
        Self::List(texts.into_iter().map(|text| text.to_string()).collect())
    }
}
