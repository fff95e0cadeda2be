//! Plans for the field `manifests`.

use super::changes::Consequences;
use super::{Action, Step};
use crate::FleetError;
use crate::file::HostSpec;
use crate::manifests::ManifestChanges;

impl Consequences {
    /// Plans for the entries, with the steps running on `host`. `planned` are the steps for the nodes.
    pub(super) fn of_manifests(
        found: &ManifestChanges,
        host: &HostSpec,
        planned: &[Step],
    ) -> Result<Self, FleetError> {
        // After these steps, the cluster may accept what it refuses now.
        let may_accept = planned.iter().any(|step| {
            matches!(step.action, Action::UpgradeCluster | Action::ConfigureCluster | Action::ApplyNetwork)
        });
        let faults: Vec<_> =
            found.faults.iter().chain(found.refusals.iter().filter(|_| !may_accept)).cloned().collect();
        if !faults.is_empty() {
            return Err(FleetError::Manifests { faults });
        }
        let step = |(action, entry, changes): (Action, String, _)| Step {
            entry: Some(entry),
            changes,
            ..Step::new(&host.name, action)
        };
        Ok(Self { steps: found.steps.iter().cloned().map(step).collect(), notes: found.notes.clone() })
    }
}
