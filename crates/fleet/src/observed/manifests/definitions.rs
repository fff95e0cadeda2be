//! The CRDs in a chart's directory `crds`. The missing ones are created when a release is installed, and none is ever changed.

use lifecycle::addons::manifests::requests::CompareObjects;
use lifecycle::addons::manifests::{ObjectComparison, ObjectId, ObjectOutcome, Objects};
use serde_json::Value;

use super::compare::Comparison;
use super::helm::{ChartDefinitions, HelmError, Release};
use super::note;
use crate::FleetError;
use crate::connection::Connection;
use crate::file::Chart;
use crate::observed::Note;
use crate::observed::drift::Difference;

/// What becomes of these CRDs when a release is installed or upgraded.
#[derive(Default)]
pub(crate) struct DefinitionChanges {
    pub all: Vec<ObjectId>,
    pub created: Vec<Difference>,
    /// Names those that Helm leaves outdated or missing.
    pub note: Option<Note>,
}

/// Those of a chart's CRDs that the cluster lacks.
pub(crate) fn missing_definitions(
    member: &Connection,
    release: Release<'_>,
    all: Vec<Value>,
) -> Result<Objects, FleetError> {
    let compared = member.query(&CompareObjects(of_release(release, all.clone())))?;
    let missing = all.into_iter().zip(compared).filter(|(_, found)| found.outcome.is_missing());
    Ok(of_release(release, missing.map(|(object, _)| object).collect()))
}

fn of_release(release: Release<'_>, all: Vec<Value>) -> Objects {
    Objects { all, namespace: release.namespace.into(), is_of_release: true }
}

/// The CRDs of a chart, and how each differs from the cluster.
pub(super) struct ComparedDefinitions(ChartDefinitions, Vec<ObjectComparison>);

impl ComparedDefinitions {
    /// The inner error says why the chart's CRDs are not known.
    pub fn observe(
        member: &Connection,
        release: Release<'_>,
        chart: &Chart,
        kubernetes_version: &str,
    ) -> Result<Result<Self, HelmError>, FleetError> {
        let definitions = match release.definitions(chart, kubernetes_version) {
            Ok(definitions) => definitions,
            Err(error) => return Ok(Err(error)),
        };
        let compared = member.query(&CompareObjects(of_release(release, definitions.objects.clone())))?;
        Ok(Ok(Self(definitions, compared)))
    }
}

impl Comparison<'_> {
    pub(super) fn definitions(
        &mut self,
        release: Release<'_>,
        observed: Result<ComparedDefinitions, HelmError>,
        is_upgrade: bool,
    ) -> DefinitionChanges {
        let ComparedDefinitions(definitions, compared) = match observed {
            Ok(observed) => observed,
            Err(error) => {
                let message =
                    format!("is not compared in the CRDs of its directory crds: {}", error.reason());
                let note = note(release.name, message, "check these CRDs yourself".into());
                return DefinitionChanges { note: Some(note), ..DefinitionChanges::default() };
            }
        };
        self.provide(&definitions.objects);
        let (mut changes, mut outdated) = (DefinitionChanges::default(), Vec::new());
        for ObjectComparison { id, outcome, .. } in compared {
            match outcome {
                ObjectOutcome::Same => {}
                _ if self.is_claimed(&id) => {}
                _ if outcome.is_missing() && !is_upgrade => {
                    changes.created.push(Difference::of_object(&id, "create"))
                }
                _ => outdated.push(id.name.clone()),
            }
            changes.all.push(id);
        }
        changes.note = (!outdated.is_empty()).then(|| {
            let message = format!(
                "has CRDs that differ from the cluster's, and that Helm does not update: {}",
                outdated.join(", ")
            );
            note(
                release.name,
                message,
                format!(
                    "read the chart's notes on upgrades, then update them: {}",
                    definitions.update_command
                ),
            )
        });
        changes
    }
}
