//! Parses the command line into an [`Invocation`], and produces all output that needs no command to run.
//!
//! This module has the commands and flags ([`tree`]), their syntax ([`find`], [`mod@parse`], [`values`]), help ([`help`]),
//! usage errors ([`UsageError`]) and shell completion ([`completion`]). It has no side effects, reads neither files nor the
//! environment, and does not interpret the values.
//!
//! Corresponds to the `cobra.Command`s of upstream's `cmd/kubeadm/app/cmd`, to `spf13/cobra` and to `spf13/pflag`.

mod ahead;
mod command;
mod completion;
mod csv;
mod find;
mod flag;
mod flags;
mod former;
mod headings;
mod help;
pub mod kube_up;
mod man;
#[cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only `dev` reads some flags"))]
pub mod names;
mod offered;
mod own_words;
mod parse;
mod place;
mod problem;
mod quote;
mod suggestions;
pub mod task;
mod tree;
mod usage_error;
mod values;

#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::fmt;

pub use ahead::{STDIN, called, config_file, kubernetes_version, take_kubeadm_version, windows_name};
pub use flags::Flags;
pub use kubeadm::CalledAs;
use kubeadm::Difference;
pub use man::{ManualPage, manual};
pub use offered::Edition;
pub use problem::Problem;
pub use usage_error::UsageError;

use command::{Action, Positionals};
use completion::Shell;
use parse::Arguments;
use place::Place;
use task::Task;

/// The program's name in messages and help.
pub fn program(called_as: CalledAs) -> &'static str {
    match called_as {
        CalledAs::Kubeadm => "kubeadm",
        CalledAs::Kubewright => "kubewright",
    }
}

/// What a command line asks for.
#[derive(Debug)]
pub enum Parsed {
    /// Run a command.
    Run(Invocation),
    /// Print something and succeed: help, a completion script or completion candidates.
    Print(Printout),
    /// The command line is invalid.
    Failed(UsageError),
}

/// A command that is to run.
#[derive(Clone)]
pub struct Invocation {
    /// The command's path without the program name, such as `["init", "phase", "certs", "ca"]`.
    pub command: Vec<&'static str>,
    pub task: Task,
    pub flags: Flags,
    pub positionals: Vec<String>,
    /// The number of positional arguments before `--`, if that was given.
    pub before_dashes: Option<usize>,
    /// Notices to print to stderr first, one for each line.
    pub notices: Vec<String>,
    /// All arguments, so that the command can be run again with them.
    pub words: Vec<String>,
}

/// Text to be printed as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Printout {
    pub stdout: String,
    /// Printed before `stdout`.
    pub stderr: String,
}

/// Shows the command and the names of its flags, but no values, because flags and arguments may hold tokens and keys.
impl fmt::Debug for Invocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Invocation")
            .field("command", &self.command)
            .field("flags", &self.flags)
            .field("positionals", &self.positionals.len())
            .finish_non_exhaustive()
    }
}

/// Parses the arguments that follow the program's name.
pub fn parse(edition: Edition, arguments: &[OsString]) -> Parsed {
    let root = Place::root(edition);
    let refuse = |problem| Parsed::Failed(refusal(&root, problem, Arguments::none(&root)));
    let arguments = match texts(arguments) {
        Ok(arguments) => arguments,
        Err(problem) => return refuse(problem),
    };
    let (arguments, notice) = former::renewed(edition.called_as, arguments);
    match find::find(&root, &arguments) {
        Ok((place, rest)) => match interpret(&place, &rest) {
            Parsed::Run(invocation) => {
                let words = arguments.iter().map(|word| (*word).to_owned()).collect();
                let notices = notice.into_iter().chain(invocation.notices).collect();
                Parsed::Run(Invocation { words, notices, ..invocation })
            }
            other => other,
        },
        Err(problem) => refuse(problem),
    }
}

fn texts(arguments: &[OsString]) -> Result<Vec<&str>, Problem> {
    let numbered = arguments.iter().zip(1..);
    let texts = numbered.map(|(argument, position)| {
        let lossy = || argument.to_string_lossy().into_owned();
        argument.to_str().ok_or_else(|| Problem::NotText { position, lossy: lossy() })
    });
    texts.collect()
}

