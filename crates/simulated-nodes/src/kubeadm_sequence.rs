//! The requests that `kubeadm join` and the kubelet send until the node has its certificate, with their waiting times.
//!
//! Nothing is verified or written, and the start of the kubelet takes no time, so this is a little quicker than kubeadm can be.
//! A verified server gets 30 s to respond, where kubeadm gives it 10 s: our client loses its connection at a timeout, and kubeadm's
//! does not.
//! Corresponds to upstream's `cmd/kubeadm/app/discovery/token`, `cmd/phases/join` and `pkg/kubelet/certificate/bootstrap`.

use std::time::Duration;

use cluster::api::internal::Timeouts;
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll, Trust};
use host::Secret;
use kubeadm::actions::certificates::signing_request::{self, SigningRequest};
use kubeadm::actions::kubelet::tls_bootstrap::{JOIN_CONNECTION, SIGNER, USAGES, identity};
use pki::{CertificateRequest, KeyAlgorithm, PrivateKey};

use super::SimulationError;
use super::invitation::{Invitation, cluster_info};

const DISCOVERY_RETRY_INTERVAL: Duration = Duration::from_secs(5);
const API_RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The interval at which the kubelet tries `/healthz`.
const SERVER_RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the kubeconfig of the node's kubelet.
pub(super) async fn run(invitation: &Invitation, name: &str) -> Result<Secret<String>, SimulationError> {
    let timeouts = Timeouts::default();
    let connect = async |kubeconfig: &str, connection| Client::from_kubeconfig(kubeconfig, &connection).await;
    let get = async |client: &Client, path: &ObjectPath, interval, limit| {
        let get = async |client: &Client| client.find(path).await;
        client.persist(Deadline::after(limit), Poll::every(interval), |_| false, get).await
    };
    let server = format!("https://{}", invitation.address.endpoint);
    let unverified = Kubeconfig::new(&server, "cluster", "node", &[], &Credentials::None).render();
    // The API server closes an HTTP/2 connection after each anonymous request, so kubeadm cannot go on using these.
    let anonymous = [
        connect(&unverified, Connection { trust: Trust::Unverified, ..Connection::default() }).await?,
        connect(invitation.kubeconfig(&Credentials::None).expose(), JOIN_CONNECTION).await?,
    ];
    for client in anonymous {
        get(&client, &cluster_info()?, DISCOVERY_RETRY_INTERVAL, timeouts.discovery).await?;
    }

    let bootstrap =
        invitation.kubeconfig(&Credentials::Token(Secret::new(invitation.token.expose().to_string())));
    let kubeadm = connect(bootstrap.expose(), JOIN_CONNECTION).await?;
    for path in read_by_kubeadm(name)? {
        get(&kubeadm, &path, API_RETRY_INTERVAL, timeouts.kubernetes_api_call).await?;
    }
    drop(kubeadm);

    let kubelet = connect(bootstrap.expose(), JOIN_CONNECTION).await?;
    let deadline = Deadline::after(timeouts.tls_bootstrap);
    let is_up = async |client: &Client| client.health("/healthz").await;
    kubelet.persist(deadline, Poll::every(SERVER_RETRY_INTERVAL), |_| false, is_up).await?;
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).map_err(SimulationError::key)?;
    let request = CertificateRequest::new(&key, &identity(name)).map_err(SimulationError::key)?;
    let wanted = SigningRequest {
        name: format!("{name}-{}", invitation.token.id()),
        signer: SIGNER,
        usages: USAGES.to_vec(),
        request: &request,
        context: "failed while waiting for TLS bootstrap",
    };
    let certificate = signing_request::obtain(&kubelet, &wanted, deadline).await?;
    let key = Secret::new(key.to_pem().as_bytes().to_vec());
    Ok(invitation.kubeconfig(&Credentials::Certificate { certificate, key }))
}

fn read_by_kubeadm(node: &str) -> Result<[ObjectPath; 4], ApiError> {
    let config_maps = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?;
    let [kubeadm, proxy, kubelet] =
        ["kubeadm-config", "kube-proxy", "kubelet-config"].map(|name| config_maps.clone().named(name));
    Ok([kubeadm, proxy, kubelet, ObjectPath::collection("v1", "Node", "")?.named(node)])
}
