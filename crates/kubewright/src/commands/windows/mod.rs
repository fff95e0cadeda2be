//! `windows`: commands for Windows nodes.

mod script;
mod start;

use super::{Command, Failure};
use crate::cli::task::Windows;

/// Dispatches the subcommands of `windows`.
pub fn run(command: &Command<'_>, task: Windows) -> Result<(), Failure> {
    match task {
        Windows::Script(which) => script::run(command, which),
        Windows::Start(program) => start::run(command, program),
    }
}
