//! Lists the API servers of a cluster, and checks whether they serve a name.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use cluster::api::endpoint::{join_host_port, local_url};
use cluster::api::internal::ApiEndpoint;
use cluster::api::ip::parse_ip;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use cluster::ports::API_SERVER_PORT;
use kubeadm::observed::control_plane_nodes::{self, ControlPlaneNode};
use serde_json::Value;

use super::EndpointError;

/// The API servers of a cluster, by the names of their nodes. A server without a known node is named by its address. A control-plane
/// node without a known server has `None`.
pub(crate) type ApiServers = BTreeMap<String, Option<ApiEndpoint>>;

/// Why the API server of a control-plane node was not seen to serve a name.
#[derive(Debug)]
pub enum ServerFault {
    /// Neither a Pod nor the Service `kubernetes` says where it is.
    NotFound,
    /// It does not respond, or its certificate lacks the name.
    Failed(ApiError),
}

/// `host:port` of an API server.
pub(super) fn host_port(server: &ApiEndpoint) -> String {
    join_host_port(&server.advertise_address, &server.bind_port.to_string())
}

/// Finds all API servers. Several lists are combined, because a mirror Pod can be missing, and the Service `kubernetes` lacks a
/// server that is down.
pub(crate) async fn locate(client: &Client) -> Result<ApiServers, ApiError> {
    let labelled = control_plane_nodes::labelled(client).await?;
    let mut addresses = match list(client).await {
        // With `--endpoint-reconciler-type=none`, API servers publish no addresses.
        Err(e) if e.is_not_found() => Vec::new(),
        addresses => addresses?,
    };
    let mut servers: ApiServers = labelled.keys().map(|name| (name.clone(), None)).collect();
    let nodes = ObjectPath::collection("v1", "Node", "")?;
    for ControlPlaneNode { name, server } in control_plane_nodes::list(client).await? {
        // Pods of a node that was removed stay for a while.
        if labelled.contains_key(&name) || client.find(&nodes.clone().named(&name)).await?.is_some() {
            addresses.retain(|address| Some(address.ip()) != parse_ip(&server.advertise_address));
            servers.insert(name, Some(server));
        }
    }
    for address in addresses {
        let is_its_node = |(name, own): &(&String, &Vec<String>)| {
            servers.get(*name) == Some(&None) && own.iter().any(|own| parse_ip(own) == Some(address.ip()))
        };
        let name =
            labelled.iter().find(is_its_node).map_or_else(|| address.to_string(), |(name, _)| name.clone());
        let server =
            ApiEndpoint { advertise_address: address.ip().to_string(), bind_port: address.port().into() };
        servers.insert(name, Some(server));
    }
    Ok(servers)
}

/// Whether one of the [`ApiServers`] is named by its address.
pub(crate) fn is_without_node(name: &str) -> bool {
    name.parse::<SocketAddr>().is_ok()
}

/// Checks whether each API server has a certificate for `host`. Returns the servers' names with their faults.
pub(super) async fn try_each(
    kubeconfig: &Kubeconfig,
    servers: &ApiServers,
    host: &str,
) -> Result<Vec<(String, Option<ServerFault>)>, EndpointError> {
    let mut tried = Vec::new();
    for (name, server) in servers {
        let fault = match server {
            None => Some(ServerFault::NotFound),
            Some(server) => match answers(kubeconfig, &local_url(server), host).await? {
                // The Service lists the server of a removed node for up to half a minute.
                Err(ApiError::Unreachable { .. }) if is_without_node(name) => continue,
                answer => answer.err().map(ServerFault::Failed),
            },
        };
        tried.push((name.clone(), fault));
    }
    Ok(tried)
}

/// The API servers in the Endpoints `kubernetes`, where each renews its entry every ten seconds.
pub(crate) async fn list(client: &Client) -> Result<Vec<SocketAddr>, ApiError> {
    Ok(parse(&endpoints(client).await?))
}

/// The Endpoints `kubernetes`, which every kubelet may read.
pub(super) async fn endpoints(client: &Client) -> Result<Value, ApiError> {
    client.get(&endpoints_path()?).await
}

pub(super) fn endpoints_path() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "Endpoints", "default")?.named("kubernetes"))
}

