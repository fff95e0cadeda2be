//! The errors that keep tests from running, and how they are printed. A failing test is not such an error.

use std::io;
use std::path::PathBuf;

use dev::components::ComponentsError;

use crate::differential::DataError;
use crate::sandbox::SandboxError;

/// The reason why tests could not run.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the texts say it, and each wrapped error is documented where it is made")]
pub enum Error {
    #[error("there is no suite {name}; \"cargo run --example acceptance -- help\" lists them")]
    UnknownSuite { name: String },
    #[error("there is no flag {flag}; \"cargo run --example acceptance -- help\" lists them")]
    UnknownFlag { flag: String },
    #[error("the flag {flag} needs a value")]
    NoValue { flag: &'static str },
    #[error("no test has \"{filter}\" in its name")]
    NothingSelected { filter: String },
    #[error("the program can't be built by cargo")]
    Build { source: io::Error },
    #[error("cargo failed; it said above why")]
    BuildFailed,
    #[error("can't write {}", path.display())]
    Write { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Components(#[from] ComponentsError),
    #[error(transparent)]
    Data(#[from] DataError),
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
}

/// Prints an error with its causes.
pub fn report(error: &Error) {
    eprintln!("{}", dev::causes::in_lines(error));
}
