//! TLS server verification that trusts the same servers as kubeadm.
//!
//! rustls decides first. It rejects some certificates for their form that Go's `crypto/x509` accepts, above all
//! self-signed CA certificates as `openssl req -x509` creates them. Only these get a second chance with [`pki`], which
//! follows Go.

use std::error::Error;
use std::io;
use std::sync::Arc;

use jiff::Timestamp;
use pki::{Certificate, ExtendedUsage, HostNameError, KeyType, SHORTEST_RSA, VerifyError};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, OtherError, RootCertStore, SignatureScheme,
};

/// Why a server's certificate is not trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distrust {
    /// The certificate is for other names.
    Name,
    /// The certificate has expired or is not yet valid.
    Time,
    /// An unknown CA signed the certificate.
    Issuer,
    /// The key is too short.
    Key,
    /// Any other problem.
    Form,
}

impl Distrust {
    /// Returns the help text. `authority` is the advice on how to trust the CA that signed the server's certificate.
    pub(crate) fn help(self, authority: &str) -> String {
        match self {
            Self::Name => {
                "use one of the names or addresses in the server's certificate, or have this one added to it"
            }
            Self::Time => {
                "check the clocks of both hosts; if they are right, the server's certificate must be renewed"
            }
            Self::Issuer => authority,
            Self::Key => "create a longer key for the server, and a certificate for it",
            Self::Form => "the server needs another certificate",
        }
        .into()
    }
}

/// Returns the CAs that this host trusts, as DER.
pub(crate) fn authorities_of_host() -> Vec<Vec<u8>> {
    rustls_native_certs::load_native_certs().certs.iter().map(|authority| authority.to_vec()).collect()
}

/// Makes a client trust these DER-encoded CAs as kubeadm would. With none, no server is trusted.
pub(crate) fn trust(config: &mut ClientConfig, authorities: &[Vec<u8>]) {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.iter().map(|der| CertificateDer::from(der.as_slice())));
    let provider = Arc::new(aws_lc_rs::default_provider());
    // The verifier cannot be built without CAs. The configuration then keeps its own, which trusts no server.
    if let Ok(library) = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build() {
        let authorities = authorities.iter().filter_map(|der| Certificate::from_der(der).ok()).collect();
        config.dangerous().set_certificate_verifier(Arc::new(Verifier { library, authorities }));
    }
}

#[derive(Debug)]
struct Verifier {
    library: Arc<WebPkiServerVerifier>,
    authorities: Vec<Certificate>,
}

impl Verifier {
    /// Verifies a certificate by Go's rules.
    fn judge(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), OtherError> {
        let read = |der: &CertificateDer<'_>| Certificate::from_der(der);
        let shown = read(shown).map_err(|e| OtherError(Arc::new(e)))?;
        let intermediates: Vec<Certificate> = intermediates.iter().filter_map(|der| read(der).ok()).collect();
        let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        let now = Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX);
        let mut refusal = VerifyError::UnknownAuthority { hint: None };
        for authority in &self.authorities {
            match pki::verify_chain(&shown, &intermediates, authority, now, &[ExtendedUsage::ServerAuth]) {
                Ok(()) => {
                    let host = name.to_str();
                    return shown.check_host_name(&host).map_err(|e| OtherError(Arc::new(e)));
                }
                // Keep a more specific error from the CA that did sign the certificate.
                Err(VerifyError::UnknownAuthority { hint: None }) => {}
                Err(e) => refusal = e,
            }
        }
        Err(OtherError(Arc::new(refusal)))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verdict =
            self.library.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        let refusal = match verdict {
            Err(rustls::Error::InvalidCertificate(refusal)) => refusal,
            settled => return settled,
        };
        let judged = self.judge(end_entity, intermediates, server_name, now);
        match judged {
            Ok(()) if is_of_form(&refusal) => Ok(ServerCertVerified::assertion()),
            Ok(()) => Err(rustls::Error::InvalidCertificate(refusal)),
            // Prefer the error by Go's rules, which is more specific.
            Err(reason) => Err(rustls::Error::InvalidCertificate(CertificateError::Other(reason))),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verdict = self.library.verify_tls12_signature(message, certificate, signed);
        verdict.map_err(|e| short_key(certificate).unwrap_or(e))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verdict = self.library.verify_tls13_signature(message, certificate, signed);
        verdict.map_err(|e| short_key(certificate).unwrap_or(e))
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.library.supported_verify_schemes()
    }
}

