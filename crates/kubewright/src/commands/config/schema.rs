//! `config schema`: the JSON Schemas of configuration documents, for editors.

use cluster::api::json_schemas;
use host::Code;

use crate::commands::{Command, Failure};
use crate::render;

/// Prints the schema of a kind, or lists the kinds.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let schemas = json_schemas(command.context.release);
    let Some(wanted) = command.invocation.positionals.first() else {
        schemas.iter().for_each(|(kind, _)| render::print(&format!("{kind}\n")));
        return Ok(());
    };
    let (_, schema) =
        schemas.iter().find(|(kind, _)| kind.eq_ignore_ascii_case(wanted)).ok_or_else(|| {
            let kinds: Vec<&str> = schemas.iter().map(|(kind, _)| *kind).collect();
            let help = match host::nearest(wanted, kinds.iter().copied()) {
                Some(meant) => format!("did you mean {meant}?"),
                None => format!("choose one of {}", kinds.join(", ")),
            };
            Failure::invalid(Code("usage.unknown-kind"), format!("there is no kind {wanted:?}"), Some(help))
        })?;
    render::print(&format!("{schema:#}\n"));
    Ok(())
}
