//! The steps for the field `manifests`: applying one entry, and removing what it has dropped.

use std::collections::BTreeSet;
use std::time::Duration;

use lifecycle::addons::manifests::requests::{
    AdoptClaims, ApplyObjects, CheckReadiness, CompareObjects, FinishEntry, ForgetJobs, LoadInventory,
    RecordRelease, RemoveObjects,
};
use lifecycle::addons::manifests::{
    DEFINITION, InventoryEntry, ObjectId, Obstacle, ReleaseRecord, RemovalOrder,
};
use serde_json::Value;

use crate::FleetError;
use crate::connection::Site;
use crate::connection::hosts::Fleet;
use crate::file::{ManifestEntry, State};
use crate::observed::manifests::dropped::{Dropped, ReleaseFate};
use crate::observed::manifests::jobs::{
    digest_of_job, has_run, must_run_again, repeated_jobs, without_expiry,
};

/// The work on one entry, on a control-plane node.
pub(super) struct EntryRun<'a> {
    pub site: Site<'a>,
    pub name: &'a str,
    pub timeout: Duration,
    /// The nodes still wait for their cloud controller manager, so Pods are not awaited, and the entry stays unfinished.
    pub is_early: bool,
}

impl Fleet<'_> {
    /// Applies an entry, and waits until its objects are ready.
    pub(crate) fn apply_manifests(&self, site: Site<'_>, name: &str) -> Result<(), FleetError> {
        self.apply_entry(EntryRun::start(site, name, self.manifest_entry(name)))
    }

    /// Applies an entry whose Pods may be unable to run yet. [`Self::apply_manifests`] finishes it, as it does after a killed run.
    pub(crate) fn apply_early(&self, site: Site<'_>, name: &str) -> Result<(), FleetError> {
        self.apply_entry(EntryRun {
            is_early: true,
            ..EntryRun::start(site, name, self.manifest_entry(name))
        })
    }

    fn apply_entry(&self, run: EntryRun<'_>) -> Result<(), FleetError> {
        let Some(entry) = self.manifest_entry(run.name) else { return Ok(()) };
        match &entry.chart {
            Some(chart) => run.deploy(entry, chart, &self.file.kubernetes_version),
            None => run.apply_objects(entry),
        }
    }

    /// Removes what the cluster got from an entry, and the file no longer has.
    pub(crate) fn remove_manifests(&self, site: Site<'_>, name: &str) -> Result<(), FleetError> {
        let (member, run) = (site.connection, EntryRun::start(site, name, self.manifest_entry(name)));
        let inventory = member.query(&LoadInventory)?;
        let Some((entries, record)) = self.file.manifest_entries().zip(inventory.find(name)) else {
            return Ok(());
        };
        let mut wanted = BTreeSet::new();
        for entry in entries.iter().filter(|entry| entry.state == State::Present) {
            wanted.extend(member.identify(entry.objects(), entry.namespace())?);
            wanted.extend(
                inventory
                    .find(&entry.name)
                    .and_then(|record| record.release.clone()?.objects)
                    .into_iter()
                    .flatten(),
            );
        }
        let Dropped { mut order, release, .. } =
            Dropped::observe(member, entries, record, &wanted, &BTreeSet::new())?;
        if let Some((release, fate @ (ReleaseFate::Forgotten | ReleaseFate::Uninstalled { .. }))) = release {
            if let ReleaseFate::Uninstalled { objects, claims } = fate {
                member.query(&AdoptClaims { entry: name.into(), claims: claims.clone() })?;
                run.uninstall(release)?;
                run.remove(RemovalOrder { objects, release: Some(name.into()), ..order.clone() })?;
                order.objects.extend(claims);
            }
            run.record_release(None)?;
        }
        run.remove(order)
    }

    pub(crate) fn manifest_entry(&self, name: &str) -> Option<&ManifestEntry> {
        self.file.manifest_entries()?.iter().find(|entry| entry.name == name)
    }
}

impl<'a> EntryRun<'a> {
    fn start(site: Site<'a>, name: &'a str, entry: Option<&ManifestEntry>) -> Self {
        site.begin(name);
        Self { site, name, timeout: ManifestEntry::timeout_of(entry), is_early: false }
    }

