//! Removes simulated nodes and all that belongs to them, whichever run created them.

use std::collections::HashSet;
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::object::NODE_LEASES;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::Value;

use super::invitation::GROUP;
use super::{LABEL, NAME_PREFIX};

/// This many objects are deleted at once.
const DELETIONS: usize = 16;
const DELETION_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the number of Nodes that it has removed. The token goes first, so that no further node joins.
pub(super) async fn remove(client: &Client) -> Result<usize, ApiError> {
    let selector = format!("labelSelector={LABEL}");
    let labelled = Some(selector.as_str());
    delete(client, ("v1", "Secret", KUBE_SYSTEM), labelled, &|_| true).await?;
    let nodes = delete(client, ("v1", "Node", ""), labelled, &is_simulated).await?;
    delete(client, ("coordination.k8s.io/v1", "Lease", NODE_LEASES), labelled, &is_simulated).await?;
    let is_ours =
        |request: &Value| request["spec"]["groups"].as_array().is_some_and(|all| all.contains(&GROUP.into()));
    delete(client, ("certificates.k8s.io/v1", "CertificateSigningRequest", ""), None, &is_ours).await?;
    if !nodes.is_empty() {
        // The controller manager would do this too, but slowly, and only after a minute.
        let is_orphan = |pod: &Value| target(pod).is_some_and(|node| nodes.contains(node));
        delete(client, ("v1", "Pod", ""), None, &is_orphan).await?;
    }
    Ok(nodes.len())
}

/// Whether a Node or its Lease has both the label and the name of a simulated node.
pub(super) fn is_simulated(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["labels"][LABEL].is_string()
        && metadata["name"].as_str().is_some_and(|name| name.starts_with(NAME_PREFIX))
}

fn is_hopeless(error: &ApiError) -> bool {
    error.is_final() || error.is_forbidden() || error.is_unauthorized()
}

/// The node that a Pod runs on, or that a DaemonSet has made it for.
fn target(pod: &Value) -> Option<&str> {
    const MEANT: &str = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms/0/matchFields/0/values/0";
    let is_of_daemon_set = pod["metadata"]["ownerReferences"][0]["kind"] == "DaemonSet";
    pod["spec"]["nodeName"].as_str().or_else(|| pod.pointer(MEANT).filter(|_| is_of_daemon_set)?.as_str())
}

/// Deletes the objects of a collection for which `is_ours` holds, and returns their names.
async fn delete(
    client: &Client,
    (api_version, kind, namespace): (&str, &str, &str),
    selector: Option<&str>,
    is_ours: &dyn Fn(&Value) -> bool,
) -> Result<HashSet<String>, ApiError> {
    let locate = |object: Value| {
        let text = |field: &str| object["metadata"][field].as_str().unwrap_or_default();
        let collection = ObjectPath::collection(api_version, kind, text("namespace")).ok();
        collection.filter(|_| is_ours(&object)).map(|collection| collection.named(text("name")))
    };
    let collection = ObjectPath::collection(api_version, kind, namespace)?;
    // The control plane may still be overloaded, so everything is retried.
    let list = async |client: &Client| client.summarize(&collection, selector, locate).await;
    let paths = client.persist(Deadline::after(DELETION_TIMEOUT), Poll::patient(), is_hopeless, list).await?;
    let deletions = stream::iter(&paths).map(|path| {
        let delete = async move |client: &Client| client.delete_at_once(path).await;
        client.persist(Deadline::after(DELETION_TIMEOUT), Poll::patient(), is_hopeless, delete)
    });
    deletions.buffer_unordered(DELETIONS).try_collect::<Vec<_>>().await?;
    Ok(paths.iter().filter_map(|path| path.name().map(str::to_owned)).collect())
}

#[cfg(test)]
mod tests {
    use cluster::kube::Connection;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::api::Api;
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_belongs_to_simulated_nodes_is_deleted() {
        let labelled = |name: &str| json!({ "metadata": { "name": name, "labels": { LABEL: "" } } });
        let pod = |name: &str, node: &str| json!({ "metadata": { "name": name, "namespace": "n" }, "spec": { "nodeName": node } });
        let request =
            |name: &str, group: &str| json!({ "metadata": { "name": name }, "spec": { "groups": [group] } });
        let api = Api::start(move |asked| {
            let items = match asked {
                "GET /api/v1/nodes?labelSelector=kubewright.dev/simulated" => {
                    json!([labelled("kubewright-simulated-1"), labelled("w1")])
                }
                "GET /api/v1/pods" => json!([
                    pod("a", "kubewright-simulated-1"),
                    pod("b", "w1"),
                    pod("c", "kubewright-simulated-2")
                ]),
                "GET /apis/certificates.k8s.io/v1/certificatesigningrequests" => {
                    json!([request("x", GROUP), request("y", "system:nodes")])
                }
                _ => json!([]),
            };
            (200, json!({ "items": items }))
        });
        let (removed, _) = Testbed::new(FakeHost::ready()).run(async |_| {
            let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
            remove(&client).await.unwrap()
        });
        let deleted: Vec<String> =
            api.requests().into_iter().filter(|asked| !asked.starts_with("GET")).collect();
        let expected = [
            "DELETE /api/v1/nodes/kubewright-simulated-1",
            "DELETE /apis/certificates.k8s.io/v1/certificatesigningrequests/x",
            "DELETE /api/v1/namespaces/n/pods/a",
        ];
        assert_eq!((removed, deleted), (1, expected.map(String::from).into()));
    }
}
