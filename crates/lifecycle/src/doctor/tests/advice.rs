//! Tests of advice: which programs and kubeconfig its commands name, and which steps a repair takes.

use cluster::artifacts::static_pod::Component;

use super::this_node::api_server;
use super::*;
use crate::doctor::{Step, StepKind, StepPlace};

fn steps(change: impl FnOnce(&mut Case)) -> Vec<Step> {
    let mut case = healthy();
    change(&mut case);
    faults(case).remove(0).steps
}

fn commands(change: impl FnOnce(&mut Case)) -> Vec<String> {
    steps(change).into_iter().filter_map(|step| step.command).collect()
}

#[test]
fn advice_names_only_programs_that_the_node_has() {
    let pull = |programs: &[&'static str]| {
        steps(|case| {
            case.machine.programs.extend(programs);
            case.restore_shortage = Some(UtilityShortage { advice: "pull it".into(), image: "x".into() });
        })
        .remove(0)
    };
    assert_eq!(pull(&["crictl", "ctr"]).to_string(), "pull it: crictl pull x");
    assert_eq!(pull(&["ctr"]).to_string(), "pull it: ctr --namespace k8s.io images pull x");
    let without = pull(&[]);
    assert_eq!((without.kind, without.command), (StepKind::Decision, None));
}

#[test]
fn kubectl_is_pointed_to_the_cluster_that_was_diagnosed() {
    let cordon = |case: &mut Case| case.status.cluster.as_mut().unwrap().nodes[1].is_cordoned = true;
    assert_eq!(commands(cordon), ["kubectl uncordon b"]);
    let elsewhere = commands(|case| {
        cordon(case);
        case.kubectl_reaches_cluster = false;
    });
    assert_eq!(elsewhere, ["kubectl --kubeconfig /etc/kubernetes/admin.conf uncordon b"]);
    let without = steps(|case| {
        cordon(case);
        case.machine.programs.remove("kubectl");
    });
    assert_ne!(without[0].place, StepPlace::Here);
}

#[test]
fn a_loop_of_dns_ends_only_with_new_pods() {
    let found = commands(|case| {
        let dns = Dns { is_available: false, ready: 0, wanted: 2, warning: None };
        case.status.cluster.as_mut().unwrap().network.dns = Some(dns);
        case.kubelet.config["resolvConf"] = json!("/etc/resolv.conf");
        case.machine
            .file("/var/lib/kubelet/config.yaml", "resolvConf: /etc/resolv.conf\n")
            .file("/etc/resolv.conf", "nameserver 127.0.0.53\n")
            .file("/run/systemd/resolve/resolv.conf", "nameserver 10.0.0.53\n");
    });
    let expected = [
        "sed -i 's,^resolvConf:.*,resolvConf: /run/systemd/resolve/resolv.conf,' /var/lib/kubelet/config.yaml",
        "systemctl restart kubelet",
        "kubectl --namespace kube-system rollout restart deployment coredns",
    ];
    assert_eq!(found, expected);
}

#[test]
fn a_kubelet_that_is_too_new_goes_back() {
    let found = steps(|case| case.status.cluster.as_mut().unwrap().nodes[1].version = "v1.38.1".into());
    assert_eq!(found[0].to_string(), "install the kubelet v1.37.0 again, on node b");
    assert_eq!(found[2].command.as_deref(), Some("kubewright upgrade plan"));
}

#[test]
fn a_manifest_that_the_kubelet_rejects_is_quoted() {
    let line = |component: Component| {
        format!(
            "E1230 \"Could not process manifest file\" err=\"Unsupported value\" path=\"{}\"\n",
            component.manifest()
        )
    };
    let found = |rejected: Component| {
        let mut case = healthy();
        case.components = vec![api_server(&[], Some("refused"))];
        case.machine.says("Journal(\"kubelet\")", output(true, &(line(rejected) + "E1230 something else\n")));
        faults(case).remove(0)
    };
    assert!(found(Component::KubeApiServer).seen[1].contains("Unsupported value"));
    let unexplained = found(Component::KubeScheduler);
    assert_eq!(unexplained.seen, ["refused"]);
    assert!(unexplained.steps[0].command.as_ref().unwrap().starts_with("journalctl -u kubelet"));
}
