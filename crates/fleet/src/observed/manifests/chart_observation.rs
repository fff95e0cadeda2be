//! The slow part of comparing a chart: what Helm and the cluster say about it. None of that depends on other entries, so several
//! charts are observed side by side.

use host::parallel::side_by_side;
use lifecycle::addons::manifests::ReleaseState;
use serde_json::Value;

use super::definitions::ComparedDefinitions;
use super::helm::{HelmError, Release};
use super::release_edits::{ReleaseEdits, ReleaseJobs};
use super::rendering::DryRun;
use crate::FleetError;
use crate::connection::Connection;
use crate::file::{Chart, ManifestEntry};

/// The chart of an entry, and the cluster that it is compared with.
#[derive(Clone, Copy)]
pub(super) struct ChartObserver<'a> {
    /// `None` if the cluster does not exist yet.
    pub member: Option<&'a Connection>,
    pub kubernetes_version: &'a str,
    pub entry: &'a ManifestEntry,
    pub chart: &'a Chart,
}

/// How a chart stands to its release.
pub(super) enum ChartObservation<'a> {
    /// There is no release.
    Missing(NextRevision),
    /// Somebody else's Helm is changing the release, or was stopped.
    Pending(ReleaseState),
    /// The release exists. `next` is `None` if it is deployed from the entry's inputs, and needs no upgrade.
    Present {
        member: &'a Connection,
        state: ReleaseState,
        of_base: Vec<Value>,
        edits: ReleaseEdits,
        next: Option<NextRevision>,
    },
}

/// What an installation or an upgrade would bring.
pub(super) struct NextRevision {
    pub dry_run: Option<DryRun>,
    /// `None` without a cluster.
    pub definitions: Option<Result<ComparedDefinitions, HelmError>>,
}

impl<'a> ChartObserver<'a> {
    /// `jobs` applies if the release is deployed from the entry's inputs.
    pub fn observe(self, jobs: ReleaseJobs) -> Result<ChartObservation<'a>, FleetError> {
        let release = Release::of(self.entry);
        let state = self.member.map(|member| member.observe_release(release)).transpose()?.flatten();
        let Some((member, state)) = self.member.zip(state) else {
            return self.next_revision(None).map(ChartObservation::Missing);
        };
        if state.is_pending() && !state.is_interrupted() {
            return Ok(ChartObservation::Pending(state));
        }
        // Charts may render random values, so unchanged inputs are not rendered again.
        let is_current = state.is_deployed_from(self.chart.inputs.expose());
        let base = || -> Result<_, FleetError> {
            let objects = release
                .objects(member, state.base)
                .map_err(|e| FleetError::helm(release.name, e.reason()))?;
            let jobs = if is_current { jobs } else { ReleaseJobs::LeftAlone };
            Ok((ReleaseEdits::observe(member, release, &objects, jobs)?, objects))
        };
        let next = || self.next_revision(Some(&state));
        let (base, observed) = side_by_side(base, || (!is_current).then(next));
        let (edits, of_base) = base?;
        let next = observed.or_else(|| edits.need_upgrade().then(next)).transpose()?;
        Ok(ChartObservation::Present { member, state, of_base, edits, next })
    }

    fn next_revision(self, state: Option<&ReleaseState>) -> Result<NextRevision, FleetError> {
        let release = Release::of(self.entry);
        let compare =
            |member| ComparedDefinitions::observe(member, release, self.chart, self.kubernetes_version);
        let (dry_run, definitions) =
            side_by_side(|| DryRun::of(self.member, release, self.chart, state), || self.member.map(compare));
        Ok(NextRevision { dry_run, definitions: definitions.transpose()? })
    }
}
