//! Compares the entries of `manifests` with the cluster, without changing it.

use std::collections::{BTreeMap, BTreeSet};

use host::ShellWord;
use host::diagnostic::Fault;
use host::parallel::in_parallel;
use kubeadm::observed::workload_hold::WorkloadHold;
use lifecycle::addons::manifests::requests::{CompareObjects, LoadInventory};
use lifecycle::addons::manifests::{
    DEFINITION, Inventory, KubectlFields, ObjectComparison, ObjectId, ObjectOutcome,
};
use lifecycle::addons::requests::ObserveWorkloadHold;
use lifecycle::settings::own_settings::Altered;
use serde_json::Value;

use super::chart_observation::{ChartObservation, ChartObserver};
use super::cloud_controller::{ControllerSearch, provided_by};
use super::dropped::Dropped;
use super::helm::Release;
use super::jobs::{has_run, must_run_again, repeated_jobs};
use super::provided_kinds::ProvidedKinds;
use super::release_edits::ReleaseJobs;
use super::{EntryChange, ManifestChanges, note};
use crate::FleetError;
use crate::connection::Connection;
use crate::file::{ClusterFile, ManifestEntry, State};
use crate::observed::Note;
use crate::observed::drift::{Difference, Kind};

/// So many entries are observed at once. Each chart needs up to three runs of Helm, and keeps its objects in memory.
const PARALLEL_CHARTS: usize = 4;

/// The comparison of all entries, one after the other.
pub(super) struct Comparison<'a> {
    pub file: &'a ClusterFile,
    /// `None` if the cluster does not exist yet.
    pub member: Option<&'a Connection>,
    pub inventory: Inventory,
    /// The objects of the entries so far, each with its entry.
    wanted: BTreeMap<ObjectId, &'a str>,
    /// The namespaces and API groups that these entries create.
    pub provided: BTreeSet<String>,
    /// The kinds that these entries define.
    pub kinds: ProvidedKinds,
    /// The entries that the cluster rejects for now, and that no earlier step could cure.
    pub blocked: BTreeSet<String>,
    controller: ControllerSearch,
    pub changes: ManifestChanges,
}

impl ManifestChanges {
    /// Compares the file with the cluster of `member`, or with one that is yet to be created.
    pub(crate) fn observe<'f>(
        file: &'f ClusterFile,
        member: Option<&'f Connection>,
    ) -> Result<Self, FleetError> {
        let Some(entries) = file.manifest_entries() else { return Ok(Self::default()) };
        // No entry could become ready, and no hook of a chart could run.
        if member.map(|member| member.query(&ObserveWorkloadHold)).transpose()?.flatten().is_some() {
            return Ok(Self { notes: vec![held_note()], ..Self::default() });
        }
        let inventory = member.map(|member| member.query(&LoadInventory)).transpose()?.unwrap_or_default();
        let mut comparison = Comparison {
            file,
            member,
            inventory,
            wanted: BTreeMap::new(),
            provided: BTreeSet::new(),
            kinds: ProvidedKinds::default(),
            blocked: BTreeSet::new(),
            controller: ControllerSearch::default(),
            changes: Self::default(),
        };
        let present = Vec::from_iter(entries.iter().filter(|entry| entry.state == State::Present));
        for group in present.chunks(PARALLEL_CHARTS) {
            let observe = |&entry: &&'f ManifestEntry| {
                let kubernetes_version = &file.kubernetes_version;
                let observer =
                    ChartObserver { member, kubernetes_version, entry, chart: entry.chart.as_ref()? };
                Some(observer.observe(ReleaseJobs::of(&comparison.inventory, &entry.name)))
            };
            for (entry, observation) in group.iter().zip(in_parallel(group, PARALLEL_CHARTS, observe)) {
                comparison.entry(entry, observation)?;
            }
        }
        let Comparison { inventory, wanted, blocked, controller, mut changes, .. } = comparison;
        changes.cloud_controller = controller.found;
        let Some(member) = member else { return Ok(changes) };
        let (wanted, mut deleted) = (wanted.into_keys().collect(), BTreeSet::new());
        for record in inventory.entries.iter().rev() {
            let dropped = Dropped::observe(member, entries, record, &wanted, &deleted)?;
            changes.notes.extend(dropped.notes());
            deleted.extend(dropped.deleted().cloned());
            changes
                .steps
                .extend(dropped.differences().map(|found| (EntryChange::Remove, record.name.clone(), found)));
        }
        changes.postpone(&blocked, entries);
        Ok(changes)
    }
}

