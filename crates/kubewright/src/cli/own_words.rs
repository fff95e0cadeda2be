//! The usage errors of `kubewright`, worded for people who do not know Go.

use cluster::api::token::BootstrapTokenString;

use super::problem::Problem;
use super::quote::quote;
use super::values::{NumberFault, ValueError};

impl Problem {
    /// The error message under the name `kubewright`.
    pub fn own_words(&self) -> String {
        match self {
            Self::MissingValue { name } => format!("--{name} has no value"),
            Self::MissingShorthandValue { letter, .. } => format!("-{letter} has no value"),
            Self::InvalidValue { flag, value, source } => format!("{flag}: {}", fault(value, source)),
            Self::TooManyArguments { most, surplus, .. } => {
                let most = if *most == 1 { "one argument".to_owned() } else { format!("{most} arguments") };
                format!("unexpected argument: {}; the command takes {most}", word(surplus))
            }
            Self::SurplusWord { command, word: surplus, .. } => {
                format!("{command} takes no arguments, but got {}", word(surplus))
            }
            Self::TooFewArguments { least, count } => {
                format!("the command needs at least {least} arguments, but got {count}")
            }
            Self::MissingFlags { names } => format!("--{} is required", names.join(" and --")),
            _ => self.to_string(),
        }
    }

    /// How to fix the error, if there is better advice than the command's help.
    pub fn remedy(&self) -> Option<String> {
        Some(match self {
            Self::MissingValue { name } => {
                format!("write --{name}=VALUE; in a script, check whether a variable is empty")
            }
            Self::MissingShorthandValue { letter, .. } => format!("write -{letter} VALUE"),
            Self::InvalidValue { source: ValueError::Duration(_), .. } => {
                cluster::api::schema::GoDuration::HELP.to_owned()
            }
            Self::TooManyArguments { surplus, .. } if surplus.starts_with([' ', '\\']) => {
                "remove the backslash; it was probably copied from the end of a line".to_owned()
            }
            Self::TooManyArguments { surplus, .. } | Self::SurplusWord { word: surplus, .. }
                if surplus.starts_with(['\u{2013}', '\u{2014}']) =>
            {
                "replace the long dash with --; a web page or an editor has probably changed it".to_owned()
            }
            Self::SurplusWord { instead, .. } => instead.clone()?,
            _ => return None,
        })
    }
}

/// Quotes a surplus argument. If it is a bootstrap token, it is a secret and is not printed.
fn word(text: &str) -> String {
    if text.parse::<BootstrapTokenString>().is_ok() { "the token".to_owned() } else { quote(text) }
}

fn fault(value: &str, source: &ValueError) -> String {
    let value = quote(value);
    match source {
        ValueError::Number { function: "ParseBool", .. } => format!("{value} is neither true nor false"),
        ValueError::Number { reason: NumberFault::Syntax, .. } => format!("{value} is not a whole number"),
        ValueError::Number { reason: NumberFault::Range, .. } => format!("the number {value} is too large"),
        ValueError::Duration(_) => format!("{value} is not a duration"),
        ValueError::Choice(known) => format!("{value} is not one of {}", known.join(", ")),
        ValueError::Pairs(_) => format!("{value} is not a list of name=value pairs"),
        other => format!("{value} is not valid: {other}"),
    }
}
