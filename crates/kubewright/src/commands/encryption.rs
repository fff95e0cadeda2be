//! `encryption`: Secrets and other resources encrypted in etcd.

use std::io::{self, BufRead};

use cluster::etcd::KeyName;
use host::Code;
use lifecycle::encryption::{
    ChangeRequest, Cipher, EncryptionGoal, EncryptionOutcome, Limits, ProviderChoice, ResourceStatus,
    ServerState, ServerStatus, Status, abort, begin, resume, status,
};
use serde_json::json;

use super::format::format;
use super::{Command, Failure, Output, wait};
use crate::cli::names;
use crate::cli::task::Encryption;
use crate::render::document::Document;
use crate::render::{self, table};

/// Runs a command of the group.
pub fn run(command: &Command<'_>, task: Encryption) -> Result<(), Failure> {
    let outcome = match task {
        Encryption::Status => return run_status(command),
        Encryption::Abort => return run_abort(command),
        Encryption::Enable => change(command, enable(command)?)?,
        Encryption::Rotate => change(command, EncryptionGoal::Rotate)?,
        Encryption::Disable => change(command, EncryptionGoal::Disable)?,
        Encryption::Continue => {
            wait(resume(command.context, limits(command)))?.map_err(|e| Failure::of(&e))?
        }
    };
    let (text, report) = match outcome {
        EncryptionOutcome::NothingToDo => {
            ("Nothing to do.\n".into(), json!({ "result": "already-done", "otherNodes": [] }))
        }
        EncryptionOutcome::Finished { key, rewritten } => {
            lifecycle::backup::hasten(command.context);
            let report =
                json!({ "result": "done", "key": key.to_string(), "rewritten": rewritten, "otherNodes": [] });
            (finished(&key), report)
        }
        EncryptionOutcome::Awaited { step, nodes } => {
            let text = format!(
                "\nThe change is not finished. Now run this on {}:\n  kubewright encryption continue\n",
                nodes.join(", ")
            );
            command.remaining.add(format!("run on {}: kubewright encryption continue", nodes.join(", ")));
            (text, json!({ "step": step.name(), "otherNodes": nodes }))
        }
    };
    command.report(&text, report);
    Ok(())
}

fn run_abort(command: &Command<'_>) -> Result<(), Failure> {
    let (text, result) = if wait(abort(command.context))?.map_err(|e| Failure::of(&e))? {
        (
            "The change is given up, and every node keeps its keys. To give all nodes the same single key, \
             run `kubewright encryption enable` or `disable` later.\n",
            "done",
        )
    } else {
        ("No change is unfinished.\n", "already-done")
    };
    command.report(text, json!({ "result": result }));
    Ok(())
}

fn enable(command: &Command<'_>) -> Result<EncryptionGoal, Failure> {
    let flags = &command.invocation.flags;
    let usage =
        |message: String, help: &str| Failure::invalid(Code("encryption.usage"), message, Some(help.into()));
    let provider = match (flags.string(names::PROVIDER), flags.string(names::KMS)) {
        // A script whose variable is empty must not get a static key instead of its KMS.
        ("", "") if !flags.changed(names::KMS) => None,
        ("", endpoint) => Some(ProviderChoice::Kms(endpoint.to_owned())),
        (name, "") => {
            let help = "choose secretbox, aescbc or aesgcm; for a KMS, use --kms ENDPOINT";
            let cipher =
                Cipher::named(name).ok_or_else(|| usage(format!("there is no provider {name:?}"), help))?;
            Some(ProviderChoice::Static(cipher))
        }
        _ => return Err(usage("--provider and --kms exclude each other".into(), "leave out one of them")),
    };
    Ok(EncryptionGoal::Enable { provider, resources: flags.list(names::RESOURCES) })
}

fn limits(command: &Command<'_>) -> Limits {
    let duration = |name| command.invocation.flags.duration(name).or_zero();
    Limits {
        server: duration(names::TIMEOUT),
        others: Some(duration(names::WAIT)).filter(|it| !it.is_zero()),
    }
}

