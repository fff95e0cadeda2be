//! Verifies which keys this node's API server accepts. Writing a file does not prove that a process has loaded it.

use std::time::Duration;

use cluster::artifacts::certificates::API_SERVER;
use cluster::artifacts::etcd_overrides::READYZ;
use cluster::kube::{Deadline, Handshake, Poll, handshake};
use host::Diagnostic;
use kubeadm::observed::certificates::files::{PairPaths, load_chain};
use pki::Certificate;

use super::keys::{Keys, Succession};
use super::node::{ControlPlaneNode, RESTART_TIMEOUT};
use super::record::key_id;
use super::{Phase, Root, RotationError};

/// If the API server misses a file change, it notices at its next check, once a minute.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(90);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for load balancers and kube-proxy to notice that an API server is back, before the next one stops.
const REJOIN_DELAY: Duration = Duration::from_secs(3);

/// Waits until the restarted API server is ready for clients.
pub(super) async fn wait_until_serving(node: &ControlPlaneNode<'_>) -> Result<(), RotationError> {
    let client = node.client().await?;
    let is_ready = async || client.text(READYZ).await;
    Poll::shared().retry(Deadline::after(RESTART_TIMEOUT), is_ready).await?;
    tokio::time::sleep(REJOIN_DELAY).await;
    Ok(())
}

/// Waits until the API server accepts the CAs and the token keys of a phase, and no others of the rotation.
pub(super) async fn wait_for_api_server(
    node: &ControlPlaneNode<'_>,
    keys: &Keys,
    phase: Phase,
) -> Result<(), RotationError> {
    if phase == Phase::Received {
        return Ok(());
    }
    let client = node.client().await?;
    let (address, port) = (&node.api_server.advertise_address, node.api_server.bind_port);
    let (own, _) =
        load_chain(node.context.host, &PairPaths::of(&node.directory, API_SERVER.base_name).certificate)?;
    let look = async || -> Result<(), String> {
        let shown = handshake(address, u16::try_from(port).unwrap_or_default(), HANDSHAKE_TIMEOUT).await;
        check_handshake(&shown.map_err(|e| e.to_string())?, &own, keys, phase)?;
        let Some(tokens) = &keys.tokens else { return Ok(()) };
        let published = match client.text("/openid/v1/jwks").await {
            // An API server whose issuer is not an HTTPS URL does not publish its keys.
            Err(e) if e.is_not_found() => return Ok(()),
            other => other.map_err(|e| Diagnostic::of(&e).one_line())?,
        };
        let published: serde_json::Value = serde_json::from_str(&published).map_err(|e| e.to_string())?;
        let has = |key: &pki::PrivateKey| {
            let id = key_id(key.public_key());
            published["keys"].as_array().into_iter().flatten().any(|key| key["kid"] == id)
        };
        check_accepted(Root::ServiceAccounts, has(&tokens.from), has(&tokens.to), phase)
    };
    let outcome = Poll::patient().retry(Deadline::after(RELOAD_TIMEOUT), look).await;
    outcome.map_err(|reason| RotationError::NotInForce { reason })
}

/// `own` is the certificate in the API server's file.
fn check_handshake(shown: &Handshake, own: &Certificate, keys: &Keys, phase: Phase) -> Result<(), String> {
    let accepts = |ca: &Certificate| shown.client_cas.iter().any(|name| name == ca.subject().der());
    let chain: Vec<Certificate> =
        shown.chain.iter().filter_map(|der| Certificate::from_der(der).ok()).collect();
    for ca in keys.cas.iter().filter(|ca| ca.root != Root::Etcd) {
        let Succession { from, to, .. } = &ca.certificates;
        check_accepted(ca.root, accepts(from), accepts(to), phase)?;
        match chain.as_slice() {
            [leaf, ..] if leaf.is_signed_by(from) || (leaf.is_signed_by(to) && leaf != own) => {
                return Err("it serves its earlier certificate".into());
            }
            [leaf, rest @ ..] if leaf.is_signed_by(to) && rest.is_empty() != (phase >= Phase::Refuse) => {
                return Err("it serves its earlier certificate chain".into());
            }
            _ => {}
        }
    }
    Ok(())
}

fn check_accepted(root: Root, accepts_from: bool, accepts_to: bool, phase: Phase) -> Result<(), String> {
    match (accepts_from, accepts_to) {
        (true, true) if phase < Phase::Refuse => Ok(()),
        (false, true) if phase >= Phase::Refuse => Ok(()),
        (true, true) => Err(format!("it still accepts the replaced {}", root.title())),
        _ => Err(format!("it has not loaded the changed {}", root.title())),
    }
}
