//! Moves a node with Flannel to the Pod range that its Node has after a restore.
//!
//! A node that joined after the snapshot gets any free range, and its former one may belong to another Node. Flannel follows when it
//! starts again. But the bridge keeps its address, and the plugin `bridge` then refuses every new Pod. With IPv6, it adds a second
//! address instead.
//!
//! Flannel also starts again if the restored Node has an address that the host has left since the snapshot.

use std::path::Path;

use cluster::api::ip::Subnet;
use cluster::artifacts::layout::FLANNEL_SUBNET_FILE;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::upload::{CLUSTER_CONFIGURATION_KEY, KUBEADM_CONFIG};
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use cri::{Limits, Runtime};
use futures_util::future::join_all;
use host::Observe;
use host::action::Action;
use host::service::ServiceAction;
use kubeadm::Context;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::etcd::member_host::kubelet;
use kubeadm::actions::node::pod_stop::{is_sandbox_of, stop_sandbox};
use kubeadm::config::load::own_addresses;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use serde_json::Value;

use super::nodes::ThisNode;
use super::{RECONCILE_COMMAND, ReconcileError, TIMEOUT, Task, flannel_peers, patiently};
use crate::function_check::FunctionOutcome;
use crate::function_check::pod_range::{bridge_addresses, check, flannel_settings};
use crate::readdress::ReportedAddresses;

/// Removes a bridge that has a former range. Returns a task if Flannel does not take up the Node's range in time.
pub(super) async fn follow(context: Context<'_>, node: &ThisNode) -> Result<Option<Task>, ReconcileError> {
    let host = context.host;
    let Some(settings) = flannel_settings(host)? else { return Ok(None) };
    // An interrupted run may have left the kubelet stopped.
    kubelet(context, ServiceAction::Start)?;
    if ranges_of(&node.object().await?).is_empty() && allocates_no_ranges(&node.client).await? {
        // Flannel has its range from elsewhere, such as an etcd of its own.
        return Ok(None);
    }
    let subnet_file = Path::new(settings["subnetFile"].as_str().unwrap_or(FLANNEL_SUBNET_FILE));
    // Until Flannel has the new range, the next Pod would create the bridge with the former one again.
    let (deadline, mut poll) = (Deadline::after(TIMEOUT).told_to(&context.reporter), Poll::shared());
    let mut is_restarted = false;
    let reported = patiently(async || ReportedAddresses::observe(host, &node.client).await).await?;
    let has_moved = reported.lost_by_flannel(&own_addresses(&host.network()?)).is_some();
    let ranges = loop {
        // Without the file, Flannel has not run since the boot.
        let Some(text) = host.read_lossy(subnet_file)? else { return Ok(None) };
        let ranges = ranges_of(&node.object().await?);
        let fits = has_ranges(&text, &ranges);
        if (has_moved || !fits) && !ranges.is_empty() && !is_restarted {
            restart_flannel(context, node, subnet_file).await?;
            is_restarted = true;
        }
        if fits {
            break ranges;
        }
        if !poll.pause(deadline).await {
            let reason =
                "Flannel does not use the Pod range of this Node yet; first start or replace its Pod there";
            return Ok(Some(node.task(reason, RECONCILE_COMMAND.into())));
        }
    };
    flannel_peers::announce(node).await?;
    let Some((bridge, _)) = bridge_addresses(host)? else { return Ok(None) };
    let Some(FunctionOutcome::Fails(misfit)) = check(host, &ranges) else { return Ok(None) };
    context.say(format!(
        "Stopping the Pods in the former range of {}, and removing their bridge: {misfit}.",
        node.name
    ));
    let pods = patiently(async || pods_of(&node.client, &node.name).await).await?;
    // A running kubelet would start the stopped Pods again on the bridge that is about to go.
    kubelet(context, ServiceAction::Stop)?;
    let removed = remove_bridge(context, &bridge, &pods).await;
    let started = kubelet(context, ServiceAction::Start);
    removed?;
    started?;
    Ok(None)
}

/// Flannel reads its range only when it starts. It keeps running if the snapshot has the Pod of a former node with this name.
async fn restart_flannel(
    context: Context<'_>,
    node: &ThisNode,
    subnet_file: &Path,
) -> Result<(), ReconcileError> {
    let pods = patiently(async || pods_of(&node.client, &node.name).await).await?;
    let stop = async || {
        let socket = KubeletSettings::observe(context.host).cri_socket(context.host);
        let runtime = Runtime::connect(&socket, Limits::default()).await?;
        for sandbox in runtime.pod_sandboxes().await?.iter().filter(|sandbox| sandbox.ready) {
            if let Some(pod) = pods.iter().find(|pod| is_sandbox_of(sandbox, pod) && writes(pod, subnet_file))
            {
                context.say("Restarting Flannel, which differs from the restored Node.");
                stop_sandbox(&runtime, sandbox, Some(pod)).await?;
            }
        }
        Ok(())
    };
    let failed = |source| ChangeError::Runtime { context: "Flannel's Pod cannot be stopped".into(), source };
    Ok(patiently(stop).await.map_err(failed)?)
}

/// Whether a Pod is Flannel's: it is on the host's network, and mounts the directory of the subnet file.
fn writes(pod: &Value, subnet_file: &Path) -> bool {
    let mut volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let has_directory = |volume: &Value| {
        volume["hostPath"]["path"].as_str().is_some_and(|it| Some(Path::new(it)) == subnet_file.parent())
    };
    pod["spec"]["hostNetwork"] == true && volumes.any(has_directory)
}