fn change(command: &Command<'_>, wanted: EncryptionGoal) -> Result<EncryptionOutcome, Failure> {
    let context = command.context;
    let (mut people, mut nobody) = (io::stdin().lock(), io::empty());
    let answers: &mut dyn BufRead = if command.output == Output::Text { &mut people } else { &mut nobody };
    let is_confirmed = command.invocation.flags.bool(names::YES);
    let backup = lifecycle::backup::before(context, lifecycle::backup::Irreversible::Encryption);
    let request = ChangeRequest { wanted, limits: limits(command), is_confirmed, answers, backup };
    wait(begin(context, request))?.map_err(|e| Failure::of(&e))
}

fn finished(key: &KeyName) -> String {
    if !key.encrypts() {
        return "\nEncryption is disabled, and no value in etcd is encrypted.\n".into();
    }
    format!(
        "\nAll API servers encrypt with {key}, and no value in etcd needs another key.\n\n\
         Existing snapshots and backups, and etcd's write-ahead log, keep earlier values.\n"
    )
}

fn run_status(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let found = wait(status(command.context))?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&found)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&found)));
    if found.problems.is_empty() {
        return Ok(());
    }
    Err(Failure::plain(Code("encryption.unhealthy"), found.problems.join("; "), None))
}

fn word(state: &ServerState) -> &'static str {
    match state {
        ServerState::Current => "current",
        ServerState::Differs => "differs",
        ServerState::Unreachable(_) => "unreachable",
    }
}

fn text(found: &Status) -> String {
    let mut head = match found.keys.split_first() {
        Some((writer, [])) if !writer.encrypts() => "Encryption:\tdisabled\n".to_owned(),
        Some((writer, [])) => format!("Writes with:\t{writer}\n"),
        Some((writer, readers)) => {
            let readers: Vec<String> = readers.iter().map(KeyName::to_string).collect();
            format!("Writes with:\t{writer}\nAlso reads:\t{}\n", readers.join(", "))
        }
        None => String::new(),
    };
    if let Some(file) = &found.file {
        let whose =
            if found.is_managed { "" } else { " (yours; `kubewright encryption enable` takes it over)" };
        head.push_str(&format!("File:\t{}{whose}\n", table::cell(&file.display().to_string())));
    }
    if let Some((wanted, step)) = &found.change {
        head.push_str(&format!("Unfinished:\t{}, {}\n", wanted.verb(), step.title()));
        head.push_str("Next:\tkubewright encryption continue, first on the nodes whose file differs\n");
    }
    let mut servers = "API SERVER\tFILE\n".to_owned();
    for ServerStatus { node, state } in &found.servers {
        let reason =
            if let ServerState::Unreachable(reason) = state { format!(": {reason}") } else { String::new() };
        servers.push_str(&format!("{}\t{}{}\n", table::cell(node), word(state), table::cell(&reason)));
    }
    let mut objects = "RESOURCE\tKEY\tOBJECTS\n".to_owned();
    for ResourceStatus { name, objects: counts } in &found.resources {
        objects.extend(counts.iter().map(|(key, count)| format!("{name}\t{key}\t{count}\n")));
    }
    [head, servers, objects].map(|rows| table::align(&rows)).join("\n")
}

fn document(found: &Status) -> Document {
    let optional = |text: Option<String>| text.map_or(Document::Null, Document::Text);
    let server = |ServerStatus { node, state }: &ServerStatus| {
        Document::Object(vec![("node", Document::text(node)), ("file", Document::text(word(state)))])
    };
    let objects = found.resources.iter().flat_map(|resource| {
        resource.objects.iter().map(|(protection, count)| {
            Document::Object(vec![
                ("resource", Document::text(&resource.name)),
                ("key", Document::text(protection.key.to_string())),
                ("kmsKeyID", optional(protection.kms_key_id.clone())),
                ("count", Document::Number(i64::try_from(*count).unwrap_or(i64::MAX))),
            ])
        })
    });
    let change = found.change.as_ref().map_or(Document::Null, |(wanted, step)| {
        Document::Object(vec![
            ("command", Document::text(wanted.verb())),
            ("step", Document::text(step.name())),
        ])
    });
    Document::own_kind(
        "EncryptionStatus",
        [
            ("file", optional(found.file.as_ref().map(|file| file.display().to_string()))),
            ("managed", Document::Bool(found.is_managed)),
            ("keys", Document::texts(found.keys.iter().map(KeyName::to_string))),
            ("change", change),
            ("apiServers", Document::List(found.servers.iter().map(server).collect())),
            ("objects", Document::List(objects.collect())),
            ("problems", Document::texts(&found.problems)),
        ],
    )
}
