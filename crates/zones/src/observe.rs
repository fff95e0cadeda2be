//! Inspects the nodes, the control plane and CoreDNS of a cluster.

use std::time::Duration;

use cluster::artifacts::node_labels;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use kubeadm::Context;
use kubeadm::observed::etcd::status::{ClusterStatus, MemberStatus, status};
use kubeadm::observed::node_object::{
    internal_addresses, is_control_plane, is_mirror, is_of_control_plane, is_ready, is_windows,
};
use serde_json::Value;
use tokio::time::timeout;

use super::{Capacity, Endpoint, Node, Part, Zones};

/// The zone label, and the one that was used up to release 1.17.
pub(super) const ZONE: [&str; 2] = [node_labels::ZONE, "failure-domain.beta.kubernetes.io/zone"];
pub(super) const REGION: [&str; 2] = [node_labels::REGION, "failure-domain.beta.kubernetes.io/region"];
const KIND: [&str; 3] =
    ["node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type", "kubernetes.io/arch"];
/// Timeout for getting the status of the etcd members.
const ETCD_STATUS_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn zones(context: Context<'_>, client: &Client) -> Result<Zones, ApiError> {
    let pods = ObjectPath::collection("v1", "Pod", KUBE_SYSTEM)?;
    let objects = ObjectPath::collection("v1", "Node", "")?;
    let services = ObjectPath::collection("v1", "Service", "")?;
    let config = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named("kubeadm-config");
    let near = |service: Value| {
        let text = |name: &str| service["metadata"][name].as_str().unwrap_or_default();
        service["spec"]["trafficDistribution"]
            .is_string()
            .then(|| format!("{}/{}", text("namespace"), text("name")))
    };
    let (nodes, control_plane, dns, near, config, members) = tokio::join!(
        client.summarize(&objects, None, |object| [node(&object)]),
        client.list(&pods, Some("labelSelector=tier=control-plane")),
        client.list(&pods, Some("labelSelector=k8s-app=kube-dns")),
        client.summarize(&services, None, near),
        client.find(&config),
        timeout(ETCD_STATUS_TIMEOUT, status(context)),
    );
    let (mut control_plane, config, nodes) = (control_plane?, config?, nodes?);
    let control_planes = || nodes.iter().filter(|node| node.is_control_plane).map(|node| node.name.as_str());
    control_plane.retain(|pod| is_of_control_plane(pod, control_planes()));
    let component = |name: &str| {
        let is_it = |pod: &&Value| pod["metadata"]["labels"]["component"] == name;
        control_plane.iter().filter(is_it).map(|pod| part(pod, &nodes)).collect::<Vec<_>>()
    };
    let api_servers = component("kube-apiserver");
    // Without access to etcd, fall back to its static Pods.
    let etcd = match members {
        Ok(Ok(members)) => voters(&members, &nodes),
        _ => component("etcd"),
    };
    let config = config.as_ref().and_then(|map| map["data"]["ClusterConfiguration"].as_str());
    let config = config.and_then(|text| yaml::parse(text).ok()).map(|document| document.root.to_json());
    let address = config.as_ref().and_then(|it| it["controlPlaneEndpoint"].as_str()).unwrap_or_default();
    Ok(Zones {
        endpoint: Endpoint::find(context.host, address, &nodes, &api_servers),
        dns: dns?.iter().filter(|pod| !is_mirror(pod)).map(|pod| part(pod, &nodes)).collect(),
        near: near?,
        nodes,
        api_servers,
        etcd,
    })
}

fn node(object: &Value) -> Node {
    let label = |name: &str| object["metadata"]["labels"][name].as_str().map(str::to_owned);
    let first = |names: &[&str]| names.iter().find_map(|name| label(name));
    let provider = object["spec"]["providerID"].as_str().and_then(|id| id.split_once("://"));
    let mut taints = object["spec"]["taints"].as_array().into_iter().flatten();
    let is_closed = taints.any(|taint| taint["effect"] != "PreferNoSchedule");
    Node {
        name: object["metadata"]["name"].as_str().unwrap_or_default().to_owned(),
        is_control_plane: is_control_plane(object),
        is_windows: is_windows(object),
        zone: label(ZONE[0]),
        region: label(REGION[0]),
        old: [label(ZONE[1]), label(REGION[1])],
        kind: first(&KIND).unwrap_or_default(),
        provider: provider.map(|(provider, _)| provider.to_owned()),
        addresses: internal_addresses(object),
        takes_pods: is_ready(object) && !is_closed && object["spec"]["unschedulable"] != true,
        capacity: Capacity::of(object),
    }
}

/// A Pod as a [`Part`], in the zone of its node.
fn part(pod: &Value, nodes: &[Node]) -> Part {
    let name = pod["spec"]["nodeName"].as_str().unwrap_or_default();
    let node = nodes.iter().find(|node| node.name == name);
    Part { name: name.to_owned(), zone: node.and_then(|node| node.zone.clone()), is_healthy: is_ready(pod) }
}

/// The voting etcd members. A member that is not on a node of the cluster has no known zone.
fn voters(status: &ClusterStatus, nodes: &[Node]) -> Vec<Part> {
    let voters = status.members.iter().filter(|found| !found.member.is_learner);
    let part = |found: &MemberStatus| {
        let is_at = |node: &&Node| {
            let urls = || found.member.peer_urls.iter();
            node.addresses.iter().any(|address| urls().any(|url| url_host(url) == *address))
        };
        // Each kubelet reports its own addresses, so prefer a control-plane node if several claim one.
        let node = nodes.iter().filter(is_at).min_by_key(|node| !node.is_control_plane);
        Part {
            name: node.map_or_else(|| found.member.title(), |node| node.name.clone()),
            zone: node.and_then(|node| node.zone.clone()),
            is_healthy: found.is_serving(),
        }
    };
    voters.map(part).collect()
}

/// `fd00::1`, from `https://[fd00::1]:2380`.
fn url_host(url: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    cluster::api::endpoint::parse_host_port(rest).map_or_else(|_| rest.to_owned(), |(host, _)| host)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::etcd_members::silent;

    use super::*;

    #[test]
    fn no_worker_moves_a_member_of_etcd_into_its_zone() {
        let node = |name: &str, is_control_plane| Node {
            name: name.into(),
            is_control_plane,
            zone: Some(format!("zone of {name}")),
            addresses: vec!["10.0.0.1".into()],
            ..Node::default()
        };
        let status = ClusterStatus { members: vec![silent(1)], alarms: Vec::new() };
        let found = voters(&status, &[node("a0", false), node("cp1", true)]);
        assert_eq!(found[0].zone.as_deref(), Some("zone of cp1"));
    }
}
