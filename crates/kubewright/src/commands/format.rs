//! Reads the output format from the flags.

use std::path::Path;

use super::{Command, Failure};
use crate::cli::names;
use crate::render::jsonpath::MissingKeys;
use crate::render::printer::Format;

/// Parses `-o` for a command that prints a result.
pub fn format(command: &Command<'_>) -> Result<Format, Failure> {
    let flags = &command.invocation.flags;
    // Commands without `--allow-missing-template-keys` allow missing keys.
    let is_lenient =
        !flags.defines(names::ALLOW_MISSING_TEMPLATE_KEYS) || flags.bool(names::ALLOW_MISSING_TEMPLATE_KEYS);
    let missing = if is_lenient { MissingKeys::Allowed } else { MissingKeys::Refused };
    let read = |path: &str| match command.context.host.read_text(Path::new(path)) {
        Ok(Some(text)) => Ok(text),
        Ok(None) => Err(format!("open {path}: no such file or directory")),
        Err(e) => Err(Failure::of(&e).reference_text),
    };
    Format::parse(flags.string(names::OUTPUT), missing, read).map_err(|e| Failure::of(&e))
}