fn held_note() -> Note {
    let message = "is neither compared nor applied while a practice restore holds the workloads";
    let arguments = WorkloadHold::release_arguments();
    let help = format!("start them in the practice cluster, then apply the file: kubectl {arguments}");
    Note::new(None, "manifests", message, help)
}

impl<'a> Comparison<'a> {
    /// `observation` is that of the entry's chart, if it has one.
    fn entry(
        &mut self,
        entry: &'a ManifestEntry,
        observation: Option<Result<ChartObservation<'_>, FleetError>>,
    ) -> Result<(), FleetError> {
        let recorded = self.inventory.find(&entry.name).and_then(|record| record.release.as_ref());
        let left = recorded.filter(|release| entry.chart.is_none() || release.namespace != entry.namespace());
        // A release is recorded before Helm runs, so it may never have existed.
        if let Some((member, left)) = self.member.zip(left)
            && member.observe_release(Release { name: &entry.name, namespace: &left.namespace })?.is_some()
        {
            let message = "its release cannot move to another namespace, or become a manifest; apply the entry with state: absent first";
            self.changes.faults.push(Fault::at(&entry.name, message));
            return Ok(());
        }
        let found = match entry.chart.as_ref().zip(observation) {
            Some((chart, observation)) => self.chart(entry, chart, observation?)?,
            None => self.objects(entry)?,
        };
        self.changes
            .steps
            .extend(found.map(|differences| (EntryChange::Apply, entry.name.clone(), differences)));
        Ok(())
    }

    /// What applying the objects of an entry changes; `None` if there is nothing to do.
    fn objects(&mut self, entry: &'a ManifestEntry) -> Result<Option<Vec<Difference>>, FleetError> {
        let Some(member) = self.member else { return Ok(Some(self.in_new_cluster(entry, entry.objects()))) };
        let compared = member.query(&CompareObjects(entry.with_namespace(entry.objects())))?;
        self.claim(entry, compared.iter().map(|it| it.id.clone()), entry.objects());
        let mut record = self.inventory.find(&entry.name).cloned().unwrap_or_default();
        if must_run_again(&record, &compared, entry.objects()) {
            record.jobs.clear();
        }
        let repeated = repeated_jobs(member, &compared, entry.objects())?;
        let (mut is_recorded, mut differences) = (record.is_finished && record.release.is_none(), Vec::new());
        for (ObjectComparison { id, outcome, kubectl_fields }, _) in
            compared.into_iter().zip(entry.objects()).filter(|(_, object)| !has_run(&record, object))
        {
            differences.extend(repeated.contains(&id).then(|| Difference::of_object(&id, "replace")));
            is_recorded &= record.objects.contains(&id);
            self.changes.notes.extend(kubectl_fields.map(|fields| kubectl_note(&entry.name, &id, fields)));
            let (reason, is_lasting) = match outcome {
                ObjectOutcome::UnknownKind if !self.provided.contains(id.group()) => {
                    (format!("the cluster does not serve this kind in {}", id.api_version), false)
                }
                ObjectOutcome::NoNamespace if !self.provided.contains(&id.namespace) => {
                    ("its namespace does not exist, and no earlier entry has it".into(), false)
                }
                // The definition of a custom resource may be about to change.
                ObjectOutcome::Refused { reason, is_lasting } => {
                    self.note_rejection(entry, !is_lasting);
                    (reason, is_lasting && !self.provided.contains(id.group()))
                }
                outcome => {
                    differences.extend(of_outcome(&id, outcome));
                    continue;
                }
            };
            // The entry's own changes may bring the definition or the webhook of a custom resource.
            let follows_changes = !self.changes.steps.is_empty()
                || (self.provided.contains(id.group()) && !differences.is_empty());
            let reason = format!("{id}: {reason}");
            if is_lasting {
                self.changes.refusals.push(Fault::at(&entry.name, reason))
            } else {
                self.doubt(entry, reason, follows_changes)
            }
            differences.push(Difference::of_object(&id, "apply"));
        }
        Ok((!is_recorded || !differences.is_empty()).then_some(differences))
    }

