//! Labels and taints of a node that follow a file.
//!
//! An annotation says what was set last. So what somebody else has changed since can be told from what the file has changed.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use kubeadm::Context;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::error::NodeError;
use super::remove::administrator;

const ANNOTATION: &str = "kubewright.dev/applied";
/// How long a node may take to appear, or the API server to answer.
const MARKING_TIMEOUT: Duration = Duration::from_secs(60);

/// Labels and taints with their values, by name. The name of a taint is its key and its effect: `gpu:NoSchedule`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Marks {
    pub labels: BTreeMap<String, String>,
    pub taints: BTreeMap<String, String>,
}

impl Marks {
    /// Those that a node has.
    pub fn of(node: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let labels = node["metadata"]["labels"].as_object().into_iter().flatten();
        let taints = node["spec"]["taints"].as_array().into_iter().flatten();
        Self {
            labels: labels.map(|(name, value)| (name.clone(), text(value))).collect(),
            taints: taints.map(|taint| (name_of(taint), text(&taint["value"]))).collect(),
        }
    }

    /// Those that were set last; none if nobody has.
    pub fn applied(node: &Value) -> Self {
        let annotation = node["metadata"]["annotations"][ANNOTATION].as_str();
        annotation.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
    }
}

fn name_of(taint: &Value) -> String {
    let text = |field: &str| taint[field].as_str().unwrap_or_default();
    format!("{}:{}", text("key"), text("effect"))
}

/// What is to be set on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkRequest {
    pub node: String,
    /// Labels that change, with their new value; `None`: they go.
    pub labels: BTreeMap<String, Option<String>>,
    /// The same for taints.
    pub taints: BTreeMap<String, Option<String>>,
    /// Everything that is set by then.
    pub applied: Marks,
}

/// Sets labels and taints, once the node is there. All others stay.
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

/// Taints are one list, so a change by somebody else in between must be a conflict, not a loss.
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
