//! Compares the entries of `manifests` with the cluster, without changing it.

use std::collections::{BTreeMap, BTreeSet};

use lifecycle::node::manifests::{
    DEFINITION, Inventory, ManifestRequest, ObjectComparison, ObjectFate, ObjectId, ObjectOutcome, Objects,
    ReleaseState, RemovalOrder, changed_fields,
};
use lifecycle::node::own_settings::Altered;
use serde_json::Value;

use super::dropped::Dropped;
use super::helm::{HelmError, Release};
use super::{ManifestChanges, fault};
use crate::FleetError;
use crate::connection::Connection;
use crate::drift::{Difference, Kind};
use crate::file::{Chart, ClusterFile, ManifestEntry, State};
use crate::plan::Action;

/// The comparison of all entries, one after the other.
struct Comparison<'a> {
    file: &'a ClusterFile,
    /// `None` if the cluster does not exist yet.
    member: Option<&'a Connection>,
    inventory: Inventory,
    /// The objects of the entries so far, each with its entry.
    wanted: BTreeMap<ObjectId, &'a str>,
    /// The namespaces and API groups that these entries create.
    provided: BTreeSet<String>,
    changes: ManifestChanges,
}

impl ManifestChanges {
    /// Compares the file with the cluster of `member`, or with one that is yet to be created.
    pub(crate) fn observe(file: &ClusterFile, member: Option<&Connection>) -> Result<Self, FleetError> {
        let Some(entries) = file.manifest_entries() else { return Ok(Self::default()) };
        let inventory = member
            .map(|member| member.manifests(ManifestRequest::Inventory))
            .transpose()?
            .unwrap_or_default();
        let mut comparison = Comparison {
            file,
            member,
            inventory,
            wanted: BTreeMap::new(),
            provided: BTreeSet::new(),
            changes: Self::default(),
        };
        entries
            .iter()
            .filter(|entry| entry.state == State::Present)
            .try_for_each(|entry| comparison.entry(entry))?;
        let Comparison { inventory, wanted, mut changes, .. } = comparison;
        let Some(member) = member else { return Ok(changes) };
        let (wanted, mut deleted) = (wanted.into_keys().collect(), BTreeSet::new());
        for record in inventory.entries.iter().rev() {
            let dropped = Dropped::observe(member, entries, record, &wanted, &deleted)?;
            changes.notes.extend(dropped.notes());
            deleted.extend(dropped.deleted().cloned());
            changes.steps.extend(
                dropped.differences().map(|found| (Action::RemoveManifests, record.name.clone(), found)),
            );
        }
        Ok(changes)
    }
}

impl<'a> Comparison<'a> {
    fn entry(&mut self, entry: &'a ManifestEntry) -> Result<(), FleetError> {
        let recorded = self.inventory.find(&entry.name).and_then(|record| record.release.as_ref());
        if recorded.is_some_and(|release| entry.chart.is_none() || release.namespace != entry.namespace()) {
            let message = "its release cannot move to another namespace, or become a manifest; apply the entry with state: absent first";
            self.changes.faults.push(fault(&entry.name, message.into()));
            return Ok(());
        }
        let found = match &entry.chart {
            Some(chart) => self.chart(entry, chart)?,
            None => self.objects(entry)?,
        };
        self.changes
            .steps
            .extend(found.map(|differences| (Action::ApplyManifests, entry.name.clone(), differences)));
        Ok(())
    }

