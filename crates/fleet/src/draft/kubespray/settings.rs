//! Converts cluster-wide variables into kubeadm documents.

use cluster::api::endpoint::join_host_port;
use serde_json::{Map, Value, json};

use super::targets::{self, CLUSTER, KUBELET, OIDC, PROXY, SERVERS, TARGETS, TLS, Target};
use super::template::is_true;
use super::variables::{VariableValue, Variables};
use crate::draft::foreign::text;
use crate::draft::{Draft, without_holder};

/// The Pod networks, each by its name in Kubespray and in the cluster file.
const NETWORKS: [(&str, &str); 3] = [("calico", "calico"), ("cilium", "cilium"), ("flannel", "flannel")];
/// Network and variable: if the variable is true, something else replaces kube-proxy. An empty network matches any.
const WITHOUT_PROXY: [(&str, &str); 4] = [
    ("", "kube_proxy_remove"),
    ("cilium", "cilium_kube_proxy_replacement"),
    ("calico", "calico_bpf_enabled"),
    ("kube-router", "kube_router_run_service_proxy"),
];
/// Admission plugins and authorization modes with which an API server does not start, and why.
const UNUSABLE: [(&str, &str); 7] = [
    ("EventRateLimit", "needs a file with its limits"),
    ("ImagePolicyWebhook", "needs a file with its settings"),
    ("DenyEscalatingExec", GONE),
    ("PersistentVolumeLabel", GONE),
    ("PodSecurityPolicy", GONE),
    ("SecurityContextDeny", GONE),
    ("Webhook", "needs a file with its server"),
];
const GONE: &str = "does not exist any more";
/// Kubespray's default name for a load balancer. It resolves only through files that Kubespray writes.
const NAMELESS: &str = "lb-apiserver.kubernetes.local";

/// Adds the cluster-wide settings to the draft, taking them from the variables of the first control-plane node.
pub fn convert(variables: &Variables, draft: &mut Draft) {
    if let Some(VariableValue { value, place }) = variables.own("kube_version") {
        draft.take_version(&text(&value).unwrap_or_default(), place);
    }
    endpoint(variables, draft);
    let network = variables.text("kube_network_plugin").unwrap_or_else(|| "calico".into()).to_lowercase();
    draft.network =
        NETWORKS.iter().find(|(theirs, _)| *theirs == network).map(|(_, ours)| (*ours).to_owned());
    if draft.network.is_none() {
        let place = variables.take("kube_network_plugin").and_then(|it| it.place);
        let message = format!("the network {network} is installed by its manifest: name it under network");
        draft.note(place, message);
    }
    ranges(variables, draft);
    for (name, usual, target) in TARGETS {
        let Some(VariableValue { value, .. }) = variables.own(name) else { continue };
        if !means(&value, usual) {
            set(*target, value, draft);
        }
    }
    parts(variables, draft);
    if variables.is_on("kube_oidc_auth") {
        for (name, argument) in OIDC {
            if let Some(found) = variables.own(name) {
                set(Target::Argument("apiServer", argument), found.value, draft);
            }
        }
    }
    if let Some(found) = variables.own("kube_profiling").filter(|found| !means(&found.value, "true")) {
        SERVERS.iter().for_each(|it| set(Target::Argument(it, "profiling"), found.value.clone(), draft));
    }
    for (name, argument, field) in TLS {
        let Some(found) = variables.own(name) else { continue };
        SERVERS.iter().for_each(|it| set(Target::Argument(it, argument), found.value.clone(), draft));
        draft.set(KUBELET, &[field], found.value);
    }
    gates(variables, draft);
    let replaced = WITHOUT_PROXY.iter().filter(|(owner, _)| owner.is_empty() || *owner == network);
    // For Cilium, `strict` and `partial` used to be valid values too. Only `strict` counts as a replacement here.
    let is_replaced = |name: &str| {
        variables
            .own(name)
            .and_then(|found| text(&found.value))
            .is_some_and(|it| it == "strict" || is_true(&it))
    };
    if replaced.map(|(_, name)| is_replaced(name)).fold(false, |all, one| all | one) {
        draft.set(CLUSTER, &["proxy", "disabled"], json!(true));
    } else if let Some(VariableValue { value, place }) = variables.own("kube_proxy_mode") {
        draft.set_proxy_mode(&value, place);
    }
    if variables
        .own("kubelet_fail_swap_on")
        .is_some_and(|found| !is_true(&text(&found.value).unwrap_or_default()))
        && let Some(found) = variables.own("kubelet_swap_behavior")
    {
        draft.set(KUBELET, &["memorySwap", "swapBehavior"], found.value);
    }
    for name in ["kubelet_config_extra_args", "kubelet_node_config_extra_args"] {
        if let Some(Value::Object(settings)) = variables.own(name).map(|found| found.value) {
            settings.into_iter().for_each(|(name, value)| draft.set(KUBELET, &[&name], value));
        }
    }
    let runtime = variables.text("container_manager").unwrap_or_default();
    if runtime != "containerd" {
        let place = variables.take("container_manager").and_then(|it| it.place);
        draft.note(place, format!("containers are run by containerd, not by {runtime}"));
    }
}

