//! Parses and encodes X.509 certificates.
//!
//! `issue` creates certificates, and `verify` checks chains. Corresponds to Go's `x509.ParseCertificate` and
//! to `ParseCertsPEM` of client-go's `util/cert`.

use std::error::Error as StdError;
use std::fmt;
use std::net::IpAddr;

use der::{Decode, Encode, Error, ErrorKind};
use jiff::Timestamp;
use thiserror::Error as ThisError;

use crate::extensions::{ExtensionError, Extensions};
use crate::identity::Identity;
use crate::key::PrivateKey;
use crate::name::Name;
use crate::pem::{self, PemFault};
use crate::public_key::{MalformedPublicKey, PublicKey};
use crate::serial::SerialNumber;
use crate::signature::{SignatureAlgorithm, SignatureError};
use crate::tbs::{Signed, TbsCertificate, VERSION_3};
use crate::usage::{ExtendedUsage, KeyUsage};
use crate::validity::Validity;

const LABEL: &str = "CERTIFICATE";

/// An X.509 certificate.
#[derive(Clone, PartialEq, Eq)]
pub struct Certificate {
    der: Vec<u8>,
    /// The part that is signed.
    tbs: Vec<u8>,
    signature_algorithm: SignatureAlgorithm,
    signature: Vec<u8>,
    version: u8,
    serial_number: SerialNumber,
    issuer: Name,
    subject: Name,
    validity: Validity,
    public_key: PublicKey,
    extensions: Extensions,
}

/// DER that is not a valid certificate.
#[derive(Clone, Debug, PartialEq, Eq, ThisError)]
pub enum MalformedCertificate {
    /// The ASN.1 structure is invalid.
    #[error("x509: malformed {part}")]
    Structure {
        /// The part in which reading stopped.
        part: &'static str,
        /// The error of the DER parser.
        #[source]
        cause: Error,
    },
    /// There is data after the certificate.
    #[error("x509: trailing data")]
    TrailingData,
    /// The version is not 1, 2 or 3.
    #[error("x509: invalid version")]
    Version,
    /// The inner and the outer signature algorithm differ.
    #[error("x509: inner and outer signature algorithm identifiers don't match")]
    Algorithms,
    /// The key cannot be read.
    #[error(transparent)]
    PublicKey(#[from] MalformedPublicKey),
    /// An extension cannot be read.
    #[error(transparent)]
    Extension(#[from] ExtensionError),
}

/// A file that cannot be used as certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CertificateError {
    /// The file contains no certificate.
    NotFound {
        /// What is wrong with the file.
        cause: PemFault,
    },
    /// A `CERTIFICATE` block does not contain a valid certificate.
    Malformed {
        /// Number of the BEGIN line of the block.
        line: usize,
        /// What is wrong with the block.
        problem: MalformedCertificate,
    },
}

impl fmt::Display for CertificateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotFound { .. } => f.write_str("data does not contain any valid RSA or ECDSA certificates"),
            // Use kubeadm's message, which does not give the line.
            Self::Malformed { problem, .. } => problem.fmt(f),
        }
    }
}

impl StdError for CertificateError {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        match self {
            Self::NotFound { cause } => Some(cause),
            Self::Malformed { problem, .. } => problem.source(),
        }
    }
}

