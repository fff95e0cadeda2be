//! Rules for CoreDNS, and for the name servers that Pods and CoreDNS use.

use cluster::api::ip::parse_ip;
use cluster::artifacts::layout::RESOLVER;
use host::{Code, ShellWord};
use kubeadm::observed::evidence;
use kubeadm::observed::kubelet_settings::cluster_dns;
use serde_json::Value;

use super::Rule;
use super::kubelet::{RESTART, set_field, set_flag};
use super::network::recreate_addon;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::{KubeletSetting, Look};
use crate::doctor::objects::Objects;
use crate::doctor::part::Part;

const SERVER_SETTING: KubeletSetting = ("clusterDNS", "cluster-dns");
const RESOLVER_SETTING: KubeletSetting = ("resolvConf", "resolv-conf");

pub(super) const RULES: &[Rule] = &[switched_off, without_configuration, elsewhere, resolver, failing];

const EDIT_CONFIGURATION: &str = "kubectl --namespace kube-system edit configmap coredns";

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
            Fault::cause(Part::Dns, code, "CoreDNS is missing, so Pods cannot resolve the names of Services")
                .advise(recreate_addon("coredns")),
        ],
        Some(Some(deployment)) if deployment["spec"]["replicas"] == 0 => vec![
            Fault::cause(
                Part::Dns,
                code,
                "CoreDNS is scaled to zero, so Pods cannot resolve the names of Services",
            )
            .repair(
                "start it again",
                "kubectl --namespace kube-system scale deployment coredns --replicas 2",
            ),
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
    vec![Fault::cause(Part::Dns, Code("doctor.dns-configuration"), message).advise(match found {
        None => recreate_addon("coredns"),
        Some(_) => Step::decision("add a Corefile").running(EDIT_CONFIGURATION),
    })]
}

/// Pods use the kubelet's `clusterDNS`, which must be the address of the DNS Service.
fn elsewhere(look: &Look<'_>) -> Vec<Fault> {
    let Some(service) = look.objects.as_ref().and_then(service) else { return Vec::new() };
    let flag = look.kubelet.flag(SERVER_SETTING.1);
    let asked = cluster_dns(flag, &look.kubelet.config);
    let of_service = service["spec"]["clusterIPs"].as_array().into_iter().flatten();
    let there: Vec<_> = of_service.filter_map(Value::as_str).filter_map(parse_ip).collect();
    // A node-local DNS cache has its own link-local address.
    let is_link_local = |ip: &std::net::IpAddr| matches!(ip, std::net::IpAddr::V4(ip) if ip.is_link_local());
    if asked.is_empty() || there.is_empty() || asked.iter().any(|ip| there.contains(ip) || is_link_local(ip))
    {
        return Vec::new();
    }
    let list = |all: &[std::net::IpAddr]| all.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let message = format!("Pods of this node ask {} for names, but DNS is at {}", list(&asked), list(&there));
    let path = look.kubelet.service.config();
    let text = format!("set clusterDNS to {} in {}", list(&there), path.display());
    let is_listed = |wrong: &std::net::IpAddr| {
        look.text(&path).is_some_and(|content| content.contains(&format!("clusterDNS:\n- {wrong}\n")))
    };
    let correct = match (flag, asked.as_slice(), there.as_slice()) {
        (Some(present), _, [right, ..]) => set_flag(look, SERVER_SETTING.1, present, &right.to_string()),
        (None, [wrong], [right, ..]) if is_listed(wrong) => Step::repair(
            text,
            format!("sed -i '/^clusterDNS:/{{n;s/.*/- {right}/}}' {}", ShellWord::of(&path)),
        ),
        _ => Step::decision(text),
    };
    vec![
        Fault::cause(Part::Dns, Code("doctor.dns-elsewhere"), message)
            .advise(correct)
            .repair("then restart the kubelet", RESTART)
            .advise(Step::alternative("running Pods keep the old address until you recreate them")),
    ]
}

fn name_servers(resolver: &str) -> Vec<std::net::IpAddr> {
    resolver.lines().filter_map(|line| line.trim().strip_prefix("nameserver")?.trim().parse().ok()).collect()
}

/// Points the kubelet to a file with real name servers.
fn use_other_resolver(look: &Look<'_>, present: &str) -> Vec<Step> {
    let has_servers =
        |path: &&str| name_servers(&look.text(path).unwrap_or_default()).iter().any(|it| !it.is_loopback());
    match ["/run/systemd/resolve/resolv.conf", RESOLVER].into_iter().find(has_servers) {
        Some(path) => set_field(look, RESOLVER_SETTING, path),
        None => vec![
            Step::decision(format!(
                "put name servers outside this machine into {present}, or into another file that you name as resolvConf in {}",
                look.kubelet.service.config().display()
            )),
            Step::repair("then restart the kubelet", RESTART),
        ],
    }
}

/// A Pod keeps the name servers that it was created with, however often its container restarts.
fn restart_pods() -> Step {
    Step::repair(
        "then recreate the Pods of CoreDNS",
        "kubectl --namespace kube-system rollout restart deployment coredns",
    )
}

/// CoreDNS forwards other names to the machine's name servers, and exits if that forms a loop.
fn resolver(look: &Look<'_>) -> Vec<Fault> {
    if look.node.is_none() || look.kubelet.config.is_null() {
        return Vec::new();
    }
    let path = look.kubelet.setting(RESOLVER_SETTING).unwrap_or(RESOLVER);
    if path.is_empty() {
        return Vec::new();
    }
    if look.is_hidden(path) {
        return Vec::new();
    }
    let Some(text) = look.text(path) else {
        let message = format!("{path} does not exist, which has the name servers for Pods: no Pod can start");
        return vec![
            Fault::cause(Part::PodNetwork, Code("doctor.resolver"), message)
                .advise_all(use_other_resolver(look, path)),
        ];
    };
    let servers = name_servers(&text);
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
        let add = format!("add the line `nameserver ADDRESS` to {path}");
        return vec![
            Fault::cause(Part::Dns, Code("doctor.resolver"), message).decide(add).advise(restart_pods()),
        ];
    }
    let message = format!(
        "{path} makes a forwarding loop in CoreDNS: its name servers are addresses of the machine itself"
    );
    vec![
        Fault::cause(Part::Dns, Code("doctor.resolver"), message)
            .advise_all(use_other_resolver(look, path))
            .advise(restart_pods()),
    ]
}

fn failing(look: &Look<'_>) -> Vec<Fault> {
    let dns = look.status.cluster.as_ref().ok().and_then(|view| view.network.dns.as_ref());
    let Some(dns) = dns.filter(|dns| !dns.is_available) else { return Vec::new() };
    let message = format!("{} of {} CoreDNS Pods are ready", dns.ready, dns.wanted);
    let mut pods = look.objects.iter().flat_map(|objects| objects.pods.iter().flatten());
    let fails_here = pods.any(|pod| pod.app == "kube-dns" && pod.has_failed && pod.node == look.node);
    let last_words = fails_here.then(|| evidence::last_words(look.host, "coredns")).flatten();
    let fault = Fault::effect(Part::Dns, Code("doctor.dns-failing"), message)
        .seen_if(dns.warning.clone())
        .seen_if(last_words.map(|last| format!("its last log line on this node: {}", last.line)))
        .inspect("read its log", "kubectl --namespace kube-system logs --selector k8s-app=kube-dns --tail 20")
        .decide("correct what the log or the event shows, unless you have already")
        .advise(restart_pods());
    vec![fault.unless_beginning(look, "kube-dns")]
}
