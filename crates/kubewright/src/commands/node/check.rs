//! `node check`: whether this machine can be a node, as a table or for scripts.

use host::Code;
use host::diagnostic::ExitStatus;
use kubeadm::preflight::prepare_command::prepare_command;
use lifecycle::machine::check::{
    CheckRequest, CheckResult, Checked, Fact, HostReadiness, Remark, check, check_windows,
};

use crate::cli::names;
use crate::commands::format::format;
use crate::commands::system::IS_WINDOWS;
use crate::commands::{Command, Failure, wait};
use crate::render::document::Document;
use crate::render::{self, size, table};

/// Checks this machine and prints the facts. The exit status shows whether `node prepare` or the user has to act.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let flags = &command.invocation.flags;
    let request = CheckRequest {
        is_worker: flags.bool(names::WORKER),
        ignored: flags.list(names::IGNORE_PREFLIGHT_ERRORS).to_vec(),
        kubeconfig: Some(flags.string(names::KUBECONFIG)).filter(|path| !path.is_empty()).map(Into::into),
    };
    let checked = if IS_WINDOWS {
        wait(check_windows(command.context, &request))
    } else {
        wait(check(command.context, &request))
    };
    let checked = checked?.map_err(|e| Failure::of(&e))?;
    let rendered = format.render(&[document(&checked)]).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&checked)));
    match checked.verdict() {
        HostReadiness::Ok | HostReadiness::Note => Ok(()),
        HostReadiness::Prepare => {
            // Windows hosts are prepared only from a bundle, which decides the version.
            let advised = if IS_WINDOWS {
                "kubewright node prepare --bundle FILE".to_owned()
            } else {
                prepare_command(command.context.host)
            };
            let help = format!("run `{advised}`; with --dry-run it only prints what it would change");
            let message = "this machine is not prepared yet";
            Err(failure(Code("node.unprepared"), message, &help, ExitStatus::Unfinished))
        }
        HostReadiness::Fix => {
            let help = "change what is marked with \"fix\" above, and run the command again";
            let message = "this machine cannot become a node as it is";
            Err(failure(Code("node.unfit"), message, help, ExitStatus::Preflight))
        }
    }
}

fn failure(code: Code, message: &str, help: &str, status: ExitStatus) -> Failure {
    Failure::plain(code, message, Some(help.to_owned())).with_status(status)
}

fn text(checked: &Checked) -> String {
    let row =
        |fact: &Fact| format!("{}\t{}\t{}\n", fact.name, fact.verdict().name(), table::cell(&found(fact)));
    let rows: String = checked.facts.iter().map(row).collect();
    let remarks = checked.facts.iter().flat_map(|fact| fact.remarks.iter().map(move |remark| (fact, remark)));
    let remarks: String = remarks.map(|(fact, remark)| sentence(fact.name, remark)).collect();
    let node = if checked.is_node { "This machine is a node of a cluster.\n" } else { "" };
    let gap = if remarks.is_empty() && node.is_empty() { "" } else { "\n" };
    format!("{}{gap}{remarks}{node}", table::align(&format!("FACT\tVERDICT\tFOUND\n{rows}")))
}

fn sentence(name: &str, remark: &Remark) -> String {
    let help = remark.help.as_ref().map(|help| format!("  help: {help}\n")).unwrap_or_default();
    let check = remark.check.as_ref().map(|check| format!(" ({check})")).unwrap_or_default();
    format!("{} {name}{check}: {}\n{help}", remark.verdict.name(), remark.message)
}

fn found(fact: &Fact) -> String {
    match &fact.found {
        CheckResult::Unknown => "unknown".into(),
        CheckResult::Text(text) => text.clone(),
        CheckResult::Number(number) => number.to_string(),
        CheckResult::Bytes(bytes) => size::text(i64::try_from(*bytes).unwrap_or(i64::MAX)),
        CheckResult::List(texts) if texts.is_empty() => "none".into(),
        CheckResult::List(texts) => texts.join(", "),
    }
}

fn document(checked: &Checked) -> Document {
    let facts = checked.facts.iter().map(of_fact).collect();
    let fields = [
        ("verdict", Document::text(checked.verdict().name())),
        ("isNode", Document::Bool(checked.is_node)),
        ("facts", Document::List(facts)),
    ];
    Document::own_kind("NodeCheck", fields)
}

fn of_fact(fact: &Fact) -> Document {
    let found = match &fact.found {
        CheckResult::Unknown => Document::Null,
        CheckResult::Text(text) => Document::text(text.as_str()),
        CheckResult::Number(number) | CheckResult::Bytes(number) => {
            Document::Number(i64::try_from(*number).unwrap_or(i64::MAX))
        }
        CheckResult::List(texts) => Document::texts(texts.iter().map(String::as_str)),
    };
    let remark = |remark: &Remark| {
        Document::Object(vec![
            ("verdict", Document::text(remark.verdict.name())),
            ("check", remark.check.as_deref().map_or(Document::Null, Document::text)),
            ("message", Document::text(remark.message.as_str())),
            ("help", remark.help.as_deref().map_or(Document::Null, Document::text)),
        ])
    };
    Document::Object(vec![
        ("name", Document::text(fact.name)),
        ("verdict", Document::text(fact.verdict().name())),
        ("found", found),
        ("remarks", Document::List(fact.remarks.iter().map(remark).collect())),
    ])
}