    /// Those objects of an entry that this run checks. Later entries need the kinds of CRDs, also with `wait: false`.
    pub(super) fn awaited(&self, entry: &ManifestEntry, objects: &[ObjectId]) -> Vec<ObjectId> {
        objects
            .iter()
            .filter(|id| entry.waits() && !self.is_early || id.kind == DEFINITION)
            .cloned()
            .collect()
    }

    fn apply_objects(&self, entry: &ManifestEntry) -> Result<(), FleetError> {
        let record = self.reset_jobs(entry)?;
        let due: Vec<_> =
            entry.objects().iter().filter(|object| !has_run(&record, object)).cloned().collect();
        // A Job that deletes itself could vanish before its failure is seen, so it gets that setting last.
        let applied = self.apply_all(entry, &Vec::from_iter(due.iter().cloned().map(without_expiry)))?;
        let request = CheckReadiness(self.awaited(entry, &applied));
        self.wait(|| self.site.connection.query(&request))?;
        if self.is_early {
            return Ok(());
        }
        self.apply_all(
            entry,
            &Vec::from_iter(due.into_iter().filter(|object| digest_of_job(object).is_some())),
        )?;
        let jobs = entry.objects().iter().filter_map(digest_of_job).collect();
        self.site.connection.query(&FinishEntry { entry: self.name.into(), jobs })
    }

    /// Forgets or deletes the Jobs that must run again, and returns the entry's record. This precedes the creation of any object,
    /// because a resumed run would not find those objects missing.
    fn reset_jobs(&self, entry: &ManifestEntry) -> Result<InventoryEntry, FleetError> {
        let member = self.site.connection;
        let mut record = member.query(&LoadInventory)?.find(self.name).cloned().unwrap_or_default();
        // The plan has found that the release does not exist.
        if record.release.is_some() {
            self.record_release(None)?;
        }
        if entry.objects().iter().any(|object| object["kind"] == "Job") {
            let compared = member.query(&CompareObjects(entry.with_namespace(entry.objects())))?;
            if must_run_again(&record, &compared, entry.objects()) {
                member.query(&ForgetJobs { entry: self.name.into() })?;
                record.jobs.clear();
            }
            self.remove(RemovalOrder {
                objects: repeated_jobs(member, &compared, entry.objects())?,
                ..RemovalOrder::default()
            })?;
        }
        Ok(record)
    }

    fn apply_all(&self, entry: &ManifestEntry, due: &[Value]) -> Result<Vec<ObjectId>, FleetError> {
        let (member, mut applied) = (self.site.connection, Vec::new());
        self.wait(|| {
            let objects = entry.with_namespace(due.get(applied.len()..).unwrap_or_default());
            let progress = member.query(&ApplyObjects { entry: self.name.into(), objects })?;
            applied.extend(progress.applied);
            Ok(progress.obstacle)
        })?;
        Ok(applied)
    }

    /// Deletes those objects of an order that may be deleted, and waits until they no longer exist.
    pub(super) fn remove(&self, order: RemovalOrder) -> Result<(), FleetError> {
        let request = RemoveObjects { entry: self.name.into(), order };
        self.wait(|| self.site.connection.query(&request))
    }

    pub(super) fn record_release(&self, release: Option<ReleaseRecord>) -> Result<(), FleetError> {
        self.site.connection.query(&RecordRelease { entry: self.name.into(), release })
    }

    /// Repeats `attempt` until it meets no obstacle.
    pub(super) fn wait(
        &self,
        attempt: impl FnMut() -> Result<Option<Obstacle>, FleetError>,
    ) -> Result<(), FleetError> {
        let Some(Obstacle { object, reason, is_lasting }) = self.site.wait(self.timeout, attempt)? else {
            return Ok(());
        };
        let waited = if is_lasting { String::new() } else { format!(", after {} s", self.timeout.as_secs()) };
        Err(FleetError::Entry { name: self.name.into(), reason: format!("{object}: {reason}{waited}") })
    }
}
