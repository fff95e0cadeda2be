//! Converts the k0s configuration, as far as kubeadm has equivalents.
//!
//! Follows the k0s type `ClusterConfig`. Settings that the file omits have the defaults of k0s.

use cluster::api::endpoint::join_host_port;
use serde_json::{Map, Value as Json, json};
use yaml::{Node, Value};

use super::super::foreign::{self, Foreign};
use super::super::{Draft, without_holder};
use super::flags;
use super::hosts::Summary;

const CLUSTER: &str = "ClusterConfiguration";
const KUBELET: &str = "KubeletConfiguration";
const PROXY: &str = "KubeProxyConfiguration";

/// The k0s settings that kubeadm also has: k0s path, kubeadm document and field.
const SETTINGS: [(&str, &str, &[&str]); 14] = [
    ("api.ca.expiresAfter", CLUSTER, &["caCertificateValidityPeriod"]),
    ("api.ca.certificatesExpireAfter", CLUSTER, &["certificateValidityPeriod"]),
    ("network.clusterDomain", CLUSTER, &["networking", "dnsDomain"]),
    ("network.kubeProxy.disabled", CLUSTER, &["proxy", "disabled"]),
    ("network.kubeProxy.iptables", PROXY, &["iptables"]),
    ("network.kubeProxy.ipvs", PROXY, &["ipvs"]),
    ("network.kubeProxy.nftables", PROXY, &["nftables"]),
    ("network.kubeProxy.metricsBindAddress", PROXY, &["metricsBindAddress"]),
    ("network.kubeProxy.healthzBindAddress", PROXY, &["healthzBindAddress"]),
    ("network.kubeProxy.nodePortAddresses", PROXY, &["nodePortAddresses"]),
    ("storage.etcd.externalCluster.endpoints", CLUSTER, &["etcd", "external", "endpoints"]),
    ("storage.etcd.externalCluster.caFile", CLUSTER, &["etcd", "external", "caFile"]),
    ("storage.etcd.externalCluster.clientCertFile", CLUSTER, &["etcd", "external", "certFile"]),
    ("storage.etcd.externalCluster.clientKeyFile", CLUSTER, &["etcd", "external", "keyFile"]),
];
/// Components whose arguments can be set, and their names in kubeadm.
const COMPONENTS: [(&str, &str); 4] = [
    ("api", "apiServer"),
    ("controllerManager", "controllerManager"),
    ("scheduler", "scheduler"),
    ("storage.etcd", "etcd"),
];
/// Components with feature gates, and their names in kubeadm.
const GATED: [(&str, &str); 5] = [
    ("kube-apiserver", "apiServer"),
    ("kube-controller-manager", "controllerManager"),
    ("kube-scheduler", "scheduler"),
    ("kubelet", KUBELET),
    ("kube-proxy", PROXY),
];
/// The k0s defaults for the Pod range, the Service range, and the size of a node's IPv6 range.
const PODS: &str = "10.244.0.0/16";
const SERVICES: &str = "10.96.0.0/12";
const NODE_MASK: &str = "117";

/// The `spec` of a k0s configuration, with helpers that take values by path.
struct Settings<'f, 'a> {
    file: &'f Foreign<'a>,
    spec: Option<&'a Node>,
}

impl<'a> Settings<'_, 'a> {
    fn take(&self, path: &str) -> Option<&'a Node> {
        let (parent, name) = path.rsplit_once('.').unwrap_or(("", path));
        self.file.take(self.spec?.at(parent)?, name)
    }

    fn text(&self, path: &str) -> Option<String> {
        foreign::text(&self.take(path)?.to_json())
    }

    fn is_on(&self, path: &str) -> bool {
        self.text(path).as_deref() == Some("true")
    }

    fn place(&self, path: &str) -> Option<String> {
        Some(self.file.place(self.spec?.at(path)?.span))
    }
}

