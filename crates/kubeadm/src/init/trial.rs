//! Starts control-plane components briefly, before the kubelet does: customized ones to test their arguments, and etcd to found its cluster.

use cluster::api::feature_gates::ROOTLESS_CONTROL_PLANE;
use cluster::api::internal::{Arg, InitConfiguration};
use cluster::api::schema::GoDuration;
use cluster::artifacts::layout::MANIFESTS_DIR;
use cri::CgroupDriver;

use crate::actions::components::change::ComponentChange;
use crate::actions::components::static_pod_host::StaticPodHost;
use crate::actions::components::trial::Trial;
use crate::actions::etcd::change::EtcdChange;
use crate::actions::etcd::first_start::FirstStart;
use crate::change::Change;
use crate::control_plane::artifacts::Artifacts;
use crate::observed::shutdown_delay;
use crate::plan::{Plan, Step};
use crate::preflight::IgnoredChecks;
use crate::{Context, Difference};

/// The phase that writes the manifest of a stacked etcd.
const ETCD: &str = "etcd/local";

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
    // Each cluster with an endpoint gets a shutdown delay, and any duration is accepted.
    let is_known = |it: &Arg| it.name == shutdown_delay::ARGUMENT && it.value.parse::<GoDuration>().is_ok();
    let is_ordinary = arguments.into_iter().flatten().all(is_known) && config.patches_directory.is_none();
    if is_ordinary || config.dry_run || !context.does(Difference::TestsArguments) {
        return None;
    }
    let trial = Trial {
        cri_socket: node.cri_socket.clone(),
        cgroup_driver: cgroup_driver(config),
        manifests: artifacts.control_plane.clone(),
        remedy: "correct its extraArgs in the configuration file, or the patches",
        ignored: IgnoredChecks::new(&node.ignore_preflight_errors),
    };
    Some(Step::one(format!("{PHASE}/arguments"), PHASE, Change::Component(ComponentChange::Trial(trial))))
}

/// Adds the first start of etcd to the plan, if the cluster has an endpoint and so may get more members.
pub(super) fn add_first_start(context: Context<'_>, config: &InitConfiguration, plan: &mut Plan<Change>) {
    let cluster = &config.cluster;
    let has = |phase| plan.steps.iter().any(|step| step.phase == phase);
    let is_planned = context.does(Difference::FoundsEtcdOnce)
        && !cluster.control_plane_endpoint.is_empty()
        && !config.dry_run
        && has(ETCD)
        && has("kubelet-start");
    if !is_planned {
        return;
    }
    let mut add = |phase, change| {
        if let Some(step) = plan.steps.iter_mut().find(|step| step.phase == phase) {
            step.changes.push(Change::Etcd(change));
        }
    };
    let cri_socket = config.node_registration.cri_socket.clone();
    if !cluster.has_feature(ROOTLESS_CONTROL_PLANE) {
        let start = FirstStart {
            cri_socket: cri_socket.clone(),
            cgroup_driver: cgroup_driver(config),
            certificates: (&cluster.certificates_dir).into(),
        };
        add(ETCD, EtcdChange::FirstStart(start));
    }
    let pods = StaticPodHost {
        manifests: MANIFESTS_DIR.into(),
        api_server_address: config.local_api_endpoint.advertise_address.clone(),
        cri_socket,
        limit: config.timeouts.control_plane_component_health_check,
    };
    add("wait-control-plane", EtcdChange::FinishFirstStart(pods));
}

fn cgroup_driver(config: &InitConfiguration) -> Option<CgroupDriver> {
    config.cluster.component_configs.kubelet.document["cgroupDriver"].as_str().and_then(CgroupDriver::of)
}
