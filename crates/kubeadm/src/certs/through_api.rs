//! Renewal through the certificates API: the cluster, or a custom signer, signs the new certificate.
//!
//! Corresponds to `certs renew --use-api` of earlier kubeadm releases.

use std::path::Path;
use std::time::Duration;

use cluster::api::internal::ClusterConfiguration;
use cluster::kube::{Client, Connection, Deadline};
use pki::{Certificate, CertificateRequest, ExtendedUsage, PrivateKey};

use super::catalog::Renewable;
use super::delivered::{Expected, faults};
use super::error::CertsError;
use super::stored;
use crate::Context;
use crate::actions::certificates::signing_request::{SigningRequest, obtain};
use crate::actions::error::ChangeError;
use crate::context::event::Notice;

/// The built-in signer for API server clients other than nodes.
const CLIENTS: &str = "kubernetes.io/kube-apiserver-client";
/// The API server rejects CSRs for this group.
pub(super) const MASTERS: &str = "system:masters";

/// The reason why no built-in signer issues a certificate, if there is one.
fn obstacle(renewable: &Renewable, certificate: &Certificate) -> Option<&'static str> {
    if renewable.authority != "ca" {
        return Some("they sign only with the cluster CA, and this certificate is signed by another CA");
    }
    if certificate.extended_usages().contains(&ExtendedUsage::ServerAuth) {
        return Some("they issue serving certificates only for kubelets");
    }
    certificate
        .organizations()
        .any(|group| group == MASTERS)
        .then_some("the API server rejects certificate signing requests for the group system:masters")
}

/// Requests a new certificate, checks it, and stores it in place of the old one.
pub(super) async fn renew(
    context: Context<'_>,
    cluster: &ClusterConfiguration,
    kubeconfig: &Path,
    renewable: &Renewable,
    signer: Option<&str>,
    limit: Duration,
) -> Result<(), CertsError> {
    let (host, name) = (context.host, renewable.name);
    let directory = Path::new(&cluster.certificates_dir);
    let stored = stored::load(context, directory, renewable)?;
    if let (None, Some(reason)) = (signer, obstacle(renewable, &stored.certificate)) {
        return Err(CertsError::NoSigner { name, reason });
    }
    let key = PrivateKey::generate(cluster.key_algorithm())
        .map_err(|source| CertsError::Request { name, source: Box::new(source) })?;
    let request = CertificateRequest::new(&key, &stored.certificate.identity())
        .map_err(|source| CertsError::Request { name, source: Box::new(source) })?;
    let usages = stored.certificate.extended_usages().to_vec();
    let asked = SigningRequest {
        name: object_name(name, &key),
        signer: signer.unwrap_or(CLIENTS),
        usages: names(&usages),
        request: &request,
        context: "failed to renew the certificate through the API",
    };
    let client = open(context, kubeconfig).await?;
    context.tell(Notice::WaitingForSigner { request: asked.name.clone(), limit }.into());
    let issued = obtain(&client, &asked, Deadline::after(limit)).await?;
    let unusable = |reason: String| CertsError::Unusable { name, reason };
    let chain = Certificate::parse_all_pem(&issued).map_err(|e| unusable(e.to_string()))?;
    let authority = stored::load_existing(host, directory, renewable.authority_base_name)?;
    let expected = Expected { key: &key, authority: &authority, usages: &usages, request: Some(&request) };
    match faults(&chain, &expected, context.clock.now()).as_slice() {
        [] => stored::replace(host, directory, renewable, stored, &chain, &key),
        faults => Err(unusable(faults.join("; "))),
    }
}

/// The name of the CSR object. It shows which certificate is requested; the key's hash makes it unique.
fn object_name(name: &str, key: &PrivateKey) -> String {
    let pin = key.public_key().pin().to_string();
    let digest = pin.rsplit(':').next().unwrap_or_default();
    format!("kubewright-{}-{}", name.trim_end_matches(".conf"), digest.get(..10).unwrap_or(digest))
}

/// The usages as the API spells them. Server and client keys sign; older TLS also used RSA keys for key exchange.
fn names(extended: &[ExtendedUsage]) -> Vec<&'static str> {
    let extended = extended.iter().filter_map(|usage| match usage {
        ExtendedUsage::ServerAuth => Some("server auth"),
        ExtendedUsage::ClientAuth => Some("client auth"),
        _ => None,
    });
    ["digital signature", "key encipherment"].into_iter().chain(extended).collect()
}

async fn open(context: Context<'_>, path: &Path) -> Result<Client, CertsError> {
    let client = Client::open(context.host, path, &Connection::default()).await;
    Ok(client.map_err(ChangeError::opening(path, "kubeadm init phase kubeconfig admin"))?)
}