/// Adds the settings to a draft. Without a `spec`, the defaults of k0s apply.
pub fn convert<'a>(file: &Foreign<'a>, spec: Option<&'a Node>, hosts: &Summary, draft: &mut Draft) {
    let settings = Settings { file, spec };
    endpoint(&settings, draft);
    if let Some(names) = settings.take("api.sans").map(Node::to_json) {
        // A single name may be written without a list.
        let names = if names.is_array() { names } else { json!([names]) };
        draft.set(CLUSTER, &["apiServer", "certSANs"], names);
    }
    for (path, kind, field) in SETTINGS {
        let Some(value) = settings.take(path).filter(|node| !file.is_silent(&format!("{ROOT}{path}"), node))
        else {
            continue;
        };
        let value = without_nothing(value.to_json());
        if value != json!({}) && value != json!(false) {
            draft.set(kind, field, value);
        }
    }
    if let Some(mode) = settings.take("network.kubeProxy.mode") {
        draft.set_proxy_mode(&mode.to_json(), Some(file.place(mode.span)));
    }
    for (name, component) in COMPONENTS {
        let arguments = settings.take(&format!("{name}.extraArgs")).map(Node::to_json).unwrap_or_default();
        let arguments = arguments.as_object().into_iter().flatten();
        draft.add_arguments(
            component,
            arguments.filter_map(|(name, value)| Some((name.clone(), foreign::text(value)?))),
        );
        let raw = settings.take(&format!("{name}.rawArgs")).map(Node::to_json).unwrap_or_default();
        let raw = raw.as_array().into_iter().flatten().filter_map(Json::as_str);
        draft.add_arguments(component, raw.flat_map(flags::arguments));
    }
    ranges(&settings, draft);
    network(&settings, draft);
    if settings.take("storage.etcd.externalCluster.etcdPrefix").is_some() {
        let place = settings.place("storage.etcd.externalCluster.etcdPrefix");
        draft.note(
            place,
            "the new cluster does not use this prefix, under which etcd has the data of the old one",
        );
    }
    if let Some(other) = settings.take("storage.type").filter(|storage| storage.as_str() != Some("etcd")) {
        draft.note(Some(file.place(other.span)), "the control plane uses etcd, on its own nodes");
    }
    gates(&settings, draft);
    profiles(&settings, &hosts.profiles, draft);
    for (flag, place) in &hosts.flags {
        let value = flag.value.as_deref().unwrap_or_default();
        match flag.name.as_str() {
            "--disable-components" => value.split(',').for_each(|name| disable(name.trim(), place, draft)),
            // Several control-plane nodes usually have the same flags.
            _ => add_once(draft, "controllerManager", flags::arguments(value)),
        }
    }
}

/// The path of the settings in a k0sctl file.
const ROOT: &str = "spec.k0s.config.spec.";

/// Adds arguments that the component does not have yet.
fn add_once(draft: &mut Draft, component: &str, arguments: Vec<(String, String)>) {
    let known =
        draft.document(CLUSTER).map(|document| document[component]["extraArgs"].clone()).unwrap_or_default();
    let is_known =
        |name: &str| known.as_array().is_some_and(|all| all.iter().any(|argument| argument["name"] == name));
    draft.add_arguments(component, arguments.into_iter().filter(|(name, _)| !is_known(name)));
}

fn disable(component: &str, place: &str, draft: &mut Draft) {
    match component {
        "kube-proxy" => draft.set(CLUSTER, &["proxy", "disabled"], json!(true)),
        "coredns" => draft.set(CLUSTER, &["dns", "disabled"], json!(true)),
        "network-provider" => draft.network = None,
        "kube-controller-manager" | "kube-scheduler" => {
            draft.note(Some(place.to_owned()), format!("{component} cannot be left out"));
        }
        // kubeadm has no such component.
        _ => {}
    }
}

/// Converts the control-plane endpoint.
fn endpoint(settings: &Settings<'_, '_>, draft: &mut Draft) {
    let port = settings.text("api.port").unwrap_or_else(|| "6443".into());
    if port != "6443" {
        let message = "the API servers listen at port 6443: let a load balancer connect to it";
        draft.note(settings.place("api.port"), message);
    }
    let balancing = "network.controlPlaneLoadBalancing";
    let virtual_address = settings.is_on(&format!("{balancing}.enabled")).then(|| {
        let keepalived =
            settings.take(&format!("{balancing}.keepalived")).map(Node::to_json).unwrap_or_default();
        let address = foreign::text(&keepalived["virtualServers"][0]["ipAddress"]);
        let address = address.or_else(|| foreign::text(&keepalived["vrrpInstances"][0]["virtualIPs"][0]));
        address.map(|address| address.split('/').next().unwrap_or_default().to_owned())
    });
    if let Some(Some(address)) = &virtual_address {
        let message = without_holder(address);
        draft.note(settings.place(balancing), message);
    }
    let address = settings.text("api.externalAddress").or(virtual_address.flatten());
    draft.endpoint = address.map(|address| join_host_port(&address, &port));
    // Node-local load balancing needs no note: the new cluster also has a proxy on every node.
    settings.take("network.nodeLocalLoadBalancing");
}

