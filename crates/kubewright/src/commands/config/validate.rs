//! `config validate`: checks a configuration file.

use std::path::Path;

use cluster::api::Deprecated;
use host::Code;
use kubeadm::config_file::{self, ConfigFileError};

use super::{experimental, mandatory};
use crate::cli::STDIN;
use crate::cli::names;
use crate::commands::{Command, Failure, wait};
use crate::render;

/// Prints `ok` if the file is valid. Under the name `kubewright`, the file can also be a positional argument.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let named = command.invocation.positionals.first().map(|file| if file == "-" { STDIN } else { file });
    let path = match (flags.string(names::CONFIG), named) {
        ("", None) => return Err(mandatory("config")),
        ("", Some(path)) | (path, None) => path,
        (_, Some(_)) => {
            let help = "check one file at a time".to_owned();
            return Err(Failure::invalid(Code("usage.argument-count"), "two files were given", Some(help)));
        }
    };
    // Releases without `--allow-deprecated-api` do not warn about deprecated versions here.
    let warned = flags.defines(names::ALLOW_DEPRECATED_API) && !flags.bool(names::ALLOW_DEPRECATED_API);
    let deprecated = if warned { Deprecated::Warned } else { Deprecated::Allowed };
    let validated = config_file::validate(command.context, Path::new(path), experimental(flags), deprecated);
    wait(validated)?.map_err(|error| match &error {
        ConfigFileError::Unworkable(findings) => Failure::preflight("preflight", findings),
        other => Failure::of(other),
    })?;
    render::print("ok\n");
    Ok(())
}
