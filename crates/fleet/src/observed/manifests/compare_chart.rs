//! Compares the chart of an entry with its release.

use std::collections::BTreeMap;

use host::diagnostic::Fault;
use lifecycle::addons::manifests::requests::CheckRemoval;
use lifecycle::addons::manifests::{
    JobProgress, ObjectFate, ObjectId, ReleaseState, RemovalOrder, changed_fields,
};
use serde_json::Value;

use super::chart_observation::{ChartObservation, NextRevision};
use super::compare::{Comparison, of_field};
use super::definitions::DefinitionChanges;
use super::helm::{HelmError, Release, is_available};
use super::note;
use super::release_edits::ReleaseEdits;
use super::rendering::ChartTarget;
use crate::FleetError;
use crate::connection::Connection;
use crate::file::{Chart, ManifestEntry};
use crate::observed::Note;
use crate::observed::drift::Difference;

impl<'a> Comparison<'a> {
    /// What deploying a chart changes; `None` if there is nothing to do.
    pub fn chart(
        &mut self,
        entry: &'a ManifestEntry,
        chart: &Chart,
        observation: ChartObservation<'_>,
    ) -> Result<Option<Vec<Difference>>, FleetError> {
        let release @ Release { name, namespace } = Release::of(entry);
        self.provided.insert(namespace.into());
        let (member, state, of_base, edits, next) = match observation {
            ChartObservation::Missing(next) => {
                return self
                    .next_revision(entry, (chart, next), None, &[], ReleaseEdits::default())
                    .map(Some);
            }
            ChartObservation::Pending(ReleaseState { base, .. }) => {
                let message = format!(
                    "somebody else's helm is changing the release, or was stopped; wait, or run: helm rollback --namespace {namespace} {name} {base}"
                );
                self.changes.faults.push(Fault::at(name, message));
                return Ok(None);
            }
            ChartObservation::Present { member, state, of_base, edits, next } => {
                (member, state, of_base, edits, next)
            }
        };
        let failed = |error: HelmError| FleetError::helm(name, error.reason());
        if state.is_failed_installation() {
            self.changes.notes.extend(skipped_hooks_note(release, &release.hooks(member).map_err(failed)?));
        }
        self.note_rejection(entry, edits.are_rejected_for_now());
        let (present, edits) = match state.unfinished_revision() {
            Some(revision) => {
                self.changes
                    .notes
                    .extend((revision != state.base).then(|| failed_upgrade_note(release, state.base)));
                // Helm upgrades from the base, so its objects replace those of the same name.
                let unfinished = release.deletable_objects(member, revision).map_err(failed)?;
                ([unfinished, of_base].concat(), ReleaseEdits::default())
            }
            None => (of_base, edits),
        };
        self.changes.notes.extend(edits.notes(name));
        if let Some(next) = next {
            return self.next_revision(entry, (chart, next), Some(&state), &present, edits).map(Some);
        }
        self.claim(entry, member.identify(&present, namespace)?.into_iter(), &present);
        let has_become_ready = self.recorded_objects(name).is_some();
        Ok(Some(edits.differences(|_| true)).filter(|all| !all.is_empty() || !has_become_ready))
    }

    /// What installing or upgrading a release changes. `present` are the objects that it has now.
    fn next_revision(
        &mut self,
        entry: &'a ManifestEntry,
        (chart, next): (&Chart, NextRevision),
        state: Option<&ReleaseState>,
        present: &[Value],
        edits: ReleaseEdits,
    ) -> Result<Vec<Difference>, FleetError> {
        let release @ Release { name, namespace } = Release::of(entry);
        let is_drift = state.is_some_and(ReleaseState::is_changed_by_others) || edits.need_upgrade();
        let is_upgrade = state.is_some_and(ReleaseState::is_upgradable);
        let verb = if is_upgrade { "upgrade" } else { "install" };
        let mut differences = vec![Difference { is_drift, ..Difference::of_release(namespace, name, verb) }];
        let target = ChartTarget {
            member: self.member,
            kubernetes_version: &self.file.kubernetes_version,
            provided: &self.kinds,
        };
        let rendered = target.render_after(next.dry_run, release, chart, state);
        let definitions = next.definitions.map(|observed| self.definitions(release, observed, is_upgrade));
        let DefinitionChanges { all: definitions, created, note } = definitions.unwrap_or_default();
        match (rendered, self.member) {
            (Err(error), _) => {
                self.record_failure(entry, chart, error, note.filter(|_| !definitions.is_empty()));
                self.claim(entry, self.recorded_objects(name).unwrap_or_default().into_iter(), &[]);
            }
            (Ok(rendered), None) => differences.extend(self.in_new_cluster(entry, &rendered)),
            (Ok(rendered), Some(member)) => {
                let ids = member.identify(&rendered, namespace)?;
                let next = ids.iter().zip(&rendered).filter(|(id, _)| !definitions.contains(id));
                self.claim(entry, next.clone().map(|(id, _)| id.clone()), &rendered);
                differences.extend(created);
                differences.extend(between(member, release, present, next)?);
                let unsuccessful = if state.is_some() {
                    member.find_jobs(ids.iter(), JobProgress::Unsuccessful)?
                } else {
                    Vec::new()
                };
                differences.extend(unsuccessful.iter().map(|id| Difference::of_object(id, "replace")));
                differences.extend(edits.differences(|id| ids.contains(id)));
                self.changes.notes.extend(note);
            }
        }
        Ok(differences)
    }

