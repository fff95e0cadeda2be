//! `certs kubelet-serving`: the kubelets' certificate signing requests (CSRs) for serving certificates.

use std::path::Path;

use host::Code;
use host::diagnostic::ExitStatus;
use lifecycle::kubelet_serving::{
    CsrDecision, CsrSelection, NodeServing, RequestState, Serving, ServingRequest, SwitchRequest, approve,
    list, name_of_others, switch,
};
use serde_json::{Value, json};

use crate::cli::names;
use crate::commands::format::format;
use crate::commands::{Command, Failure, wait};
use crate::render;
use crate::render::document::Document;
use crate::render::table;

/// Switches kubelets to serving certificates that the cluster signs, or back. Fails unless all nodes have switched.
pub fn run_switch(command: &Command<'_>, is_signed: bool) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    let request = SwitchRequest {
        is_signed,
        kubeconfig: flags.string(names::KUBECONFIG).into(),
        hosts: command.invocation.positionals.clone(),
        limit: flags.duration(names::TIMEOUT).or_zero(),
    };
    let nodes = wait(switch(command.context, &request))?.map_err(|e| Failure::of(&e))?;
    let (text, mut report) =
        (serving(&nodes), json!({ "nodes": nodes.iter().map(node).collect::<Vec<_>>() }));
    if nodes.iter().all(|node| node.serving == request.wanted()) {
        report["result"] = "done".into();
        command.report(&text, report);
        return Ok(());
    }
    let (message, help) = if is_signed {
        (
            "not every kubelet has a signed serving certificate yet",
            "for nodes with a self-signed certificate: kubewright certs kubelet-serving enable root@NODE ...; for others, see why \
             their CSRs are pending: kubewright certs kubelet-serving list",
        )
    } else {
        (
            "not every kubelet has a self-signed serving certificate yet",
            "name the other nodes: kubewright certs kubelet-serving disable root@NODE ...",
        )
    };
    let on_windows = if nodes.iter().any(|node| node.is_windows && node.serving != request.wanted()) {
        ". Do not name Windows nodes; run there: kubewright upgrade node phase kubelet-config; Restart-Service kubelet. \
         Then run this command again"
    } else {
        ""
    };
    let failure =
        Failure::plain(Code("certs.serving-unfinished"), message, Some(format!("{help}{on_windows}")));
    Err(command.report_failed(&text, report, failure.with_status(ExitStatus::Unfinished)))
}

/// A node's entry in the JSON report.
fn node(NodeServing { node, serving, .. }: &NodeServing) -> Value {
    match serving {
        Serving::Signed => json!({ "name": node, "certificate": "signed" }),
        Serving::SelfSigned => json!({ "name": node, "certificate": "self-signed" }),
        Serving::Silent { reason } => json!({ "name": node, "certificate": "unknown", "reason": reason }),
    }
}

fn serving(nodes: &[NodeServing]) -> String {
    let row = |NodeServing { node, serving, .. }: &NodeServing| {
        let serving = match serving {
            Serving::Signed => "signed by the cluster".to_owned(),
            Serving::SelfSigned => "self-signed".to_owned(),
            Serving::Silent { reason } => format!("unknown: {}", table::cell(reason)),
        };
        format!("{}\t{serving}\n", table::cell(node))
    };
    let rows: String = nodes.iter().map(row).collect();
    table::align(&format!("NODE\tSERVING CERTIFICATE\n{rows}"))
}

pub fn run_list(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let kubeconfig = Path::new(command.invocation.flags.string(names::KUBECONFIG));
    let requests = wait(list(command.context, kubeconfig))?.map_err(|e| Failure::of(&e))?;
    let documents: Vec<Document> = requests.iter().map(document).collect();
    let rendered = format.render(&documents).map_err(|e| Failure::of(&e))?;
    render::print(&rendered.unwrap_or_else(|| text(&requests)));
    Ok(())
}

/// Approves the named CSRs. Without names, approves all pending CSRs for the names and addresses that their nodes had when
/// first seen.
pub fn run_approve(command: &Command<'_>) -> Result<(), Failure> {
    let kubeconfig = Path::new(command.invocation.flags.string(names::KUBECONFIG));
    let wanted = match command.invocation.positionals.as_slice() {
        [] => CsrSelection::Pending,
        names => CsrSelection::Named(names.to_vec()),
    };
    let decided = wait(approve(command.context, kubeconfig, &wanted))?.map_err(|e| Failure::of(&e))?;
    for request in decided.iter().filter(|request| request.state == RequestState::Pending) {
        command.remaining.add(format!("the CSR {} is not approved", name_of_others(&request.name)));
    }
    let text = if decided.is_empty() { "No CSR is pending.\n" } else { "" };
    command.report(text, json!({ "result": "done" }));
    Ok(())
}

fn text(requests: &[ServingRequest]) -> String {
    let mut rows = String::from("REQUEST\tNODE\tSTATE\tNAMES\n");
    for request in requests {
        let (name, node) = (name_of_others(&request.name), name_of_others(&request.node));
        let names = request.names.join(",");
        let faults = request.faults.join("; ");
        let remark = if faults.is_empty() { names } else { format!("{names} ({faults})") };
        rows.push_str(&format!("{name}\t{node}\t{}\t{}\n", state(request), table::cell(&remark)));
    }
    table::align(&rows)
}

fn state(request: &ServingRequest) -> &'static str {
    match request.state {
        RequestState::Pending => "Pending",
        RequestState::Approved => "Approved",
        RequestState::Issued => "Issued",
        RequestState::Refused => "Refused",
    }
}

fn document(request: &ServingRequest) -> Document {
    let texts = |texts: &[String]| Document::texts(texts.iter().map(String::as_str));
    Document::own_kind(
        "KubeletServingRequest",
        [
            ("name", Document::text(request.name.as_str())),
            ("node", Document::text(request.node.as_str())),
            ("state", Document::text(state(request))),
            ("names", texts(&request.names)),
            ("faults", texts(&request.faults)),
            ("confirmable", Document::Bool(request.verdict == CsrDecision::Unconfirmed)),
        ],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_person_sees_what_is_asked_for_and_by_whom() {
        let request = ServingRequest {
            name: "csr-1".into(),
            node: "evil\ncsr-2     a".into(),
            names: vec!["10.0.0.6".into()],
            state: RequestState::Pending,
            verdict: CsrDecision::Unconfirmed,
            faults: vec!["10.0.0.6 is new".into()],
        };
        assert_eq!(text(std::slice::from_ref(&request)).lines().count(), 2);
    }
}
