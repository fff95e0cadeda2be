//! Plans for the field `manifests`.

use super::changes::Consequences;
use super::{Action, Step};
use crate::FleetError;
use crate::file::HostSpec;
use crate::observed::manifests::{EntryChange, ManifestChanges};

impl Consequences {
    /// Plans for the entries, with the steps running on `host`. `planned` are the steps for the nodes.
    pub(super) fn of_manifests(
        found: &ManifestChanges,
        host: &HostSpec,
        planned: &[Step],
    ) -> Result<Self, FleetError> {
        let may_accept = planned
            .iter()
            .any(|step| matches!(step.action, Action::UpgradeCluster | Action::ConfigureCluster));
        // A webhook that is down must not keep the nodes of a running cluster from being repaired.
        let may_recover = !planned.is_empty() && planned.iter().all(|step| step.action != Action::Init);
        let kinds = [(&found.faults, false), (&found.refusals, may_accept), (&found.doubts, may_recover)];
        let faults: Vec<_> =
            kinds.into_iter().filter(|(_, may_pass)| !may_pass).flat_map(|(all, _)| all.clone()).collect();
        if !faults.is_empty() {
            return Err(FleetError::Manifests { faults });
        }
        let step = |(change, entry, changes): (EntryChange, String, _)| Step {
            entry: Some(entry),
            changes,
            ..Step::new(
                &host.name,
                match change {
                    EntryChange::Apply => Action::ApplyManifests,
                    EntryChange::Remove => Action::RemoveManifests,
                },
            )
        };
        Ok(Self { steps: found.steps.iter().cloned().map(step).collect(), notes: found.notes.clone() })
    }
}
