//! Rules for Windows nodes, as the API server sees them: their Pod network, their kube-proxy, and DaemonSets for Linux.
//!
//! A fault of a Windows node belongs to [`Part::Node`], so that it explains nothing that the Linux nodes suffer from.

use cluster::artifacts::addons::windows::{KUBE_PROXY_WINDOWS, VXLAN_NETWORK, VXLAN_PORT};
use host::Code;
use jiff::{SignedDuration, Timestamp};
use kubeadm::network::{Kubelet, other_transport};
use serde_json::Value;

use super::Rule;
use super::nodes::nodes;
use super::proxy_versions::version_fault;
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::doctor::system_pod::SystemPod;
use crate::doctor::windows_objects::{WindowsAddon, WindowsObjects};
use crate::status::Node;

pub(super) const RULES: &[Rule] = &[addons, proxy_version, any_system];

/// A Pod may take this long to start. Flannel's first start cuts the node's connections for some seconds.
const START_GRACE_PERIOD: SignedDuration = SignedDuration::from_mins(3);
const NETWORK: Code = Code("doctor.windows-network");
const PROXY: Code = Code("doctor.windows-proxy");

fn apply() -> Step {
    Step::repair("install or update the parts for Windows", "kubewright network apply flannel --windows")
        .on(StepPlace::ControlPlane)
}

fn objects<'a>(look: &'a Look<'_>) -> Option<&'a WindowsObjects> {
    look.objects.as_ref()?.windows.as_ref()
}

/// Whether a node that is not ready only waits for Flannel to start.
pub(super) fn is_starting(look: &Look<'_>, node: &Node) -> bool {
    node.is_windows && network(look, node).is_some_and(|fault| !fault.is_error())
}

/// kube-proxy waits for Flannel, so it is reported only where the network works. Nothing is known of Pods on lost nodes.
fn addons(look: &Look<'_>) -> Vec<Fault> {
    let reporting = nodes(look).iter().filter(|node| node.is_windows && node.state != Kubelet::Lost);
    reporting
        .filter_map(|node| Some(network(look, node).or_else(|| proxy(look, node))?.on(&node.name)))
        .collect()
}

fn network(look: &Look<'_>, node: &Node) -> Option<Fault> {
    let (objects, name, is_ready) = (objects(look)?, &node.name, node.state == Kubelet::Ready);
    let broken = |reason: &str| {
        Fault::cause(Part::Node, NETWORK, format!("Windows node {name} has no Pod network: {reason}"))
    };
    if let Some(reason) = objects.backend.as_ref().and_then(unfit_backend) {
        return Some(broken(&reason).advise(apply()));
    }
    let Some(flannel) = &objects.flannel else {
        // Other networks bring their own parts for Windows, and a node that is ready has found one.
        let has_other =
            objects.backend.is_none() && look.status.cluster.as_ref().ok()?.network.plugin.is_some();
        return (!is_ready && !has_other).then(|| broken("the cluster has none for Windows").advise(apply()));
    };
    let pod = flannel.pods.get(name);
    if is_ready && pod.is_none_or(|pod| pod.trouble.is_none()) {
        return None;
    }
    let Some(pod) = pod else {
        return starting(look, name, "Flannel", node.since).or_else(|| {
            let command = format!("kubectl --namespace {} describe daemonsets", flannel.namespace);
            Some(broken("Flannel has no Pod there").inspect("see why", command))
        });
    };
    starting(look, name, "Flannel", pod.created.filter(|_| pod.trouble.is_none() || !pod.has_failed))
        .or_else(|| with_trouble(broken("Flannel's Pod does not run"), flannel, pod))
}

/// Why Windows cannot use Flannel's backend. Others' manifests for Windows may use `host-gw`, or a higher VXLAN network.
fn unfit_backend(backend: &Value) -> Option<String> {
    let is_higher = backend["VNI"].as_u64() > Some(VXLAN_NETWORK.into()) && backend["Port"] == VXLAN_PORT;
    let transport = other_transport(backend).filter(|_| backend["Type"] != "host-gw" && !is_higher)?;
    Some(format!(
        "Flannel uses {transport}, and Windows needs VXLAN network {VXLAN_NETWORK} at port {VXLAN_PORT}"
    ))
}

fn proxy(look: &Look<'_>, node: &Node) -> Option<Fault> {
    let (objects, name) = (objects(look)?, &node.name);
    let broken =
        |reason: &str| Fault::cause(Part::Node, PROXY, format!("kube-proxy on Windows node {name} {reason}"));
    let Some(proxy) = &objects.proxy else {
        let is_needed = objects.flannel.is_some() && node.state == Kubelet::Ready;
        return is_needed.then(|| broken("is missing, so its Pods do not reach Services").advise(apply()));
    };
    let pod = proxy.pods.get(name).filter(|pod| pod.trouble.is_some())?;
    if proxy.served.contains(name) {
        let message = format!("kube-proxy on Windows node {name} keeps its old Pod until the new one starts");
        return with_trouble(Fault::note(Part::Node, PROXY, message), proxy, pod);
    }
    starting(look, name, "kube-proxy", pod.created.filter(|_| !pod.has_failed))
        .or_else(|| with_trouble(broken("has a Pod that does not run"), proxy, pod))
}

/// A note, if the Pod has been starting only for a short time. No field of a Pod shows whether its image is being pulled.
fn starting(look: &Look<'_>, node: &str, title: &str, since: Option<Timestamp>) -> Option<Fault> {
    let passed = look.now.duration_since(since?);
    (passed < START_GRACE_PERIOD).then(|| {
        let seconds = passed.as_secs().max(0);
        let message =
            format!("{title} on Windows node {node} is starting or pulling its image, for {seconds} s");
        Fault::note(Part::Node, Code("doctor.windows-network-starting"), message)
    })
}

/// Adds why the Pod is not ready, and where to learn more; `None` if the Pod is ready.
fn with_trouble(fault: Fault, addon: &WindowsAddon, pod: &SystemPod) -> Option<Fault> {
    let kubectl = format!("kubectl --namespace {}", addon.namespace);
    Some(
        fault
            .seen(pod.trouble.as_ref()?)
            .inspect("read its events", format!("{kubectl} describe pod {}", pod.name))
            .inspect("read its log", format!("{kubectl} logs {}", pod.name)),
    )
}

fn proxy_version(look: &Look<'_>) -> Vec<Fault> {
    let fault = || {
        let image = &objects(look)?.proxy.as_ref()?.image;
        Some(
            version_fault(look, Code("doctor.windows-proxy-version"), KUBE_PROXY_WINDOWS, image)?
                .advise(apply()),
        )
    };
    fault().into_iter().collect()
}

/// Only a note, because an image may have variants for both systems.
fn any_system(look: &Look<'_>) -> Vec<Fault> {
    let fault = |path: &String| {
        let (namespace, name) = path.split_once('/').unwrap_or_default();
        let message =
            format!("DaemonSet {path} selects no operating system, so it also lands on Windows nodes");
        let patch = r#"{"spec":{"template":{"spec":{"nodeSelector":{"kubernetes.io/os":"linux"}}}}}"#;
        Fault::note(Part::Pods, Code("doctor.daemon-set-system"), message).advise(
            Step::decision("unless it has images for Windows, keep it on Linux")
                .running(format!("kubectl --namespace {namespace} patch daemonset {name} --patch '{patch}'")),
        )
    };
    objects(look).into_iter().flat_map(|objects| &objects.for_any_system).map(fault).collect()
}
