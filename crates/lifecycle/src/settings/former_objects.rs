//! ConfigMaps and workloads as they were before a step of a cluster file.
//!
//! A step renders these objects whole, which drops what others have set in them. So only a copy can restore them.

use cluster::api::internal::Timeouts;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::node::NodeError;

/// Copies of objects. They may contain secrets.
#[derive(Default, Serialize, Deserialize)]
pub struct FormerObjects(Vec<Value>);

impl FormerObjects {
    /// Reads the objects that these stubs name, as far as they exist.
    pub(super) async fn observe(client: &Client, stubs: &[Value]) -> Result<Self, NodeError> {
        let mut objects = Vec::new();
        for stub in stubs {
            let read = async |client: &Client| client.find(&ObjectPath::of(stub)?).await;
            let found = client.persist(deadline(), Poll::shared(), ApiError::is_final, read).await;
            objects.extend(found.map_err(|source| failed("read", stub, source))?);
        }
        Ok(Self(objects))
    }

    /// Restores the objects in their order, and returns those that had changed. One that has been deleted stays deleted.
    pub(super) async fn restore(&self, client: &Client) -> Result<Vec<Value>, NodeError> {
        let mut changed = Vec::new();
        for former in &self.0 {
            // The update is refused if anybody has changed the object since it was read, and is then tried again.
            let update = async |client: &Client| -> Result<bool, ApiError> {
                let present = client.find(&ObjectPath::of(former)?).await?;
                let Some(object) = present.and_then(|present| restored(&present, former)) else {
                    return Ok(false);
                };
                client.replace(&object).await.map(|_| true)
            };
            let updated = client.persist(deadline(), Poll::shared(), ApiError::is_final, update).await;
            if updated.map_err(|source| failed("restore", former, source))? {
                changed.push(former.clone());
            }
        }
        Ok(changed)
    }
}

/// The present object with its former content; `None` if it has that content.
fn restored(present: &Value, former: &Value) -> Option<Value> {
    let mut object = present.clone();
    let fields = object.as_object_mut()?;
    if former["kind"] == "ConfigMap" {
        fields.insert("data".into(), former["data"].clone());
        // An annotation has the digest by which kubeadm recognizes a configuration that it has generated.
        let annotations = former["metadata"]["annotations"].clone();
        let is_same = present["data"] == former["data"] && present["metadata"]["annotations"] == annotations;
        fields.get_mut("metadata")?.as_object_mut()?.insert("annotations".into(), annotations);
        (!is_same).then_some(object)
    } else {
        fields.insert("spec".into(), former["spec"].clone());
        (present["spec"] != former["spec"]).then_some(object)
    }
}

fn deadline() -> Deadline<'static> {
    Deadline::after(Timeouts::default().kubernetes_api_call)
}

fn failed(verb: &str, object: &Value, source: ApiError) -> NodeError {
    let [kind, name] =
        [&object["kind"], &object["metadata"]["name"]].map(|it| it.as_str().unwrap_or_default());
    NodeError::Api { context: format!("cannot {verb} the {kind} {name}"), source }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_workload_gets_its_former_spec_and_keeps_its_metadata() {
        let deployment = |revision: &str, spec: Value| {
            let metadata = json!({ "resourceVersion": revision, "annotations": { "revision": revision } });
            json!({ "kind": "Deployment", "metadata": metadata, "spec": spec })
        };
        let former = deployment("1", json!({ "replicas": 2 }));
        let present = deployment("2", json!({ "replicas": 0, "paused": true }));
        let expected = deployment("2", json!({ "replicas": 2 }));
        assert_eq!(restored(&present, &former).as_ref(), Some(&expected));
        assert_eq!(restored(&expected, &former), None);
    }

    #[test]
    fn a_config_map_gets_its_former_data_with_their_digest() {
        let map = |version: &str, text: &str| {
            let metadata = json!({ "resourceVersion": version, "annotations": { "hash": text } });
            json!({ "kind": "ConfigMap", "metadata": metadata, "data": { "kubelet": text } })
        };
        assert_eq!(restored(&map("2", "new"), &map("1", "old")), Some(map("2", "old")));
        assert_eq!(restored(&map("2", "old"), &map("1", "old")), None);
    }
}
