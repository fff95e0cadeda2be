//! `status -o json`, which also has every value of the page.

use jiff::Timestamp;
use kubeadm::network::Kubelet;
use kubeadm::situation::{Launch, Remark, Summary};
use lifecycle::doctor::{Cause, Diagnosis};
use lifecycle::status::history::{History, RecordedRun, RunEnding};
use lifecycle::status::{Component, Node};

use super::backups;
use crate::commands::certs::expiration::certificate;
use crate::commands::cluster::plan::edit;
use crate::commands::etcd::status::of_member;
use crate::render::document::Document;

pub(super) fn document(diagnosis: &Diagnosis, history: &History, now: Timestamp) -> Document {
    let found = &diagnosis.status;
    let optional = |text: Option<&str>| text.map_or(Document::Null, Document::text);
    let time = |time: Option<Timestamp>| time.map_or(Document::Null, |time| Document::text(time.to_string()));
    let node = |node: &Node| {
        let (state, reason) = match &node.state {
            Kubelet::Ready => ("Ready", None),
            Kubelet::NotReady(reason) => ("NotReady", Some(reason.as_str())),
            Kubelet::Lost => ("Lost", None),
        };
        Document::Object(vec![
            ("name", Document::text(node.name.as_str())),
            ("controlPlane", Document::Bool(node.is_control_plane)),
            ("state", Document::text(state)),
            ("reason", optional(reason)),
            ("since", time(node.since)),
            ("kubeletVersion", Document::text(node.version.as_str())),
            ("runtime", Document::text(node.runtime.as_str())),
            ("system", Document::text(node.system())),
            ("zone", optional(node.zone.as_deref())),
            ("cordoned", Document::Bool(node.is_cordoned)),
            ("pressures", Document::texts(node.pressures.iter().copied())),
        ])
    };
    let attention = |Cause { fault, consequences, .. }: &Cause| {
        Document::Object(vec![
            ("severity", Document::text(if fault.is_error() { "error" } else { "note" })),
            ("code", Document::text(fault.code.0)),
            ("message", Document::text(fault.message.as_str())),
            ("help", optional(fault.help().as_deref())),
            ("node", optional(fault.node.as_deref())),
            ("seen", Document::texts(&fault.seen)),
            ("consequences", Document::texts(consequences.iter().map(|it| &it.message))),
        ])
    };
    let line = |(subject, text): (&str, String)| {
        Document::Object(vec![("subject", Document::text(subject)), ("text", Document::text(text))])
    };
    let view = found.cluster.as_ref().ok();
    let nodes = view.map(|view| view.nodes.iter().map(node).collect()).unwrap_or_default();
    let etcd = match &found.etcd {
        Some(Ok(etcd)) => Document::Object(vec![
            ("members", number(etcd.members.len())),
            ("responding", number(etcd.members.len() - etcd.unanswering().len())),
        ]),
        _ => Document::Null,
    };
    let events = diagnosis.events_etcd.as_ref().map_or(Document::Null, |it| {
        Document::Object(vec![
            ("members", number(it.serving + it.failures.len())),
            ("responding", number(it.serving)),
        ])
    });
    let first = found.certificates.first;
    let members = found
        .etcd
        .as_ref()
        .map(|it| it.as_ref().map(|etcd| etcd.members.iter().map(|it| of_member(etcd, it)).collect()));
    let certificates = found.certificates.all.as_ref().map(|it| it.all().map(certificate).collect());
    let fields = [
        ("broken", Document::Bool(diagnosis.is_broken())),
        ("server", optional(found.server.as_deref())),
        ("version", optional(view.map(|view| view.version.as_str()))),
        ("unreachable", optional(found.cluster.as_ref().err().map(String::as_str))),
        ("nodes", Document::List(nodes)),
        ("etcd", etcd),
        ("eventsEtcd", events),
        ("firstCertificate", optional(first.map(|(name, _)| name))),
        ("firstCertificateExpires", time(first.map(|(_, end)| end))),
        ("newestSnapshot", time(backups::newest_local(found))),
        ("backups", found.backups.first().map_or(Document::Null, backups::document)),
        ("upkeep", Document::List(super::upkeep(found, now).into_iter().map(line).collect())),
        ("backupPolicy", backups::document_of_policy(&found.situation.backups)),
        ("situation", Document::Object(situation(&(&found.situation).into()))),
        ("attention", Document::List(diagnosis.causes.iter().map(attention).collect())),
        ("unseen", Document::texts(diagnosis.unseen.iter().map(String::as_str))),
        ("observed", time(Some(now))),
        ("host", optional(diagnosis.node.as_deref())),
        ("hasControlPlane", Document::Bool(found.has_control_plane)),
        ("components", Document::List(view.iter().flat_map(|it| &it.components).map(component).collect())),
        ("etcdMembers", members.map_or(Document::Null, items)),
        ("certificates", items(certificates.ok_or("they could not be read"))),
        ("operations", items(history.runs.as_ref().map(|all| all.iter().map(run).collect()))),
        (
            "drift",
            history
                .drift
                .as_ref()
                .map_or(Document::Null, |it| items(it.as_ref().map(|all| all.iter().map(edit).collect()))),
        ),
    ];
    Document::own_kind("ClusterStatus", fields)
}

