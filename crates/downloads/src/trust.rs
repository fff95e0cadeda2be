//! Verifies Sigstore signatures against an expected signer.

use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use jiff::Timestamp;
use sigstore_verify::crypto::{parse_certificate_info, verify_signature_prehashed};
use sigstore_verify::trust_root::{SigstoreInstance, TrustedRoot};
use sigstore_verify::types::{Bundle, DerCertificate, HashAlgorithm, Sha256Hash, SignatureBytes};
use sigstore_verify::{
    CertificateError, Error, TimestampError, TransparencyLogError, VerificationPolicy, Verifier,
};

use crate::evidence::form;

/// Where Sigstore publishes the keys of its public instance.
const CURRENT_ROOT: &str =
    "https://raw.githubusercontent.com/sigstore/root-signing/main/targets/trusted_root.json";

/// The expected identity of a signer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Signer<'a> {
    pub identity: &'a str,
    /// The OIDC issuer that vouches for the identity.
    pub issuer: &'static str,
}

/// The CAs and logs against which signatures are verified.
pub struct Trust {
    verifier: Verifier,
    /// The URL of the transparency log.
    pub(crate) log: String,
}

/// Why a signature is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// No signature is published.
    #[error("it is not signed")]
    Unsigned,
    /// The image has no signature in the only supported form.
    #[error("it has no signature {tag}; newer ones, which registries list as referrers, are not read")]
    Untagged { tag: String },
    /// The signature is valid, but the content is another release.
    #[error("it is not {wanted}")]
    Release { wanted: String },
    /// The signer is not the expected one.
    #[error("it was signed by {found}, not by {expected}")]
    Signer { expected: String, found: String },
    /// The signature is for other content.
    #[error("its content is not what was signed")]
    Content,
    /// The signer had no valid certificate at that time.
    #[error("the certificate of its signer is not valid: {0}")]
    Certificate(String),
    /// A CA, log or timestamp authority is not in the trusted root. A new key of Sigstore and a forgery look alike.
    #[error("its signature depends on a key that Kubewright does not know: {0}")]
    UnknownKey(String),
    /// The signature is not in the log.
    #[error("its signature is not proven by the public log: {0}")]
    Log(String),
    /// The signature is from the future, according to the local clock.
    #[error("it was signed in the future, by the clock of this machine: {0}")]
    Clock(String),
    /// The signature cannot be parsed.
    #[error("its signature cannot be read: {0}")]
    Form(String),
    /// The trusted root is invalid.
    #[error("the trusted root cannot be used: {0}")]
    Root(String),
}

impl Trust {
    /// The public Sigstore instance, which the projects use.
    pub fn public() -> Result<Self, Refusal> {
        Self::of(TrustedRoot::from_embedded(SigstoreInstance::PublicGood))
    }

    /// Another instance of Sigstore, by its `trusted_root.json`.
    pub fn from_json(text: &str) -> Result<Self, Refusal> {
        Self::of(TrustedRoot::from_json(text))
    }

    fn of(root: Result<TrustedRoot, sigstore_verify::trust_root::Error>) -> Result<Self, Refusal> {
        let root = root.map_err(|e| Refusal::Root(e.to_string()))?;
        let log = root.tlogs.first().map(|log| log.base_url.trim_end_matches('/').to_owned());
        let log = log.ok_or_else(|| Refusal::Root("it names no log".into()))?;
        Ok(Self { verifier: Verifier::new(&root).map_err(|e| Refusal::Root(e.to_string()))?, log })
    }

    /// Verifies that `signer` signed content with this SHA-256, and returns the time of the log entry.
    pub(crate) fn check(
        &self,
        bundle: &Bundle,
        sha256: &str,
        signer: Signer<'_>,
    ) -> Result<Timestamp, Refusal> {
        let digest = Sha256Hash::from_hex(sha256).map_err(|e| Refusal::Form(e.to_string()))?;
        let policy = VerificationPolicy::new(signer.identity, signer.issuer);
        let verified =
            self.verifier.verify(digest, bundle, &policy).map_err(|error| refusal(error, signer))?;
        // The second version of the log leaves the time to a timestamp authority.
        let time = verified.integrated_time().or_else(|| verified.verified_timestamps().first().copied());
        time.ok_or_else(|| Refusal::Log("it does not tell when".into()))
    }
}

