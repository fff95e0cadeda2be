//! Requests a certificate from the cluster: creates a CSR, and waits until it is issued or denied.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Patience, Poll};
use pki::CertificateRequest;
use serde_json::{Value, json};

use crate::actions::error::ChangeError;

/// How long "unauthorized" is retried. API servers learn of a new token with a delay; one that is still unknown after this time
/// has expired.
const TOKEN_LIMIT: Duration = Duration::from_secs(15);

/// A certificate signing request.
pub struct SigningRequest<'a> {
    /// The object's name. An existing CSR with this name is taken to be the same one, from an earlier run.
    pub name: String,
    /// The `signerName`.
    pub signer: &'a str,
    /// The key usages, as the API spells them.
    pub usages: Vec<&'a str>,
    pub request: &'a CertificateRequest,
    /// The message that wraps an error.
    pub context: &'static str,
}

/// Creates the CSR, waits for the certificate, and returns it as PEM.
pub async fn obtain(
    client: &Client,
    wanted: &SigningRequest<'_>,
    deadline: Deadline<'_>,
) -> Result<Vec<u8>, ChangeError> {
    let name = &wanted.name;
    let api = |source: ApiError| ChangeError::Api { context: wanted.context.into(), source };
    let object = json!({
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"name": name},
        "spec": {
            "request": STANDARD.encode(wanted.request.to_pem()),
            "signerName": wanted.signer,
            "usages": wanted.usages,
        },
    });
    let path = ObjectPath::of(&object).map_err(|e| api(e.into()))?;
    let known = Deadline::after(TOKEN_LIMIT);
    let client = client.until(deadline);
    let mut patience = Patience::with(client.address(), deadline, Poll::shared());
    let mut created = false;
    loop {
        let failure = if created {
            patience.expect(format!("certificate signing request {name} is not approved yet"));
            match patience.attempt(follow(&client, &path, deadline)).await {
                Ok(SigningState::Issued(certificate)) => return Ok(certificate),
                Ok(SigningState::Refused(reason)) => {
                    return Err(ChangeError::Refused {
                        reason: format!("the certificate signing request {name} was denied: {reason}"),
                        help: "ask an administrator of the cluster why it was denied, then run the same command again"
                            .into(),
                    });
                }
                Ok(SigningState::Pending) => None,
                Err(e) => Some(e),
            }
        } else {
            match patience.attempt(client.create(&object)).await {
                Ok(_) => {
                    created = true;
                    continue;
                }
                Err(e) if e.is_already_exists() => {
                    created = true;
                    continue;
                }
                Err(e) if e.is_final() || (e.is_unauthorized() && known.passed()) => return Err(api(e)),
                Err(e) => Some(e),
            }
        };
        let cause =
            failure.as_ref().map_or_else(|| "the API server closed the connection".into(), ApiError::cause);
        if !patience.pause(&cause, &cause).await {
            return Err(match failure {
                Some(source) => api(source),
                None => ChangeError::Deadline {
                    what: format!(
                        "the approval of the certificate signing request {name} (kubectl certificate approve {name})"
                    ),
                    limit: deadline.limit(),
                },
            });
        }
    }
}

/// Watches a CSR until it is decided or the watch ends. A watch sees the certificate as soon as it is issued, and costs the
/// server one request where polling costs many.
async fn follow(
    client: &Client,
    path: &ObjectPath,
    deadline: Deadline<'_>,
) -> Result<SigningState, ApiError> {
    let following = async {
        let mut changes = client.follow(path).await?;
        while let Some(request) = changes.next().await? {
            match verdict_of(&request) {
                SigningState::Pending => {}
                decided => return Ok(decided),
            }
        }
        Ok(SigningState::Pending)
    };
    tokio::time::timeout(deadline.left(), following).await.unwrap_or(Ok(SigningState::Pending))
}

enum SigningState {
    Pending,
    Refused(String),
    Issued(Vec<u8>),
}

fn verdict_of(answer: &Value) -> SigningState {
    let conditions = answer.pointer("/status/conditions").and_then(Value::as_array);
    let refused = conditions
        .into_iter()
        .flatten()
        .find(|condition| matches!(condition.get("type").and_then(Value::as_str), Some("Denied" | "Failed")));
    if let Some(condition) = refused {
        let text = |field: &str| condition.get(field).and_then(Value::as_str).unwrap_or_default();
        return SigningState::Refused(format!("{} {}", text("reason"), text("message")));
    }
    let issued = answer.pointer("/status/certificate").and_then(Value::as_str);
    match issued.and_then(|text| STANDARD.decode(text).ok()) {
        Some(certificate) if !certificate.is_empty() => SigningState::Issued(certificate),
        _ => SigningState::Pending,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_judged_by_its_conditions() {
        assert!(matches!(verdict_of(&json!({})), SigningState::Pending));
        let denied = json!({"status": {"conditions": [{"type": "Denied", "reason": "No"}]}});
        assert!(matches!(verdict_of(&denied), SigningState::Refused(reason) if reason.starts_with("No")));
        let issued = json!({"status": {"conditions": [{"type": "Approved"}], "certificate": "YWJj"}});
        assert!(matches!(verdict_of(&issued), SigningState::Issued(certificate) if certificate == b"abc"));
    }
}
