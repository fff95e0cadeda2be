//! Tests of parts that run and do not work: a kubelet or a component that is cut off, idle timers, and ignored policies.

use cluster::artifacts::static_pod::Component::{KubeControllerManager, KubeScheduler};
use kubeadm::actions::components::api_connection::ComponentProxy;
use kubeadm::network::UnenforcedPolicies;
use kubeadm::situation::{IdleState, IdleUnit};

use super::*;
use crate::doctor::own_node::Registration;
use crate::function_check::{Function, FunctionOutcome};

/// A worker without the kubeconfig of an administrator.
fn worker(registration: Registration) -> Case {
    let mut case = healthy();
    (case.status.cluster, case.status.server) = (Err("admin.conf does not exist".into()), None);
    case.own_node = Some(OwnNode { server: "https://10.0.0.1:6443".into(), registration });
    case
}

fn registered(state: Kubelet) -> Registration {
    Registration::Registered(Box::new(Node { state, ..node("a") }))
}

#[test]
fn a_worker_knows_the_faults_of_its_own_node() {
    let check = |registration, expected| check(|case| *case = worker(registration), expected);
    check(registered(Kubelet::Ready), &[]);
    check(Registration::Missing, &["node-missing"]);
    check(registered(Kubelet::Lost), &["node-lost"]);
    check(registered(Kubelet::NotReady("PLEG is not healthy".into())), &["node-not-ready"]);
    check(Registration::Refused("Unauthorized".into()), &["kubeconfig"]);
    let short = Node { pressures: vec!["disk space is short"], ..node("a") };
    check(Registration::Registered(Box::new(short)), &["node-pressure"]);
}

#[test]
fn the_advice_for_this_node_does_not_lead_back_to_it() {
    for state in [Kubelet::Lost, Kubelet::NotReady("PLEG is not healthy".into())] {
        let mut case = healthy();
        case.status.cluster.as_mut().unwrap().nodes[0].state = state.clone();
        case.own_node = worker(registered(state)).own_node;
        let [fault] = &faults(case)[..] else { panic!("one cause was expected") };
        assert!(!fault.help().unwrap().contains("kubewright doctor"), "{fault:?}");
    }
}

#[test]
fn a_proxy_or_a_stopped_kubelet_explains_a_missing_node() {
    let missing = |change: fn(&mut Case)| {
        move |case: &mut Case| {
            *case = worker(Registration::Missing);
            change(case);
        }
    };
    check(missing(stop_kubelet), &["kubelet-stopped"]);
    let with_proxy = |case: &mut Case| {
        case.machine.unit("kubelet", "/usr/bin/kubelet", "MainPID=7");
        case.machine.file("/proc/7/environ", "HTTPS_PROXY=http://proxy:3128\0");
    };
    check(missing(with_proxy), &["api-behind-proxy"]);
}

#[test]
fn a_scheduler_that_is_cut_off_explains_dns() {
    let cut_off = |proxy: Option<ComponentProxy>| {
        |case: &mut Case| {
            case.function =
                [(Function::Dns, FunctionOutcome::Fails("no response".into()))].into_iter().collect();
            case.cut_off =
                vec![ConnectionView { component: KubeScheduler, complaint: "refused".into(), proxy }];
        }
    };
    check(cut_off(None), &["component-failing"]);
    let proxy = ComponentProxy { variable: "https_proxy".into(), server_host: "10.0.0.1".into() };
    check(cut_off(Some(proxy)), &["api-behind-proxy"]);
}

#[test]
fn an_old_lease_counts_only_with_leader_election_and_beside_a_new_one() {
    let leases = |argument: &'static str, age: i64, api_server_age: i64| {
        move |case: &mut Case| {
            let lease = |name: &str, age| {
                let time = (now() - jiff::SignedDuration::from_secs(age)).to_string();
                json!({ "metadata": { "name": name }, "spec": { "renewTime": time, "leaseDurationSeconds": 15 } })
            };
            let name = KubeControllerManager.name();
            case.objects.leases = Some(vec![lease(name, age), lease("apiserver-a", api_server_age)]);
            case.objects.pods = Some(vec![SystemPod::from(&json!({
                "metadata": { "name": format!("{name}-b"), "labels": { "tier": "control-plane" } },
                "spec": { "containers": [{ "command": [name, "--leader-elect=true", argument] }] },
            }))]);
        }
    };
    check(leases("--v=2", 600, 5), &["component-failing"]);
    check(leases("--v=2", 30, 5), &[]);
    check(leases("--v=2", 600, 605), &[]);
    check(leases("--leader-elect=false", 600, 5), &[]);
    check(leases("--leader-elect-resource-name=other", 600, 5), &[]);
}

#[test]
fn a_component_of_this_node_that_stays_unready_is_an_error() {
    let unready = |minutes| {
        move |case: &mut Case| {
            let since = Some(now() - jiff::SignedDuration::from_mins(minutes));
            let (name, node) = (KubeScheduler.name().into(), "a".into());
            case.status.cluster.as_mut().unwrap().components =
                vec![Component { name, node, is_ready: false, since, restarts: 3 }];
        }
    };
    check(unready(1), &[]);
    check(unready(10), &["component-failing"]);
}

#[test]
fn a_disabled_timer_is_an_error() {
    let (unit, consequence) = ("kubewright-doctor.timer".into(), "it is quiet".into());
    let mut case = healthy();
    case.status.situation.idle_units = vec![IdleUnit { unit, state: IdleState::Disabled, consequence }];
    let [fault] = &faults(case)[..] else { panic!("one cause was expected") };
    assert!(fault.is_error());
    assert_eq!(fault.message, "kubewright-doctor.timer is disabled, so after a reboot it is quiet");
}

#[test]
fn flannel_and_a_plain_bridge_ignore_policies_and_an_unknown_plugin_may_not() {
    let policies = |is_flannel: bool, plugin: &'static str| {
        move |case: &mut Case| {
            let text = json!({ "plugins": [{ "type": plugin, "hairpinMode": true }] }).to_string();
            case.machine
                .file("/etc/cni/net.d/10-x.conflist", text)
                .file(&format!("/opt/cni/bin/{plugin}"), "");
            case.objects.unenforced_policies =
                Some(UnenforcedPolicies { names: vec!["n/p".into()], is_flannel });
        }
    };
    check(policies(true, "bridge"), &["-policies-ignored"]);
    check(policies(false, "bridge"), &["-policies-ignored"]);
    check(policies(false, "unknown"), &[]);
}