/// Reads the addresses from an Endpoints object, skipping invalid ones.
pub(super) fn parse(endpoints: &Value) -> Vec<SocketAddr> {
    let items = |value: &Value, field: &str| value[field].as_array().cloned().unwrap_or_default();
    let mut servers = Vec::new();
    for subset in items(endpoints, "subsets") {
        let port = items(&subset, "ports").iter().find_map(|port| port["port"].as_u64());
        let port = port.and_then(|port| port.try_into().ok()).unwrap_or(API_SERVER_PORT);
        let addresses = items(&subset, "addresses");
        let addresses = addresses.iter().filter_map(|it| parse_ip(it["ip"].as_str()?));
        servers.extend(addresses.map(|address| SocketAddr::new(address, port)));
    }
    servers
}

/// Checks that an API server of this cluster responds at a URL with a certificate for a name. The inner error
/// is the result of the check; the outer one is a local failure.
pub(super) async fn answers(
    kubeconfig: &Kubeconfig,
    url: &str,
    name: &str,
) -> Result<Result<(), ApiError>, EndpointError> {
    let mut kubeconfig = kubeconfig.clone();
    for cluster in kubeconfig.clusters.values_mut() {
        cluster.set_server(url);
        cluster.expect_name(name);
    }
    let client = Client::from_kubeconfig(&kubeconfig.render(), &Connection::default()).await?;
    // Any response at all means that the certificate was verified.
    Ok(client.health("/livez").await.map(drop))
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::static_pod::API_SERVER_ENDPOINT;
    use kubeadm::testbed::api::{Api, status};
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn an_api_server_counts_if_any_list_has_it() {
        let node = |name: &str, address: &str| {
            let addresses = json!([{ "type": "InternalIP", "address": address }]);
            json!({ "metadata": { "name": name }, "status": { "addresses": addresses } })
        };
        let pod = |node: &str, address: &str| json!({ "metadata": { "annotations": { API_SERVER_ENDPOINT: address } }, "spec": { "nodeName": node } });
        let labelled = [node("cp1", "10.0.0.1"), node("down", "10.0.0.2"), node("no-pod", "10.0.0.3")];
        let pods =
            [pod("cp1", "10.0.0.1:6443"), pod("no-label", "10.0.0.4:443"), pod("removed", "10.0.0.5:6443")];
        let addresses = ["10.0.0.1", "10.0.0.3", "10.0.0.6"].map(|ip| json!({ "ip": ip }));
        let api = Api::start(move |request| match request {
            _ if request.contains("nodes?labelSelector") => (200, json!({ "items": labelled })),
            _ if request.contains("pods?") => (200, json!({ "items": pods })),
            _ if request.contains("nodes/no-label") => (200, node("no-label", "10.0.0.4")),
            _ if request.contains("endpoints/") => (200, json!({ "subsets": [{ "addresses": addresses }] })),
            _ => status(404, "NotFound"),
        });
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        let shown = |(name, server): (String, Option<_>)| {
            format!("{name} {}", server.as_ref().map_or("-".into(), host_port))
        };
        let found: Vec<String> = locate(&client).await.unwrap().into_iter().map(shown).collect();
        let expected = [
            "10.0.0.6:6443 10.0.0.6:6443",
            "cp1 10.0.0.1:6443",
            "down -",
            "no-label 10.0.0.4:443",
            "no-pod 10.0.0.3:6443",
        ];
        assert_eq!(found, expected);
    }

    #[tokio::test]
    async fn only_a_silent_server_without_a_node_is_left_out() {
        let closed = || Some(ApiEndpoint { advertise_address: "127.0.0.1".into(), bind_port: 1 });
        let servers = [("127.0.0.1:1", closed()), ("cp2", closed()), ("cp3", None)]
            .map(|(name, it)| (name.to_owned(), it));
        let kubeconfig = Kubeconfig::parse(&Api::start(|_| status(404, "NotFound")).kubeconfig("")).unwrap();
        let tried = try_each(&kubeconfig, &servers.into(), "api.test").await.unwrap();
        let (names, faults): (Vec<_>, Vec<_>) = tried.into_iter().unzip();
        assert_eq!(names, ["cp2", "cp3"]);
        assert!(
            matches!(faults[..], [Some(ServerFault::Failed(_)), Some(ServerFault::NotFound)]),
            "{faults:?}"
        );
    }

    #[test]
    fn api_servers_are_where_the_service_leads() {
        let endpoints = json!({ "subsets": [{
            "addresses": [{ "ip": "10.0.0.11" }, { "ip": "fd00::12" }, { "ip": "10.0.0.13\nprogram x" }],
            "ports": [{ "name": "https", "port": 6443 }],
        }] });
        let found: Vec<_> = parse(&endpoints).iter().map(ToString::to_string).collect();
        assert_eq!(found, ["10.0.0.11:6443", "[fd00::12]:6443"]);
        assert_eq!(parse(&json!({})), []);
    }
}
