//! The bootstrap token with which simulated nodes join.

use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::api::internal;
use cluster::api::ip::parse_ip;
use cluster::artifacts::bootstrap_token::secret;
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::rbac::BOOTSTRAP_TOKEN_GROUP;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::Secret;
use kubeadm::Context;
use kubeadm::join::trust::verify_signature;
use kubeadm::join_command::ClusterAddress;
use pki::BootstrapToken;
use serde_json::json;

use super::{LABEL, SimulationError};

/// A further group of the token. It marks the CSRs of simulated nodes, which `join` creates without labels.
pub(super) const GROUP: &str = "system:bootstrappers:kubewright:simulated";
/// The token outlives the slowest join, and expires by itself if the simulation is killed.
const TOKEN_LIFETIME: Duration = Duration::from_secs(30 * 60);
const SIGNATURE_TIMEOUT: Duration = Duration::from_secs(60);

/// What a join command holds, and what a node learns with it.
pub(super) struct Invitation {
    pub address: ClusterAddress,
    pub token: BootstrapToken,
    /// The CA certificates, as PEM.
    pub ca: Vec<u8>,
}

impl Invitation {
    /// Creates a token, and waits until the cluster has signed `cluster-info` for it, so that this wait is not measured.
    pub async fn create(
        context: Context<'_>,
        client: &Client,
        address: &ClusterAddress,
    ) -> Result<Self, SimulationError> {
        let token = BootstrapToken::generate().map_err(SimulationError::key)?;
        let described = internal::BootstrapToken {
            token: token.clone().into(),
            description: "For simulated nodes, created by `kubewright dev nodes`.".into(),
            ttl: Some(TOKEN_LIFETIME),
            expires: None,
            usages: vec!["signing".into(), "authentication".into()],
            groups: vec![BOOTSTRAP_TOKEN_GROUP.into(), GROUP.into()],
        };
        let mut object = secret(&described, context.clock.now()).document;
        object["metadata"]["labels"] = json!({ LABEL: "" });
        client.create(&object).await?;
        let (path, deadline, mut poll) =
            (cluster_info()?, Deadline::after(SIGNATURE_TIMEOUT), Poll::shared());
        loop {
            if let Ok((_, kubeconfig)) = verify_signature(&client.get(&path).await?, &token) {
                let ca =
                    kubeconfig.clusters.values().next().map(|cluster| cluster.ca_data()).unwrap_or_default();
                return Ok(Self { address: address.clone(), token, ca });
            }
            if !poll.pause(deadline).await {
                return Err(SimulationError::Unsigned);
            }
        }
    }

    /// A kubeconfig for the cluster, with these credentials.
    pub fn kubeconfig(&self, credentials: &Credentials) -> Secret<String> {
        let server = format!("https://{}", self.address.endpoint);
        Secret::new(Kubeconfig::new(&server, "cluster", "node", &self.ca, credentials).render())
    }
}

/// Refuses a cluster that sends joining nodes to a proxy on their own host, unless this host reaches the cluster that way too.
pub(super) async fn check_endpoint(client: &Client, address: &ClusterAddress) -> Result<(), SimulationError> {
    let info = client.get(&cluster_info()?).await?;
    let Ok(published) = Kubeconfig::parse(info["data"]["kubeconfig"].as_str().unwrap_or_default()) else {
        return Ok(());
    };
    let mut endpoints =
        published.clusters.values().map(|cluster| cluster.server().trim_start_matches("https://"));
    match endpoints.find(|endpoint| is_loopback(endpoint) && !is_loopback(&address.endpoint)) {
        Some(endpoint) => Err(SimulationError::LocalEndpoint { endpoint: endpoint.to_owned() }),
        None => Ok(()),
    }
}

fn is_loopback(endpoint: &str) -> bool {
    parse_host_port(endpoint)
        .is_ok_and(|(host, _)| host == "localhost" || parse_ip(&host).is_some_and(|ip| ip.is_loopback()))
}

pub(super) fn cluster_info() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "ConfigMap", "kube-public")?.named("cluster-info"))
}
