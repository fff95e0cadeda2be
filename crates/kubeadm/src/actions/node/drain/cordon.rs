//! Cordons and uncordons a node, and distinguishes Kubewright's cordon from that of others.

use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde_json::{Value, json};

use super::{API_TIMEOUT, node_path};
use crate::Reporter;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;

/// The annotation that says that Kubewright cordoned a node, and why. Kubewright uncordons only such nodes.
const CLOSED_FOR: &str = "kubewright.dev/closed-for";

/// Uncordons a node, if Kubewright cordoned it.
pub async fn reopen(
    client: &Client,
    node: &str,
    deadline: Deadline<'_>,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    let path = node_path(node)?;
    let open = async |client: &Client| open(client, &path).await;
    let opened = client.persist(deadline, Poll::shared(), ApiError::is_final, open).await;
    if opened.map_err(ChangeError::api(format!("cannot uncordon node {node}")))? {
        reporter.event(&Notice::from(NodeNotice::Opened(node.to_owned())).into());
    }
    Ok(())
}

/// Uncordons a node, if Kubewright cordoned it for this reason. Returns whether the node stays cordoned.
pub async fn reopen_after(client: &Client, name: &str, reason: &str) -> Result<bool, ChangeError> {
    let path = node_path(name)?;
    let open = async |client: &Client| {
        let node = client.get(&path).await?;
        if closed_for(&node) != Some(reason) {
            return Ok(is_closed(&node));
        }
        client.patch_strategic(&path, &opening()).await.map(|_| false)
    };
    let is_closed =
        client.persist(Deadline::after(API_TIMEOUT), Poll::shared(), ApiError::is_final, open).await;
    is_closed.map_err(ChangeError::api(format!("cannot uncordon node {name}")))
}

async fn open(client: &Client, path: &ObjectPath) -> Result<bool, ApiError> {
    if closed_for(&client.get(path).await?).is_none() {
        return Ok(false);
    }
    client.patch_strategic(path, &opening()).await.map(|_| true)
}

fn opening() -> Value {
    json!({ "metadata": { "annotations": { CLOSED_FOR: null } }, "spec": { "unschedulable": null } })
}

/// Records another reason on a node that Kubewright has cordoned.
pub(super) async fn change_reason(client: &Client, name: &str, reason: &str) -> Result<(), ChangeError> {
    let patch = json!({ "metadata": { "annotations": { CLOSED_FOR: reason } } });
    let patched = client.patch_strategic(&node_path(name)?, &patch).await;
    patched.map(drop).map_err(ChangeError::api(format!("cannot annotate node {name}")))
}

/// Cordons a node. With a `reason`, Kubewright may uncordon it later. Returns `false` if somebody else had cordoned it already.
pub async fn close(
    client: &Client,
    name: &str,
    reason: Option<&str>,
    deadline: Deadline<'_>,
) -> Result<bool, ChangeError> {
    let path = node_path(name)?;
    let close = async |client: &Client| {
        let node = client.get(&path).await?;
        let is_ours = closed_for(&node).is_some();
        // A drain without a reason drops the annotation, so that the node stays cordoned.
        if is_closed(&node) && (reason.is_some() || !is_ours) {
            return Ok(is_ours);
        }
        let patch = json!({
            "metadata": { "annotations": { CLOSED_FOR: reason } },
            "spec": { "unschedulable": true },
        });
        client.patch_strategic(&path, &patch).await.map(|_| true)
    };
    let closed = client.persist(deadline, Poll::shared(), ApiError::is_final, close).await;
    closed.map_err(ChangeError::api(format!("cannot cordon node {name}")))
}

/// Why Kubewright cordoned a node; `None` if it did not.
///
/// Uncordoning by other means leaves the annotation behind. `managedFields` shows who set a field last: if Kubewright
/// cordoned the node, `unschedulable` and the annotation are in the same entry.
pub fn closed_for(node: &Value) -> Option<&str> {
    let reason = node.pointer("/metadata/annotations")?.get(CLOSED_FOR)?.as_str()?;
    let managers = node.pointer("/metadata/managedFields").and_then(Value::as_array);
    let annotation = format!("f:{CLOSED_FOR}");
    let is_ours = managers.into_iter().flatten().map(|manager| &manager["fieldsV1"]).any(|fields| {
        fields["f:metadata"]["f:annotations"].get(&annotation).is_some()
            && fields["f:spec"].get("f:unschedulable").is_some()
    });
    (is_closed(node) && is_ours).then_some(reason)
}

pub(super) fn is_closed(node: &Value) -> bool {
    node["spec"]["unschedulable"] == true
}

#[cfg(test)]
mod tests {
    use cluster::kube::Connection;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::api::Api;
    use crate::testbed::fake_host::FakeHost;

    /// A node with the annotation, and with these `managedFields` entries.
    fn node(is_closed: bool, entries: &[&[&str]]) -> Value {
        let entry = |fields: &&[&str]| {
            let mut entry = json!({ "f:metadata": { "f:annotations": {} }, "f:spec": {} });
            for field in *fields {
                let of = if *field == CLOSED_FOR { "/f:metadata/f:annotations" } else { "/f:spec" };
                entry.pointer_mut(of).unwrap()[format!("f:{field}")] = json!({});
            }
            json!({ "fieldsV1": entry })
        };
        let managers: Vec<_> = entries.iter().map(entry).collect();
        let annotations = json!({ CLOSED_FOR: "upgrade" });
        json!({
            "metadata": { "annotations": annotations, "managedFields": managers },
            "spec": { "unschedulable": is_closed },
        })
    }

    #[test]
    fn a_cordon_of_somebody_else_is_not_ours() {
        let check = |node: Value, expected: bool| assert_eq!(closed_for(&node).is_some(), expected, "{node}");
        check(node(true, &[&["taints"], &[CLOSED_FOR, "unschedulable"]]), true);
        check(node(false, &[&[CLOSED_FOR]]), false);
        check(node(true, &[&[CLOSED_FOR], &["unschedulable"]]), false);
    }

    #[test]
    fn what_somebody_drains_stays_closed() {
        let check = |reason: Option<&'static str>, node: Value, expected: Option<Value>| {
            let (sender, sent) = std::sync::mpsc::channel();
            let api = Api::reading(move |request, body| {
                if request.starts_with("PATCH") {
                    sender.send(body.clone()).unwrap();
                }
                (200, node.clone())
            });
            let (closed, _) = Testbed::new(FakeHost::ready()).run(async |_| {
                let client =
                    Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
                close(&client, "a", reason, Deadline::after(API_TIMEOUT)).await
            });
            assert!(closed.is_ok());
            assert_eq!(
                sent.try_recv().ok().map(|patch| patch["metadata"]["annotations"][CLOSED_FOR].clone()),
                expected
            );
        };
        let ours = || node(true, &[&[CLOSED_FOR, "unschedulable"]]);
        check(None, ours(), Some(Value::Null));
        check(Some("upgrade"), ours(), None);
        check(None, json!({ "spec": { "unschedulable": true } }), None);
        check(Some("upgrade"), json!({}), Some(json!("upgrade")));
    }
}
