//! The steps for an entry with a chart: installing, upgrading and uninstalling its release, and undoing edits.

use std::collections::BTreeSet;

use lifecycle::addons::manifests::requests::{
    CheckReadiness, CheckReleaseReadiness, ForgetInterruptedRevision, LoadInventory, ProtectObjects,
    RevertReleaseEdits,
};
use lifecycle::addons::manifests::{
    DEFINITION, JobProgress, ObjectId, Objects, ReleaseRecord, ReleaseState, RemovalOrder,
};
use serde_json::Value;

use super::apply::EntryRun;
use crate::FleetError;
use crate::file::{Chart, ManifestEntry};
use crate::observed::manifests::definitions::missing_definitions;
use crate::observed::manifests::helm::{HelmError, Release};
use crate::observed::manifests::provided_kinds::ProvidedKinds;
use crate::observed::manifests::release_edits::{ReleaseEdits, ReleaseJobs, as_stored};
use crate::observed::manifests::rendering::ChartTarget;

impl EntryRun<'_> {
    /// Gives the release the entry's chart and values, and waits until its objects are ready.
    pub(super) fn deploy(
        &self,
        entry: &ManifestEntry,
        chart: &Chart,
        kubernetes_version: &str,
    ) -> Result<(), FleetError> {
        let (member, release) = (self.site.connection, Release::of(entry));
        let record = |objects, was_ready| {
            self.record_release(Some(ReleaseRecord {
                namespace: release.namespace.into(),
                objects,
                was_ready,
            }))
        };
        let state = member.observe_release(release)?;
        let (objects, jobs) = if let Some(objects) = self.current_objects(release, chart, state.as_ref())? {
            let jobs = ReleaseJobs::of(&member.query(&LoadInventory)?, self.name);
            record(None, jobs == ReleaseJobs::LeftAlone)?;
            (objects, jobs)
        } else {
            record(None, false)?;
            (self.upgrade(release, chart, state.as_ref(), kubernetes_version)?, ReleaseJobs::LeftAlone)
        };
        if state.is_some() {
            self.restore(as_stored(release, &objects, jobs))?;
        }
        let all = member.identify(&objects, release.namespace)?;
        let request = CheckReleaseReadiness(self.awaited(entry, &all));
        self.wait(|| member.query(&request))?;
        if self.is_early { Ok(()) } else { record(Some(all.into_iter().collect()), false) }
    }

    /// Uninstalls a release. Its objects may still exist afterwards.
    pub(super) fn uninstall(
        &self,
        release @ Release { name, namespace }: Release<'_>,
    ) -> Result<(), FleetError> {
        release.uninstall(self.site.connection, self.timeout).map_err(|error| {
            let cause = self.unfinished_hook(release).map(|hook| {
                format!("; {hook}; to remove the release without its hooks, run: helm uninstall --no-hooks --namespace {namespace} {name}")
            });
            self.failed(error, cause)
        })
    }

    /// The objects of a release that needs no upgrade.
    fn current_objects(
        &self,
        release: Release<'_>,
        chart: &Chart,
        state: Option<&ReleaseState>,
    ) -> Result<Option<Vec<Value>>, FleetError> {
        let member = self.site.connection;
        let Some(state) = state.filter(|state| state.is_deployed_from(chart.inputs.expose())) else {
            return Ok(None);
        };
        let objects = release.objects(member, state.base).map_err(|error| self.failed(error, None))?;
        Ok((!ReleaseEdits::observe(member, release, &objects, ReleaseJobs::LeftAlone)?.need_upgrade())
            .then_some(objects))
    }

    /// Installs or upgrades a release that is in the state `found`, and returns its objects.
    fn upgrade(
        &self,
        release: Release<'_>,
        chart: &Chart,
        found: Option<&ReleaseState>,
        kubernetes_version: &str,
    ) -> Result<Vec<Value>, FleetError> {
        let (member, failed) = (self.site.connection, |error| self.failed(error, None));
        let ids_of = |objects: Result<Vec<Value>, HelmError>| -> Result<BTreeSet<ObjectId>, FleetError> {
            Ok(member.identify(&objects.map_err(failed)?, release.namespace)?.into_iter().collect())
        };
        // Helm upgrades from the last deployed revision, and would leave what a failed one has created.
        let unfinished = found.and_then(ReleaseState::unfinished_revision);
        let of_unfinished = ids_of(
            unfinished.map_or(Ok(Vec::new()), |revision| release.deletable_objects(member, revision)),
        )?;
        // This also keeps Helm from installing a release that no later plan could read.
        let target =
            ChartTarget { member: Some(member), kubernetes_version, provided: &ProvidedKinds::default() };
        let next = ids_of(target.render(release, chart, found))?;
        member.query(&ForgetInterruptedRevision {
            entry: self.name.into(),
            namespace: release.namespace.into(),
        })?;
        let state = member.observe_release(release)?;
        if state.is_none() {
            self.create_definitions(release, chart, kubernetes_version)?;
        }
        let of_base =
            ids_of(state.as_ref().map_or(Ok(Vec::new()), |state| release.objects(member, state.base)))?;
        let order = |former: BTreeSet<ObjectId>| RemovalOrder {
            objects: former.difference(&next).cloned().collect(),
            release: Some(self.name.into()),
            ..RemovalOrder::default()
        };
        member.query(&ProtectObjects { entry: self.name.into(), order: order(&of_base | &of_unfinished) })?;
        self.remove(order(&of_unfinished - &of_base))?;
        // Helm can neither change a Job nor start it again, but it creates one that is missing.
        let objects = member.find_jobs(next.iter(), JobProgress::Unsuccessful)?;
        self.remove(RemovalOrder { objects, ..order(BTreeSet::new()) })?;
        release.deploy(member, chart, state.as_ref(), self.timeout).map_err(|error| {
            self.failed(error, self.unfinished_hook(release).map(|hook| format!("; {hook}")))
        })?;
        let revision = member.observe_release(release)?.map_or(0, |state| state.revision);
        release.objects(member, revision).map_err(failed)
    }

    /// Creates the CRDs of a chart's directory `crds`. Helm 4 would not wait until they are served, unless it waits for everything.
    fn create_definitions(
        &self,
        release: Release<'_>,
        chart: &Chart,
        kubernetes_version: &str,
    ) -> Result<(), FleetError> {
        let member = self.site.connection;
        // The plan has a note on CRDs that cannot be read, and Helm may still create them.
        let Ok(definitions) = release.definitions(chart, kubernetes_version) else { return Ok(()) };
        let missing = missing_definitions(member, release, definitions.objects)?;
        let request =
            CheckReadiness(missing.all.iter().map(ObjectId::of).filter(|id| id.kind == DEFINITION).collect());
        self.restore(missing)?;
        self.wait(|| member.query(&request))
    }

    /// Applies those objects of a release that differ or are missing.
    fn restore(&self, objects: Objects) -> Result<(), FleetError> {
        let request = RevertReleaseEdits(objects);
        self.wait(|| self.site.connection.query(&request))
    }

    /// Names a Job among the release's hooks that has not succeeded, with the cause. Helm's error may have neither.
    fn unfinished_hook(&self, release: Release<'_>) -> Option<String> {
        let member = self.site.connection;
        let mut all = member.identify(&release.hooks(member).ok()?, release.namespace).ok()?;
        all.retain(ObjectId::is_job);
        let obstacle = member.query(&CheckReleaseReadiness(all)).ok()??;
        Some(format!("its hook {}: {}", obstacle.object, obstacle.reason))
    }

    fn failed(&self, error: HelmError, cause: Option<String>) -> FleetError {
        FleetError::Entry { name: self.name.into(), reason: error.reason() + &cause.unwrap_or_default() }
    }
}
