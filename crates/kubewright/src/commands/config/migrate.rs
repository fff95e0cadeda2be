//! `config migrate`: converts a configuration file to the newest version.

use std::path::Path;

use host::FileKind;
use kubeadm::actions::host::replacement::place;
use kubeadm::{Context, Difference, config_file};

use super::{experimental, mandatory};
use crate::cli::names;
use crate::commands::{Command, Failure, wait};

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
        "" | "/dev/stdout" => command.print_secret(&text),
        path => save(command.context, Path::new(path), &text)?,
    }
    Ok(())
}

/// Writes the converted file, which has a bootstrap token even if the old file had none.
fn save(context: Context<'_>, path: &Path, text: &str) -> Result<(), Failure> {
    if !context.does(Difference::KeepsOutputPrivate) {
        return config_file::write(context, path, 0o644, text).map_err(|e| Failure::of(&e));
    }
    let target = place(context.host, path).map_err(|e| Failure::of(&e))?;
    let found = context.host.info(&target).map_err(|e| Failure::of(&e))?;
    // A file that is replaced keeps its mode.
    if found.is_some_and(|it| it.kind == FileKind::File) {
        context.host.set_mode(&target, 0o600).map_err(|e| Failure::of(&e))?;
    }
    config_file::write(context, path, 0o600, text).map_err(|e| Failure::of(&e))
}
