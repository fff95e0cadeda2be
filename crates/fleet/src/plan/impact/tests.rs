//! Tests what steps restart, and when the API is unavailable.

use lifecycle::maintenance::patch::Order;

use super::*;
use crate::observed::drift::{Difference, Kind};

/// Returns a plan for the worker `w1` and so many control-plane nodes, which all reach the cluster at `endpoint`.
fn cluster(control_planes: usize, endpoint: &str, etcd: Option<MemberArguments>) -> Plan {
    let node = |name: &str| HostFacts {
        node: Some(name.into()),
        reaches: Some(format!("{endpoint}:6443")),
        ..HostFacts::default()
    };
    let control_plane = |number| {
        let (name, endpoint) = (format!("cp{number}"), Some(format!("10.0.0.{number}:6443")));
        (name.clone(), (HostFacts { is_control_plane: true, endpoint, etcd, ..node(&name) }, 0))
    };
    let hosts = (1..=control_planes).map(control_plane).chain([("w1".into(), (node("w1"), 0))]).collect();
    Plan { topology: Topology::of(&hosts, &[]), ..Plan::default() }
}

fn stacked(control_planes: usize) -> Plan {
    cluster(control_planes, "balancer", Some(MemberArguments::Final))
}

fn step(host: &str, action: Action, changes: &[&str]) -> Step {
    let change = |name: &&str| Difference::new(Kind::Setting, name, None, None);
    Step { changes: changes.iter().map(change).collect(), ..Step::new(host, action) }
}

/// Returns what restarts on a host for a changed setting of the cluster.
fn follows(plan: &Plan, host: &str, setting: &str) -> Vec<Restart> {
    let plan = Plan { steps: vec![step("cp1", Action::ConfigureCluster, &[setting])], ..plan.clone() };
    plan.impact(&Step::new(host, Action::ConfigureNode)).restarts
}

#[test]
fn a_setting_restarts_the_components_that_read_it() {
    let plan = stacked(3);
    assert_eq!(follows(&plan, "cp2", "ClusterConfiguration.scheduler.extraArgs.v"), [Scheduler, Kubelet]);
    assert_eq!(follows(&plan, "cp2", "ClusterConfiguration.apiServer.extraArgs.v"), [ApiServer, Kubelet]);
    assert_eq!(follows(&plan, "cp2", "ClusterConfiguration.apiServer.certSANs"), [Kubelet]);
    assert_eq!(follows(&plan, "cp2", "KubeletConfiguration.maxPods"), [Kubelet]);
    assert_eq!(follows(&plan, "cp2", "ClusterConfiguration.imageRepository").len(), 5);
    assert_eq!(follows(&plan, "w1", "ClusterConfiguration.imageRepository"), [Kubelet]);
    let stores = |setting| plan.impact(&step("cp1", Action::ConfigureCluster, &[setting])).restarts;
    assert_eq!(stores("KubeProxyConfiguration.mode"), [KubeProxy]);
    assert_eq!(stores("ClusterConfiguration.dns.imageTag"), [CoreDns]);
    assert_eq!(stores("KubeletConfiguration.maxPods"), []);
}

#[test]
fn the_kubelet_gets_no_settings_if_all_are_of_single_static_pods() {
    const FLAG: &str = "ClusterConfiguration.apiServer.extraArgs.v";
    let configures = |settings: &[&str]| {
        let plan = Plan { steps: vec![step("cp1", Action::ConfigureCluster, settings)], ..stacked(3) };
        plan.configures_kubelet(&Step::new("cp2", Action::ConfigureNode))
    };
    assert!(!configures(&[FLAG]));
    assert!(
        configures(&[FLAG, "KubeletConfiguration.maxPods"])
            && configures(&["ClusterConfiguration.featureGates.A"])
    );
}

#[test]
fn the_first_new_manifest_also_restarts_a_member_that_has_others() {
    let flag = "ClusterConfiguration.scheduler.extraArgs.v";
    let new = |members| cluster(members, "balancer", Some(MemberArguments::Initial));
    assert_eq!(follows(&new(3), "cp1", flag), [Etcd, Scheduler, Kubelet]);
    assert_eq!(follows(&new(3), "cp1", "KubeletConfiguration.maxPods"), [Kubelet]);
    assert_eq!(follows(&new(1), "cp1", flag), [Scheduler, Kubelet]);
}

#[test]
fn a_step_restarts_only_what_it_changes_and_its_host_has() {
    let plan = stacked(1);
    let restarts = |host, action, changes: &[&str]| plan.impact(&step(host, action, changes)).restarts;
    assert_eq!(restarts("cp1", Action::Patch, &["kubeletconfiguration+merge.yaml"]), [Kubelet]);
    assert_eq!(restarts("cp1", Action::Patch, &["a/kube-apiserver1.yaml"]), [ApiServer, Kubelet]);
    assert_eq!(restarts("cp1", Action::Patch, &["corednsdeployment.yaml"]), [CoreDns]);
    assert_eq!(restarts("w1", Action::UpgradeNode, &[]), [ContainerRuntime, Kubelet]);
    assert_eq!(restarts("w1", Action::ReplacePrograms, &["/usr/bin/kubelet"]), [Kubelet]);
    assert_eq!(restarts("w1", Action::ReplacePrograms, &["/usr/bin/runc"]), [ContainerRuntime, Kubelet]);
    assert_eq!(restarts("cp1", Action::SizeAddons, &["addons.coredns.replicas"]), []);
    assert_eq!(restarts("cp1", Action::SizeAddons, &["addons.coredns.memory"]), [CoreDns]);
    assert_eq!(restarts("w1", Action::StartProxy, &[]), []);
    assert_eq!(restarts("newcomer", Action::SetHttpProxy, &[]), []);
}

#[test]
fn the_api_is_unavailable_unless_another_api_server_can_serve() {
    use ApiOutage::{Endpoint, OnlyControlPlane, TwoEtcdMembers};
    let outage = |plan: &Plan, host, patch| plan.impact(&step(host, Action::Patch, &[patch])).api_outage;
    let (server, etcd) = ("kube-apiserver.yaml", "etcd.yaml");
    assert_eq!(outage(&stacked(1), "cp1", server), Some(OnlyControlPlane));
    assert_eq!(outage(&stacked(1), "cp1", etcd), Some(OnlyControlPlane));
    assert_eq!(outage(&stacked(1), "cp1", "kube-scheduler.yaml"), None);
    assert_eq!(outage(&stacked(2), "cp1", server), None);
    assert_eq!(outage(&stacked(2), "cp1", etcd), Some(TwoEtcdMembers));
    assert_eq!(outage(&cluster(2, "balancer", None), "cp1", etcd), None);
    assert_eq!(outage(&stacked(3), "cp1", etcd), None);
    for endpoint in ["10.0.0.1", "cp1"] {
        let direct = cluster(3, endpoint, Some(MemberArguments::Final));
        assert_eq!([outage(&direct, "cp1", server), outage(&direct, "cp2", server)], [Some(Endpoint), None]);
    }
}

#[test]
fn a_reboot_stops_the_control_plane_of_its_host() {
    let outage = |host, reboot| {
        let order = Order { command: Vec::new(), reboot, with_runtime: false };
        Plan { patch: Some(order), ..stacked(2) }.impact(&Step::new(host, Action::Maintain)).api_outage
    };
    assert_eq!(outage("cp1", Reboot::Auto), Some(ApiOutage::TwoEtcdMembers));
    assert_eq!([outage("cp1", Reboot::Never), outage("w1", Reboot::Always)], [None, None]);
}
