//! `config`: default configurations, configuration files, and images.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/config.go`.

mod images;
mod migrate;
mod print;
mod schema;
mod validate;

use cluster::api::Experimental;

use super::{Command, Failure};
use crate::cli::Flags;
use crate::cli::names;

/// Dispatches the subcommands of `config`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    match command.invocation.command.as_slice() {
        ["config", "print", what] => print::run(command, what),
        ["config", "validate"] => validate::run(command),
        ["config", "migrate"] => migrate::run(command),
        ["config", "schema"] => schema::run(command),
        ["config", "images", "list"] => images::list(command),
        ["config", "images", "pull"] => images::pull(command),
        other => Err(Failure::unfinished(&other.join(" "))),
    }
}

/// Whether unreleased API versions are accepted.
fn experimental(flags: &Flags) -> Experimental {
    if flags.bool(names::ALLOW_EXPERIMENTAL_API) { Experimental::Allowed } else { Experimental::Refused }
}

/// The error for a missing flag that must name a file.
fn mandatory(flag: &str) -> Failure {
    let message = format!("the --{flag} flag is mandatory");
    Failure::invalid(host::Code("usage.missing-flag"), message, Some(format!("add the file: --{flag} FILE")))
}
