//! What others have changed or deleted in the objects of a release. The plan and the run both decide here.

use kubeadm::config::object_file::fields_at;
use kubeadm::network::HELM_RELEASE;
use lifecycle::addons::manifests::requests::CompareObjects;
use lifecycle::addons::manifests::{Inventory, ObjectComparison, ObjectId, ObjectOutcome, Objects};
use serde_json::Value;

use super::compare::of_outcome;
use super::helm::Release;
use super::note;
use crate::FleetError;
use crate::connection::Connection;
use crate::observed::Note;
use crate::observed::drift::Difference;

/// The objects of a revision, compared with the cluster.
#[derive(Default)]
pub(crate) struct ReleaseEdits(Vec<ObjectComparison>);

impl ReleaseEdits {
    pub fn observe(
        member: &Connection,
        release: Release<'_>,
        objects: &[Value],
        jobs: ReleaseJobs,
    ) -> Result<Self, FleetError> {
        member.query(&CompareObjects(as_stored(release, objects, jobs))).map(Self)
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
        let of_object = |ObjectComparison { id, outcome, .. }| {
            let is_drift = !id.is_job();
            of_outcome(&id, outcome).into_iter().map(move |difference| Difference { is_drift, ..difference })
        };
        self.0.into_iter().filter(|found| stays(&found.id)).flat_map(of_object).collect()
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

/// Whether the Jobs of a release are restored like its other objects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReleaseJobs {
    /// The Jobs have succeeded, or have only just been created. They may delete themselves.
    LeftAlone,
    /// No run has seen the release ready, so a Job that has failed or is missing must run again.
    Owed,
}

impl ReleaseJobs {
    /// The state of the Jobs of an entry's release that is not upgraded.
    pub fn of(inventory: &Inventory, entry: &str) -> Self {
        let release = inventory.find(entry).and_then(|record| record.release.as_ref());
        if release.is_some_and(|release| release.objects.is_none() && !release.was_ready) {
            Self::Owed
        } else {
            Self::LeftAlone
        }
    }
}

/// Those objects of a release that must stay as they are, with the marks that Helm adds.
pub(crate) fn as_stored(release: Release<'_>, objects: &[Value], jobs: ReleaseJobs) -> Objects {
    let marks = [
        ("labels", "app.kubernetes.io/managed-by", "Helm"),
        ("annotations", HELM_RELEASE, release.name),
        ("annotations", "meta.helm.sh/release-namespace", release.namespace),
    ];
    let mut all: Vec<Value> = objects
        .iter()
        .filter(|object| jobs == ReleaseJobs::Owed || object["kind"] != "Job")
        .cloned()
        .collect();
    for object in &mut all {
        for (field, name, value) in marks {
            fields_at(object, &["metadata", field]).map(|fields| fields.insert(name.into(), value.into()));
        }
    }
    Objects { all, namespace: release.namespace.into(), is_of_release: true }
}
