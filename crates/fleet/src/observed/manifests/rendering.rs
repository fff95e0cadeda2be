//! Renders a chart as closely as possible to what Helm will install. The plan and the run both render here.

use lifecycle::addons::manifests::ReleaseState;
use lifecycle::addons::manifests::requests::ObserveServedApis;
use serde_json::Value;

use super::helm::{HelmError, Release};
use super::provided_kinds::ProvidedKinds;
use crate::connection::Connection;
use crate::file::Chart;

/// The cluster for which a chart is rendered.
#[derive(Clone, Copy)]
pub(crate) struct ChartTarget<'a> {
    /// `None` if the cluster does not exist yet.
    pub member: Option<&'a Connection>,
    pub kubernetes_version: &'a str,
    /// The kinds that earlier entries will have added.
    pub provided: &'a ProvidedKinds,
}

/// The objects that Helm has rendered in the cluster.
pub(super) struct DryRun(Result<Vec<Value>, HelmError>);

impl DryRun {
    /// Returns `None` without a cluster, and for a release in a `state` that Helm does not upgrade.
    pub fn of(
        member: Option<&Connection>,
        release: Release<'_>,
        chart: &Chart,
        state: Option<&ReleaseState>,
    ) -> Option<Self> {
        let member = member.filter(|_| !state.is_some_and(ReleaseState::is_pending))?;
        Some(Self(release.dry_run(member, chart)))
    }
}

impl ChartTarget<'_> {
    /// Renders a chart, if possible in a dry run. `state` is that of its release.
    pub fn render(
        self,
        release: Release<'_>,
        chart: &Chart,
        state: Option<&ReleaseState>,
    ) -> Result<Vec<Value>, HelmError> {
        self.render_after(DryRun::of(self.member, release, chart, state), release, chart, state)
    }

    /// Like [`Self::render`], with a dry run that has already been made.
    pub(super) fn render_after(
        self,
        dry_run: Option<DryRun>,
        release: Release<'_>,
        chart: &Chart,
        state: Option<&ReleaseState>,
    ) -> Result<Vec<Value>, HelmError> {
        let template = |served| release.template(chart, self.kubernetes_version, &self.kinds_with(served));
        let Some(DryRun(rendered)) = dry_run else { return template(&self.served_kinds()?) };
        let error = match rendered {
            Err(error @ HelmError::Failed(_)) if state.is_none() => error,
            result => return result,
        };
        // The dry run of an installation fails on the kinds that the chart itself or an earlier entry will define.
        let served = self.served_kinds()?;
        let objects = match template(&served) {
            Ok(objects) => objects,
            Err(other) if other == error => return Err(error),
            Err(other) => {
                return Err(HelmError::Failed(format!(
                    "{}; and without the cluster: {}",
                    error.reason(),
                    other.reason()
                )));
            }
        };
        let mut later = self.provided.clone();
        later.add(&objects);
        let needs_later_kind =
            objects.iter().any(|object| later.has_kind_of(object) && !served.has_kind_of(object));
        if needs_later_kind { Ok(objects) } else { Err(error) }
    }

    /// The kinds that the cluster has now.
    pub fn served_kinds(self) -> Result<ProvidedKinds, HelmError> {
        let names = self.member.map(|member| member.query(&ObserveServedApis)).transpose();
        let mut served = ProvidedKinds::default();
        served.add_names(names.map_err(|error| HelmError::NotRun(error.to_string()))?.unwrap_or_default());
        Ok(served)
    }

    /// The kinds that the cluster will have when Helm runs.
    pub fn kinds_with(self, served: &ProvidedKinds) -> ProvidedKinds {
        let mut kinds = self.provided.clone();
        kinds.add_names(served.names().map(str::to_owned));
        kinds
    }
}