/// Converts the control-plane endpoint.
fn endpoint(variables: &Variables, draft: &mut Draft) {
    let balancer = variables.own("loadbalancer_apiserver").map(|found| found.value).unwrap_or_default();
    let virtual_address = variables.own("kube_vip_address").filter(|_| variables.is_on("kube_vip_enabled"));
    let address = text(&balancer["address"]).or_else(|| text(&virtual_address.as_ref()?.value));
    let name = variables.own("apiserver_loadbalancer_domain_name");
    let name = name.and_then(|found| Some((text(&found.value)?, found.place)));
    let name = name.filter(|(name, _)| name != NAMELESS && name != "localhost");
    if let Some(own) = variables.own("kube_apiserver_port").filter(|found| !means(&found.value, "6443")) {
        draft.note(own.place, "the API servers listen at port 6443: let the load balancer connect to it");
    }
    let port = text(&balancer["port"]).or_else(|| variables.text("kube_apiserver_port"));
    let port = port.unwrap_or_else(|| "6443".into());
    if let Some(found) = virtual_address {
        let message = without_holder(&text(&found.value).unwrap_or_default());
        draft.note(found.place, message);
    }
    if let (Some((name, place)), Some(address)) = (&name, &address)
        && name != address
    {
        let message = format!("every host must know {name} as {address}: Kubespray writes it to /etc/hosts");
        draft.note(place.clone(), message);
    }
    draft.endpoint = name.map(|(name, _)| name).or(address).map(|host| join_host_port(&host, &port));
}

/// Converts the Pod and Service ranges, for the IP families of the cluster.
fn ranges(variables: &Variables, draft: &mut Draft) {
    let has_v4 = variables.is_on("ipv4_stack");
    let has_v6 = variables.is_on("ipv6_stack") || variables.is_on("enable_dual_stack_networks");
    let both = |v4: &str, v6: &str| {
        let families = [(has_v4 || !has_v6, v4), (has_v6, v6)];
        let ranges = families
            .into_iter()
            .filter(|(is_there, _)| *is_there)
            .filter_map(|(_, name)| variables.text(name));
        ranges.collect::<Vec<_>>().join(",")
    };
    let pods = both("kube_pods_subnet", "kube_pods_subnet_ipv6");
    let services = both("kube_service_addresses", "kube_service_addresses_ipv6");
    draft.set(CLUSTER, &["networking", "podSubnet"], json!(pods));
    draft.set(CLUSTER, &["networking", "serviceSubnet"], json!(services));
    let domain = variables.text("dns_domain").or_else(|| variables.text("cluster_name"));
    variables.take("cluster_name");
    if let Some(domain) = domain.filter(|domain| domain != "cluster.local") {
        draft.set(CLUSTER, &["networking", "dnsDomain"], json!(domain));
    }
    let v4 = if has_v6 { "node-cidr-mask-size-ipv4" } else { "node-cidr-mask-size" };
    let masks = [
        (has_v4 || !has_v6, "kube_network_node_prefix", v4, "24"),
        (has_v6, "kube_network_node_prefix_ipv6", "node-cidr-mask-size-ipv6", "64"),
    ];
    for (is_there, name, argument, usual) in masks {
        let Some(found) = variables.take(name).filter(|found| is_there && !means(&found.value, usual)) else {
            continue;
        };
        set(Target::Argument("controllerManager", argument), found.value, draft);
    }
}

