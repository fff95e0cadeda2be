//! Transfers the keys to the other control-plane nodes in a Secret that is encrypted with the certificate key.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::ca_rotation::OBJECT_NAME;
use cluster::artifacts::object::{KUBE_SYSTEM, Object};
use cluster::kube::{self, Client, Deadline};
use host::Secret;
use pki::CertificateKey;
use serde_json::json;

use super::RotationError;
use super::keys::Keys;
use super::record::{API_TIMEOUT, path, patiently};

const KEY: &str = "keys";

/// Uploads the keys. The certificate key of an earlier upload no longer works.
pub(super) async fn upload(client: &Client, keys: &Keys, key: &CertificateKey) -> Result<(), RotationError> {
    let plain = Secret::new(serde_json::to_vec(keys).unwrap_or_default());
    let sealed = key.seal(plain.expose()).map_err(RotationError::CertificateKey)?;
    let secret = Object::new(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": { "name": OBJECT_NAME, "namespace": KUBE_SYSTEM },
        "data": { KEY: STANDARD.encode(sealed) },
    }));
    Ok(kube::apply(client, &secret, Deadline::after(API_TIMEOUT)).await?)
}

/// Downloads and opens the keys.
pub(super) async fn download(client: &Client, key: &CertificateKey) -> Result<Keys, RotationError> {
    let path = path("Secret")?;
    let secret = patiently(async || client.find(&path).await).await?.ok_or(RotationError::NeedsKey)?;
    let sealed = STANDARD.decode(secret["data"][KEY].as_str().unwrap_or_default()).unwrap_or_default();
    let plain = key.open(&sealed).map_err(RotationError::CertificateKey)?;
    serde_json::from_slice(&plain).map_err(|_| RotationError::Unreadable {
        place: path.display(),
        reason: "another release of Kubewright wrote it".into(),
    })
}

/// Deletes the Secret.
pub(super) async fn remove(client: &Client) -> Result<(), RotationError> {
    let path = path("Secret")?;
    Ok(patiently(async || client.delete(&path).await).await.map(drop)?)
}
