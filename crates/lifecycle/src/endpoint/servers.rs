//! Lists the API servers of a cluster, and checks whether they serve a name.

use std::net::SocketAddr;

use cluster::api::endpoint::join_host_port;
use cluster::api::internal::ApiEndpoint;
use cluster::api::ip::parse_ip;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use cluster::ports::API_SERVER_PORT;
use serde_json::Value;

use super::EndpointError;

/// `host:port` of an API server.
pub(super) fn host_port(server: &ApiEndpoint) -> String {
    join_host_port(&server.advertise_address, &server.bind_port.to_string())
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
    use serde_json::json;

    use super::*;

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
