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
use crate::cli::task::Config;

/// Dispatches the subcommands of `config`.
pub fn run(command: &Command<'_>, task: Config) -> Result<(), Failure> {
    match task {
        Config::Print(what) => print::run(command, what),
        Config::Validate => validate::run(command),
        Config::Migrate => migrate::run(command),
        Config::Schema => schema::run(command),
        Config::ImagesList => images::list(command),
        Config::ImagesPull => images::pull(command),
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
