//! Compares the chart of an entry with its release.

use std::collections::BTreeMap;

use host::diagnostic::Fault;
use lifecycle::addons::manifests::requests::CheckRemoval;
use lifecycle::addons::manifests::{
    JobProgress, ObjectFate, ObjectId, ReleaseState, RemovalOrder, changed_fields,
};
use serde_json::Value;

use super::compare::{Comparison, of_field};
use super::definitions::DefinitionChanges;
use super::helm::{HelmError, Release, is_available};
use super::note;
use super::release_edits::{ReleaseEdits, ReleaseJobs};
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
    ) -> Result<Option<Vec<Difference>>, FleetError> {
        let release @ Release { name, namespace } = Release::of(entry);
        self.provided.insert(namespace.into());
        let state = self.member.map(|member| member.observe_release(release)).transpose()?.flatten();
        let Some((member, state)) = self.member.zip(state) else {
            return self.next_revision(entry, chart, None, &[], ReleaseEdits::default()).map(Some);
        };
        if state.is_pending() && !state.is_interrupted() {
            let message = format!(
                "somebody else's helm is changing the release, or was stopped; wait, or run: helm rollback --namespace {namespace} {name} {}",
                state.base
            );
            self.changes.faults.push(Fault::at(name, message));
            return Ok(None);
        }
        let failed = |error: HelmError| FleetError::helm(name, error.reason());
        let of_base = release.objects(member, state.base).map_err(failed)?;
        if state.is_failed_installation() {
            self.changes.notes.extend(skipped_hooks_note(release, &release.hooks(member).map_err(failed)?));
        }
        let is_current = state.is_deployed_from(chart.inputs.expose());
        let jobs = if is_current { ReleaseJobs::of(&self.inventory, name) } else { ReleaseJobs::LeftAlone };
        let edits = ReleaseEdits::observe(member, release, &of_base, jobs)?;
        self.note_rejection(entry, edits.are_rejected_for_now());
        if let Some(revision) = state.unfinished_revision() {
            self.changes
                .notes
                .extend((revision != state.base).then(|| failed_upgrade_note(release, state.base)));
            // Helm upgrades from the base, so its objects replace those of the same name.
            let present = [release.deletable_objects(member, revision).map_err(failed)?, of_base].concat();
            return self
                .next_revision(entry, chart, Some(&state), &present, ReleaseEdits::default())
                .map(Some);
        }
        self.changes.notes.extend(edits.notes(name));
        // Charts may render random values, so unchanged inputs are not rendered again.
        if !is_current || edits.need_upgrade() {
            return self.next_revision(entry, chart, Some(&state), &of_base, edits).map(Some);
        }
        self.claim(entry, member.identify(&of_base, namespace)?.into_iter(), &of_base);
        let has_become_ready = self.recorded_objects(name).is_some();
        Ok(Some(edits.differences(|_| true)).filter(|all| !all.is_empty() || !has_become_ready))
    }

    /// What installing or upgrading a release changes. `present` are the objects that it has now.
    fn next_revision(
        &mut self,
        entry: &'a ManifestEntry,
        chart: &Chart,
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
        let rendered = target.render(release, chart, state);
        let definitions = self.member.map(|member| self.definitions(member, (release, chart), is_upgrade));
        let DefinitionChanges { all: definitions, created, note } =
            definitions.transpose()?.unwrap_or_default();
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
