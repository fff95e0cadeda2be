//! `status --metrics`. The rules in `examples/prometheus` use them.

use jiff::Timestamp;
use kubeadm::network::Kubelet;
use lifecycle::doctor::Diagnosis;

use super::backups;

/// Renders metrics for node-exporter's textfile collector.
pub(super) fn metrics(diagnosis: &Diagnosis, now: Timestamp) -> String {
    let found = &diagnosis.status;
    let mut text = String::new();
    let mut metric = |name: &str, help: &str, values: Vec<(String, i64)>| {
        if !values.is_empty() {
            text.push_str(&format!("# HELP kubewright_{name} {help}\n# TYPE kubewright_{name} gauge\n"));
            let lines = values.iter().map(|(labels, value)| format!("kubewright_{name}{labels} {value}\n"));
            text.extend(lines);
        }
    };
    let one = |value: i64| vec![(String::new(), value)];
    let errors = diagnosis.causes.iter().filter(|cause| cause.fault.is_error()).count();
    let labelled = |label: &str, value: &str| format!("{{{label}=\"{}\"}}", escape(value));
    metric(
        "errors",
        "The errors that `kubewright doctor` reports.",
        one(i64::try_from(errors).unwrap_or(i64::MAX)),
    );
    metric(
        "notes",
        "The notes that `kubewright doctor` reports.",
        one((diagnosis.causes.len() - errors) as i64),
    );
    // A worker has no kubeconfig, so no API server was asked.
    if found.server.is_some() || found.has_control_plane {
        metric("api_up", "Whether the API server responds.", one(found.cluster.is_ok().into()));
    }
    if let Ok(view) = &found.cluster {
        let ready = view
            .nodes
            .iter()
            .map(|node| (labelled("node", &node.name), (node.state == Kubelet::Ready).into()));
        metric("node_ready", "Whether a node is ready.", ready.collect());
    }
    let unfinished = found.situation.unfinished.len();
    metric("unfinished_operations", "Operations that have begun and not ended.", one(unfinished as i64));
    if let Some(etcd) = &found.etcd {
        metric(
            "etcd_up",
            "Whether etcd responds and has a quorum.",
            one(etcd.as_ref().is_ok_and(|it| it.has_quorum()).into()),
        );
    }
    if let Some(Ok(etcd)) = &found.etcd {
        let up = etcd
            .members
            .iter()
            .map(|found| (labelled("member", &found.member.title()), found.answer.is_ok().into()));
        metric("etcd_member_up", "Whether an etcd member responds.", up.collect());
    }
    if let Some((_, end)) = found.certificates.first {
        metric(
            "certificate_expiration_seconds",
            "When the first certificate expires, in Unix time.",
            one(end.as_second()),
        );
    }
    if let Some(newest) = backups::newest_local(found) {
        metric(
            "snapshot_seconds",
            "When the newest local backup was taken, in Unix time.",
            one(newest.as_second()),
        );
    }
    let of_policy = backups::metrics_of_policy(&found.situation.backups);
    for (name, help, value) in found.backups.iter().take(1).flat_map(backups::metrics).chain(of_policy) {
        metric(name, help, value.map(one).unwrap_or_default());
    }
    metric("status_seconds", "When all this was observed, in Unix time.", one(now.as_second()));
    text
}

fn escape(label: &str) -> String {
    label.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}
