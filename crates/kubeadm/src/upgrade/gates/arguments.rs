//! Checks the cluster's configuration for arguments that a component of the target version rejects.
//!
//! Arguments that only the component can judge are tested by starting it: see `actions/components/trial.rs`.

use cluster::api::internal::ClusterConfiguration;

use super::{Scene, UpgradeCheck, error};
use crate::context::finding::Finding;
use crate::preflight::refused::{self, Refused};

const COMMAND: &str = "kubectl -n kube-system edit configmap kubeadm-config";

pub(super) fn check(scene: &Scene<'_>) -> Vec<Finding> {
    of_configuration(&scene.config.cluster)
}

fn of_configuration(cluster: &ClusterConfiguration) -> Vec<Finding> {
    let refused = refused::of_control_plane(cluster);
    let finding = |refused: &Refused| {
        let remedy = format!("{}. To change the configuration: {COMMAND}", refused.remedy);
        error(UpgradeCheck::ComponentArguments, refused.to_string(), remedy)
    };
    refused.iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::configuration::{INIT, init};

    #[test]
    fn what_the_new_version_does_not_know_blocks_the_upgrade() {
        let check = |settings: &str, expected: &[&str]| {
            let found = of_configuration(&init(&format!("{INIT}{settings}")).cluster);
            let found: Vec<String> =
                found.iter().map(|finding| format!("{}: {}", finding.check, finding.message)).collect();
            assert_eq!(found, expected, "{settings}");
        };
        check("scheduler: {extraArgs: [{name: v, value: '2'}]}\n", &[]);
        check(
            "scheduler: {extraArgs: [{name: gone, value: '1'}]}\n",
            &[
                "ComponentArguments: kube-scheduler would not start: scheduler.extraArgs has the argument gone, which it \
               does not know",
            ],
        );
    }
}
