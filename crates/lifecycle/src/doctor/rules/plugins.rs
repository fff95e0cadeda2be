//! Rules for features that Pods need and that this machine's CNI plugins do not provide.

use host::Code;
use kubeadm::network;
use serde_json::Value;

use super::Rule;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] =
    &[host_ports, way_back, |look| ignored_policies(look).into_iter().collect()];

/// The CNI plugins that are known to enforce no NetworkPolicy.
const WITHOUT_POLICIES: [&str; 8] =
    ["bridge", "ptp", "flannel", "portmap", "bandwidth", "firewall", "tuning", "loopback"];

/// The plugins that the runtime runs for each Pod, in their order.
fn plugins(look: &Look<'_>) -> Vec<Value> {
    let Ok(Some(path)) = network::configuration(look.host) else { return Vec::new() };
    let text = look.text(&path).unwrap_or_default();
    let configuration = serde_json::from_str::<Value>(&text).unwrap_or_default();
    match configuration["plugins"].as_array() {
        Some(plugins) => plugins.clone(),
        None if configuration.is_object() => vec![configuration],
        None => Vec::new(),
    }
}

/// `hostPort` needs the `portmap` plugin, except where Cilium replaces kube-proxy.
fn host_ports(look: &Look<'_>) -> Vec<Fault> {
    let plugins = plugins(look);
    let pods = look.objects.as_ref().and_then(|objects| objects.own_pods.as_ref());
    let has_kube_proxy =
        pods.into_iter().flatten().any(|pod| pod["metadata"]["labels"]["k8s-app"] == "kube-proxy");
    let does_it =
        |plugin: &Value| plugin["type"] == "portmap" || (plugin["type"] == "cilium-cni" && !has_kube_proxy);
    if plugins.is_empty() || plugins.iter().any(does_it) {
        return Vec::new();
    }
    let wants_port = |pod: &&Value| {
        let containers = pod["spec"]["containers"].as_array().into_iter().flatten();
        let mut ports = containers.filter_map(|container| container["ports"].as_array()).flatten();
        pod["spec"]["hostNetwork"] != true
            && ports.any(|port| port["hostPort"].as_u64().is_some_and(|port| port > 0))
    };
    let Some(pod) = pods.into_iter().flatten().find(wants_port) else { return Vec::new() };
    let name = |field: &str| pod["metadata"][field].as_str().unwrap_or_default();
    let message = format!(
        "Pod {}/{} has a hostPort, which nobody opens: the Pod network of this node does not use the plugin portmap",
        name("namespace"),
        name("name")
    );
    let help = "use a Service of type NodePort, or hostNetwork: true; or add portmap to the configuration of the network";
    vec![Fault::note(Part::Pods, Code("doctor.host-port"), message).decide(help)]
}

/// A Pod can reach itself through its Service only if the bridge sends packets back out of the port that they came from (hairpin
/// mode).
fn way_back(look: &Look<'_>) -> Vec<Fault> {
    let is_closed = |plugin: &Value| match plugin["type"].as_str() {
        Some("bridge") => plugin["hairpinMode"] != true && plugin["promiscMode"] != true,
        Some("flannel") => plugin["delegate"]["hairpinMode"] != true && plugin["delegate"]["type"].is_null(),
        _ => false,
    };
    if !plugins(look).iter().any(is_closed) {
        return Vec::new();
    }
    let message = "Pods on this node do not reach themselves through their Service: the bridge of the Pod network has no hairpin mode";
    let help = "if Pods need that, set hairpinMode: true in /etc/cni/net.d, or where the network plugin gets its configuration from";
    vec![Fault::note(Part::Pods, Code("doctor.hairpin"), message).decide(help)]
}

/// Many charts bring policies that nobody has asked for, so this is no error.
fn ignored_policies(look: &Look<'_>) -> Option<Fault> {
    const NAMED: usize = 5;
    let policies = look.objects.as_ref()?.unenforced_policies.as_ref()?;
    let network = if policies.is_flannel {
        "Flannel"
    } else {
        let plugins = plugins(look);
        let is_plain = |plugin: &Value| WITHOUT_POLICIES.iter().any(|name| plugin["type"] == *name);
        (!plugins.is_empty() && plugins.iter().all(is_plain)).then_some("the Pod network of this node")?
    };
    let names = Vec::from_iter(policies.names.iter().take(NAMED).map(String::as_str)).join(", ");
    let more = if policies.names.len() > NAMED { " and more" } else { "" };
    let message = format!("NetworkPolicies are not enforced, because {network} ignores them: {names}{more}");
    let help = "switch to Cilium or Calico: docs/guides/pod-networks.md, \"Switch to another plugin\"";
    Some(
        Fault::note(Part::Pods, Code("doctor.policies-ignored"), message).decide(help).advise(
            Step::alternative("or install a policy controller beside it, such as kube-network-policies"),
        ),
    )
}
