//! Rules for CoreDNS, and for the name servers that Pods and CoreDNS use.

use cluster::api::ip::parse_ip;
use cluster::artifacts::layout::RESOLVER;
use host::Code;
use serde_json::Value;

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::objects::Objects;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[switched_off, without_configuration, elsewhere, resolver, failing];

fn named<'a>(objects: &'a Option<Vec<Value>>, name: &str) -> Option<Option<&'a Value>> {
    Some(objects.as_ref()?.iter().find(|object| object["metadata"]["name"] == name))
}

fn service(objects: &Objects) -> Option<&Value> {
    named(&objects.services, "kube-dns")?
}

fn switched_off(look: &Look<'_>) -> Vec<Fault> {
    let Some(objects) = &look.objects else { return Vec::new() };
    // A cluster with another DNS server has another Deployment behind the Service.
    let is_ours =
        service(objects).is_some_and(|service| service["spec"]["selector"]["k8s-app"] == "kube-dns");
    let of_others =
        |object: &Value| object.pointer("/spec/template/metadata/labels/k8s-app") == Some(&"kube-dns".into());
    let all = objects.deployments.iter().chain(&objects.daemon_sets).flatten();
    let code = Code("doctor.dns-off");
    match named(&objects.deployments, "coredns") {
        Some(None) if is_ours && !all.clone().any(of_others) => vec![
            Fault::cause(Part::Dns, code, "CoreDNS is missing, so Pods find no Service by name")
                .fixed_by("kubewright init phase addon coredns"),
        ],
        Some(Some(deployment)) if deployment["spec"]["replicas"] == 0 => vec![
            Fault::cause(Part::Dns, code, "CoreDNS is scaled to zero, so Pods find no Service by name")
                .fixed_by("kubectl --namespace kube-system scale deployment coredns --replicas 2"),
        ],
        _ => Vec::new(),
    }
}

fn without_configuration(look: &Look<'_>) -> Vec<Fault> {
    let Some(objects) = &look.objects else { return Vec::new() };
    let (Some(Some(_)), Some(found)) =
        (named(&objects.deployments, "coredns"), named(&objects.config_maps, "coredns"))
    else {
        return Vec::new();
    };
    if found.is_some_and(|found| found["data"]["Corefile"].is_string()) {
        return Vec::new();
    }
    let message = "CoreDNS has no configuration: the ConfigMap coredns in kube-system has no Corefile";
    vec![
        Fault::cause(Part::Dns, Code("doctor.dns-configuration"), message)
            .fixed_by("kubewright init phase addon coredns"),
    ]
}

/// Pods use the kubelet's `clusterDNS`, which must be the address of the DNS Service.
fn elsewhere(look: &Look<'_>) -> Vec<Fault> {
    let Some(service) = look.objects.as_ref().and_then(service) else { return Vec::new() };
    let addresses = |value: &Value| -> Vec<_> {
        let all = value.as_array().into_iter().flatten().filter_map(Value::as_str);
        all.filter_map(parse_ip).collect()
    };
    let (asked, there) =
        (addresses(&look.kubelet.config["clusterDNS"]), addresses(&service["spec"]["clusterIPs"]));
    // A node-local DNS cache has its own link-local address.
    let is_link_local = |ip: &std::net::IpAddr| matches!(ip, std::net::IpAddr::V4(ip) if ip.is_link_local());
    if asked.is_empty() || there.is_empty() || asked.iter().any(|ip| there.contains(ip) || is_link_local(ip))
    {
        return Vec::new();
    }
    let list = |all: &[std::net::IpAddr]| all.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let message = format!("Pods of this node ask {} for names, but DNS is at {}", list(&asked), list(&there));
    vec![Fault::cause(Part::Dns, Code("doctor.dns-elsewhere"), message).fixed_by(format!(
        "set clusterDNS to {} in /var/lib/kubelet/config.yaml, then: systemctl restart kubelet",
        list(&there)
    ))]
}

/// CoreDNS forwards other names to the machine's name servers, and exits if that forms a loop.
fn resolver(look: &Look<'_>) -> Vec<Fault> {
    if look.node.is_none() || look.kubelet.config.is_null() {
        return Vec::new();
    }
    let path = look.kubelet.config["resolvConf"].as_str().unwrap_or(RESOLVER);
    let correct = "set resolvConf in /var/lib/kubelet/config.yaml to the file that has them (with systemd-resolved: \
                   /run/systemd/resolve/resolv.conf), then: systemctl restart kubelet";
    if path.is_empty() {
        return Vec::new();
    }
    if look.is_hidden(path) {
        return Vec::new();
    }
    let Some(text) = look.text(path) else {
        let message = format!("{path} does not exist, which has the name servers for Pods: no Pod can start");
        return vec![Fault::cause(Part::PodNetwork, Code("doctor.resolver"), message).fixed_by(correct)];
    };
    let servers = text.lines().filter_map(|line| line.trim().strip_prefix("nameserver")?.trim().parse().ok());
    let servers: Vec<std::net::IpAddr> = servers.collect();
    let fails = look
        .status
        .cluster
        .as_ref()
        .is_ok_and(|view| view.network.dns.as_ref().is_some_and(|dns| !dns.is_available));
    // Report this only if DNS fails: a custom Corefile may not use these servers.
    if !fails || !servers.iter().all(std::net::IpAddr::is_loopback) {
        return Vec::new();
    }
    if servers.is_empty() {
        let message = format!("{path} has no name server, and CoreDNS does not start without one");
        let add = format!(
            "add the line `nameserver ADDRESS` to {path}, then: kubectl --namespace kube-system rollout restart deployment coredns"
        );
        return vec![Fault::cause(Part::Dns, Code("doctor.resolver"), message).fixed_by(add)];
    }
    let message =
        format!("{path} sends CoreDNS back to itself: its name servers are addresses of the machine itself");
    vec![Fault::cause(Part::Dns, Code("doctor.resolver"), message).fixed_by(correct)]
}

fn failing(look: &Look<'_>) -> Vec<Fault> {
    let dns = look.status.cluster.as_ref().ok().and_then(|view| view.network.dns.as_ref());
    let Some(dns) = dns.filter(|dns| !dns.is_available) else { return Vec::new() };
    let message = format!("{} of {} CoreDNS Pods are ready", dns.ready, dns.wanted);
    let fault = Fault::effect(Part::Dns, Code("doctor.dns-failing"), message)
        .seen_if(dns.warning.clone())
        .fixed_by("kubectl --namespace kube-system logs deployment/coredns");
    vec![fault.unless_beginning(look, "kube-dns")]
}
