//! Remembers on a Node that it was changed, and has not passed a check since.
//!
//! A repeated run has no step for such a node. Without the annotation, it would take what the change has broken for an older fault,
//! and pass the change on to the next node.

use std::collections::BTreeMap;

use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::{Value, json};

use super::function::FunctionWeight;
use super::{Function, FunctionOutcome, FunctionReport};

/// The annotation. Its value lists the functions that worked before the change, with commas between them.
pub const UNCHECKED_ANNOTATION: &str = "kubewright.dev/worked-before-change";

/// Returns what worked before the change, for each node that has the annotation.
pub(super) async fn load(client: &Client) -> Result<BTreeMap<String, FunctionReport>, ApiError> {
    let marked = |node: Value| {
        let report = parse(node["metadata"]["annotations"][UNCHECKED_ANNOTATION].as_str()?);
        Some((node["metadata"]["name"].as_str()?.to_owned(), report))
    };
    Ok(client
        .summarize(&ObjectPath::collection("v1", "Node", "")?, None, marked)
        .await?
        .into_iter()
        .collect())
}

/// Sets the annotation, or with `None` removes it.
pub(super) async fn save(
    client: &Client,
    node: &str,
    before: Option<&FunctionReport>,
) -> Result<(), ApiError> {
    let patch = json!({ "metadata": { "annotations": { UNCHECKED_ANNOTATION: before.map(render) } } });
    client.patch_merge(&ObjectPath::collection("v1", "Node", "")?.named(node), &patch).await.map(drop)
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
    fn the_annotation_keeps_what_has_worked() {
        const STORED: &str = "PodRange,Service,Dns,Webhooks,PodStart,PodService,PodDns,PodLog";
        assert_eq!(render(&parse(&format!("{STORED},OfALaterRelease"))), STORED);
        const NAMED: &str = "NodeReady,DaemonSet:kube-system/kube-proxy,Registry:mirror:5000,SwapAtBoot";
        assert_eq!(render(&parse(&format!("{NAMED},Quorum,CurrentPod:a/b"))), NAMED);
        let failed = [(Function::Dns, FunctionOutcome::Fails("x".into()))];
        assert_eq!(render(&FunctionReport::from_iter(failed).or(&parse("Service,Dns"))), "Service");
    }
}
