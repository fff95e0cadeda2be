//! Raw DER, because mutating PEM rarely changes just one byte of its content.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pki::{Certificate, CertificateRequest, PrivateKey, PublicKey};

use crate::pem::look_at;
use crate::shown;

const PRIVATE_KEYS: [&str; 3] = ["RSA PRIVATE KEY", "EC PRIVATE KEY", "PRIVATE KEY"];

/// Reads bytes as a certificate, a request, a public key and each form of private key.
pub fn check(input: &[u8]) {
    match Certificate::from_der(input) {
        Ok(certificate) => {
            assert_eq!(certificate.der(), input);
            look_at(&certificate);
        }
        Err(error) => drop(shown(&error)),
    }
    match CertificateRequest::from_der(input) {
        Ok(request) => {
            assert_eq!(request.der(), input);
            let _ = (request.identity(), request.check_signature());
        }
        Err(error) => drop(shown(&error)),
    }
    match PublicKey::from_spki_der(input) {
        Ok(key) => assert_eq!(key.spki_der(), input),
        Err(error) => drop(shown(&error)),
    }
    let body = STANDARD.encode(input);
    for label in PRIVATE_KEYS {
        let text = format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n");
        match PrivateKey::from_pem(text.as_bytes()) {
            Ok(key) => assert_eq!(
                PrivateKey::from_pem(key.to_pem().as_bytes()).map(|key| key.to_pem()),
                Ok(key.to_pem())
            ),
            Err(error) => drop(shown(&error)),
        }
    }
}
