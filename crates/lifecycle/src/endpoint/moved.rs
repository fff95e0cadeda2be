//! Gives the objects that publish the control-plane endpoint the new addresses of nodes.

use cluster::api::address_moves::AddressMoves;
use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::cluster_info::{CLUSTER_INFO, KUBECONFIG_KEY};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::object::{KUBE_PUBLIC, KUBE_SYSTEM};
use cluster::kube::{ApiError, Client, ObjectPath};
use kubeadm::Context;
use kubeadm::observed::this_node;
use serde_json::Value;

use super::followers::note_follower;
use super::published::{KUBE_PROXY, KUBE_PROXY_KUBECONFIG, restart_kube_proxy};
use super::reached::{reaches, server};

/// The ConfigMaps of kubeadm and Kubewright that may have a node's address, each with its namespace.
pub(crate) const CONFIG_MAPS: [(&str, &str); 5] = [
    (KUBE_PUBLIC, CLUSTER_INFO),
    (KUBE_SYSTEM, KUBE_PROXY),
    (KUBE_SYSTEM, "kubeadm-config"),
    (KUBE_SYSTEM, "kubelet-config"),
    (KUBE_SYSTEM, "kubewright-settings"),
];
/// Names the run that has last changed a ConfigMap, so that no node swaps its addresses back.
const MOVED_BY: &str = "kubewright.dev/readdressed";

/// Replaces the addresses, once for each `run`, and restarts the workloads that reach the API servers at a new one.
pub(crate) async fn follow_moves(client: &Client, moves: &AddressMoves, run: &str) -> Result<(), ApiError> {
    for (namespace, name) in CONFIG_MAPS {
        let path = ObjectPath::collection("v1", "ConfigMap", namespace)?.named(name);
        let Some(mut map) = client.find(&path).await? else { continue };
        if replace_addresses(&mut map, moves, run) {
            client.replace(&map).await?;
        }
        let moved_server = |key: &str| {
            let address = server(&Kubeconfig::parse(map["data"][key].as_str()?).ok()?)?;
            moves.leads_to(parse_host_port(&address).ok()?.0.parse().ok()?).then_some(address)
        };
        if let Some(address) = moved_server(KUBECONFIG_KEY) {
            kubeadm::network::follow_endpoint(client, &address).await?;
        }
        if let Some(address) = moved_server(KUBE_PROXY_KUBECONFIG) {
            restart_kube_proxy(client, &format!("https://{address}")).await?;
        }
    }
    Ok(())
}

/// Notes on a worker's Node that it uses the endpoint at a new address. Otherwise, `endpoint forget` could take that one away.
pub(crate) async fn note_moved_endpoint(
    context: Context<'_>,
    client: &Client,
    moves: &AddressMoves,
) -> Result<(), ApiError> {
    match reaches(context).and_then(|server| parse_host_port(&server).ok()) {
        Some((host, _)) if moves.is_target_in(&host) => {
            note_follower(client, &this_node::name_without_server(context.host), &host).await
        }
        _ => Ok(()),
    }
}

/// Returns whether the ConfigMap has changed.
fn replace_addresses(map: &mut Value, moves: &AddressMoves, run: &str) -> bool {
    if moves.reuses_address() && map["metadata"]["annotations"][MOVED_BY] == run {
        return false;
    }
    let before = map["data"].clone();
    for entry in
        map.get_mut("data").and_then(Value::as_object_mut).into_iter().flat_map(|data| data.values_mut())
    {
        *entry = moves.apply(entry.as_str().unwrap_or_default()).into();
    }
    let is_changed = map["data"] != before;
    if is_changed && moves.reuses_address() {
        map["metadata"]["annotations"][MOVED_BY] = run.into();
    }
    is_changed
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_second_node_does_not_swap_the_addresses_back() {
        let [first, second] = ["10.0.0.1", "10.0.0.2"].map(|address| address.parse().unwrap());
        let swap = [(first, second), (second, first)].into_iter().collect();
        let mut map = json!({ "metadata": {}, "data": { "a": "server: https://10.0.0.1:6443" } });
        assert!(replace_addresses(&mut map, &swap, "one") && !replace_addresses(&mut map, &swap, "one"));
        assert_eq!(map["data"]["a"], "server: https://10.0.0.2:6443");
        assert!(replace_addresses(&mut map, &swap, "two"));
    }
}
