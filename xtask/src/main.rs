//! Development tasks of this repository: real clusters to try the program on, and the components that they need.
//!
//! None of this is shipped. This crate holds the commands; machines and clusters are implemented in the crates `dev` and `lab`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_macros,
    reason = "a developer's tool reads its environment, runs commands and prints"
)]

mod arguments;
mod command;
mod commands;
mod documents;
mod error;
mod fixture;
mod jobs;
mod memory;
mod private_keys;
mod progress;
mod story;

use std::process::ExitCode;

fn main() -> ExitCode {
    lab::machine::run_hidden_helper_if_asked();
    match commands::table::run(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(code) => code,
        Err(error) => {
            error::report(&error);
            ExitCode::FAILURE
        }
    }
}
