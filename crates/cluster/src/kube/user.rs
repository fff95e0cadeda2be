//! Checks the fields of a kubeconfig user that the `kube` library does not validate.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::HeaderValue;
use kube::client::RustlsTlsError;
use kube::config::AuthInfo;
use serde_json::Value;

use super::ConnectError;

/// The fields that are sent in headers verbatim.
const SENT: [&str; 7] = [
    "/token",
    "/auth-provider/config/id-token",
    "/auth-provider/config/access-token",
    "/as",
    "/as-uid",
    "/as-groups",
    "/as-user-extra",
];
/// The error text for a value that is not a valid header value.
pub(super) const UNSENDABLE: &str = "characters that cannot be sent, such as a line break";

/// Checks that all credentials can be sent in headers. The library panics on a token that cannot.
pub(super) fn check(user: &AuthInfo) -> Result<(), ConnectError> {
    // Serializing is the only way to read the secret fields.
    let shown = serde_json::to_value(user).unwrap_or_default();
    let unsendable = SENT.iter().find(|place| shown.pointer(place).is_some_and(|value| !can_be_sent(value)));
    if let Some(place) = unsendable {
        let field = place.trim_start_matches('/').replace('/', ".");
        return Err(unusable(format!("{field} of its user has {UNSENDABLE}")));
    }
    // The library validates a token before sending it only if the token has an expiry.
    let provider = &shown["auth-provider"]["config"];
    if !provider["cmd-path"].is_null()
        && (provider["token-key"].is_null() || provider["expiry-key"].is_null())
    {
        return Err(unusable(
            "the auth-provider of its user needs token-key and expiry-key. Kubernetes has replaced it by credential plugins (exec)",
        ));
    }
    Ok(())
}

fn can_be_sent(value: &Value) -> bool {
    match value {
        Value::String(text) => HeaderValue::from_str(text).is_ok(),
        Value::Array(all) => all.iter().all(can_be_sent),
        Value::Object(all) => all.values().all(can_be_sent),
        Value::Null | Value::Bool(_) | Value::Number(_) => true,
    }
}

/// Explains why a client cannot be created. The library does not say what is wrong with a key.
pub(super) fn explain(error: kube::Error, user: &AuthInfo) -> ConnectError {
    let fault = match &error {
        kube::Error::RustlsTls(RustlsTlsError::InvalidPrivateKey(_)) => key_fault(user),
        _ => None,
    };
    fault.map_or(ConnectError::Setup(error), |fault| unusable(format!("the client key of its user: {fault}")))
}

#[allow(clippy::disallowed_methods, reason = "it is a file of whoever asks, as the kubeconfig")]
fn key_fault(user: &AuthInfo) -> Option<pki::PrivateKeyError> {
    let shown = serde_json::to_value(user).ok()?;
    let key = match shown["client-key-data"].as_str() {
        Some(data) => BASE64_STANDARD.decode(data).ok()?,
        None => std::fs::read(user.client_key.as_ref()?).ok()?,
    };
    pki::PrivateKey::from_pem(&key).err()
}

fn unusable(reason: impl Into<String>) -> ConnectError {
    ConnectError::Kubeconfig { reason: reason.into() }
}
