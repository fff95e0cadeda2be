//! `endpoint forget`: removes a former address from the cluster configuration and from certificates.

use cluster::api::endpoint::parse_host_port;
use cluster::api::ip::parse_ip;
use cluster::artifacts::certificates::CERTIFICATES;
use kubeadm::Context;
use kubeadm::certs::copies::AdminCopies;
use kubeadm::observed::api_servers::{self, ApiServer};
use kubeadm::observed::self_hosted;
use kubeadm::situation::{Operation, Permit};
use serde_json::Value;

use super::endpoint_host::EndpointHost;
use super::followers;
use super::others::naming;
use super::{EndpointError, certificate, kubeconfigs, proxy, published};

/// The result of `endpoint forget`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forgotten {
    /// The API servers whose certificates may still have the name, each by its address, or else by the name of its node.
    pub others: Vec<String>,
}

/// Removes a name or an address. From then on, clients that still use it cannot connect to this node's API server.
pub async fn forget(context: Context<'_>, name: &str, force: bool) -> Result<Forgotten, EndpointError> {
    self_hosted::refuse::<EndpointError>(context, "endpoint forget")?;
    proxy::refuse_haproxy(context.host)?;
    let _permit = Permit::on_host(context, Operation::EndpointForget)?;
    let site = EndpointHost::observe(context).await?;
    let (name, _) = parse_host_port(name)?;
    let in_use = |reason| Err(EndpointError::InUse { name: name.clone(), reason });
    if parse_host_port(&site.cluster.control_plane_endpoint).is_ok_and(|(host, _)| host == name) {
        return in_use("nodes reach the cluster through it");
    }
    if has_by_itself(&site, &name)? {
        return in_use("every API server needs it, for its own node and for Pods");
    }
    if kubeconfigs::lead_to(context, &name)? {
        return in_use("kubeconfig files on this node use it");
    }
    let nodes = followers::behind(&site.client, &name)
        .await
        .map_err(|source| EndpointError::Api { context: "cannot list the nodes", source })?;
    if !nodes.is_empty() && !force {
        return Err(EndpointError::Followers { name, nodes });
    }
    let objects = naming(&site.client, &name)
        .await
        .map_err(|source| EndpointError::Api { context: "cannot list the workloads", source })?;
    if !objects.is_empty() && !force {
        return Err(EndpointError::Workloads { name, objects });
    }
    // The copies go first, so that `kubectl` keeps working.
    let successor = |server: &str| {
        let (host, _) = parse_host_port(server.strip_prefix("https://")?).ok()?;
        let (_, current) = site.kubeconfig.current_cluster().filter(|_| host == name)?;
        Some(current.server().to_owned())
    };
    AdminCopies::observe(context).update_with(context, &successor).report(context);
    published::store_configuration(&site.client, |text| without(text, &name)).await?;
    certificate::remove(&site, &name)?;
    proxy::forget_server(context, &name)?;
    let servers = api_servers::observe(context.host, &site.client)
        .await
        .map_err(|it| EndpointError::Api { context: "cannot list the API servers", source: it.cause })?;
    Ok(Forgotten { others: other_servers(servers, &site.node, &site.local.advertise_address) })
}

/// The servers other than that of this node. Those that are down are included, because they keep their certificates.
fn other_servers(servers: Vec<ApiServer>, this_node: &str, own_address: &str) -> Vec<String> {
    let others = servers.into_iter().filter(|server| server.is_expected() && server.name != this_node);
    let mut others: Vec<_> = others
        .map(|server| server.address.map_or(server.name, |address| address.advertise_address))
        .collect();
    others.retain(|other| parse_ip(other).is_none_or(|ip| Some(ip) != parse_ip(own_address)));
    others.sort();
    others
}

/// Whether this API server's certificate has a name even without `certSANs`.
fn has_by_itself(site: &EndpointHost<'_>, name: &str) -> Result<bool, EndpointError> {
    let mut cluster = site.cluster.clone();
    cluster.api_server.cert_sans.clear();
    let Some(spec) = CERTIFICATES.iter().find(|spec| spec.name == "apiserver") else { return Ok(false) };
    let identity = spec.identity(&cluster, &site.node, &site.local)?;
    Ok(identity.has(name))
}

/// The configuration with the name removed from `certSANs`; `None` if it is not listed.
fn without(text: &str, name: &str) -> Option<String> {
    let mut document = yaml::parse(text).ok()?.root.to_json();
    let names = document.pointer_mut("/apiServer/certSANs").and_then(Value::as_array_mut)?;
    let before = names.len();
    names.retain(|known| known != name);
    let (after, is_empty) = (names.len(), names.is_empty());
    if is_empty && let Some(api_server) = document["apiServer"].as_object_mut() {
        api_server.remove("certSANs");
    }
    (after != before).then(|| yaml::to_string(&document))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::api::{ClusterObjects, api_server_pod, control_plane_node};
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn the_other_nodes_are_named_and_not_the_address_that_they_share() {
        let pod = |node, endpoint| api_server_pod(node, endpoint, &["--advertise-address=10.0.0.50"]);
        let nodes = [("cp1", "10.0.0.1"), ("cp2", "10.0.0.2"), ("down", "10.0.0.3")];
        let objects = ClusterObjects {
            nodes: nodes.map(|(name, address)| control_plane_node(name, address)).into(),
            pods: vec![
                pod("cp1", "10.0.0.1:6443"),
                pod("cp2", "10.0.0.2:6443"),
                pod("removed", "10.0.0.4:6443"),
            ],
            service: vec!["10.0.0.50"],
            ..ClusterObjects::default()
        };
        let servers = api_servers::observe(&FakeHost::ready(), &objects.serve().client().await).await;
        assert_eq!(other_servers(servers.unwrap(), "cp1", "10.0.0.1"), ["10.0.0.2", "down"]);
    }

    #[test]
    fn a_name_goes_and_the_others_stay() {
        let check = |text: &str, expected: Option<&str>| {
            assert_eq!(without(text, "old").as_deref(), expected, "{text}");
        };
        check("apiServer: {certSANs: [old, a]}\n", Some("apiServer:\n  certSANs:\n  - a\n"));
        check("apiServer: {certSANs: [old]}\n", Some("apiServer: {}\n"));
        check("apiServer: {certSANs: [a]}\n", None);
        check("apiServer: {}\n", None);
    }
}
