//! `init --join-file`: keeps the join commands in a file.

use std::path::Path;

use host::files::FileSpec;
use host::{Code, FileKind};
use kubeadm::Event;

use crate::cli::names;
use crate::commands::{Command, Failure};

/// The file that was asked for, if any.
fn path<'a>(command: &'a Command<'_>) -> Option<&'a Path> {
    let flags = &command.invocation.flags;
    flags.changed(names::JOIN_FILE).then(|| Path::new(flags.string(names::JOIN_FILE)))
}

/// Refuses a path that cannot become a file, before a cluster is created.
pub(super) fn check(command: &Command<'_>) -> Result<(), Failure> {
    let Some(path) = path(command) else { return Ok(()) };
    let host = command.context.host;
    let directory = path.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let found = host.info(path).map_err(|e| Failure::of(&e))?;
    let reason = match found {
        _ if path.file_name().is_none() => "it names no file",
        Some(info) if info.kind != FileKind::File => "it is not a regular file",
        None if host.list(directory).map_err(|e| Failure::of(&e))?.is_none() => {
            "its directory does not exist"
        }
        _ => return Ok(()),
    };
    let message = format!("cannot write --join-file {path:?}: {reason}");
    Err(Failure::invalid(
        Code("usage.invalid-value"),
        message,
        Some("name a file, such as /root/join.txt".into()),
    ))
}

/// Warns that a run which has created no token has no commands for the file.
pub(super) fn leave(command: &Command<'_>) {
    let Some(path) = path(command) else { return };
    // The file of the run that has created the cluster is what a repeated run asks for.
    let event = if command.context.host.exists(path) { Event::warning } else { Event::unfinished };
    command.context.tell(event(format!(
        "{path:?} was not written, because this run created no token. For a new join command: kubewright token create \
         --print-join-command"
    )));
}

/// Writes the commands, which only the owner may read.
pub(super) fn write(command: &Command<'_>, commands: &str) -> Result<(), Failure> {
    let Some(path) = path(command) else { return Ok(()) };
    command
        .context
        .host
        .write_file(&FileSpec::new(path, 0o600, commands.as_bytes()))
        .map_err(|e| Failure::of(&e))
}