/// Whether the stored configuration says that Nodes get no ranges. A Node that has just registered has none in any cluster.
async fn allocates_no_ranges(client: &Client) -> Result<bool, ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(KUBEADM_CONFIG);
    let stored = patiently(async || client.find(&path).await).await?.unwrap_or_default();
    let Some(text) = stored["data"][CLUSTER_CONFIGURATION_KEY].as_str() else { return Ok(false) };
    Ok(yaml::parse(text).is_ok_and(|document| !allocates_ranges(&document.root.to_json())))
}

fn allocates_ranges(configuration: &Value) -> bool {
    const FLAG: &str = "allocate-node-cidrs";
    let arguments = &configuration["controllerManager"]["extraArgs"];
    // The arguments are a list, or in v1beta3 a map.
    let listed = arguments.as_array().into_iter().flatten().rfind(|it| it["name"] == FLAG);
    match listed.map_or(&arguments[FLAG], |it| &it["value"]).as_str() {
        Some(value) => value != "false",
        None => configuration["networking"]["podSubnet"].as_str().is_some_and(|range| !range.is_empty()),
    }
}

async fn pods_of(client: &Client, node: &str) -> Result<Vec<Value>, ApiError> {
    let selector = format!("fieldSelector=spec.nodeName={node}");
    client.list(&ObjectPath::collection("v1", "Pod", "")?, Some(&selector)).await
}

/// The bridge goes after its Pods, because it shows a repeated run what is left.
async fn remove_bridge(context: Context<'_>, bridge: &str, pods: &[Value]) -> Result<(), ReconcileError> {
    let host = context.host;
    patiently(async || stop_pods_of_bridge(host, pods).await).await.map_err(|source| {
        ChangeError::Runtime {
            context: "the Pods with addresses of the former range cannot be stopped".into(),
            source,
        }
    })?;
    Ok(host.act(Action::RemoveInterface(bridge))?)
}

/// The kubelet starts a stopped Pod again with a new address, if the restored cluster has that Pod.
async fn stop_pods_of_bridge(host: &dyn Observe, pods: &[Value]) -> Result<(), cri::Error> {
    let socket = KubeletSettings::observe(host).cri_socket(host);
    let runtime = Runtime::connect(&socket, Limits::default()).await?;
    let sandboxes = runtime.pod_sandboxes().await?;
    let mut stops = Vec::new();
    for sandbox in &sandboxes {
        if sandbox.ready && !runtime.is_on_host_network(&sandbox.id).await? {
            let pod = pods.iter().find(|pod| is_sandbox_of(sandbox, pod));
            stops.push(stop_sandbox(&runtime, sandbox, pod));
        }
    }
    // The grace periods pass side by side, because the node has no kubelet meanwhile.
    join_all(stops).await.into_iter().collect()
}

fn ranges_of(node: &Value) -> Vec<String> {
    node["spec"]["podCIDRs"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .map(String::from)
        .collect()
}

/// Whether Flannel gives its CNI plugin only these ranges. It may serve only one of a Node's two families.
fn has_ranges(subnet_file: &str, ranges: &[String]) -> bool {
    let assigned: Vec<Subnet> = ranges.iter().filter_map(|range| Subnet::parse(range)).collect();
    let settings = subnet_file.lines().filter_map(|line| line.split_once('='));
    let of_node = settings.filter(|(name, _)| matches!(*name, "FLANNEL_SUBNET" | "FLANNEL_IPV6_SUBNET"));
    let used: Vec<Subnet> = of_node.filter_map(|(_, value)| Subnet::parse(value)).collect();
    !used.is_empty() && used.iter().all(|range| assigned.contains(range))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const IPV4: &str = "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=1450\n";
    const IPV6: &str = "FLANNEL_IPV6_NETWORK=fd00:10::/56\nFLANNEL_IPV6_SUBNET=fd00:10:0:1::1/64\n";

    #[test]
    fn only_the_pod_that_writes_the_subnet_file_is_restarted() {
        let is_flannel = |path: &str| {
            let pod =
                json!({ "spec": { "hostNetwork": true, "volumes": [{ "hostPath": { "path": path } }] } });
            writes(&pod, Path::new(FLANNEL_SUBNET_FILE))
        };
        assert!(is_flannel("/run/flannel") && is_flannel("/run/flannel/") && !is_flannel("/run"));
    }

    #[test]
    fn flannel_is_awaited_until_it_has_the_ranges_of_the_node() {
        let follows = |file: &str, ranges: &[&str]| {
            has_ranges(file, &ranges_of(&json!({ "spec": { "podCIDRs": ranges } })))
        };
        let both = format!("{IPV4}{IPV6}");
        assert!(follows(IPV4, &["10.244.1.0/24"]));
        assert!(follows(IPV4, &["10.244.1.0/24", "fd00:10:0:1::/64"]));
        assert!(follows(&both, &["fd00:10:0:1::/64", "10.244.1.0/24"]));
        assert!(!follows(&both, &["10.244.1.0/24", "fd00:10:0:2::/64"]));
        assert!(!follows(IPV4, &["10.244.2.0/24"]));
        assert!(!follows(IPV4, &[]), "a Node that has just registered has no range yet");
        assert!(!follows("", &["10.244.1.0/24"]));
    }

    #[test]
    fn no_range_is_awaited_in_a_cluster_that_allocates_none() {
        let allocates = |range: &str, arguments: Value| {
            let (networking, manager) = (json!({ "podSubnet": range }), json!({ "extraArgs": arguments }));
            allocates_ranges(&json!({ "networking": networking, "controllerManager": manager }))
        };
        let listed = |value: &str| json!([{ "name": "allocate-node-cidrs", "value": value }]);
        assert!(allocates("10.244.0.0/16", Value::Null) && allocates("", listed("true")));
        assert!(!allocates("", Value::Null) && !allocates("10.244.0.0/16", listed("false")));
        assert!(!allocates("10.244.0.0/16", json!({ "allocate-node-cidrs": "false" })));
    }
}
