//! What can be wrong with a command line.
//!
//! Corresponds to the errors of cobra and pflag, and uses their texts.

use thiserror::Error;

use super::quote::{quote, quote_char};
use super::values::ValueError;

/// What is wrong with a command line.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Problem {
    /// The command does not exist, or takes no positional argument.
    #[error("unknown command {} for {}", quote(.name), quote(.parent))]
    UnknownCommand {
        name: String,
        /// The path of the parent command.
        parent: String,
        /// Commands that could have been meant.
        similar: Vec<String>,
    },
    /// An argument for a command that takes none. kubeadm may ignore such an argument.
    #[error("{command} takes no arguments")]
    SurplusWord {
        command: String,
        word: String,
        /// A hint about what the user may have meant.
        instead: Option<String>,
    },
    #[error("unknown flag: --{name}")]
    UnknownFlag {
        /// What was typed, without dashes.
        name: String,
        /// Flags with similar names.
        similar: Vec<&'static str>,
    },
    /// No such one-letter flag.
    #[error("unknown shorthand flag: {} in -{group}", quote_char(*.letter))]
    UnknownShorthand {
        letter: char,
        /// The letter and what follows it.
        group: String,
    },
    /// A flag needs a value and nothing follows.
    #[error("flag needs an argument: --{name}")]
    MissingValue { name: String },
    /// A one-letter flag needs a value and nothing follows.
    #[error("flag needs an argument: {} in -{group}", quote_char(*.letter))]
    MissingShorthandValue {
        letter: char,
        /// The letter and what follows it.
        group: String,
    },
    /// The value does not fit the flag.
    #[error("invalid argument {} for {} flag", quote(.value), quote(.flag))]
    InvalidValue {
        /// The flag, as messages name it.
        flag: String,
        value: String,
        source: ValueError,
    },
    /// A long flag has too many dashes, or no name.
    #[error("bad flag syntax: {argument}")]
    BadFlagSyntax { argument: String },
    #[error("required flag(s) \"{}\" not set", .names.join("\", \""))]
    MissingFlags { names: Vec<&'static str> },
    /// More positional arguments than the command takes.
    #[error("accepts at most {most} arg(s), received {count}")]
    TooManyArguments {
        most: usize,
        count: usize,
        /// The first surplus argument.
        surplus: String,
    },
    /// Fewer positional arguments than the command needs.
    #[error("requires at least {least} arg(s), only received {count}")]
    TooFewArguments { least: usize, count: usize },
    #[error("subcommand is required")]
    SubcommandRequired,
    #[error("shell not specified")]
    NoShell,
    /// `completion` got more than one argument.
    #[error("too many arguments. expected only the shell type")]
    MoreThanShell,
    /// There is no completion for the shell.
    #[error("unsupported shell type {}, the supported shell types are [{}]", quote(.name), .supported.join(" "))]
    UnsupportedShell { name: String, supported: &'static [&'static str] },
    /// An argument is not valid UTF-8.
    // DIFFERS: kubeadm passes such bytes on. Kubewright refuses the argument, because a lossy conversion could damage a path.
    #[error("argument {position} is not valid UTF-8: {}", quote(.lossy))]
    NotText {
        /// The argument's position, counted from 1.
        position: usize,
        /// The argument, with invalid bytes replaced.
        lossy: String,
    },
}

impl Problem {
    /// The text with its cause, as Go programs print wrapped errors.
    pub fn with_cause(&self) -> String {
        match self {
            Problem::InvalidValue { source, .. } => format!("{self}: {source}"),
            _ => self.to_string(),
        }
    }
}