    /// What applying the objects of an entry changes; `None` if there is nothing to do.
    fn objects(&mut self, entry: &'a ManifestEntry) -> Result<Option<Vec<Difference>>, FleetError> {
        let objects = Objects { all: entry.objects().to_vec(), namespace: entry.namespace().into() };
        let missing = |object| ObjectComparison { id: ObjectId::of(object), outcome: ObjectOutcome::Missing };
        let compared: Vec<ObjectComparison> = match self.member {
            Some(member) => member.manifests(ManifestRequest::Compare(objects))?,
            None => entry.objects().iter().map(missing).collect(),
        };
        self.claim(entry, compared.iter().map(|it| it.id.clone()), entry.objects());
        let is_changed = |it: &ObjectComparison| it.outcome != ObjectOutcome::Same;
        let changes_definitions = compared.iter().any(|it| it.id.kind == DEFINITION && is_changed(it));
        let record = self.inventory.find(&entry.name);
        let is_recorded = record.is_some_and(|record| {
            record.is_finished && compared.iter().all(|it| record.objects.contains(&it.id))
        });
        let mut differences = Vec::new();
        for ObjectComparison { id, outcome } in compared {
            let (reason, is_lasting) = match outcome {
                ObjectOutcome::Same => continue,
                ObjectOutcome::Differs { fields, is_drift } => {
                    differences.extend(
                        fields.into_iter().map(|field| Difference { is_drift, ..of_field(&id, field) }),
                    );
                    continue;
                }
                ObjectOutcome::UnknownKind if !self.provided.contains(id.group()) => {
                    (format!("the cluster does not serve this kind in {}", id.api_version), false)
                }
                ObjectOutcome::NoNamespace if !self.provided.contains(&id.namespace) => {
                    ("its namespace does not exist, and no earlier entry has it".into(), false)
                }
                ObjectOutcome::Missing | ObjectOutcome::UnknownKind | ObjectOutcome::NoNamespace => {
                    differences.push(Difference::of_object(&id, "create"));
                    continue;
                }
                // The definition of a custom resource, or its webhook, may be about to change.
                ObjectOutcome::Refused { reason, is_lasting } => {
                    (reason, is_lasting && !self.provided.contains(id.group()))
                }
            };
            // The entry's own changes may repair a webhook that refuses one of its objects.
            let may_be_cured = !is_lasting
                && (changes_definitions
                    || !self.changes.steps.is_empty()
                    || (id.stage().0 && self.provided.contains(id.group()) && !differences.is_empty()));
            self.refuse(entry, format!("{id}: {reason}"), may_be_cured);
            differences.push(Difference::of_object(&id, "apply"));
        }
        Ok((!is_recorded || !differences.is_empty()).then_some(differences))
    }

