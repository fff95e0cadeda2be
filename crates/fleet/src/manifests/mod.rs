//! The field `manifests`: compares its entries with the cluster, applies them, and removes what the file has dropped.
//!
//! A control-plane node works on the objects (`lifecycle::addons::manifests`), and the `helm` of this machine on releases.
//!
//! Each entry is one step, and `helm` reaches the API server through `cluster relay`.

mod apply;
mod compare;
mod compare_chart;
mod dropped;
mod helm;
mod images;
mod provided_kinds;

use host::diagnostic::Fault;
use lifecycle::addons::manifests::requests::{IdentifyObjects, ObserveRelease};
use lifecycle::addons::manifests::{InventoryEntry, ObjectId, Objects, ReleaseState};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::FleetError;
use crate::connection::Connection;
use crate::drift::Difference;
use crate::plan::{Action, Note};
use helm::Release;

/// How the cluster differs from the field `manifests`.
#[derive(Clone, Debug, Default)]
pub struct ManifestChanges {
    /// What to do, in order: the action, the name of its entry, and what it changes.
    pub steps: Vec<(Action, String, Vec<Difference>)>,
    /// What the file has dropped, but stays.
    pub notes: Vec<Note>,
    /// Entries that cannot be applied.
    pub faults: Vec<Fault>,
    /// Objects that the API server refuses. An upgrade or other settings may change that.
    pub refusals: Vec<Fault>,
    /// Failed dry runs whose cause may be the state of the cluster, such as a webhook on a lost node.
    pub doubts: Vec<Fault>,
    /// Failed dry runs that the changes of earlier entries may cure.
    pub curable: Vec<Fault>,
}

impl ManifestChanges {
    /// Says where a run may stop, for a plan that has not refused these entries.
    pub fn warnings(&self) -> Vec<String> {
        let warning = |fault: &Fault| {
            format!(
                "the run stops at {}, unless the steps before it cure this: {}",
                fault.place.as_deref().unwrap_or_default(),
                fault.message
            )
        };
        [&self.refusals, &self.doubts, &self.curable].into_iter().flatten().map(warning).collect()
    }
}

impl Connection {
    fn identify(&self, objects: &[Value], namespace: &str) -> Result<Vec<ObjectId>, FleetError> {
        let all = objects.iter().map(|object| ObjectId::of(object).stub()).collect();
        self.query(&IdentifyObjects(Objects { all, namespace: namespace.into(), is_of_release: false }))
    }

    fn observe_release(&self, release: Release<'_>) -> Result<Option<ReleaseState>, FleetError> {
        self.query(&ObserveRelease { entry: release.name.into(), namespace: release.namespace.into() })
    }
}

/// The digest of a Job that deletes itself when it has run.
fn digest_of_job(object: &Value) -> Option<String> {
    let deletes_itself = object["kind"] == "Job" && object["spec"]["ttlSecondsAfterFinished"].is_number();
    deletes_itself.then(|| {
        Sha256::digest(object.to_string()).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
    })
}

/// Makes such a Job stay. Other objects are returned as they are.
fn without_expiry(mut object: Value) -> Value {
    if digest_of_job(&object).is_some() {
        object["spec"].as_object_mut().map(|spec| spec.remove("ttlSecondsAfterFinished"));
    }
    object
}

/// Whether an object is such a Job, and has run as it is now.
fn has_run(record: &InventoryEntry, object: &Value) -> bool {
    digest_of_job(object).is_some_and(|digest| record.jobs.contains(&digest))
}

fn fault(entry: &str, message: String) -> Fault {
    Fault { place: Some(entry.into()), message, suggestion: None }
}
