//! The data that proves the origin of a download later, without a network.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sigstore_verify::rekor::entry::LogEntry;
use sigstore_verify::types::{
    Bundle, DerCertificate, KindVersion, MediaType, MessageSignature, SignatureBytes, SignatureContent,
    VerificationMaterial, VerificationMaterialContent, X509Certificate,
};

use crate::Refusal;

/// A signature with its verification material and, for an image, the documents that link it to the content.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Evidence {
    /// The signature, certificate and log entry, in Sigstore's format.
    pub(crate) bundle: Bundle,
    /// For an image, the signed payload and the manifest list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) image: Option<ImageEvidence>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ImageEvidence {
    /// The document that names the image and its digest.
    pub payload: String,
    /// The manifest with that digest.
    pub manifest: String,
}

/// The result of verifying a publisher's signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signed {
    pub at: Timestamp,
}

impl Evidence {
    /// Parses stored evidence.
    pub fn from_json(text: &[u8]) -> Result<Self, Refusal> {
        serde_json::from_slice(text).map_err(form)
    }

    /// Serializes the evidence for storage.
    pub fn to_json(&self) -> Result<Vec<u8>, Refusal> {
        serde_json::to_vec(self).map_err(form)
    }
}

/// Builds a bundle from a base64 signature, the signer's certificate and the log entry.
pub(crate) fn join(signature: &str, certificate: &str, entry: &LogEntry) -> Result<Bundle, Refusal> {
    let signature = SignatureBytes::from_base64(signature.trim()).map_err(form)?;
    let certificate = DerCertificate::from_pem(certificate).map_err(form)?;
    let entry = entry.to_bundle_entry(KindVersion::HashedRekordV001).map_err(form)?;
    let certificates = vec![X509Certificate::new(certificate)];
    let material =
        VerificationMaterial::new(VerificationMaterialContent::X509CertificateChain { certificates });
    Ok(Bundle::new(
        MediaType::Bundle0_1,
        material.with_tlog_entries(vec![entry]),
        SignatureContent::MessageSignature(MessageSignature::new(signature)),
    ))
}

/// The log entry that a signature should have, as a search query for the log.
pub(crate) fn proposed_entry(sha256: &str, signature: &str, certificate: &str) -> Value {
    let public_key = json!({ "content": STANDARD.encode(certificate) });
    json!({
        "apiVersion": "0.0.1",
        "kind": "hashedrekord",
        "spec": {
            "data": { "hash": { "algorithm": "sha256", "value": sha256 } },
            "signature": { "content": signature.trim(), "publicKey": public_key },
        },
    })
}

/// Decodes a published PEM certificate, which the signing tool may have encoded in base64 once more.
pub(crate) fn certificate(published: &[u8]) -> Result<String, Refusal> {
    let text = std::str::from_utf8(published).map_err(form)?.trim();
    if text.starts_with("-----") {
        return Ok(format!("{text}\n"));
    }
    String::from_utf8(STANDARD.decode(text).map_err(form)?).map_err(form)
}

pub(crate) fn form(reason: impl ToString) -> Refusal {
    Refusal::Form(reason.to_string())
}
