//! The objects of the field `manifests` in a cluster file: what a control-plane node does for `cluster plan` and `cluster apply`.
//!
//! No request waits for long. The caller repeats those that report an obstacle.
//!
//! - An object is listed in the inventory before it is created, and is created with an annotation. Only an object that has both is
//!   ever deleted.
//! - One function decides what may be deleted (`removal.rs`), for the plan and the run, for manifests and for the objects of charts.
//! - A release's own labels say which inputs and which run have made it (`release.rs`), so a manual rollback is noticed.

mod application;
mod claims;
mod comparison;
mod inventory;
mod jobs;
mod kubectl_fields;
mod network_parts;
mod object_id;
mod occupants;
mod readiness;
mod release;
mod removal;
pub mod requests;

use cluster::kube::{ApiError, Client, ObjectPath, ServedKinds};
use kubeadm::Context;
use kubeadm::config::object_file::{fields_at, kind};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use application::ApplyProgress;
pub use claims::{ClaimOrigin, UsedClaim};
pub use comparison::{ObjectComparison, ObjectOutcome, changed_fields, without_secrets};
pub use inventory::{Inventory, InventoryEntry, ReleaseRecord};
pub use jobs::JobProgress;
pub use kubectl_fields::KubectlFields;
pub use object_id::{DEFINITION, ObjectId};
pub use readiness::Obstacle;
pub use release::{ReleaseState, release_labels};
pub use removal::{CREATED, ObjectFate, RemovalOrder};

use crate::node::NodeError;
use crate::node::administrator;

/// Objects with the namespace of those that name none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Objects {
    /// The objects, in the order in which they are applied.
    pub all: Vec<Value>,
    /// The default namespace.
    pub namespace: String,
    /// Whether the objects belong to a Helm release, and are only compared.
    pub is_of_release: bool,
}

/// A cluster, and the kinds that it serves.
struct Cluster {
    client: Client,
    kinds: ServedKinds,
}

impl Cluster {
    /// Connects to this control-plane node's cluster.
    async fn connect(context: Context<'_>) -> Result<Self, NodeError> {
        Ok(Self { client: administrator(context, None).await?, kinds: ServedKinds::default() })
    }

    /// Returns the path of an object, and makes its namespace fit its kind. `None` if the kind is not served.
    async fn locate(&mut self, object: &mut Value, namespace: &str) -> Result<Option<ObjectPath>, ApiError> {
        let api_version = object["apiVersion"].as_str().unwrap_or_default();
        let Some(served) = self.kinds.find(&self.client, api_version, kind(object)).await? else {
            return Ok(None);
        };
        if let Some(metadata) = fields_at(object, &["metadata"]) {
            let named = metadata.remove("namespace").filter(Value::is_string);
            metadata.extend(
                served.namespaced.then(|| ("namespace".into(), named.unwrap_or_else(|| namespace.into()))),
            );
        }
        Ok(Some(ObjectPath::served(object, &served)?))
    }

    /// Reads an object. If its version is no longer served, another version of its group may have it.
    async fn find(&mut self, id: &ObjectId) -> Result<Option<(ObjectPath, Value)>, ApiError> {
        let mut stub = id.stub();
        let mut path = self.locate(&mut stub, &id.namespace).await?;
        if path.is_none() {
            let versions = self.client.served_versions().await?;
            let is_of_group =
                |version: &String| version.split_once('/').is_some_and(|(group, _)| group == id.group());
            let Some(preferred) = versions.into_iter().find(is_of_group) else { return Ok(None) };
            stub["apiVersion"] = preferred.into();
            path = self.locate(&mut stub, &id.namespace).await?;
        }
        let Some(path) = path else { return Ok(None) };
        Ok(self.client.find(&path).await?.map(|object| (path, object)))
    }
}

fn failed(source: ApiError) -> NodeError {
    NodeError::Api { context: "the API server does not give or take an object".into(), source }
}
