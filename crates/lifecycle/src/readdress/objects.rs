//! The Node and the Pods of a node that has moved, and the objects of others that have a former address.

use std::net::IpAddr;
use std::time::Duration;

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::node::FLANNEL_ADDRESS_ANNOTATION;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::Observe;
use kubeadm::observed::node_object::{internal_addresses, is_mirror, is_ready};
use kubeadm::observed::this_node;
use kubeadm::{Context, Event};
use serde_json::{Value, json};

use super::error::ReaddressError;
use super::host_network_pods::{self, not_restarted};
use super::note::MoveNote;
use crate::endpoint::CONFIG_MAPS;
use crate::node::NodeError;

/// How long the kubelet may take to report its address, and Pods to come back.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
/// A kubelet reports its state every ten seconds.
const READINESS_TIMEOUT: Duration = Duration::from_secs(25);
/// The kinds in which administrators write the addresses of nodes.
const SEARCHED: [(&str, &str); 6] = [
    ("v1", "ConfigMap"),
    ("v1", "PersistentVolume"),
    ("v1", "Service"),
    ("apps/v1", "DaemonSet"),
    ("apps/v1", "Deployment"),
    ("apps/v1", "StatefulSet"),
];

/// The addresses in a Node.
pub(super) fn addresses_of(node: &Value) -> Vec<IpAddr> {
    internal_addresses(node).iter().filter_map(|address| address.parse().ok()).collect()
}

/// The addresses that the cluster knows of a node.
#[derive(Debug, Default)]
pub(crate) struct ReportedAddresses {
    pub of_node: Vec<IpAddr>,
    /// Those of its Pods on the host's network.
    pub of_pods: Vec<IpAddr>,
    /// Where Flannel on other nodes sends packets, if the node's own Flannel has found that address on an interface.
    pub of_flannel: Option<IpAddr>,
}

impl ReportedAddresses {
    /// Reads this host's Node and its Pods.
    pub async fn observe(host: &dyn Observe, client: &Client) -> Result<Self, NodeError> {
        let name = this_node::name_without_server(host);
        let (node, pods) =
            tokio::try_join!(node(client, &name), host_network_pods::observe(client, &name)).map_err(
                |source| NodeError::Api { context: "cannot read this node and its Pods".into(), source },
            )?;
        Ok(Self::of(&node, &pods))
    }

    fn of(node: &Value, pods: &[Value]) -> Self {
        let parse = |text: &Value| text.as_str()?.parse::<IpAddr>().ok();
        let annotations = &node["metadata"]["annotations"];
        let mut containers = pods.iter().filter_map(|pod| pod["spec"]["containers"].as_array()).flatten();
        // The annotation outlives Flannel. Behind NAT, Flannel is given an address that no interface has.
        let has_found_address = containers.any(|container| {
            let settings = container.to_string();
            container["name"] == "kube-flannel"
                && !settings.contains("-public-ip")
                && !settings.contains("FLANNELD_PUBLIC_IP")
        }) && annotations["flannel.alpha.coreos.com/public-ip-overwrite"].is_null();
        Self {
            of_node: addresses_of(node),
            of_pods: pods.iter().filter_map(|pod| parse(&pod["status"]["podIP"])).collect(),
            of_flannel: parse(&annotations[FLANNEL_ADDRESS_ANNOTATION]).filter(|_| has_found_address),
        }
    }

    /// The address that Flannel has published, if it is none of the host's `own`.
    pub fn lost_by_flannel(&self, own: &[IpAddr]) -> Option<IpAddr> {
        self.of_flannel.filter(|address| !own.contains(address))
    }

    /// All addresses, beginning with those of the Node.
    pub fn all(&self) -> Vec<IpAddr> {
        self.of_node.iter().chain(&self.of_pods).chain(&self.of_flannel).copied().collect()
    }
}

async fn node(client: &Client, name: &str) -> Result<Value, ApiError> {
    client.get(&ObjectPath::collection("v1", "Node", "")?.named(name)).await
}

