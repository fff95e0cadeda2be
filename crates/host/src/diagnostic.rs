//! The common form in which every error is reported, as text or as JSON.

use std::error::Error;
use std::{fmt, io};

use serde::{Deserialize, Serialize};

use crate::os_text::os_text;

/// A stable, documented name of a failure, `area.what` (`etcd.member-unhealthy`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Code(pub &'static str);

/// Exit statuses of the program when it is called `kubewright`. Called `kubeadm`, it exits with 1 on every failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ExitStatus {
    /// Any failure that has no more specific status.
    General = 1,
    /// A preflight check failed; nothing was changed.
    Preflight = 2,
    /// The input is invalid; nothing was changed.
    Validation = 3,
    /// The run was interrupted; the same command resumes it.
    Interrupted = 4,
    /// Another run holds the lock.
    Locked = 5,
    /// A certificate, signature or digest could not be verified.
    Trust = 6,
    /// Refused because data or quorum could be lost.
    Unsafe = 7,
    /// A deadline passed.
    Deadline = 8,
    /// Nothing failed, but work remains to be done.
    Unfinished = 9,
    /// Only some of several tasks succeeded; the output names the others.
    Partly = 10,
    /// `cluster plan --exit-code` has found changes or drift.
    Differs = 11,
    /// Windows must restart; the same command then resumes. The process exits with 3010, whose low byte this is.
    RestartNeeded = 194,
}

/// One of several problems that an error reports together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Fault {
    /// The position, as `file:line:column`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    pub message: String,
    /// What was probably meant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suggestion: Option<String>,
}

impl Fault {
    /// A fault that has no place.
    pub fn new(message: impl Into<String>) -> Self {
        Self { place: None, message: message.into(), suggestion: None }
    }

    /// A fault at a place, such as a file or a host.
    pub fn at(place: impl fmt::Display, message: impl Into<String>) -> Self {
        Self { place: Some(place.to_string()), ..Self::new(message) }
    }
}

/// Implemented by errors whose cause is understood.
pub trait Explain: Error {
    /// The error that this one wraps. Every method that is not overridden delegates to it. If only some
    /// methods should delegate, return `None` and delegate in those methods.
    fn inner(&self) -> Option<&dyn Explain> {
        None
    }

    /// The stable error code. Every error defines one, unless it only wraps other errors.
    fn code(&self) -> Code {
        self.inner_code()
    }

    /// The code of the wrapped error.
    fn inner_code(&self) -> Code {
        self.inner().map_or(Code("failed"), Explain::code)
    }

    /// What to do next, as a command that can be copied.
    fn help(&self) -> Option<String> {
        self.inner()?.help()
    }

    /// Where it happened: field path, `file:line`, host, phase.
    fn place(&self) -> Option<String> {
        self.inner()?.place()
    }

    /// The phase that failed. An error with an empty message only adds the phase, and its cause becomes the message.
    fn phase(&self) -> Option<&'static str> {
        self.inner()?.phase()
    }

    /// The individual problems, if this error stands for several. The error's own message is then kubeadm's.
    fn faults(&self) -> Vec<Fault> {
        self.inner().map(Explain::faults).unwrap_or_default()
    }

    /// The exit status when the program is called `kubewright`.
    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::General, Explain::exit_status)
    }
}

/// The help text for "permission denied".
pub const AS_ROOT: &str =
    if cfg!(windows) { "run the command as administrator" } else { "run the command as root" };

/// An error ready to be shown.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Diagnostic {
    pub code: Code,
    pub message: String,
    /// The phase that failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<&'static str>,
    /// Where it happened; see [`Explain::place`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,
    /// The chain of causes, outermost first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<String>,
    /// The individual problems, if the message stands for several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
    /// What to do next.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The exit status when the program is called `kubewright`.
    #[serde(skip)]
    pub exit_status: u8,
}

