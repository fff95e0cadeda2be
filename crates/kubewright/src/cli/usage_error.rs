//! A rejected command line, with everything that is needed to print the error.

use std::error::Error;
use std::fmt;

use host::diagnostic::{Code, ExitStatus, Explain};

use super::problem::Problem;
use super::suggestions;
use super::values::ValueError;

#[derive(Clone, Debug)]
pub struct UsageError {
    /// The command's path, such as `kubeadm init`.
    pub command: String,
    pub problem: Problem,
    /// Notices to print to stderr before the error, one for each line.
    pub notices: Vec<String>,
    /// Help to be printed to stdout before the error.
    pub help: Option<String>,
    /// The value of `-v` when the error was found. From 5 on, kubeadm prints a stack trace instead of its hint.
    pub verbosity: i32,
}

impl UsageError {
    /// The text that kubeadm prints between `error: ` and its hint about stack traces.
    pub fn reference_text(&self) -> String {
        match &self.problem {
            Problem::UnknownCommand { similar, .. } if !similar.is_empty() => {
                let lines: String = similar.iter().map(|name| format!("\t{name}\n")).collect();
                format!("{}\n\nDid you mean this?\n{lines}", self.problem)
            }
            // The newline separates this error from the help text before it.
            Problem::SubcommandRequired => format!("\nerror: {}", self.problem),
            problem => problem.with_cause(),
        }
    }
}

/// Shows the error in Kubewright's wording, including the cause.
impl fmt::Display for UsageError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.problem.own_words())
    }
}

impl Error for UsageError {}

impl Explain for UsageError {
    fn code(&self) -> Code {
        Code(match self.problem {
            Problem::UnknownCommand { .. } | Problem::SurplusWord { .. } => "usage.unknown-command",
            Problem::UnknownFlag { .. } | Problem::UnknownShorthand { .. } => "usage.unknown-flag",
            Problem::MissingValue { .. } | Problem::MissingShorthandValue { .. } => "usage.missing-value",
            Problem::InvalidValue { .. } => "usage.invalid-value",
            Problem::BadFlagSyntax { .. } => "usage.flag-syntax",
            Problem::MissingFlags { .. } => "usage.missing-flag",
            Problem::TooManyArguments { .. } | Problem::TooFewArguments { .. } => "usage.argument-count",
            Problem::SubcommandRequired => "usage.missing-command",
            Problem::NoShell | Problem::MoreThanShell | Problem::UnsupportedShell { .. } => "usage.shell",
            Problem::NotText { .. } => "usage.not-text",
        })
    }

    fn help(&self) -> Option<String> {
        let similar = match &self.problem {
            Problem::UnknownCommand { parent, name, similar } => match suggestions::for_task(parent, name) {
                Some(advice) => return Some(advice.to_owned()),
                None => similar.join(" or "),
            },
            Problem::UnknownFlag { similar, .. } => {
                similar.iter().map(|name| format!("--{name}")).collect::<Vec<_>>().join(" or ")
            }
            Problem::UnsupportedShell { name: typed, supported: known }
            | Problem::InvalidValue { value: typed, source: ValueError::Choice(known), .. } => {
                host::nearest(typed, known.iter().copied()).unwrap_or_default().to_owned()
            }
            _ => String::new(),
        };
        Some(match similar.as_str() {
            "" => self.problem.remedy().unwrap_or_else(|| format!("{} --help", self.command)),
            similar => format!("did you mean {similar}?"),
        })
    }

    fn place(&self) -> Option<String> {
        Some(self.command.clone())
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}
