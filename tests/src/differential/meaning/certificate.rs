//! Describes a certificate or a CSR as text.

use std::fmt::Write;
use std::net::IpAddr;

use der::asn1::ObjectIdentifier;
use der::{Decode, Encode};
use x509_cert::Certificate;
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{AuthorityKeyIdentifier, SubjectAltName, SubjectKeyIdentifier};
use x509_cert::request::CertReq;

use super::Reader;
use super::key::PublicKey;
use super::pem::Block;

const SUBJECT_KEY_IDENTIFIER: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.14");
const SUBJECT_ALT_NAME: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.17");
const AUTHORITY_KEY_IDENTIFIER: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.29.35");
const EXTENSION_REQUEST: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.9.14");

pub fn parse(block: &Block) -> Option<Certificate> {
    if block.label == "CERTIFICATE" { Certificate::from_der(&block.content).ok() } else { None }
}

/// How many seconds before its creation a certificate becomes valid. Two seconds are subtracted, because a file's time comes
/// from a coarser clock and may be slightly earlier than the certificate's.
const BACKDATE: i64 = 5 * 60 - 2;

impl Reader {
    /// Describes the fields of a certificate in the order in which they are encoded.
    pub(super) fn describe_certificate(&self, certificate: &Certificate, written: Option<i64>) -> String {
        let tbs = certificate.tbs_certificate();
        let authority = self.signer(certificate);
        let mut text = String::new();
        let mut line = |name: &str, value: String| {
            // Writing to a string can't fail.
            let _ = writeln!(text, "{name}: {value}");
        };
        line("version", format!("{:?}", tbs.version()));
        line("serial number", hex::encode(tbs.serial_number().as_bytes()));
        line("issuer", name(tbs.issuer()));
        let validity = tbs.validity();
        let seconds = |time: &x509_cert::time::Time| {
            i64::try_from(time.to_unix_duration().as_secs()).unwrap_or(i64::MAX)
        };
        let (begin, end) = (seconds(&validity.not_before), seconds(&validity.not_after));
        line("not before", validity.not_before.to_string());
        line("not after", validity.not_after.to_string());
        line("valid for", told_length(end - begin));
        if let Some(written) = written {
            line("valid", told_beginning(written - begin));
        }
        line("subject", name(tbs.subject()));
        line("public key", self.name(&PublicKey::of_certificate(certificate)));
        for extension in tbs.extensions().into_iter().flatten() {
            line("extension", self.describe_extension(extension));
        }
        line("signature algorithm", certificate.signature_algorithm().oid.to_string());
        line(
            "signed by",
            authority.map_or_else(|| "nobody known".to_owned(), |(_, path)| format!("the key of {path}")),
        );
        text
    }

    /// Describes the fields of a CSR. Returns `None` if it is malformed.
    pub(super) fn describe_request(&self, block: &Block) -> Option<String> {
        let CertReq { info, algorithm, signature } = CertReq::from_der(&block.content).ok()?;
        let key = PublicKey::of_info(&info.public_key);
        let mut lines =
            vec![format!("subject: {}", name(&info.subject)), format!("public key: {}", self.name(&key))];
        for attribute in info.attributes.iter() {
            lines.push(format!("attribute: {}", attribute.oid));
            for value in attribute.values.iter() {
                if attribute.oid == EXTENSION_REQUEST {
                    let extensions: Vec<Extension> = value.decode_as().ok()?;
                    lines.extend(
                        extensions.iter().map(|it| format!("extension: {}", self.describe_extension(it))),
                    );
                } else {
                    lines.push(hex::encode(value.value()));
                }
            }
        }
        lines.push(format!("signature algorithm: {}", algorithm.oid));
        lines.push(format!(
            "signed by its own key: {}",
            key.has_signed(&info.to_der().ok()?, signature.raw_bytes())
        ));
        Some(lines.join("\n"))
    }