    /// What the objects of an entry change in a cluster that does not exist yet.
    pub fn in_new_cluster(&mut self, entry: &'a ManifestEntry, objects: &[Value]) -> Vec<Difference> {
        self.claim(entry, objects.iter().map(|object| entry.assumed_id(object)), objects);
        objects.iter().map(|object| Difference::of_object(&ObjectId::of(object), "create")).collect()
    }

    /// Notes an entry whose objects the cluster `rejects_for_now`, as it does while a webhook is down.
    pub fn note_rejection(&mut self, entry: &ManifestEntry, rejects_for_now: bool) {
        if rejects_for_now && self.changes.steps.iter().all(|(_, earlier, _)| self.blocked.contains(earlier))
        {
            self.blocked.insert(entry.name.clone());
        }
    }

    /// Records a failed dry run whose cause may be the state of the cluster.
    pub fn doubt(&mut self, entry: &ManifestEntry, reason: String, follows_changes: bool) {
        let list = if follows_changes { &mut self.changes.curable } else { &mut self.changes.doubts };
        list.push(Fault::at(&entry.name, reason));
    }

    /// Notes the objects of an entry, and what they provide for later ones. No object may stand twice.
    pub fn claim(
        &mut self,
        entry: &'a ManifestEntry,
        ids: impl Iterator<Item = ObjectId>,
        objects: &[Value],
    ) {
        for id in ids {
            // Helm skips a definition that exists, and has its own rules for an object that stands twice in one chart.
            let is_allowed =
                |other: &str| entry.chart.is_some() && (other == entry.name || id.kind == DEFINITION);
            if let Some(other) =
                self.wanted.insert(id.clone(), &entry.name).filter(|other| !is_allowed(other))
            {
                self.changes
                    .faults
                    .push(Fault::at(&entry.name, format!("{id} stands twice; the entry {other} has it too")));
            }
        }
        self.provide(objects);
        self.controller.add(entry, objects);
    }

    /// Whether one of the entries so far has this object.
    pub fn is_claimed(&self, id: &ObjectId) -> bool {
        self.wanted.contains_key(id)
    }

    /// Notes the namespaces and kinds that these objects add to the cluster.
    pub fn provide(&mut self, objects: &[Value]) {
        self.kinds.add(objects);
        self.provided.extend(objects.iter().filter_map(provided_by));
    }
}

fn kubectl_note(entry: &str, id: &ObjectId, KubectlFields { names, removal }: KubectlFields) -> Note {
    let (kind, patch) = (format!("{}.{}", id.kind, id.group()).to_lowercase(), removal.to_string());
    let namespace = (!id.namespace.is_empty()).then_some(["--namespace", &id.namespace]);
    let words = ["kubectl", "patch", kind.trim_end_matches('.'), &id.name]
        .into_iter()
        .chain(namespace.into_iter().flatten());
    let command = ShellWord::line(words.chain(["--type=json", "--patch", &patch]));
    note(
        entry,
        format!("lacks fields of {id} that kubectl apply has set, and that stay: {}", names.join(", ")),
        format!("add them to the manifest, or remove them: {command}"),
    )
    .advice()
}

/// What applying an object changes, as far as its dry run shows.
pub(super) fn of_outcome(id: &ObjectId, outcome: ObjectOutcome) -> Vec<Difference> {
    match outcome {
        ObjectOutcome::Same | ObjectOutcome::Refused { .. } => Vec::new(),
        ObjectOutcome::Differs { fields, is_drift } => {
            fields.into_iter().map(|field| Difference { is_drift, ..of_field(id, field) }).collect()
        }
        ObjectOutcome::Missing | ObjectOutcome::UnknownKind | ObjectOutcome::NoNamespace => {
            vec![Difference::of_object(id, "create")]
        }
    }
}

pub(super) fn of_field(id: &ObjectId, Altered { name, from, to }: Altered) -> Difference {
    Difference::new(Kind::Field, &format!("{id}: {name}"), from, to)
}