    /// The objects of an entry's release, if they have become ready.
    fn recorded_objects(&self, entry: &str) -> Option<Vec<ObjectId>> {
        Some(self.inventory.find(entry)?.release.as_ref()?.objects.as_ref()?.iter().cloned().collect())
    }

    /// Records why a chart cannot be rendered. The cause may be the `outdated` CRDs.
    fn record_failure(
        &mut self,
        entry: &ManifestEntry,
        chart: &Chart,
        error: HelmError,
        outdated: Option<Note>,
    ) {
        match error {
            HelmError::Failed(reason) if is_available(chart) => {
                let cause = outdated.map(|note| format!("; the chart {}; {}", note.message, note.help));
                self.doubt(entry, reason + &cause.unwrap_or_default(), !self.changes.steps.is_empty());
            }
            error => self.changes.faults.push(Fault::at(&entry.name, error.reason())),
        }
    }
}

/// Names the hooks that only an installation runs. Installing again would not be safe, because such a hook may generate a key.
fn skipped_hooks_note(Release { name, namespace }: Release<'_>, hooks: &[Value]) -> Option<Note> {
    let is_skipped = |hook: &&Value| {
        let events = hook["metadata"]["annotations"]["helm.sh/hook"].as_str().unwrap_or_default();
        events.contains("-install") && !events.contains("-upgrade")
    };
    let skipped: Vec<String> =
        hooks.iter().filter(is_skipped).map(|hook| ObjectId::of(hook).to_string()).collect();
    (!skipped.is_empty()).then(|| {
        note(
            name,
            format!("has failed to install, and its upgrade does not run the hooks of an installation: {}", skipped.join(", ")),
            format!("if they must run, and the release holds no data yet, delete it and apply the file: helm uninstall --namespace {namespace} {name}"),
        ).advice()
    })
}

fn failed_upgrade_note(Release { name, namespace }: Release<'_>, base: u64) -> Note {
    note(
        name,
        "keeps the fields that its failed upgrade has added to objects, also if the chart drops them".into(),
        format!("to remove them, first run: helm rollback --namespace {namespace} {name} {base}"),
    )
    .advice()
}

/// How the next revision of a release differs from the present one.
fn between<'o>(
    member: &Connection,
    release: Release<'_>,
    present: &[Value],
    next: impl Iterator<Item = (&'o ObjectId, &'o Value)>,
) -> Result<Vec<Difference>, FleetError> {
    let mut present: BTreeMap<ObjectId, &Value> =
        member.identify(present, release.namespace)?.into_iter().zip(present).collect();
    let mut differences = Vec::new();
    for (id, object) in next {
        match present.remove(id) {
            Some(former) => differences
                .extend(changed_fields(former, object).into_iter().map(|field| of_field(id, field))),
            None => differences.push(Difference::of_object(id, "create")),
        }
    }
    let order = RemovalOrder {
        objects: present.into_keys().collect(),
        release: Some(release.name.into()),
        ..RemovalOrder::default()
    };
    let fates = member.query(&CheckRemoval(order.clone()))?;
    let dropped = order.objects.iter().zip(fates).filter(|(_, fate)| *fate != ObjectFate::Gone);
    differences.extend(dropped.map(|(id, fate)| {
        Difference::of_object(id, if fate == ObjectFate::Deleted { "delete" } else { "keep" })
    }));
    Ok(differences)
}