impl Certificate {
    /// Reads one certificate.
    pub fn from_der(der: &[u8]) -> Result<Self, MalformedCertificate> {
        let malformed = |part| move |cause| MalformedCertificate::Structure { part, cause };
        let signed = Signed::from_der(der).map_err(|cause| match cause.kind() {
            ErrorKind::TrailingData { .. } => MalformedCertificate::TrailingData,
            _ => MalformedCertificate::Structure { part: "certificate", cause },
        })?;
        let signature = signed.whole_signature().map_err(malformed("signature"))?;
        let tbs_der = signed.content.to_der().map_err(malformed("tbs certificate"))?;
        let tbs = TbsCertificate::from_der(&tbs_der).map_err(malformed("tbs certificate"))?;
        if tbs.version > VERSION_3 {
            return Err(MalformedCertificate::Version);
        }
        if tbs.signature != signed.algorithm {
            return Err(MalformedCertificate::Algorithms);
        }
        let name = |part, name: der::asn1::AnyRef<'_>| {
            name.to_der().and_then(|der| Name::from_der(&der)).map_err(malformed(part))
        };
        let public_key = tbs.public_key.to_der().map_err(malformed("spki"))?;
        let extensions = tbs.extensions.as_deref().filter(|_| tbs.version == VERSION_3).unwrap_or_default();
        Ok(Self {
            der: der.to_vec(),
            signature_algorithm: SignatureAlgorithm::from_identifier(&signed.algorithm),
            signature: signature.to_vec(),
            version: tbs.version,
            serial_number: tbs.serial_number.clone(),
            issuer: name("issuer", tbs.issuer)?,
            subject: name("subject", tbs.subject)?,
            validity: tbs.validity.into(),
            public_key: PublicKey::from_spki_der(&public_key)?,
            extensions: Extensions::read(extensions)?,
            tbs: tbs_der,
        })
    }

    /// Reads the first certificate of a file. In a chain, that is the leaf.
    pub fn from_pem(data: &[u8]) -> Result<Self, CertificateError> {
        Ok(Self::parse_all_pem(data)?.swap_remove(0))
    }

    /// Reads every certificate of a file, at least one. Other blocks are skipped.
    pub fn parse_all_pem(data: &[u8]) -> Result<Vec<Self>, CertificateError> {
        let scan = pem::scan(data);
        let certificates = scan
            .blocks
            .iter()
            .filter(|block| block.label == LABEL && !block.has_headers)
            .map(|block| {
                Self::from_der(&block.contents)
                    .map_err(|problem| CertificateError::Malformed { line: block.line, problem })
            })
            .collect::<Result<Vec<_>, _>>()?;
        if certificates.is_empty() {
            return Err(CertificateError::NotFound { cause: scan.fault() });
        }
        Ok(certificates)
    }

    /// The original DER encoding.
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// The certificate as a PEM `CERTIFICATE` block.
    pub fn to_pem(&self) -> String {
        pem::encode(LABEL, &self.der)
    }

    /// Several certificates as one file.
    pub fn bundle_to_pem(certificates: &[Self]) -> String {
        certificates.iter().map(Self::to_pem).collect()
    }

    /// The subject name.
    pub fn subject(&self) -> &Name {
        &self.subject
    }

    /// The name of the CA that signed the certificate.
    pub fn issuer(&self) -> &Name {
        &self.issuer
    }

    /// The common name of the subject, empty if there is none.
    pub fn common_name(&self) -> &str {
        self.subject.common_name().unwrap_or_default()
    }

    /// The organizations of the subject.
    pub fn organizations(&self) -> impl Iterator<Item = &str> {
        self.subject.organizations()
    }

    /// The serial number that the issuer assigned.
    pub fn serial_number(&self) -> &SerialNumber {
        &self.serial_number
    }

    /// The validity period.
    pub fn validity(&self) -> Validity {
        self.validity
    }

    /// The start of the validity period.
    pub fn not_before(&self) -> Timestamp {
        self.validity.not_before
    }

    /// The end of the validity period, inclusive.
    pub fn not_after(&self) -> Timestamp {
        self.validity.not_after
    }

    /// The subject's public key.
    pub fn public_key(&self) -> &PublicKey {
        &self.public_key
    }

    /// The algorithm of the issuer's signature.
    pub fn signature_algorithm(&self) -> &SignatureAlgorithm {
        &self.signature_algorithm
    }

    /// Whether the basic constraints mark this as a CA certificate.
    pub fn is_ca(&self) -> bool {
        self.extensions.basic_constraints.is_some_and(|constraints| constraints.is_ca)
    }

    /// The DNS names among the subject alternative names.
    pub fn dns_names(&self) -> &[String] {
        self.extensions.alternative_names.as_ref().map_or(&[], |names| &names.dns)
    }

    /// The IP addresses among the subject alternative names.
    pub fn ip_addresses(&self) -> &[IpAddr] {
        self.extensions.alternative_names.as_ref().map_or(&[], |names| &names.ips)
    }

    /// The key usage extension, if there is one.
    pub fn key_usage(&self) -> Option<KeyUsage> {
        self.extensions.key_usage
    }

    /// The extended key usages that this crate knows.
    pub fn extended_usages(&self) -> &[ExtendedUsage] {
        &self.extensions.extended_usages
    }

    /// The dotted OIDs of the extended key usages that this crate does not know.
    pub fn unknown_extended_usages(&self) -> &[String] {
        &self.extensions.unknown_usages
    }

    /// The subject key identifier; empty if there is none.
    pub fn subject_key_id(&self) -> &[u8] {
        &self.extensions.subject_key_id
    }

    /// The authority key identifier; empty if there is none.
    pub fn authority_key_id(&self) -> &[u8] {
        &self.extensions.authority_key_id
    }

    /// The subject and alternative names. A renewal keeps these, together with the usages.
    pub fn identity(&self) -> Identity {
        Identity {
            common_name: self.common_name().to_owned(),
            organizations: self.organizations().map(str::to_owned).collect(),
            dns_names: self.dns_names().to_vec(),
            ip_addresses: self.ip_addresses().to_vec(),
        }
    }

    /// Whether the certificate is for this private key.
    pub fn matches_key(&self, key: &PrivateKey) -> bool {
        self.public_key == *key.public_key()
    }

    /// Whether the key may sign certificates. Version 1 and 2 certificates have no extensions to say so, and
    /// are allowed to.
    pub(crate) fn may_sign(&self) -> bool {
        let constraints = self.extensions.basic_constraints;
        let is_authority = constraints.map_or(self.version < VERSION_3, |constraints| constraints.is_ca);
        is_authority
            && self.extensions.key_usage.is_none_or(|usage| usage.is_empty() || usage.signs_certificates())
    }

    pub(crate) fn tbs_der(&self) -> &[u8] {
        &self.tbs
    }

    pub(crate) fn extensions(&self) -> &Extensions {
        &self.extensions
    }

    /// Checks that the key of `issuer` signed this certificate.
    pub(crate) fn check_signature(&self, issuer: &PublicKey) -> Result<(), SignatureError> {
        self.signature_algorithm.verify(issuer, &self.tbs, &self.signature)
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Certificate({}, serial {})", self.subject, self.serial_number)
    }
}

#[cfg(test)]
mod tests;
