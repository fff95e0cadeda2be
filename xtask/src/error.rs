//! The error type of xtask, and how it is printed.

use std::io;

use dev::cluster::ClusterError;
use dev::components::ComponentsError;
use dev::machine::{DownError, ExecError, LabError, NameError};
use lab::cluster::NetworkFault;
use lab::machine::campaign::CampaignError;
use lab::machine::promises::PromiseError;

/// The reason why a task failed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the texts say it, and each wrapped error is documented where it is made")]
pub enum Error {
    #[error("there is no command {name}; \"cargo xtask\" lists them")]
    UnknownCommand { name: String },
    #[error("there is no campaign {name}; \"cargo xtask campaign\" lists them")]
    UnknownCampaign { name: String },
    #[error("there is no flag {flag}; --help lists them")]
    UnknownFlag { flag: String },
    #[error("the flag {flag} needs a value")]
    NoValue { flag: &'static str },
    #[error("the flag {flag} needs a number, and {value} is none")]
    NoNumber { flag: &'static str, value: String },
    #[error("the flag {flag} needs a number above zero")]
    NoCount { flag: &'static str },
    #[error("the flag {flag} needs one of {allowed}, and {value} is none of them")]
    NoChoice { flag: &'static str, allowed: &'static str, value: String },
    #[error("unexpected word {word}; --help shows the usage")]
    UnexpectedWord { word: String },
    #[error("the program can't be built by \"{command}\"")]
    Build { command: String, source: io::Error },
    #[error(
        "Rust has no standard library for {triple} here; install Rust by rustup, then: rustup target add {triple}"
    )]
    NoLibrary { triple: &'static str },
    #[error("\"{command}\" failed; it said above why")]
    BuildFailed { command: String },
    #[error("{path} can't be read or written")]
    File { path: std::path::PathBuf, source: io::Error },
    #[error("expected: {fact}; found: {found}")]
    Scenario { fact: String, found: String },
    #[error("the test lacks one of its machines")]
    MissingMachine,
    #[error("this step failed: {place}")]
    Step { place: String, source: Box<Error> },
    #[error(transparent)]
    HostPackages(#[from] dev::components::HostPackagesError),
    #[error(transparent)]
    Files(#[from] dev::components::files::FileError),
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Lab(#[from] LabError),
    #[error(transparent)]
    Components(#[from] ComponentsError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error(transparent)]
    Down(#[from] DownError),
    #[error(transparent)]
    Exec(#[from] ExecError),
    #[error(transparent)]
    Network(#[from] NetworkFault),
    #[error(transparent)]
    Promise(#[from] PromiseError),
    #[error(transparent)]
    Bench(#[from] crate::commands::BenchError),
    #[error(transparent)]
    Campaign(#[from] CampaignError),
}

/// Prints an error with its causes.
pub fn report(error: &Error) {
    eprintln!("{}", dev::causes::in_lines(error));
}