/// Parses the arguments that follow a command's name, and checks them in the same order as kubeadm.
fn interpret(place: &Place, rest: &[&str]) -> Parsed {
    let command = place.command();
    let mut arguments = Arguments::none(place);
    if matches!(command.action, Action::CompletionAnswers(_)) {
        // The arguments of `__complete` are the command line to complete, flags included.
        arguments.positionals = rest.iter().map(|argument| (*argument).to_owned()).collect();
    } else if let Err(problem) = arguments.read(rest) {
        // kubeadm drops its notices if flag parsing fails.
        arguments.notices.clear();
        return Parsed::Failed(refusal(place, problem, arguments));
    }
    if arguments.ask_for_help() {
        return print(help::render_help(place), &arguments);
    }
    if let Err(problem) = validate(place, &arguments) {
        return Parsed::Failed(refusal(place, problem, arguments));
    }
    match command.action {
        Action::Run if let Some(task) = place.upward().find_map(|command| command.task) => {
            Parsed::Run(Invocation {
                command: place.names(),
                task,
                flags: arguments.flags,
                positionals: arguments.positionals,
                before_dashes: arguments.before_dashes,
                notices: arguments.notices,
                words: Vec::new(),
            })
        }
        Action::Run | Action::ShowHelp => print(help::render_help(place), &arguments),
        Action::RequireSubcommand => {
            let help = Some(help::render_help(place));
            Parsed::Failed(UsageError { help, ..refusal(place, Problem::SubcommandRequired, arguments) })
        }
        Action::HelpFor => help_for(place, &arguments),
        Action::CompletionScript => match Shell::parse(place.called_as(), &arguments.positionals) {
            Ok(shell) => print(completion::render_script(place.called_as(), shell), &arguments),
            Err(problem) => Parsed::Failed(refusal(place, problem, arguments)),
        },
        Action::CompletionAnswers(descriptions) => {
            Parsed::Print(completion::answer(place.edition(), rest, descriptions))
        }
    }
}

fn validate(place: &Place, arguments: &Arguments) -> Result<(), Problem> {
    validate_positionals(place, &arguments.positionals)?;
    let missing = place.own_flags().filter(|flag| flag.required && !arguments.flags.is_typed(flag.name));
    let names: Vec<_> = missing.map(|flag| flag.name).collect();
    if names.is_empty() { Ok(()) } else { Err(Problem::MissingFlags { names }) }
}

fn validate_positionals(place: &Place, positionals: &[String]) -> Result<(), Problem> {
    let count = positionals.len();
    Err(match (place.command().positionals(place.called_as()), positionals) {
        (Positionals::None, [first, ..]) => {
            let similar = suggestions::commands(place, first);
            let (name, parent) = (first.clone(), place.path());
            if similar.is_empty()
                && place.called_as().does(Difference::RefusesSurplusWords)
                && place.command().action == Action::Run
            {
                let instead = suggestions::instead(place, first);
                Problem::SurplusWord { command: parent, word: name, instead }
            } else {
                Problem::UnknownCommand { name, parent, similar }
            }
        }
        (Positionals::AtMost(most), _) if count > most => {
            let surplus = positionals.get(most).cloned().unwrap_or_default();
            Problem::TooManyArguments { most, count, surplus }
        }
        (Positionals::AtLeast(least), _) if count < least => Problem::TooFewArguments { least, count },
        _ => return Ok(()),
    })
}

/// The help of the command that the arguments name. As in kubeadm, an unknown topic is not an error.
fn help_for(place: &Place, arguments: &Arguments) -> Parsed {
    let root = Place::root(place.edition());
    let names: Vec<&str> = arguments.positionals.iter().map(String::as_str).collect();
    match find::find(&root, &names) {
        Ok((topic, _)) if !matches!(topic.command().action, Action::CompletionAnswers(_)) => {
            print(help::render_help(&topic), arguments)
        }
        _ => {
            let topics: Vec<_> = names.iter().map(|name| quote::quote_raw(name)).collect();
            let usage = help::render_usage(&root);
            let stderr =
                lines(&arguments.notices) + &format!("Unknown help topic [{}]\n{usage}", topics.join(" "));
            Parsed::Print(Printout { stdout: String::new(), stderr })
        }
    }
}

fn print(stdout: String, arguments: &Arguments) -> Parsed {
    Parsed::Print(Printout { stdout, stderr: lines(&arguments.notices) })
}

fn lines(notices: &[String]) -> String {
    notices.iter().map(|notice| format!("{notice}\n")).collect()
}

fn refusal(place: &Place, problem: Problem, arguments: Arguments) -> UsageError {
    UsageError {
        command: place.path(),
        problem,
        verbosity: arguments.flags.int32(names::VERBOSITY),
        notices: arguments.notices,
        help: None,
    }
}
