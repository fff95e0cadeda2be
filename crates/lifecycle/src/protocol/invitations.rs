//! Creates and deletes, on a control-plane node, the credentials with which one host joins.
//!
//! A bootstrap token lets its holder become any node of the cluster, and the Secret `kubeadm-certs` contains the CA
//! keys. So both are deleted when the join has succeeded or failed, and at the latest after the run has ended.

use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::api::schema::GoDuration;
use cluster::api::v1beta4::InitConfiguration;
use cluster::api::v1beta4::types::BootstrapToken;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::upload_certs::KUBEADM_CERTS;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use kubeadm::Context;
use kubeadm::actions::cluster::cluster_info;
use kubeadm::config::settings::Flags;
use kubeadm::token::{Access, CreateRequest, Mode, TokenError, TokenId, TokenOutput, create, delete};
use pki::CertificateKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::Refusal;

/// The lifetime of a token, in case nothing is left to delete it. The token is needed until the host has pulled its
/// images.
const TOKEN_LIFETIME: Duration = Duration::from_secs(30 * 60);
/// How long a joining host may continue after the run has ended, before its credentials are deleted.
const JOIN_GRACE_PERIOD: Duration = Duration::from_secs(120);
/// How long to retry deleting credentials while the API server is unreachable.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(120);
const WITHDRAWAL_RETRY_INTERVAL: Duration = Duration::from_secs(2);
const DESCRIPTION: &str = "One host joins by kubewright cluster apply";

/// Credentials for one host.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Invitation {
    /// The bootstrap token.
    pub token: String,
    /// The key that decrypts the uploaded certificates. Only control-plane nodes get one.
    pub key: Option<String>,
}

impl Invitation {
    /// The public half of the token.
    pub fn id(&self) -> &str {
        self.token.split('.').next().unwrap_or_default()
    }
}

/// The credentials that were created and are still in use.
pub(crate) struct Invitations {
    made: Vec<Invitation>,
    /// The path of the administrator's kubeconfig.
    kubeconfig: PathBuf,
    /// How long leftover credentials stay after the run has ended.
    grace: Duration,
}

impl Default for Invitations {
    fn default() -> Self {
        Self { made: Vec::new(), kubeconfig: ADMIN_KUBECONFIG.into(), grace: JOIN_GRACE_PERIOD }
    }
}

impl Invitations {
    /// Creates a bootstrap token and, for a control-plane node, a certificate key.
    pub(crate) async fn make(
        &mut self,
        context: Context<'_>,
        is_control_plane: bool,
    ) -> Result<Invitation, Refusal> {
        let key = is_control_plane.then(CertificateKey::generate).transpose();
        let key = key.map_err(|e| Refusal { reason: e.to_string(), help: None })?;
        let token = BootstrapToken {
            description: DESCRIPTION.into(),
            ttl: Some(GoDuration::from(TOKEN_LIFETIME)),
            ..BootstrapToken::default()
        };
        let init = InitConfiguration { bootstrap_tokens: vec![token], ..InitConfiguration::default() };
        let request = CreateRequest {
            access: self.access(),
            config: None,
            flags: Flags { init, ..Flags::default() },
            wanted: TokenOutput::Token,
            warns_near_node_limit: false,
            checks_discovery: false,
        };
        let created = create(context, request).await.map_err(|e| Refusal::of(&e))?;
        let invitation = Invitation {
            token: created.token.expose().clone(),
            key: key.map(|key| key.expose_hex().to_string()),
        };
        self.made.push(invitation.clone());
        let client = Client::open(context.host, &self.kubeconfig, &Connection::default()).await;
        if let (Ok(client), Ok(token)) = (client, invitation.token.parse()) {
            // If this fails, the host waits until the controller manager has signed.
            let _ = cluster_info::sign_for(&client, &token).await;
        }
        Ok(invitation)
    }

    /// Deletes the credentials whose token has this id.
    pub(crate) async fn withdraw(&mut self, context: Context<'_>, id: &str) -> Result<(), Refusal> {
        let Some(number) = self.made.iter().position(|it| it.id() == id) else { return Ok(()) };
        if let Some(invitation) = self.made.get(number) {
            self.delete(context, invitation).await?;
        }
        self.made.remove(number);
        Ok(())
    }

    /// Deletes the credentials that a killed run has left. Waits first, because a host may still be joining, and
    /// retries, because the API server may be briefly unreachable.
    pub(super) async fn end(self, context: Context<'_>) {
        if !self.made.is_empty() {
            sleep(self.grace).await;
        }
        let begin = Instant::now();
        for invitation in &self.made {
            while self.delete(context, invitation).await.is_err() && begin.elapsed() < WITHDRAWAL_TIMEOUT {
                sleep(WITHDRAWAL_RETRY_INTERVAL).await;
            }
        }
    }

    fn access(&self) -> Access {
        Access { kubeconfig: self.kubeconfig.clone(), mode: Mode::Real }
    }

    async fn delete(&self, context: Context<'_>, invitation: &Invitation) -> Result<(), Refusal> {
        let id: TokenId = invitation.id().parse().map_err(|e| Refusal::of(&e))?;
        match delete(context, &self.access(), &[id]).await {
            Ok(()) | Err(TokenError::Absent { .. }) => {}
            // The cluster has been deleted, and the token with it.
            Err(TokenError::NoKubeconfig { .. }) => return Ok(()),
            Err(e) => return Err(Refusal::of(&e)),
        }
        match invitation.key.as_ref().and_then(|key| CertificateKey::from_hex(key).ok()) {
            Some(key) => self.forget_certificates(context, &key).await,
            None => Ok(()),
        }
    }

    /// Deletes the certificates that were uploaded with this key, and the token that owns them. Certificates that
    /// someone else has uploaded meanwhile are kept.
    async fn forget_certificates(&self, context: Context<'_>, key: &CertificateKey) -> Result<(), Refusal> {
        let client = Client::open(context.host, &self.kubeconfig, &Connection::default()).await;
        let client = client.map_err(|e| Refusal::of(&e))?;
        let forget = async {
            let found = client.find(&secret(KUBEADM_CERTS)?).await?;
            let Some(certificates) = found.filter(|found| is_sealed_with(found, key)) else { return Ok(()) };
            client.delete_unchanged(&certificates).await?;
            // The owner token grants no rights, but would otherwise stay for two hours.
            let owner = &certificates["metadata"]["ownerReferences"][0];
            let token = match owner["name"].as_str() {
                Some(name) => client.find(&secret(name)?).await?,
                None => None,
            };
            match token.filter(|token| token["metadata"]["uid"] == owner["uid"]) {
                Some(token) => client.delete_unchanged(&token).await,
                None => Ok(()),
            }
        };
        forget.await.map_err(|e: ApiError| Refusal::of(&e))
    }
}

fn secret(name: &str) -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "Secret", KUBE_SYSTEM)?.named(name))
}

/// Whether the certificates in a Secret were encrypted with this key.
fn is_sealed_with(secret: &Value, key: &CertificateKey) -> bool {
    let sealed = secret["data"].as_object().into_iter().flat_map(|data| data.values());
    let mut sealed = sealed.filter_map(|value| STANDARD.decode(value.as_str()?).ok());
    sealed.any(|value| key.open(&value).is_ok())
}

#[cfg(test)]
mod tests;