/// The root cause of an error. It says what happened even if libraries have wrapped it several times.
pub fn innermost<'a>(error: &'a (dyn std::error::Error + 'static)) -> &'a (dyn std::error::Error + 'static) {
    let mut cause = error;
    while let Some(next) = cause.source() {
        cause = next;
    }
    cause
}

/// An error and its causes on one line, joined by colons, as Go programs print wrapped errors.
pub fn one_line(error: &dyn std::error::Error) -> String {
    [&[error.to_string()], causes(error).as_slice()].concat().join(": ")
}

/// Whether any cause of the error is "permission denied".
fn is_denied(error: &dyn std::error::Error) -> bool {
    let mut next = error.source();
    while let Some(cause) = next {
        if cause
            .downcast_ref::<io::Error>()
            .is_some_and(|answer| answer.kind() == io::ErrorKind::PermissionDenied)
        {
            return true;
        }
        next = cause.source();
    }
    false
}

/// The causes of an error, outermost first.
fn causes(error: &dyn std::error::Error) -> Vec<String> {
    let mut causes = Vec::new();
    let mut next = error.source();
    while let Some(cause) = next {
        causes.push(cause.downcast_ref().map_or_else(|| cause.to_string(), os_text));
        next = cause.source();
    }
    causes
}

impl Diagnostic {
    /// Turns an error and its chain of causes into a diagnostic.
    pub fn of(error: &dyn Explain) -> Self {
        let mut words = std::iter::once(error.to_string()).chain(causes(error)).skip_while(String::is_empty);
        Self {
            code: error.code(),
            message: words.next().unwrap_or_default(),
            phase: error.phase(),
            place: error.place(),
            causes: words.collect(),
            faults: error.faults(),
            // Missing permissions have to be fixed before any other advice applies.
            help: if is_denied(error) { Some(AS_ROOT.to_owned()) } else { error.help() },
            exit_status: error.exit_status() as u8,
        }
    }

    /// Message and causes on one line, joined by colons, as Go programs print wrapped errors.
    pub fn one_line(&self) -> String {
        std::iter::once(self.message.as_str())
            .chain(self.causes.iter().map(String::as_str))
            .collect::<Vec<_>>()
            .join(": ")
    }
}

#[cfg(test)]
mod tests {
    use thiserror::Error;

    use super::*;

    #[derive(Debug, Error)]
    #[error("the disk is full")]
    struct Full;

    impl Explain for Full {
        fn code(&self) -> Code {
            Code("disk.full")
        }

        fn help(&self) -> Option<String> {
            Some("free space".into())
        }

        fn place(&self) -> Option<String> {
            Some("/var/lib/etcd".into())
        }

        fn phase(&self) -> Option<&'static str> {
            Some("etcd")
        }

        fn faults(&self) -> Vec<Fault> {
            vec![Fault { place: None, message: "a copy is in the way".into(), suggestion: None }]
        }

        fn exit_status(&self) -> ExitStatus {
            ExitStatus::Unsafe
        }
    }

    #[derive(Debug, Error)]
    enum SaveError {
        #[error(transparent)]
        Full(Full),
        #[error("there is nothing to save")]
        Nothing,
    }

    impl Explain for SaveError {
        fn inner(&self) -> Option<&dyn Explain> {
            if let Self::Full(e) = self { Some(e) } else { None }
        }

        fn code(&self) -> Code {
            match self {
                Self::Nothing => Code("save.nothing"),
                Self::Full(_) => self.inner_code(),
            }
        }

        fn place(&self) -> Option<String> {
            None
        }
    }

    #[test]
    fn an_error_that_is_passed_on_gives_the_answers_that_the_outer_one_does_not_give() {
        let passed_on = Diagnostic::of(&SaveError::Full(Full));
        assert_eq!(passed_on, Diagnostic { place: None, ..Diagnostic::of(&Full) });
        let own = Diagnostic {
            code: Code("save.nothing"),
            message: "there is nothing to save".into(),
            phase: None,
            place: None,
            causes: Vec::new(),
            faults: Vec::new(),
            help: None,
            exit_status: 1,
        };
        assert_eq!(Diagnostic::of(&SaveError::Nothing), own);
    }
}
