//! `cargo xtask campaign mac`: type-checks and lints the program for Macs.
//!
//! The program is not linked. It needs the frameworks Security and CoreFoundation, and libiconv, which only Apple's SDK has:
//! zig ships libSystem alone.

use std::process::{Command, ExitCode};

use super::build::{MAC, variables_of_c};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;

pub const FLAGS: &[Flag] = &[];

pub fn run(_: Arguments) -> Result<ExitCode, Error> {
    MAC.require_library()?;
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let arguments =
        ["clippy", "--locked", "--package", "kubewright", "--target", MAC.triple, "--", "--deny", "warnings"];
    let mut clippy = Command::new(cargo);
    // The build script of aws-lc compiles C even for a type check.
    clippy.args(arguments).envs(variables_of_c(&MAC)?);
    let command = format!("cargo {}", arguments.join(" "));
    let status = clippy.status().map_err(|source| Error::Build { command: command.clone(), source })?;
    if status.success() { Ok(ExitCode::SUCCESS) } else { Err(Error::BuildFailed { command }) }
}