/// A server's key is shorter than rustls supports.
///
/// DIFFERS: kubeadm connects to servers with RSA keys of 1024 bits or more.
#[derive(Debug, thiserror::Error)]
#[error("x509: the RSA key of the certificate has {bits} bits, but at least {SHORTEST_RSA} are needed")]
struct ShortKey {
    bits: usize,
}

/// Returns a specific error if the server's key is too short. rustls only reports a bad signature.
fn short_key(shown: &CertificateDer<'_>) -> Option<rustls::Error> {
    let bits = match Certificate::from_der(shown).ok()?.public_key().key_type() {
        KeyType::Rsa { bits } if *bits < SHORTEST_RSA => *bits,
        _ => return None,
    };
    let reason = OtherError(Arc::new(ShortKey { bits }));
    Some(rustls::Error::InvalidCertificate(CertificateError::Other(reason)))
}

/// Whether rustls objects to a certificate's form or key length, rather than to its issuer, names or validity period.
fn is_of_form(refusal: &CertificateError) -> bool {
    use CertificateError as E;
    matches!(
        refusal,
        E::Other(_)
            | E::BadSignature
            | E::UnsupportedSignatureAlgorithmContext { .. }
            | E::UnsupportedSignatureAlgorithmForPublicKeyContext { .. }
    )
}

/// If the error is an untrusted server certificate, returns the reason in Go's wording, which users search for.
pub(crate) fn distrust(error: &(dyn Error + 'static)) -> Option<(Distrust, String)> {
    if let Some(rustls::Error::InvalidCertificate(why)) = error.downcast_ref() {
        return Some(explain(why));
    }
    // `io::Error::source` skips the wrapped error, so unwrap it explicitly.
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(cause) => distrust(cause),
        None => error.source().and_then(distrust),
    }
}

fn explain(error: &CertificateError) -> (Distrust, String) {
    use CertificateError as E;
    let told = |why, text: &str| (why, format!("x509: {text}"));
    match error {
        E::Other(OtherError(reason)) => {
            let why = match reason.downcast_ref::<VerifyError>() {
                Some(VerifyError::Expired { .. } | VerifyError::NotYetValid { .. }) => Distrust::Time,
                Some(VerifyError::UnknownAuthority { .. }) => Distrust::Issuer,
                _ if reason.is::<HostNameError>() => Distrust::Name,
                _ if reason.is::<ShortKey>() => Distrust::Key,
                _ => Distrust::Form,
            };
            (why, reason.to_string())
        }
        E::UnknownIssuer => told(Distrust::Issuer, "certificate signed by unknown authority"),
        E::NotValidForName | E::NotValidForNameContext { .. } => {
            told(Distrust::Name, "certificate is not valid for the name or address that was dialled")
        }
        E::NotValidYet | E::NotValidYetContext { .. } => {
            told(Distrust::Time, "certificate has expired or is not yet valid: it is not valid yet")
        }
        E::Expired | E::ExpiredContext { .. } => {
            told(Distrust::Time, "certificate has expired or is not yet valid: it has expired")
        }
        // Through a proxy, the key's length is not checked separately.
        E::BadSignature => told(
            Distrust::Issuer,
            "certificate signed by unknown authority: its signature does not match, or its RSA key is too short",
        ),
        other => (Distrust::Form, other.to_string()),
    }
}

#[cfg(test)]
mod tests;
