//! Starts customized control-plane components briefly, to test their arguments before anything is written.

use cluster::api::internal::InitConfiguration;
use cri::CgroupDriver;

use crate::actions::components::change::ComponentChange;
use crate::actions::components::trial::Trial;
use crate::change::Change;
use crate::control_plane::artifacts::Artifacts;
use crate::plan::Step;
use crate::preflight::IgnoredChecks;
use crate::{Context, Difference};

/// Plans the trial, which finds arguments that a component rejects. Without `extraArgs` and patches, no trial is needed.
pub(super) fn plan(
    context: Context<'_>,
    config: &InitConfiguration,
    artifacts: &Artifacts,
) -> Option<Step<Change>> {
    const PHASE: &str = "preflight";
    let (cluster, node) = (&config.cluster, &config.node_registration);
    let arguments = [
        &cluster.api_server.component.extra_args,
        &cluster.controller_manager.extra_args,
        &cluster.scheduler.extra_args,
    ];
    let is_ordinary =
        arguments.iter().all(|arguments| arguments.is_empty()) && config.patches_directory.is_none();
    if is_ordinary || config.dry_run || !context.does(Difference::TestsArguments) {
        return None;
    }
    let trial = Trial {
        cri_socket: node.cri_socket.clone(),
        cgroup_driver: cluster.component_configs.kubelet.document["cgroupDriver"]
            .as_str()
            .and_then(CgroupDriver::of),
        manifests: artifacts.control_plane.clone(),
        remedy: "correct its extraArgs in the configuration file, or the patches",
        ignored: IgnoredChecks::new(&node.ignore_preflight_errors),
    };
    Some(Step::one(format!("{PHASE}/arguments"), PHASE, Change::Component(ComponentChange::Trial(trial))))
}