    /// Finds the known certificate whose key signed this one.
    fn signer(&self, certificate: &Certificate) -> Option<&(Certificate, String)> {
        let message = certificate.tbs_certificate().to_der().ok()?;
        let signature = certificate.signature().raw_bytes();
        self.authorities
            .iter()
            .find(|(authority, _)| PublicKey::of_certificate(authority).has_signed(&message, signature))
    }

    fn describe_extension(&self, extension: &Extension) -> String {
        let critical = if extension.critical { ", critical" } else { "" };
        let value = extension.extn_value.as_bytes();
        let told = match extension.extn_id {
            SUBJECT_KEY_IDENTIFIER => SubjectKeyIdentifier::from_der(value)
                .ok()
                .map(|found| format!("subject key {}", self.whose_identifier(found.0.as_bytes()))),
            AUTHORITY_KEY_IDENTIFIER => AuthorityKeyIdentifier::from_der(value)
                .ok()
                .and_then(|found| found.key_identifier)
                .map(|id| format!("authority key {}", self.whose_identifier(id.as_bytes()))),
            SUBJECT_ALT_NAME => SubjectAltName::from_der(value).ok().map(|found| {
                format!("names {}", found.0.iter().map(alternative_name).collect::<Vec<_>>().join(" "))
            }),
            _ => None,
        };
        format!("{}{critical}: {}", extension.extn_id, told.unwrap_or_else(|| hex::encode(value)))
    }

    /// Describes a key identifier by the file of the certificate that has it, or in hex if there is none.
    fn whose_identifier(&self, identifier: &[u8]) -> String {
        let of = |certificate: &Certificate| {
            let extensions = certificate.tbs_certificate().extensions().into_iter().flatten();
            let mut found = extensions.filter(|extension| extension.extn_id == SUBJECT_KEY_IDENTIFIER);
            let value = found
                .next()
                .and_then(|found| SubjectKeyIdentifier::from_der(found.extn_value.as_bytes()).ok());
            value.is_some_and(|value| value.0.as_bytes() == identifier)
        };
        let known = self.authorities.iter().find(|(certificate, _)| of(certificate));
        known.map_or_else(
            || format!("identifier {}", hex::encode(identifier)),
            |(_, path)| format!("identifier of {} bytes, that of {path}", identifier.len()),
        )
    }
}

/// Formats a distinguished name together with its DER encoding, because the string types and their order matter too.
fn name(name: &x509_cert::name::Name) -> String {
    format!("{name} ({})", name.to_der().map_or_else(|error| error.to_string(), hex::encode))
}

fn alternative_name(name: &GeneralName) -> String {
    match name {
        GeneralName::DnsName(name) => format!("DNS:{name}"),
        GeneralName::IpAddress(bytes) => {
            let address = match bytes.as_bytes() {
                bytes if bytes.len() == 4 => <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from),
                bytes => <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from),
            };
            address.map_or_else(
                || format!("IP:{}", hex::encode(bytes.as_bytes())),
                |address| format!("IP:{address}"),
            )
        }
        other => format!("{other:?}"),
    }
}

/// Describes a validity period of `seconds`. A certificate becomes valid five minutes before it is created or, in a
/// kubeconfig, when its CA did, which may be some minutes earlier.
fn told_length(seconds: i64) -> String {
    match seconds.rem_euclid(60 * 60) {
        BACKDATE.. => format!("{}h and five minutes or more", seconds.div_euclid(60 * 60)),
        _ => minutes(seconds),
    }
}

/// Describes the start of validity, given in seconds before the file was written. A certificate that was created earlier and
/// only written now can start at any time; the length of its validity shows whether it starts too early.
fn told_beginning(seconds: i64) -> String {
    match seconds {
        BACKDATE.. => "for five minutes or more when it was written".to_owned(),
        _ => format!("since {} before it was written", minutes(seconds)),
    }
}

/// Rounds down to whole minutes, so that the seconds that a run takes do not count.
fn minutes(seconds: i64) -> String {
    let minutes = seconds.div_euclid(60);
    format!("{}h{}m", minutes / 60, minutes % 60)
}
