//! Remembers on a Node that it was changed, and has not passed a check since.
//!
//! A repeated run has no step for such a node. Without the annotation, it would take what the change has broken for an older fault,
//! and pass the change on to the next node.

use std::collections::BTreeMap;

use cluster::kube::{ApiError, Client, ObjectPath};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::function::FunctionWeight;
use super::{Function, FunctionOutcome, FunctionReport, NodeRoom};

/// The annotation. Its value lists the functions that worked before the change, with commas between them.
pub const UNCHECKED_ANNOTATION: &str = "kubewright.dev/worked-before-change";
/// The [`FormerWorkloads`] as JSON. It counts only beside [`UNCHECKED_ANNOTATION`].
const WORKLOADS_ANNOTATION: &str = "kubewright.dev/workloads-before-change";

/// What a changed node is compared with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeforeChange {
    /// The verdict. Only what has worked is stored.
    pub verdict: FunctionReport,
    /// What the verdict does not show.
    pub workloads: FormerWorkloads,
}

/// What a change can take from workloads, while a new Pod still starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct FormerWorkloads {
    /// The room on the node, if the change can lower it.
    pub room: Option<NodeRoom>,
    /// The add-ons that were ready, and whose Pods the change replaces. Each object has only its version, kind, namespace and name.
    pub add_ons: Vec<Value>,
}

/// Returns the state before the change, for each node that has the annotation.
pub(super) async fn load(client: &Client) -> Result<BTreeMap<String, BeforeChange>, ApiError> {
    let marked = |node: Value| {
        let before = from_annotations(&node["metadata"]["annotations"])?;
        Some((node["metadata"]["name"].as_str()?.to_owned(), before))
    };
    Ok(client
        .summarize(&ObjectPath::collection("v1", "Node", "")?, None, marked)
        .await?
        .into_iter()
        .collect())
}

/// Sets the annotations, or with `None` removes them.
pub(super) async fn save(client: &Client, node: &str, before: Option<&BeforeChange>) -> Result<(), ApiError> {
    let patch = json!({ "metadata": { "annotations": annotations(before) } });
    client.patch_merge(&ObjectPath::collection("v1", "Node", "")?.named(node), &patch).await.map(drop)
}

fn annotations(before: Option<&BeforeChange>) -> Value {
    json!({
        UNCHECKED_ANNOTATION: before.map(|it| render(&it.verdict)),
        WORKLOADS_ANNOTATION: before.map(|it| json!(it.workloads).to_string()),
    })
}

fn from_annotations(annotations: &Value) -> Option<BeforeChange> {
    let verdict = parse(annotations[UNCHECKED_ANNOTATION].as_str()?);
    let workloads = annotations[WORKLOADS_ANNOTATION].as_str().and_then(|it| serde_json::from_str(it).ok());
    Some(BeforeChange { verdict, workloads: workloads.unwrap_or_default() })
}

fn render(report: &FunctionReport) -> String {
    let compared = report.successes().filter(|function| function.weight() != FunctionWeight::Informative);
    Vec::from_iter(compared.cloned().map(String::from)).join(",")
}

/// A function that only a later release knows is left out.
fn parse(names: &str) -> FunctionReport {
    let functions = names.split(',').filter_map(|name| Function::try_from(name.to_owned()).ok());
    functions.map(|function| (function, FunctionOutcome::Works)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_run_reads_the_former_workloads_if_they_were_stored() {
        let stored = json!({
            UNCHECKED_ANNOTATION: "Service",
            WORKLOADS_ANNOTATION: r#"{"room":{"allocatable":{"cpu":2000},"requested":{"cpu":800}},"addOns":[{"kind":"Deployment"}]}"#,
        });
        let before = from_annotations(&stored).unwrap();
        assert!(before.workloads.room.is_some() && before.workloads.add_ons.len() == 1);
        assert_eq!(from_annotations(&annotations(Some(&before))), Some(before));
        assert_eq!(from_annotations(&annotations(None)), None);
        let alone = from_annotations(&json!({ UNCHECKED_ANNOTATION: "Service" })).unwrap();
        assert_eq!(alone, BeforeChange { verdict: parse("Service"), ..BeforeChange::default() });
    }

    #[test]
    fn the_annotation_keeps_what_has_worked() {
        const STORED: &str = "PodRange,Service,Dns,Webhooks,PodStart,PodService,PodDns,PodLog";
        assert_eq!(render(&parse(&format!("{STORED},OfALaterRelease"))), STORED);
        const NAMED: &str = "NodeReady,DaemonSet:kube-system/kube-proxy,Registry:mirror:5000,SwapAtBoot";
        assert_eq!(render(&parse(&format!("{NAMED},Quorum,CurrentPod:a/b"))), NAMED);
        let failed = [(Function::Dns, FunctionOutcome::Fails("x".into()))];
        assert_eq!(render(&FunctionReport::from_iter(failed).or(&parse("Service,Dns"))), "Service");
    }
}
