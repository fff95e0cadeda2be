//! What others have changed or deleted in the objects of a release. The plan and the run both decide here.

use kubeadm::config::object_file::fields_at;
use kubeadm::network::HELM_RELEASE;
use lifecycle::addons::manifests::requests::CompareObjects;
use lifecycle::addons::manifests::{ObjectComparison, ObjectId, ObjectOutcome, Objects};
use serde_json::Value;

use super::compare::of_outcome;
use super::helm::Release;
use super::note;
use crate::FleetError;
use crate::connection::Connection;
use crate::drift::Difference;
use crate::plan::Note;

/// The objects of a revision, compared with the cluster.
#[derive(Default)]
pub(super) struct ReleaseEdits(Vec<ObjectComparison>);

impl ReleaseEdits {
    pub fn observe(member: &Connection, release: Release<'_>, objects: &[Value]) -> Result<Self, FleetError> {
        member.query(&CompareObjects(as_stored(release, objects))).map(Self)
    }

    /// Whether only an upgrade can undo the edits. A webhook that is created without the chart's hooks may lack its CA.
    pub fn need_upgrade(&self) -> bool {
        self.0.iter().any(|found| found.outcome.is_missing() && found.id.calls_workload())
    }

    /// Whether the state of the cluster has made a dry run fail.
    pub fn are_rejected_for_now(&self) -> bool {
        self.0.iter().any(|found| matches!(found.outcome, ObjectOutcome::Refused { is_lasting: false, .. }))
    }

    /// What undoing the edits of the objects that `stay` changes.
    pub fn differences(self, stays: impl Fn(&ObjectId) -> bool) -> Vec<Difference> {
        let staying = self.0.into_iter().filter(|found| stays(&found.id));
        let differences = staying.flat_map(|found| of_outcome(&found.id, found.outcome));
        differences.map(|difference| Difference { is_drift: true, ..difference }).collect()
    }

    /// Names the objects that cannot be compared.
    pub fn notes(&self, entry: &str) -> Vec<Note> {
        let refused = |ObjectComparison { id, outcome, .. }: &ObjectComparison| match outcome {
            ObjectOutcome::Refused { reason, .. } => Some(note(
                entry,
                format!("is not compared in {id}: {reason}"),
                "check that object yourself".into(),
            )),
            _ => None,
        };
        self.0.iter().filter_map(refused).collect()
    }
}

/// Those objects of a release that must stay as they are, with the marks that Helm adds. A finished Job may delete itself.
pub(super) fn as_stored(release: Release<'_>, objects: &[Value]) -> Objects {
    let marks = [
        ("labels", "app.kubernetes.io/managed-by", "Helm"),
        ("annotations", HELM_RELEASE, release.name),
        ("annotations", "meta.helm.sh/release-namespace", release.namespace),
    ];
    let mut all: Vec<Value> = objects.iter().filter(|object| object["kind"] != "Job").cloned().collect();
    for object in &mut all {
        for (field, name, value) in marks {
            fields_at(object, &["metadata", field]).map(|fields| fields.insert(name.into(), value.into()));
        }
    }
    Objects { all, namespace: release.namespace.into(), is_of_release: true }
}
