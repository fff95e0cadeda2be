//! `hard-way`: a worker step by step.

use hard_way::{Arrival, Chosen, WorkerRequest, run as carry_out, show};
use host::{Code, ShellWord};
use serde_json::json;

use super::{Command, Failure, bundle, wait};
use crate::cli::names;

/// Runs, shows or explains steps.
pub fn run(command: &Command<'_>, chosen: Chosen) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    if flags.bool(names::EXPLAIN) {
        let text = explain(chosen);
        command.report(&text, json!({ "result": "dry-run", "changed": false, "explanation": text }));
        return Ok(());
    }
    let request = request(command)?;
    if flags.bool(names::SHOW) {
        let script = show(command.context, &request, chosen).map_err(|e| Failure::of(&e))?;
        command.report(&script, json!({ "result": "dry-run", "changed": false, "script": script }));
        return Ok(());
    }
    match wait(carry_out(command.context, &request, chosen))?.map_err(|e| Failure::of(&e))? {
        Arrival::Complete => command.report("", json!({ "result": "done" })),
        Arrival::Elsewhere { directory, node } => {
            let name = directory.display().to_string();
            let text = format!(
                "\nThe other steps run on {node}. Copy the directory {name} there, and run the same command in the same place:\n  \
                 scp -r {} root@{node}:\n",
                ShellWord::of(&directory)
            );
            command.report(&text, json!({ "result": "done", "copy": name, "to": node }));
        }
    }
    Ok(())
}

fn explain(chosen: Chosen) -> String {
    let steps: Vec<String> =
        chosen.steps().map(|step| format!("{}: {}\n{}\n", step.name, step.title, step.why)).collect();
    steps.join("\n")
}

fn request(command: &Command<'_>) -> Result<WorkerRequest, Failure> {
    const DAY: i64 = 24 * 3600;
    let flags = &command.invocation.flags;
    let text = |name| Some(flags.string(name).to_owned()).filter(|text: &String| !text.is_empty());
    let days = flags.duration(names::VALIDITY_PERIOD).or_zero().as_secs() / DAY as u64;
    let days = u32::try_from(days).ok().filter(|days| *days > 0).ok_or_else(|| {
        let help = "use at least one day: --validity-period 24h".to_owned();
        Failure::invalid(Code("hard-way.usage"), "the certificates would not be valid for a day", Some(help))
    })?;
    Ok(WorkerRequest {
        name: command.invocation.positionals.first().cloned(),
        address: text(names::ADDRESS),
        server: text(names::SERVER),
        authority: flags.string(names::CA_CERT).into(),
        authority_key: flags.string(names::CA_KEY).into(),
        days,
        directory: text(names::DIRECTORY).map(Into::into),
        bundle: text(names::BUNDLE).map(Into::into),
        pin: bundle::pin(flags)?,
        config: text(names::CONFIG).map(Into::into),
    })
}
