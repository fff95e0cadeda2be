//! `config migrate`: converts a configuration file to the newest version.

use std::path::Path;

use kubeadm::config_file;

use super::{experimental, mandatory};
use crate::cli::names;
use crate::commands::{Command, Failure, wait};
use crate::render;

/// Prints the converted file, or writes it to `--new-config`.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let (old, new) = (flags.string(names::OLD_CONFIG), flags.string(names::NEW_CONFIG));
    if old.is_empty() {
        return Err(mandatory("old-config"));
    }
    let text = wait(config_file::migrate(command.context, Path::new(old), experimental(flags)))?
        .map_err(|e| Failure::of(&e))?;
    match new {
        "" | "/dev/stdout" => render::print(&text),
        path => {
            let written = config_file::write(command.context, Path::new(path), 0o644, &text);
            written.map_err(|e| Failure::of(&e))?;
        }
    }
    Ok(())
}