/// Converts the admission plugins and authorization modes, without those that would keep the API server from starting.
fn parts(variables: &Variables, draft: &mut Draft) {
    let lists = [
        ("kube_apiserver_enable_admission_plugins", "enable-admission-plugins"),
        ("authorization_modes", "authorization-mode"),
    ];
    for (name, argument) in lists {
        let Some(VariableValue { value: Value::Array(mut parts), place }) = variables.own(name) else {
            continue;
        };
        parts.retain(|part| {
            let unusable = UNUSABLE.iter().find(|(name, _)| part == name);
            if let Some((part, reason)) = unusable {
                draft.note(place.clone(), format!("{part} is left out of {name}, because it {reason}"));
            }
            unusable.is_none()
        });
        let parts = Value::Array(parts);
        if !means(&parts, "Node,RBAC") {
            set(Target::Argument("apiServer", argument), parts, draft);
        }
    }
}

fn gates(variables: &Variables, draft: &mut Draft) {
    let common = variables.own("kube_feature_gates");
    for (name, target) in targets::GATES {
        let Some(VariableValue { value, .. }) = variables.own(name).or_else(|| common.clone()) else {
            continue;
        };
        let gates = value.as_array().into_iter().flatten().filter_map(|gate| gate.as_str()?.split_once('='));
        let wanted: Map<String, Value> =
            gates.map(|(name, value)| (name.to_owned(), is_true(value).into())).collect();
        match target {
            _ if wanted.is_empty() => {}
            Target::Field(kind, path) => draft.set(kind, path, Value::Object(wanted)),
            target => {
                let gates = wanted.iter().map(|(name, value)| json!(format!("{name}={value}")));
                set(*target, gates.collect(), draft);
            }
        }
    }
}

/// Stores a value at its target in the draft.
fn set(target: Target, value: Value, draft: &mut Draft) {
    match target {
        // Kubespray writes these values into YAML unquoted, where a string such as `true` becomes a boolean.
        Target::Field(kind @ (KUBELET | PROXY), path) => {
            let is_text = path.first().is_some_and(|field| field.ends_with("Reserved"));
            let value =
                if is_text { text(&value).map(Value::String).unwrap_or(value) } else { as_yaml(value) };
            draft.set(kind, path, value);
        }
        Target::Field(kind, path) => draft.set(kind, path, value),
        Target::Argument(component, argument) => {
            draft.add_arguments(component, joined(&value).map(|value| (argument.to_owned(), value)));
        }
        Target::Arguments(component) => {
            let all = value.as_object().into_iter().flatten();
            let all = all.filter_map(|(name, value)| Some((name.clone(), joined(value)?)));
            draft.add_arguments(component, all.collect::<Vec<_>>());
        }
        Target::Volumes(component) => {
            let volumes = value.as_array().into_iter().flatten().map(volume);
            let volumes: Vec<Value> = volumes.collect();
            if !volumes.is_empty() {
                draft.set(CLUSTER, &[component, "extraVolumes"], Value::Array(volumes));
            }
        }
    }
}

fn volume(theirs: &Value) -> Value {
    let is = |name: &str| text(&theirs[name]).map(|text| is_true(&text));
    let read_only = is("readOnly").unwrap_or_else(|| is("writable") != Some(true));
    json!({ "name": theirs["name"], "hostPath": theirs["hostPath"], "mountPath": theirs["mountPath"], "readOnly": read_only })
}

fn as_yaml(value: Value) -> Value {
    let parsed =
        value.as_str().and_then(|text| yaml::parse(text).ok()).map(|document| document.root.to_json());
    parsed.filter(|parsed| !parsed.is_null()).unwrap_or(value)
}

/// Formats a value as an argument: a list becomes `a,b`.
fn joined(value: &Value) -> Option<String> {
    match value {
        Value::Array(items) => {
            let items: Vec<String> = items.iter().filter_map(text).collect();
            (!items.is_empty()).then(|| items.join(","))
        }
        value => text(value),
    }
}

/// Whether a value is an empty collection, or one of the values in `usual`, which are separated by `|`.
pub fn means(value: &Value, usual: &str) -> bool {
    let is_empty =
        value.as_array().is_some_and(Vec::is_empty) || value.as_object().is_some_and(Map::is_empty);
    is_empty
        || joined(value).is_some_and(|value| usual.split('|').any(|usual| usual.eq_ignore_ascii_case(&value)))
}
