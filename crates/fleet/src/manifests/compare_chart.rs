//! Compares the chart of an entry with its release.

use std::collections::BTreeMap;

use lifecycle::addons::manifests::requests::{CheckRemoval, CompareObjects};
use lifecycle::addons::manifests::{
    DEFINITION, ObjectComparison, ObjectFate, ObjectId, ObjectOutcome, ReleaseState, RemovalOrder,
    changed_fields,
};
use serde_json::Value;

use super::compare::{Comparison, of_field, of_outcome};
use super::fault;
use super::helm::{HelmError, Release, is_available};
use super::provided_kinds::ProvidedKinds;
use crate::FleetError;
use crate::connection::Connection;
use crate::drift::Difference;
use crate::file::{Chart, ManifestEntry};
use crate::plan::Note;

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
        let recorded = self.inventory.find(name).and_then(|record| record.release.as_ref()?.objects.clone());
        let mut present = Vec::new();
        if let Some((member, state)) = self.member.zip(state.as_ref()) {
            if state.is_pending() && !state.is_interrupted() {
                let message = format!(
                    "somebody else's helm is changing the release, or was stopped; wait, or run: helm rollback --namespace {namespace} {name}"
                );
                self.changes.faults.push(fault(name, message));
                return Ok(None);
            }
            let failed = |error: HelmError| FleetError::helm(name, error.reason());
            if let Some(revision) = state.unfinished_revision() {
                present = release.deletable_objects(member, revision).map_err(failed)?;
                self.changes.notes.push(Note {
                    host: None,
                    field: format!("manifests.{name}"),
                    message: "keeps the fields that its failed upgrade has added to objects, also if the chart drops them".into(),
                    help: format!("to remove them, first run: helm rollback --namespace {namespace} {name} {}", state.base),
                });
            }
            // Helm upgrades from this revision, so its objects replace those of the same name above.
            present.extend(release.objects(member, state.base).map_err(failed)?);
            // Charts may render random values, so unchanged inputs are not rendered again.
            if let Some(ids) = recorded.as_ref().filter(|_| state.is_deployed_from(chart.inputs.expose())) {
                self.claim(entry, ids.iter().cloned(), &present);
                let edits = edits(member, release, present, &mut self.changes.notes)?;
                return Ok(Some(edits).filter(|all| !all.is_empty()));
            }
        }
        let is_drift = state.as_ref().is_some_and(ReleaseState::is_changed_by_others);
        let mut differences = vec![Difference {
            is_drift,
            ..Difference::of_release(namespace, name, if state.is_some() { "upgrade" } else { "install" })
        }];
        match (self.render(entry, chart, state.as_ref()), self.member) {
            (None, _) => self.claim(entry, recorded.into_iter().flatten(), &[]),
            (Some(rendered), None) => differences.extend(self.in_new_cluster(entry, &rendered)),
            (Some(rendered), Some(member)) => {
                let ids = member.identify(&rendered, namespace)?;
                self.claim(entry, ids.iter().cloned(), &rendered);
                differences.extend(between(member, release, &present, ids.iter().zip(&rendered))?);
            }
        }
        Ok(Some(differences))
    }

    /// Renders a chart, if possible in its cluster. Records why it cannot be rendered.
    fn render(
        &mut self,
        entry: &ManifestEntry,
        chart: &Chart,
        state: Option<&ReleaseState>,
    ) -> Option<Vec<Value>> {
        let release = Release::of(entry);
        let template = || release.template(chart, &self.file.kubernetes_version, &ProvidedKinds::default());
        let defines_kinds = |objects: &Vec<Value>| objects.iter().any(|object| object["kind"] == DEFINITION);
        let rendered = match self.member.filter(|_| !state.is_some_and(ReleaseState::is_pending)) {
            None => template(),
            // The dry run of an installation does not know the kinds that the chart itself defines.
            Some(member) => release.dry_run(member, chart).or_else(|error| {
                state.is_none().then(template).and_then(Result::ok).filter(defines_kinds).ok_or(error)
            }),
        };
        match rendered {
            Ok(objects) => return Some(objects),
            Err(HelmError::NotRun(reason)) => self.changes.faults.push(fault(&entry.name, reason)),
            Err(HelmError::Failed(reason)) if !is_available(chart) => {
                self.changes.faults.push(fault(&entry.name, reason))
            }
            Err(HelmError::Failed(reason)) => self.doubt(entry, reason, !self.changes.steps.is_empty()),
        }
        None
    }
}

/// What others have changed or deleted in the objects of a release.
fn edits(
    member: &Connection,
    release: Release<'_>,
    all: Vec<Value>,
    notes: &mut Vec<Note>,
) -> Result<Vec<Difference>, FleetError> {
    let compared = member.query(&CompareObjects(release.lasting(all)))?;
    for ObjectComparison { id, outcome } in &compared {
        if let ObjectOutcome::Refused { reason, .. } = outcome {
            notes.push(Note {
                host: None,
                field: format!("manifests.{}", release.name),
                message: format!("is not compared in {id}: {reason}"),
                help: "check that object yourself".into(),
            });
        }
    }
    let differences =
        compared.into_iter().flat_map(|ObjectComparison { id, outcome }| of_outcome(&id, outcome));
    Ok(differences.map(|difference| Difference { is_drift: true, ..difference }).collect())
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
