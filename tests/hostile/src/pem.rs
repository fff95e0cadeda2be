//! Files with certificates, keys and requests.

use jiff::Timestamp;
use pki::{Certificate, CertificateRequest, ExtendedUsage, PrivateKey, PublicKey, verify_chain};

use crate::shown;

/// A line of base64 of at least this length is part of a key, and not a word.
const LINE: usize = 24;

/// Reads a file as each of the things that such files hold.
pub fn check(input: &[u8]) {
    match Certificate::parse_all_pem(input) {
        Ok(certificates) => {
            let text = Certificate::bundle_to_pem(&certificates);
            assert_eq!(Certificate::parse_all_pem(text.as_bytes()).as_ref(), Ok(&certificates));
            certificates.iter().for_each(look_at);
            verify(&certificates);
        }
        Err(error) => drop(shown(&error)),
    }
    match CertificateRequest::from_pem(input) {
        Ok(request) => {
            assert_eq!(CertificateRequest::from_pem(request.to_pem().as_bytes()).as_ref(), Ok(&request));
            let _ = (request.identity(), request.check_signature(), format!("{request:?}"));
        }
        Err(error) => drop(shown(&error)),
    }
    match PublicKey::parse_all_pem(input) {
        Ok(keys) => {
            let text: String = keys.iter().map(PublicKey::to_pem).collect();
            assert_eq!(PublicKey::parse_all_pem(text.as_bytes()).as_ref(), Ok(&keys));
        }
        Err(error) => drop(shown(&error)),
    }
    match PrivateKey::from_pem(input) {
        Ok(key) => {
            let text = key.to_pem();
            let again = PrivateKey::from_pem(text.as_bytes()).map(|key| key.to_pem());
            assert_eq!(again.as_deref(), Ok(&*text));
        }
        Err(error) => assert_hidden(input, &shown(&error)),
    }
}

/// Calls the accessors of a certificate.
pub(crate) fn look_at(certificate: &Certificate) {
    let _ = (certificate.identity(), certificate.validity(), certificate.serial_number().to_string());
    let _ = (format!("{certificate:?}"), certificate.subject().to_string(), certificate.issuer().to_string());
    let _ = (certificate.is_ca(), certificate.key_usage(), certificate.unknown_extended_usages());
    let names = certificate.dns_names().iter().cloned();
    let addresses = certificate.ip_addresses().iter().map(ToString::to_string);
    for host in names.chain(addresses).take(8) {
        let _ = certificate.check_host_name(&host).map_err(|error| shown(&error));
    }
}

/// Verifies the first certificate against each of the first few as the root, with the others as intermediates.
fn verify(certificates: &[Certificate]) {
    let Some((leaf, others)) = certificates.split_first() else { return };
    for root in certificates.iter().take(4) {
        for at in [Timestamp::UNIX_EPOCH, leaf.not_before(), leaf.not_after()] {
            let _ =
                verify_chain(leaf, others, root, at, &[ExtendedUsage::Any]).map_err(|error| shown(&error));
        }
    }
}

/// Asserts that no line that could be part of a key is shown. Block labels may be shown; they have no
/// lower-case letters.
fn assert_hidden(input: &[u8], shown: &str) {
    let text = String::from_utf8_lossy(input);
    let is_key = |line: &&str| {
        line.len() >= LINE
            && line.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && line.bytes().any(|byte| byte.is_ascii_lowercase())
    };
    for line in text.lines().filter(is_key) {
        assert!(!shown.contains(line), "{line} is shown: {shown}");
    }
}