    /// What deploying a chart changes; `None` if there is nothing to do.
    fn chart(
        &mut self,
        entry: &'a ManifestEntry,
        chart: &Chart,
    ) -> Result<Option<Vec<Difference>>, FleetError> {
        let release = Release::of(entry);
        self.provided.insert(release.namespace.into());
        let state = self.member.map(|member| member.observe_release(release)).transpose()?.flatten();
        let mut differences = Vec::new();
        if let Some((member, state)) = self.member.zip(state.as_ref()) {
            if state.is_pending() && !state.is_interrupted() {
                let Release { name, namespace } = release;
                let message = format!(
                    "somebody else's helm is changing the release, or was stopped; wait, or run: helm rollback --namespace {namespace} {name}"
                );
                self.changes.faults.push(fault(name, message));
                return Ok(None);
            }
            let recorded =
                self.inventory.find(&entry.name).and_then(|record| record.release.as_ref()?.objects.clone());
            if let Some(objects) = recorded.filter(|_| state.is_deployed_from(chart.inputs.expose())) {
                // Charts may render random values, so unchanged inputs are not rendered again.
                differences = missing_objects(member, release, &objects)?;
                self.claim(entry, objects.into_iter(), &[]);
                return Ok((!differences.is_empty()).then_some(differences));
            }
        }
        let rendered = self.render(entry, chart, state.as_ref());
        let verb = if state.is_some() { "upgrade" } else { "install" };
        let is_drift = state.as_ref().is_some_and(ReleaseState::is_changed_by_others);
        differences
            .push(Difference { is_drift, ..Difference::of_release(release.namespace, release.name, verb) });
        let Some(rendered) = rendered else {
            let recorded =
                self.inventory.find(&entry.name).and_then(|record| record.release.as_ref()?.objects.clone());
            self.claim(entry, recorded.into_iter().flatten(), &[]);
            return Ok(Some(differences));
        };
        let Some(member) = self.member else {
            self.claim(entry, rendered.iter().map(ObjectId::of), &rendered);
            differences
                .extend(rendered.iter().map(|object| Difference::of_object(&ObjectId::of(object), "create")));
            return Ok(Some(differences));
        };
        let ids = member.identify(&rendered, release.namespace)?;
        self.claim(entry, ids.iter().cloned(), &rendered);
        let present = state
            .map(|state| release.objects(member, state.base))
            .transpose()
            .map_err(|e| FleetError::helm(&entry.name, e.reason()))?
            .unwrap_or_default();
        let mut present: BTreeMap<ObjectId, &Value> =
            member.identify(&present, release.namespace)?.into_iter().zip(&present).collect();
        for (id, object) in ids.iter().zip(&rendered) {
            match present.remove(id) {
                Some(former) => differences
                    .extend(changed_fields(former, object).into_iter().map(|field| of_field(id, field))),
                None => differences.push(Difference::of_object(id, "create")),
            }
        }
        let order = RemovalOrder {
            objects: present.into_keys().collect(),
            release: Some(entry.name.clone()),
            ..RemovalOrder::default()
        };
        let fates: Vec<ObjectFate> = member.manifests(ManifestRequest::CheckRemoval(order.clone()))?;
        let dropped = order.objects.iter().zip(fates).filter(|(_, fate)| *fate != ObjectFate::Gone);
        differences.extend(dropped.map(|(id, fate)| {
            Difference::of_object(id, if fate == ObjectFate::Deleted { "delete" } else { "keep" })
        }));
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
        let template = || release.template(chart, &self.file.kubernetes_version);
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
            Err(HelmError::Failed(reason)) => self.refuse(entry, reason, !self.changes.steps.is_empty()),
        }
        None
    }

    fn refuse(&mut self, entry: &ManifestEntry, reason: String, may_be_cured: bool) {
        if may_be_cured {
            self.changes.warnings.push(format!(
                "the run stops at {}, unless the changes before it cure this: {reason}",
                entry.name
            ));
        } else {
            self.changes.refusals.push(fault(&entry.name, reason));
        }
    }

    /// Notes the objects of an entry, and what they provide for later ones. No object may stand twice.
    fn claim(&mut self, entry: &'a ManifestEntry, ids: impl Iterator<Item = ObjectId>, objects: &[Value]) {
        for id in ids {
            // Helm has its own rules for an object that stands twice in one chart.
            if let Some(other) = self
                .wanted
                .insert(id.clone(), &entry.name)
                .filter(|other| *other != entry.name || entry.chart.is_none())
            {
                self.changes
                    .faults
                    .push(fault(&entry.name, format!("{id} stands twice; the entry {other} has it too")));
            }
        }
        let provided = |object: &Value| match object["kind"].as_str()? {
            "Namespace" => object["metadata"]["name"].as_str().map(str::to_owned),
            DEFINITION | "APIService" => object["spec"]["group"].as_str().map(str::to_owned),
            _ => None,
        };
        self.provided.extend(objects.iter().filter_map(provided));
    }
}

/// The objects of a release that somebody has deleted. A finished Job may delete itself.
fn missing_objects(
    member: &Connection,
    release: Release<'_>,
    objects: &BTreeSet<ObjectId>,
) -> Result<Vec<Difference>, FleetError> {
    let objects: Vec<ObjectId> = objects.iter().filter(|id| id.kind != "Job").cloned().collect();
    let order = RemovalOrder { objects, release: Some(release.name.into()), ..RemovalOrder::default() };
    let fates: Vec<ObjectFate> = member.manifests(ManifestRequest::CheckRemoval(order.clone()))?;
    let missing = order.objects.iter().zip(fates).filter(|(_, fate)| *fate == ObjectFate::Gone);
    Ok(missing.map(|(id, _)| Difference { is_drift: true, ..Difference::of_object(id, "create") }).collect())
}

fn of_field(id: &ObjectId, Altered { name, from, to }: Altered) -> Difference {
    Difference::new(Kind::Field, &format!("{id}: {name}"), from, to)
}
