//! `cluster plan --offline`: checks the file and all that it names, without its hosts.

use super::plan::{leave_unapplied, notes_field, steps_and_notes, unapplied};
use super::{Command, Failure, file, usage, warn};
use crate::cli::names;
use crate::commands::format::format;
use crate::render;
use crate::render::document::Document;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    if command.invocation.flags.bool(names::EXIT_CODE) {
        let help = "leave out --exit-code; an invalid file has the exit status 3 without it";
        return Err(usage(
            "--exit-code compares the file with its hosts, and --offline connects to none",
            help,
        ));
    }
    let (path, file) = file(command)?;
    let plan = file.check_without_hosts(&path, command.context.host)?;
    warn(command, file.size_warnings(None, 0));
    let document = Document::own_kind("ClusterFileCheck", [notes_field(&plan)]);
    let rendered = format.render(&[document]).map_err(|e| Failure::of(&e))?;
    let exception = if unapplied(&plan).next().is_some() { ", except for the notes" } else { "" };
    let sentence = format!("{} is valid{exception}. No host was contacted.\n", path.display());
    render::print(&rendered.unwrap_or_else(|| sentence + &steps_and_notes(&file, &plan)));
    leave_unapplied(command, &plan);
    Ok(())
}
