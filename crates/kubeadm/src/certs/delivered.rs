//! Checks that an externally signed certificate is the one that is needed. Does no I/O.

use jiff::Timestamp;
use pki::{Certificate, CertificateRequest, ExtendedUsage, PrivateKey};

/// What a certificate must match.
pub(super) struct Expected<'a> {
    pub key: &'a PrivateKey,
    /// The CA that must have signed the certificate, directly or through intermediates.
    pub authority: &'a Certificate,
    /// The certificate must allow each of these usages.
    pub usages: &'a [ExtendedUsage],
    /// The CSR, if it is available.
    pub request: Option<&'a CertificateRequest>,
}

/// Lists everything that is wrong with a certificate. `delivered` is the certificate, followed by its intermediates.
pub(super) fn faults(delivered: &[Certificate], expected: &Expected<'_>, now: Timestamp) -> Vec<String> {
    let Some((certificate, intermediates)) = delivered.split_first() else {
        return vec!["the file contains no certificate".into()];
    };
    let mut faults = Vec::new();
    if !certificate.matches_key(expected.key) {
        faults.push("it belongs to a different key".into());
    }
    let chain = pki::verify_chain(certificate, intermediates, expected.authority, now, &[ExtendedUsage::Any]);
    if let Err(error) = chain {
        faults.push(error.to_string());
    }
    // The CSRs contain no usages: the signer has to add them.
    let allowed = certificate.extended_usages();
    let refused = expected.usages.iter().filter(|usage| !allowed.contains(usage));
    faults.extend(refused.map(|usage| format!("it lacks the extended key usage {usage}")));
    if let Some(request) = expected.request {
        faults.extend(lost(certificate, request));
    }
    faults
}

/// Reports the names in the CSR that the certificate lacks. Additional names do no harm.
fn lost(certificate: &Certificate, request: &CertificateRequest) -> Option<String> {
    let (wanted, granted) = (request.identity(), certificate.identity());
    let mut lost = Vec::new();
    if wanted.common_name != granted.common_name {
        lost.push(format!("CN={}", wanted.common_name));
    }
    let organizations = wanted.organizations.iter().filter(|name| !granted.organizations.contains(name));
    lost.extend(organizations.map(|name| format!("O={name}")));
    lost.extend(wanted.dns_names.iter().filter(|name| !granted.dns_names.contains(name)).cloned());
    let addresses = wanted.ip_addresses.iter().filter(|address| !granted.ip_addresses.contains(address));
    lost.extend(addresses.map(ToString::to_string));
    (!lost.is_empty()).then(|| format!("it lacks requested names or addresses: {}", lost.join(", ")))
}
