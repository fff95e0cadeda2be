//! Refuses a plan after which a worker that is off could not return to its cluster.

use crate::FleetError;
use crate::connection::hosts::OffWorker;
use crate::file::ClusterFile;
use crate::observed::off_workers::START_OR_REMOVE;
use crate::plan::{Action, Plan};
use cluster::api::version::{KubernetesVersion, minimum_kubelet_version};

impl Plan {
    /// Fails if a worker that is left out could not come back after this plan and its later stages. `file` is that of this stage.
    pub(crate) fn require_way_back(&self, file: &ClusterFile) -> Result<(), FleetError> {
        let upgrades =
            !self.then.is_empty() || self.steps.iter().any(|it| it.action == Action::UpgradeCluster);
        let target = self.then.last().unwrap_or(&file.kubernetes_version);
        let refusal = |OffWorker { host, kubelet_version, .. }: &OffWorker| {
            let (reason, help) = if self.switches_endpoint() {
                (
                    "it is off, and would lose its cluster if the other nodes switched to the new endpoint"
                        .to_owned(),
                    format!("{START_OR_REMOVE}; or keep the former endpoint for now"),
                )
            } else if upgrades && !is_within_skew(kubelet_version, target) {
                (
                    format!(
                        "it is off, and its kubelet {kubelet_version} is too old for Kubernetes {target}"
                    ),
                    format!("{START_OR_REMOVE}; or choose an earlier kubernetesVersion for now"),
                )
            } else {
                return None;
            };
            Some(FleetError::unfit(host, &reason, Some(help)))
        };
        FleetError::join(self.left_out.iter().filter_map(refusal).collect()).map_or(Ok(()), Err)
    }
}

/// A version that cannot be parsed is not known to work.
fn is_within_skew(kubelet: &str, control_plane: &str) -> bool {
    let parse = |version: &str| version.parse::<KubernetesVersion>().ok();
    parse(kubelet).zip(parse(control_plane)).is_some_and(|(kubelet, control_plane)| {
        kubelet.minor >= minimum_kubelet_version(&control_plane).minor
    })
}
