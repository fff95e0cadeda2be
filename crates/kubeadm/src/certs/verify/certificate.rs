//! Compares one certificate with the plan. Does no I/O.
//!
//! Which part of a subject matters depends on who reads it. The API server takes user and groups from a client certificate. Of a
//! serving certificate, only the DNS names and IP addresses are checked.

use std::net::IpAddr;
use std::path::Path;

use cluster::artifacts::kubeconfig_files::NODES_GROUP;
use cluster::artifacts::pki_plan::PlannedCertificate;
use jiff::Timestamp;
use pki::{Certificate, ExtendedUsage, Identity};

use super::{Difference, PkiSeverity};

/// The group that bypasses authorization.
const MASTERS: &str = "system:masters";
/// The key usage that server and client keys need.
const SIGNING: &str = "digitalSignature";

const ALTERNATIVE_NAMES: &str = "alternative names";

/// What a certificate is compared with.
pub(super) struct Expected<'a> {
    pub wanted: &'a PlannedCertificate,
    /// The CA that should have signed the certificate, with its path; `None` if it cannot be read.
    pub authority: Option<(&'a Path, &'a Certificate)>,
    pub key_type: &'a str,
    pub now: Timestamp,
}

/// A [`Difference`] without its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Remark {
    pub field: &'static str,
    pub found: String,
    pub wanted: String,
    pub verdict: PkiSeverity,
}

impl Remark {
    pub fn of(self, file: &Path) -> Difference {
        let Self { field, found, wanted, verdict } = self;
        Difference { file: file.into(), field, found, wanted, verdict }
    }
}

/// Lists all differences. `found` is the certificate, followed by its intermediates.
pub(super) fn compare(found: &[Certificate], expected: &Expected<'_>) -> Vec<Remark> {
    let Some((certificate, intermediates)) = found.split_first() else { return Vec::new() };
    let wanted = expected.wanted;
    let mut remarks = validity(certificate, expected.now);
    match wanted.authority {
        None => remarks.extend(authority(certificate)),
        Some(_) => {
            remarks.extend(issuer(certificate, intermediates, expected));
            remarks.extend(subject(&certificate.identity(), wanted));
            remarks.extend(names(&certificate.identity(), &wanted.identity));
            remarks.extend(usages(certificate, wanted.usages));
        }
    }
    let key_type = certificate.public_key().key_type().to_string();
    if key_type != expected.key_type {
        remarks.push(remark("key", &key_type, expected.key_type, PkiSeverity::Harmless));
    }
    remarks
}

fn remark(field: &'static str, found: &str, wanted: &str, verdict: PkiSeverity) -> Remark {
    let or_none = |text: &str| if text.is_empty() { "none".to_owned() } else { text.to_owned() };
    Remark { field, found: or_none(found), wanted: or_none(wanted), verdict }
}

fn validity(certificate: &Certificate, now: Timestamp) -> Vec<Remark> {
    let validity = certificate.validity();
    let found = format!("{} to {}", validity.not_before, validity.not_after);
    let is_over = validity.check(now).is_err();
    is_over.then(|| remark("validity", &found, "valid now", PkiSeverity::Wrong)).into_iter().collect()
}

fn authority(certificate: &Certificate) -> Option<Remark> {
    let may_sign =
        certificate.key_usage().is_none_or(|usage| usage.names().any(|name| name == "keyCertSign"));
    match (certificate.is_ca(), may_sign) {
        (false, _) => Some(remark("basic constraints", "not a CA", "CA:TRUE", PkiSeverity::Wrong)),
        (true, false) => {
            Some(remark("key usage", &key_usage(certificate), "keyCertSign", PkiSeverity::Wrong))
        }
        (true, true) if certificate.key_usage().is_none() => Some(remark(
            "key usage",
            "",
            "keyCertSign, which strict clients such as Python 3.13 require",
            PkiSeverity::Harmless,
        )),
        (true, true) => None,
    }
}

/// Checks that the CA signed the certificate. An expired certificate is checked as of its last valid moment, so that its expiry
/// is reported only once.
fn issuer(
    certificate: &Certificate,
    intermediates: &[Certificate],
    expected: &Expected<'_>,
) -> Option<Remark> {
    let (file, authority) = expected.authority?;
    let is_valid = certificate.validity().check(expected.now).is_ok();
    let at = if is_valid { expected.now } else { certificate.not_after() };
    let error = pki::verify_chain(certificate, intermediates, authority, at, &[ExtendedUsage::Any]).err()?;
    let found = format!("{} ({error})", certificate.issuer());
    Some(remark(
        "issuer",
        &found,
        &format!("{}, in {}", authority.subject(), file.display()),
        PkiSeverity::Wrong,
    ))
}

/// Which part of a subject decides what its holder may do.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KnownBy {
    /// No part: the holder is a server, or a client of etcd.
    Nothing,
    Name,
    Group,
    Both,
}