/// Waits until the Node has an address of the host, and lets its Pods follow.
pub(super) async fn follow_host(
    context: Context<'_>,
    client: &Client,
    note: &mut MoveNote,
    of_host: &[IpAddr],
) -> Result<(), ReaddressError> {
    let (relocation, replaces_all) = (&note.relocation, note.replaces_pods());
    let (name, former) = (this_node::name_without_server(context.host), relocation.former_addresses());
    let is_current = |address: &IpAddr| of_host.contains(address) && !former.contains(address);
    let look = async || {
        let found =
            node(client, &name).await.map_err(ReaddressError::unconfirmed("its Node cannot be read"))?;
        let reported = addresses_of(&found);
        let what = match reported.first() {
            Some(address)
                if !reported.iter().any(is_current) || reported.iter().any(|it| former.contains(it)) =>
            {
                format!("its kubelet reports {address}")
            }
            _ => return Ok(found),
        };
        Err(ReaddressError::Unconfirmed { what, source: None })
    };
    let node = Poll::local().retry(Deadline::after(TIMEOUT).told_to(&context.reporter), look).await?;
    if let (Some(new), Some(reported)) = (relocation.address, addresses_of(&node).first())
        && !addresses_of(&node).contains(&new)
    {
        context.tell(Event::warning(format!(
            "the kubelet uses {reported}; if it is to use {new}, give it that as --node-ip"
        )));
    }
    let stale = async {
        if let Some(address) = relocation.address {
            guide_flannel(client, &node, &former, address, relocation.keeps_former_address(of_host)).await?;
        }
        let is_stale = |pod: &Value| {
            pod["status"]["podIP"].as_str().and_then(|it| it.parse().ok()).is_some_and(|it| !is_current(&it))
        };
        // A Pod may show the new address, and still use the one that it was started with, or its former copy of `/etc/hosts`.
        let mut pods = host_network_pods::observe(client, &name).await?;
        pods.retain(|pod| is_stale(pod) || (replaces_all && !is_mirror(pod)));
        Ok(pods)
    };
    let pods = stale.await.map_err(not_restarted)?;
    host_network_pods::restart(context, client, &name, note, pods).await?;
    if note.relocation.address.is_some() && !becomes_ready(context, client, &name).await {
        context
            .tell(Event::unfinished("the node has moved, but is not ready; to see why: kubewright doctor"));
    }
    Ok(())
}

/// A node may not have been ready before its move, which must end all the same.
async fn becomes_ready(context: Context<'_>, client: &Client, name: &str) -> bool {
    let (deadline, mut poll) =
        (Deadline::after(READINESS_TIMEOUT).told_to(&context.reporter), Poll::shared());
    while !node(client, name).await.is_ok_and(|found| is_ready(&found)) {
        if !poll.pause(deadline).await {
            return false;
        }
    }
    true
}

/// Tells Flannel which of the interface's addresses to use, if it has to choose or was told the former one.
async fn guide_flannel(
    client: &Client,
    node: &Value,
    former: &[IpAddr],
    address: IpAddr,
    has_both: bool,
) -> Result<(), ApiError> {
    let suffix = if address.is_ipv6() { "ipv6" } else { "ip" };
    let [used, chosen] =
        ["public", "node-public"].map(|name| format!("flannel.alpha.coreos.com/{name}-{suffix}"));
    let is_former = |name: &str| {
        let value = node["metadata"]["annotations"][name].as_str().and_then(|text| text.parse().ok());
        value.is_some_and(|value| former.contains(&value))
    };
    if is_former(&chosen) || (has_both && is_former(&used)) {
        let path = ObjectPath::collection("v1", "Node", "")?
            .named(node["metadata"]["name"].as_str().unwrap_or_default());
        client.patch_strategic(&path, &json!({ "metadata": { "annotations": { chosen: address } } })).await?;
    }
    Ok(())
}

pub(super) fn namespace_and_name(object: &Value) -> [&str; 2] {
    ["namespace", "name"].map(|field| object["metadata"][field].as_str().unwrap_or_default())
}

/// The objects of others that have an address that no node has afterwards, as `Kind namespace/name`.
pub(super) async fn of_others(client: &Client, moves: &AddressMoves) -> Result<Vec<String>, ApiError> {
    let (moves, mut found) = (moves.given_up(), Vec::new());
    for (version, kind) in SEARCHED {
        let title = |object: Value| {
            let [namespace, name] = namespace_and_name(&object);
            let is_own = kind == "ConfigMap"
                && (CONFIG_MAPS.contains(&(namespace, name)) || name.starts_with("kubewright-"));
            let texts = object["data"]
                .as_object()
                .into_iter()
                .flat_map(|data| data.values())
                .filter_map(Value::as_str);
            let has_address = moves.concerns(&object["spec"].to_string())
                || texts.into_iter().any(|text| moves.concerns(text));
            (has_address && !is_own)
                .then(|| format!("{kind} {}", format!("{namespace}/{name}").trim_start_matches('/')))
        };
        found.extend(client.summarize(&ObjectPath::collection(version, kind, "")?, None, title).await?);
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_flannel_counts_only_if_flannel_has_found_it_on_the_host() {
        let node =
            json!({ "metadata": { "annotations": { "flannel.alpha.coreos.com/public-ip": "10.0.0.1" } } });
        let with = |container: Value| {
            ReportedAddresses::of(&node, &[json!({ "spec": { "containers": [container] } })]).of_flannel
        };
        assert_eq!(with(json!({ "name": "kube-flannel" })), Some(IpAddr::from([10, 0, 0, 1])));
        assert_eq!(with(json!({ "name": "kube-flannel", "args": ["--public-ip=10.0.0.1"] })), None);
        assert_eq!(with(json!({ "name": "cilium-agent" })), None);
    }
}