/// Converts the Pod and Service ranges, for the IP families of the cluster.
fn ranges(settings: &Settings<'_, '_>, draft: &mut Draft) {
    let has_two = settings.is_on("network.dualStack.enabled");
    let is_v6_first = settings.text("network.primaryAddressFamily").as_deref() == Some("IPv6");
    let parts = [
        ("network.podCIDR", "network.dualStack.IPv6podCIDR", PODS, "podSubnet"),
        ("network.serviceCIDR", "network.dualStack.IPv6serviceCIDR", SERVICES, "serviceSubnet"),
    ];
    for (path, second, usual, field) in parts {
        let (first, second) = (settings.text(path), settings.text(second).filter(|_| has_two));
        let ranges = match (first, second) {
            (None, None) => continue,
            (first, None) => first.unwrap_or_default(),
            (first, Some(second)) => {
                let first = first.unwrap_or_else(|| usual.into());
                if is_v6_first { format!("{second},{first}") } else { format!("{first},{second}") }
            }
        };
        if field == "podSubnet" && ranges.contains(':') {
            let name = if ranges.contains(',') { "node-cidr-mask-size-ipv6" } else { "node-cidr-mask-size" };
            // An explicit argument in the file takes precedence.
            add_once(draft, "controllerManager", vec![(name.to_owned(), NODE_MASK.to_owned())]);
        }
        draft.set(CLUSTER, &["networking", field], json!(ranges));
    }
}

fn network(settings: &Settings<'_, '_>, draft: &mut Draft) {
    match settings.text("network.provider").as_deref() {
        Some("calico") => draft.network = Some("calico".into()),
        Some("custom") => {
            let message =
                "k0s leaves this network to you: name its manifest under network, or install it yourself";
            draft.note(settings.place("network.provider"), message);
        }
        _ => {
            let place = settings.place("network.provider");
            draft.note(
                place,
                "kube-router is replaced by Flannel, which has no NetworkPolicies; network: names others",
            );
            // The other kube-router settings are dropped with it, without further notes.
            let router = settings.take("network.kuberouter");
            let fields = ["peerRouterIPs", "extraArgs.peer-router-ips"];
            let mut peers = fields.into_iter().filter_map(|name| router?.at(name));
            let is_given =
                |peers: &&Node| foreign::text(&peers.to_json()).is_some_and(|text| !text.is_empty());
            if let Some(peers) = peers.find(is_given) {
                let message = "these routers no longer learn the way to Pods: Flannel does not speak BGP, and Calico does";
                draft.note(Some(settings.file.place(peers.span)), message);
            }
            draft.network = Some("flannel".into());
        }
    }
}

fn gates(settings: &Settings<'_, '_>, draft: &mut Draft) {
    let gates = settings.take("featureGates").map(Node::to_json).unwrap_or_default();
    let gates = gates.as_array().cloned().unwrap_or_default();
    for (name, target) in GATED {
        let counts =
            |gate: &&Json| gate["components"].as_array().is_none_or(|all| all.iter().any(|it| it == name));
        let own = gates.iter().filter(counts);
        let own =
            own.filter_map(|gate| Some((gate["name"].as_str()?.to_owned(), json!(gate["enabled"] == true))));
        let own: Map<String, Json> = own.collect();
        if own.is_empty() {
            continue;
        }
        if [KUBELET, PROXY].contains(&target) {
            draft.set(target, &["featureGates"], Json::Object(own));
        } else {
            let list: Vec<String> = own.iter().map(|(name, value)| format!("{name}={value}")).collect();
            draft.add_arguments(target, [("feature-gates".to_owned(), list.join(","))]);
        }
    }
}

/// Converts the worker profiles. The new file has only one set of kubelet settings for all hosts.
fn profiles(settings: &Settings<'_, '_>, used: &[String], draft: &mut Draft) {
    let Some(Value::Sequence(profiles)) = settings.take("workerProfiles").map(|profiles| &profiles.value)
    else {
        return;
    };
    let is_common = |name: &str| used.iter().all(|used| used == name);
    for profile in profiles {
        let name = profile.get("name").and_then(Node::as_str).unwrap_or_default();
        let is_used = used.iter().any(|used| used == name);
        let counts = is_common(name) || (name == "default" && is_used);
        let values = profile.get("values").filter(|_| counts).map(Node::to_json);
        if let Some(Json::Object(values)) = values {
            values.into_iter().for_each(|(name, value)| draft.set(KUBELET, &[&name], value));
        }
        if is_used && !is_common(name) {
            let message = match name {
                "default" => {
                    "these settings count for all hosts, also for those with another --profile".to_owned()
                }
                name => format!(
                    "the settings of the profile {name} count only for some hosts, and are not in the new file"
                ),
            };
            draft.note(Some(settings.file.place(profile.span)), message);
        }
    }
}

/// Removes the fields that are null, empty or `0s`.
fn without_nothing(value: Json) -> Json {
    match value {
        Json::Object(fields) => {
            let fields = fields.into_iter().map(|(name, value)| (name, without_nothing(value)));
            Json::Object(
                fields.filter(|(_, value)| !value.is_null() && *value != "" && *value != "0s").collect(),
            )
        }
        value => value,
    }
}