fn known(wanted: &PlannedCertificate) -> KnownBy {
    let groups = &wanted.identity.organizations;
    match wanted.authority {
        Some("front-proxy-ca") => KnownBy::Name,
        Some("ca") if wanted.usages.contains(&ExtendedUsage::ClientAuth) => match groups.as_slice() {
            [] => KnownBy::Name,
            groups if groups.iter().any(|group| group == NODES_GROUP) => KnownBy::Both,
            _ => KnownBy::Group,
        },
        _ => KnownBy::Nothing,
    }
}

fn subject(found: &Identity, wanted: &PlannedCertificate) -> Vec<Remark> {
    let known = known(wanted);
    let wanted = &wanted.identity;
    let is_master = found.organizations.iter().any(|group| group == MASTERS) && known != KnownBy::Both;
    let verdict = |counts: bool| if counts { PkiSeverity::Wrong } else { PkiSeverity::Harmless };
    let mut remarks = Vec::new();
    if found.common_name != wanted.common_name {
        let counts = matches!(known, KnownBy::Name | KnownBy::Both) && !is_master;
        remarks.push(remark("common name", &found.common_name, &wanted.common_name, verdict(counts)));
    }
    let lacks = wanted.organizations.iter().any(|group| !found.organizations.contains(group));
    let has_more = found.organizations.iter().any(|group| !wanted.organizations.contains(group));
    if lacks || has_more {
        let counts = lacks && matches!(known, KnownBy::Group | KnownBy::Both) && !is_master;
        let texts = [&found.organizations, &wanted.organizations].map(|groups| groups.join(", "));
        remarks.push(remark("organization", &texts[0], &texts[1], verdict(counts)));
    }
    remarks
}

/// Compares the alternative names. Clients reject a server under a name that its certificate lacks; additional names do no harm.
fn names(found: &Identity, wanted: &Identity) -> Vec<Remark> {
    let (found, planned) = (all_names(found), all_names(wanted));
    let without = |these: &[String], those: &[String]| {
        these.iter().filter(|name| !those.contains(name)).cloned().collect::<Vec<_>>()
    };
    let (missing, surplus) = (without(&planned, &found), without(&found, &planned));
    let mut remarks = Vec::new();
    if !missing.is_empty() {
        let unused = unused_loopback(&wanted.ip_addresses);
        let is_unused = |name: &String| unused.is_some_and(|address| address.to_string() == *name);
        let verdict = if missing.iter().all(is_unused) { PkiSeverity::Harmless } else { PkiSeverity::Wrong };
        remarks.push(Remark {
            field: ALTERNATIVE_NAMES,
            found: format!("without {}", missing.join(", ")),
            wanted: missing.join(", "),
            verdict,
        });
    }
    if !surplus.is_empty() {
        remarks.push(remark(ALTERNATIVE_NAMES, &surplus.join(", "), "", PkiSeverity::Harmless));
    }
    remarks
}

fn all_names(identity: &Identity) -> Vec<String> {
    let addresses = identity.ip_addresses.iter().map(|address| address.to_canonical().to_string());
    identity.dns_names.iter().cloned().chain(addresses).collect()
}

/// The loopback address that no client uses: that of an IP family in which the node has no other address.
fn unused_loopback(wanted: &[IpAddr]) -> Option<&IpAddr> {
    let is_used = |family: &IpAddr| {
        wanted.iter().any(|other| !other.is_loopback() && other.is_ipv4() == family.is_ipv4())
    };
    wanted.iter().find(|address| address.is_loopback() && !is_used(address))
}

fn usages(certificate: &Certificate, wanted: &[ExtendedUsage]) -> Vec<Remark> {
    let found = certificate.extended_usages();
    let mut remarks = Vec::new();
    if found != wanted {
        let is_unlimited = found.is_empty() && certificate.unknown_extended_usages().is_empty();
        let allows = |usage: &ExtendedUsage| found.contains(usage) || found.contains(&ExtendedUsage::Any);
        let suffices = is_unlimited || wanted.iter().all(allows);
        let verdict = if suffices { PkiSeverity::Harmless } else { PkiSeverity::Wrong };
        let has_all = suffices && found.len() == wanted.len();
        if !has_all {
            remarks.push(remark("extended key usage", &texts(found), &texts(wanted), verdict));
        }
    }
    let signs = |usage: pki::KeyUsage| usage.names().any(|name| name == SIGNING);
    if !certificate.key_usage().is_none_or(signs) {
        // This is harmless, because Go clients do not check the key usage.
        remarks.push(remark("key usage", &key_usage(certificate), SIGNING, PkiSeverity::Harmless));
    }
    remarks
}

fn texts(usages: &[ExtendedUsage]) -> String {
    usages.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn key_usage(certificate: &Certificate) -> String {
    certificate.key_usage().map(|usage| usage.names().collect::<Vec<_>>().join(", ")).unwrap_or_default()
}