/// A list, or the reason why it is unknown.
fn items(found: Result<Vec<Document>, impl Into<String>>) -> Document {
    let (items, unknown) = match found {
        Ok(items) => (Document::List(items), Document::Null),
        Err(reason) => (Document::Null, Document::text(reason)),
    };
    Document::Object(vec![("items", items), ("unknown", unknown)])
}

fn component(component: &Component) -> Document {
    Document::Object(vec![
        ("name", Document::text(&component.name)),
        ("node", Document::text(&component.node)),
        ("ready", Document::Bool(component.is_ready)),
        ("restarts", Document::Number(component.restarts.try_into().unwrap_or(i64::MAX))),
    ])
}

fn run(run: &RecordedRun) -> Document {
    let result = match run.ending {
        RunEnding::Done => "done",
        RunEnding::Abandoned => "abandoned",
        RunEnding::Failed => "failed",
        RunEnding::Unfinished => "unfinished",
        RunEnding::Resumed => "resumed",
    };
    Document::Object(vec![
        ("name", Document::text(run.operation)),
        ("began", Document::text(run.began.to_string())),
        ("version", run.version.as_ref().map_or(Document::Null, Document::text)),
        ("phases", Document::texts(&run.phases)),
        ("result", Document::text(result)),
    ])
}

/// The fields of a node's situation.
pub fn situation(summary: &Summary) -> Vec<(&'static str, Document)> {
    let remark = |it: &Remark| {
        Document::Object(vec![("message", Document::text(&it.message)), ("help", Document::text(&it.help))])
    };
    let service = |it: &Launch| {
        Document::Object(vec![
            ("name", Document::text(&it.name)),
            ("unit", Document::text(it.unit.to_string_lossy())),
            ("program", Document::text(&it.program)),
            ("reads", Document::texts(it.reads.iter().map(|path| path.to_string_lossy()))),
        ])
    };
    vec![
        ("features", Document::texts(&summary.features)),
        ("underWay", Document::texts(&summary.under_way)),
        ("unfinished", Document::List(summary.unfinished.iter().map(remark).collect())),
        ("disagreements", Document::List(summary.disagreements.iter().map(remark).collect())),
        ("services", Document::List(summary.services.iter().map(service).collect())),
        ("ownKubelet", summary.own_kubelet.as_ref().map_or(Document::Null, remark)),
    ]
}

fn number(count: usize) -> Document {
    Document::Number(i64::try_from(count).unwrap_or(i64::MAX))
}
