//! Applies the labels and taints from a cluster file to a node.
//!
//! An annotation records what was last applied, so that changes to the file can be distinguished from changes by
//! others.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use kubeadm::Context;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::node::NodeError;
use crate::node::administrator;

const ANNOTATION: &str = "kubewright.dev/applied";
/// The timeout for the Node to appear and for the API server to respond.
const MARKING_TIMEOUT: Duration = Duration::from_secs(60);

/// Labels and taints with their values, by name. The name of a taint is its key and its effect: `gpu:NoSchedule`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Marks {
    pub labels: BTreeMap<String, String>,
    pub taints: BTreeMap<String, String>,
}

impl Marks {
    /// Returns the current labels and taints of a Node.
    pub fn of(node: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let labels = node["metadata"]["labels"].as_object().into_iter().flatten();
        let taints = node["spec"]["taints"].as_array().into_iter().flatten();
        Self {
            labels: labels.map(|(name, value)| (name.clone(), text(value))).collect(),
            taints: taints.map(|taint| (name_of(taint), text(&taint["value"]))).collect(),
        }
    }

    /// Returns the labels and taints that were last applied from a cluster file, if any.
    pub fn applied(node: &Value) -> Self {
        let annotation = node["metadata"]["annotations"][ANNOTATION].as_str();
        annotation.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }
}

fn name_of(taint: &Value) -> String {
    let text = |field: &str| taint[field].as_str().unwrap_or_default();
    format!("{}:{}", text("key"), text("effect"))
}

/// The changes to the labels and taints of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkRequest {
    pub node: String,
    /// The changed labels with their new values; `None` removes a label.
    pub labels: BTreeMap<String, Option<String>>,
    /// The changed taints with their new values; `None` removes a taint.
    pub taints: BTreeMap<String, Option<String>>,
    /// All labels and taints from the file, to be recorded in the annotation.
    pub applied: Marks,
}

/// Waits for the Node to exist, then changes the requested labels and taints. All others are kept.
pub async fn mark_node(context: Context<'_>, request: &MarkRequest) -> Result<(), NodeError> {
    let client = administrator(context, None).await?;
    let failed = |source| NodeError::Api {
        context: format!("cannot set labels and taints of node {}", request.node),
        source,
    };
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    let path = path.named(&request.node);
    let set = async |client: &Client| {
        let node = client.get(&path).await?;
        client.patch_strategic(&path, &patch(&node, request)).await.map(drop)
    };
    client
        .persist(Deadline::after(MARKING_TIMEOUT), Poll::shared(), ApiError::is_final, set)
        .await
        .map_err(failed)
}

/// Returns the request that gives the Node its present labels and taints again after `request`; `None` if there is no such Node.
pub(super) async fn invert_marks(
    context: Context<'_>,
    request: &MarkRequest,
) -> Result<Option<MarkRequest>, NodeError> {
    let client = administrator(context, None).await?;
    let failed = |source| NodeError::Api { context: format!("cannot read node {}", request.node), source };
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    let node = client.find(&path.named(&request.node)).await.map_err(failed)?;
    Ok(node.map(|node| inverse(&node, request)))
}

fn inverse(node: &Value, request: &MarkRequest) -> MarkRequest {
    let present = Marks::of(node);
    let values = |changed: &BTreeMap<String, Option<String>>, all: &BTreeMap<String, String>| {
        changed.keys().map(|name| (name.clone(), all.get(name).cloned())).collect()
    };
    MarkRequest {
        node: request.node.clone(),
        labels: values(&request.labels, &present.labels),
        taints: values(&request.taints, &present.taints),
        applied: Marks::applied(node),
    }
}

/// Builds the patch. Taints are replaced as one list, so `resourceVersion` turns a concurrent change into a conflict
/// instead of losing it.
fn patch(node: &Value, request: &MarkRequest) -> Value {
    let applied = serde_json::to_string(&request.applied).unwrap_or_default();
    let mut patch = json!({ "metadata": {
        "resourceVersion": node["metadata"]["resourceVersion"],
        "labels": request.labels,
        "annotations": { ANNOTATION: applied },
    } });
    if !request.taints.is_empty() {
        let present = node["spec"]["taints"].as_array().into_iter().flatten();
        let stay = present.filter(|taint| !request.taints.contains_key(&name_of(taint))).cloned();
        let new = request.taints.iter().filter_map(|(name, value)| {
            let (key, effect) = name.rsplit_once(':')?;
            Some(json!({ "key": key, "effect": effect, "value": value.as_ref()? }))
        });
        patch["spec"] = json!({ "taints": stay.chain(new).collect::<Vec<_>>() });
    }
    patch
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_named_changes() {
        let other =
            json!({ "key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule", "timeAdded": "t" });
        let gpu = json!({ "key": "gpu", "value": "true", "effect": "NoSchedule" });
        let node = json!({
            "metadata": { "resourceVersion": "7", "labels": { "disk": "hdd" } },
            "spec": { "taints": [other, gpu] },
        });
        let applied = Marks { labels: [("disk".into(), "ssd".into())].into(), ..Marks::default() };
        let request = MarkRequest {
            node: "w1".into(),
            labels: [("disk".into(), Some("ssd".into())), ("zone".into(), None)].into(),
            taints: [("gpu:NoSchedule".into(), None), ("db:NoExecute".into(), Some("1".into()))].into(),
            applied: applied.clone(),
        };
        let undo = inverse(&node, &request);
        assert_eq!(json!(undo.labels), json!({ "disk": "hdd", "zone": null }));
        assert_eq!(json!(undo.taints), json!({ "gpu:NoSchedule": "true", "db:NoExecute": null }));
        assert_eq!(undo.applied, Marks::default());
        let mut patch = patch(&node, &request);
        assert_eq!(patch["metadata"]["labels"], json!({ "disk": "ssd", "zone": null }));
        assert_eq!(patch["metadata"]["resourceVersion"], "7");
        let db = json!({ "key": "db", "effect": "NoExecute", "value": "1" });
        assert_eq!(patch["spec"]["taints"], json!([other, db]));
        assert_eq!(Marks::applied(&patch), applied);
        patch["metadata"]["annotations"][ANNOTATION] = json!("{");
        assert_eq!(Marks::applied(&patch), Marks::default());
        assert_eq!(Marks::of(&node).taints["gpu:NoSchedule"], "true");
    }
}