fn refusal(error: Error, signer: Signer<'_>) -> Refusal {
    match error {
        Error::IdentityMismatch { actual, .. } => {
            let found = actual.map_or_else(|| "nobody in particular".into(), |actual| actual.to_string());
            Refusal::Signer { expected: signer.identity.into(), found }
        }
        Error::IssuerMismatch { actual, .. } => {
            let found = actual.unwrap_or_else(|| "nobody".into());
            Refusal::Signer {
                expected: signer.identity.into(),
                found: format!("the same name, as {found} knows it"),
            }
        }
        Error::SignatureInvalid { .. }
        | Error::ArtifactMismatch { .. }
        | Error::TransparencyLog(TransparencyLogError::EntryMismatch(_)) => Refusal::Content,
        Error::Certificate(CertificateError::Malformed(reason)) => Refusal::Form(reason),
        Error::Certificate(
            CertificateError::ChainInvalid(_)
            | CertificateError::NoValidAuthority { .. }
            | CertificateError::Sct(_),
        )
        | Error::Timestamp(TimestampError::Invalid(_) | TimestampError::OutsideAuthorityValidity { .. }) => {
            Refusal::UnknownKey(error.to_string())
        }
        Error::Certificate(e) => Refusal::Certificate(e.to_string()),
        Error::TransparencyLog(TransparencyLogError::UnknownLog { log_id, .. }) => {
            Refusal::UnknownKey(format!("that of the log {log_id}"))
        }
        Error::TransparencyLog(TransparencyLogError::IntegratedTimeInFuture { time, .. }) => {
            Refusal::Clock(time.to_string())
        }
        Error::TransparencyLog(TransparencyLogError::MalformedEntry(reason)) => Refusal::Form(reason),
        Error::TransparencyLog(e) => Refusal::Log(e.to_string()),
        other => Refusal::Form(other.to_string()),
    }
}

/// Checks that a base64 signature over this SHA-256 was made with the key of a PEM certificate. It does not
/// check whose certificate that is, or when it was valid.
pub(crate) fn require_signature(signature: &str, certificate: &str, sha256: &str) -> Result<(), Refusal> {
    let certificate = DerCertificate::from_pem(certificate).map_err(form)?;
    let signer = parse_certificate_info(&certificate).map_err(form)?;
    let signature = SignatureBytes::from_base64(signature.trim()).map_err(form)?;
    let digest = Sha256Hash::from_hex(sha256).map_err(form)?;
    let scheme = signer.key_algorithm.default_signing_scheme();
    if scheme.hash_algorithm() != Some(HashAlgorithm::Sha2256) {
        // This digest cannot check such a signature, so leave that to the log.
        return Ok(());
    }
    verify_signature_prehashed(&signer.public_key, digest.as_bytes(), &signature, scheme)
        .map_err(|_| Refusal::Content)
}

impl Explain for Refusal {
    fn code(&self) -> Code {
        Code("download.refused")
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Clock(_) => "set the clock of this machine, and run the same command again".into(),
            Self::Root(_) => "check the file of --trusted-root".into(),
            Self::UnknownKey(_) => format!(
                "Sigstore may have a new key: install a newer Kubewright, or download {CURRENT_ROOT} and add --trusted-root \
                 trusted_root.json. If the signature is still refused, try another network or mirror"
            ),
            Self::Signer { .. } => {
                "nothing of it was kept; try another network or mirror. If the project has changed how it signs, install a newer Kubewright".into()
            }
            Self::Unsigned | Self::Untagged { .. } => {
                "signatures can appear days after a release; until then, take an earlier patch release".into()
            }
            Self::Release { .. } => {
                "nothing of it was kept; the server has an old release under this name: use another one, and tell its operator".into()
            }
            _ => "nothing of it was kept; try another network or mirror, and tell the operator of the mirror"
                .into(),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Trust
    }
}
