//! The field `manifests`: compares its entries with the cluster.
//!
//! A control-plane node works on the objects (`lifecycle::addons::manifests`), and the `helm` of this machine on releases.
//!
//! Each entry is one step, and `helm` reaches the API server through `cluster relay`.

mod chart_observation;
mod cloud_controller;
mod compare;
mod compare_chart;
pub(crate) mod definitions;
pub(crate) mod dropped;
pub(crate) mod helm;
mod images;
pub(crate) mod jobs;
pub(crate) mod provided_kinds;
pub(crate) mod release_edits;
pub(crate) mod rendering;

use std::collections::BTreeSet;

use host::diagnostic::Fault;
use lifecycle::addons::manifests::requests::{FindJobs, IdentifyObjects, ObserveRelease};
use lifecycle::addons::manifests::{JobProgress, ObjectId, Objects, ReleaseState};
use serde_json::Value;

use crate::FleetError;
use crate::connection::Connection;
use crate::file::{ManifestEntry, State};
use crate::observed::Note;
use crate::observed::drift::Difference;
pub use cloud_controller::CloudController;
use helm::Release;

/// What happens to the objects of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryChange {
    /// They are created or changed.
    Apply,
    /// Those that the file has dropped are deleted.
    Remove,
}

/// How the cluster differs from the field `manifests`.
#[derive(Clone, Debug, Default)]
pub struct ManifestChanges {
    /// What to do, in order: the change, the name of its entry, and what it changes.
    pub steps: Vec<(EntryChange, String, Vec<Difference>)>,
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
    /// The cloud controller manager, if an entry has one.
    pub cloud_controller: Option<CloudController>,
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

    /// Moves the steps of `blocked` entries behind those that may cure them, because the webhook that is down may belong to a later
    /// entry. An entry that is merely dropped is not removed early: a blocked one may be its replacement.
    fn postpone(&mut self, blocked: &BTreeSet<String>, entries: &[ManifestEntry]) {
        let is_absent =
            |name: &String| entries.iter().any(|it| it.name == *name && it.state == State::Absent);
        let may_cure = |(action, name, _): &(EntryChange, String, _)| {
            !blocked.contains(name) && (*action == EntryChange::Apply || is_absent(name))
        };
        let is_held_up = self.steps.iter().any(|(_, name, _)| blocked.contains(name));
        if is_held_up && self.steps.iter().any(may_cure) {
            self.steps.sort_by_key(|step| !may_cure(step));
            let is_blocked =
                |doubt: &mut Fault| doubt.place.as_ref().is_some_and(|name| blocked.contains(name));
            self.curable.extend(self.doubts.extract_if(.., is_blocked));
        }
    }
}

impl ManifestEntry {
    /// The identity of an object of this entry without a cluster, which alone knows the kinds that have no namespace.
    fn assumed_id(&self, object: &Value) -> ObjectId {
        let id = ObjectId::of(object);
        if id.namespace.is_empty() { ObjectId { namespace: self.namespace().into(), ..id } } else { id }
    }

    /// Objects of this entry, with the namespace of those that name none.
    pub(crate) fn with_namespace(&self, objects: &[Value]) -> Objects {
        Objects { all: objects.to_vec(), namespace: self.namespace().into(), is_of_release: false }
    }
}

impl Connection {
    pub(crate) fn identify(&self, objects: &[Value], namespace: &str) -> Result<Vec<ObjectId>, FleetError> {
        let all = objects.iter().map(|object| ObjectId::of(object).stub()).collect();
        self.query(&IdentifyObjects(Objects { all, namespace: namespace.into(), is_of_release: false }))
    }

    /// Those of the objects that are Jobs, and have made this progress.
    pub(crate) fn find_jobs<'a>(
        &self,
        objects: impl Iterator<Item = &'a ObjectId>,
        progress: JobProgress,
    ) -> Result<Vec<ObjectId>, FleetError> {
        let jobs: Vec<ObjectId> = objects.filter(|id| id.is_job()).cloned().collect();
        if jobs.is_empty() { Ok(jobs) } else { self.query(&FindJobs { jobs, progress }) }
    }

    pub(crate) fn observe_release(&self, release: Release<'_>) -> Result<Option<ReleaseState>, FleetError> {
        self.query(&ObserveRelease { entry: release.name.into(), namespace: release.namespace.into() })
    }
}

/// A note in the plan about an entry.
fn note(entry: &str, message: String, help: String) -> Note {
    Note::new(None, &format!("manifests.{entry}"), message, help)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The order of these steps while the entry `shop` is blocked, and whether its failed dry run still refuses the plan.
    fn order(steps: &[(EntryChange, &str)]) -> (Vec<String>, bool) {
        let entries: Vec<ManifestEntry> =
            serde_json::from_value(json!([{ "name": "absent", "state": "absent" }])).unwrap();
        let mut changes = ManifestChanges {
            steps: steps.iter().map(|(action, name)| (*action, (*name).to_owned(), Vec::new())).collect(),
            doubts: vec![Fault::at("shop", "its webhook is down")],
            ..ManifestChanges::default()
        };
        changes.postpone(&["shop".into()].into(), &entries);
        (changes.steps.into_iter().map(|(_, name, _)| name).collect(), !changes.doubts.is_empty())
    }

    #[test]
    fn a_blocked_entry_follows_changed_and_absent_entries_but_not_dropped_ones() {
        let (apply, remove) = (EntryChange::Apply, EntryChange::Remove);
        let (names, is_refused) =
            order(&[(apply, "shop"), (apply, "policy"), (remove, "dropped"), (remove, "absent")]);
        assert_eq!((names.join(" ").as_str(), is_refused), ("policy absent shop dropped", false));
        let (names, is_refused) = order(&[(apply, "shop"), (remove, "dropped")]);
        assert_eq!((names.join(" ").as_str(), is_refused), ("shop dropped", true));
    }
}
