//! Tests of the rules for CoreDNS and its name servers.

use super::*;

#[test]
fn name_servers_that_pods_ask() {
    let service = json!({"metadata": {"name": "kube-dns"},
        "spec": {"selector": {"k8s-app": "kube-dns"}, "clusterIPs": ["10.96.0.10"]}});
    let deployment = |replicas: u64| json!({"metadata": {"name": "coredns"}, "spec": {"replicas": replicas}});
    let configuration = json!({"metadata": {"name": "coredns"}, "data": {"Corefile": ".:53 {}"}});
    let is_there = |case: &mut Case| {
        case.objects.services = Some(vec![service.clone()]);
        case.objects.deployments = Some(vec![deployment(2)]);
        case.objects.config_maps = Some(vec![configuration.clone()]);
    };
    check(is_there, &[]);
    let change = |change: fn(&mut Case)| {
        move |case: &mut Case| {
            is_there(case);
            change(case);
        }
    };
    check(change(|case| case.objects.deployments = Some(Vec::new())), &["dns-off"]);
    check(change(|case| case.objects.config_maps = Some(Vec::new())), &["dns-configuration"]);
    check(change(|case| case.kubelet.config["clusterDNS"] = json!(["10.96.0.53"])), &["dns-elsewhere"]);
    check(change(|case| case.kubelet.config["clusterDNS"] = json!(["169.254.20.10"])), &[]);
    check(change(|case| case.kubelet.config["resolvConf"] = json!("/run/nowhere")), &["resolver"]);
    // A user who cannot list Deployments cannot know that CoreDNS is missing.
    check(change(|case| case.objects.deployments = None), &[]);
}

#[test]
fn core_dns_needs_the_name_servers_of_its_machine() {
    let failing = |resolver: &'static str| {
        move |case: &mut Case| {
            let dns = Dns { is_available: false, ready: 0, wanted: 2, warning: None };
            case.status.cluster.as_mut().unwrap().network.dns = Some(dns);
            case.machine.file("/etc/resolv.conf", resolver);
        }
    };
    check(failing("nameserver 10.0.0.53\n"), &["-dns-failing"]);
    check(failing("nameserver 127.0.0.53\n"), &["resolver", "-dns-failing"]);
    check(failing("search example.org\n"), &["resolver", "-dns-failing"]);
}
