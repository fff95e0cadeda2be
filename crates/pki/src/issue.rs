//! Issues certificates.
//!
//! Defines the templates for CAs, servers and clients, and fills and signs them. Corresponds byte for byte to
//! `NewSelfSignedCACert` and `NewSignedCert` of kubeadm's `pkiutil` with Go's `x509.CreateCertificate`. The caller
//! chooses the validity period.

use der::Encode;
use der::asn1::AnyRef;
use thiserror::Error;

use crate::certificate::{Certificate, MalformedCertificate};
use crate::extensions::{BasicConstraints, NewExtensions};
use crate::identity::Identity;
use crate::key::{PrivateKey, SigningError};
use crate::name::Name;
use crate::public_key::{KeyType, PublicKey};
use crate::random::RandomnessError;
use crate::serial::SerialNumber;
use crate::tbs::{self, Extension, SignError, TbsCertificate, VERSION_3};
use crate::usage::{ExtendedUsage, KeyUsage};
use crate::validity::Validity;

/// The parameters of a new CA certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaSpec {
    /// The common name, which also becomes the only DNS name.
    pub common_name: String,
    /// The validity period.
    pub validity: Validity,
}

/// The parameters of a new server or client certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeafSpec {
    /// The subject and its alternative names.
    pub identity: Identity,
    /// The extended key usages. At least one is required.
    pub usages: Vec<ExtendedUsage>,
    /// The validity period, which is not limited by the CA's.
    pub validity: Validity,
}

/// Why a certificate cannot be issued.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum IssueError {
    /// The subject has no common name.
    #[error("must specify a CommonName")]
    NoCommonName,
    /// No extended key usage was given.
    #[error("must specify at least one ExtKeyUsage")]
    NoUsage,
    /// A DNS name has letters outside ASCII.
    #[error("x509: {name:?} cannot be encoded as an IA5String")]
    NotAscii {
        /// The offending DNS name.
        name: String,
    },
    /// The private key does not match the CA certificate.
    #[error("x509: provided PrivateKey doesn't match parent's PublicKey")]
    KeyMismatch {
        /// The CA's subject.
        authority: String,
    },
    /// The issuer may not sign, so nothing would trust the result.
    #[error("the certificate {issuer:?} is not a certificate authority")]
    NotAuthority {
        /// The issuer's subject.
        issuer: String,
    },
    /// The issuer has a path length of 0, so nothing would trust a CA that it signs.
    #[error("the CA {issuer:?} is not allowed to sign other CAs (pathlen:0)")]
    NoSubordinates {
        /// The issuer's subject.
        issuer: String,
    },
    /// The certificate cannot be written: a name is far too long, or a date is before the year 0.
    #[error("the certificate cannot be encoded")]
    Encoding(#[source] der::Error),
    /// Signing with the key failed.
    #[error(transparent)]
    Signing(SigningError),
    /// No random serial number could be generated.
    #[error(transparent)]
    Randomness(#[from] RandomnessError),
    /// The issued certificate cannot be parsed again.
    #[error(transparent)]
    Unreadable(#[from] MalformedCertificate),
}

impl From<der::Error> for IssueError {
    fn from(error: der::Error) -> Self {
        Self::Encoding(error)
    }
}

impl From<SignError> for IssueError {
    fn from(error: SignError) -> Self {
        match error {
            SignError::Encoding(error) => Self::Encoding(error),
            SignError::Signing(error) => Self::Signing(error),
        }
    }
}

/// Which certificates allow their key to encipher other keys. Only RSA keys can.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encipherment {
    /// All, as kubeadm has it up to 1.37.
    AllKeys,
    /// Those with an RSA key.
    RsaKeys,
}

impl Encipherment {
    /// Like [`issue_ca`], by this rule.
    pub fn issue_ca(self, key: &PrivateKey, spec: &CaSpec) -> Result<Certificate, IssueError> {
        ca_with_serial(SerialNumber::random()?, self, key, spec)
    }

    /// Like [`issue_leaf`], by this rule.
    pub fn issue_leaf(
        self,
        ca: &Certificate,
        ca_key: &PrivateKey,
        subject_key: &PublicKey,
        spec: &LeafSpec,
    ) -> Result<Certificate, IssueError> {
        leaf_with_serial(SerialNumber::random()?, self, ca, ca_key, subject_key, spec)
    }

    fn limit(self, usage: KeyUsage, key: &PublicKey) -> KeyUsage {
        let enciphers = self == Self::AllKeys || matches!(key.key_type(), KeyType::Rsa { .. });
        if enciphers { usage } else { usage.without_encipherment() }
    }
}

/// Issues a self-signed CA certificate.
pub fn issue_ca(key: &PrivateKey, spec: &CaSpec) -> Result<Certificate, IssueError> {
    Encipherment::RsaKeys.issue_ca(key, spec)
}

/// Issues a certificate for `subject_key`, signed by `ca`.
pub fn issue_leaf(
    ca: &Certificate,
    ca_key: &PrivateKey,
    subject_key: &PublicKey,
    spec: &LeafSpec,
) -> Result<Certificate, IssueError> {
    Encipherment::RsaKeys.issue_leaf(ca, ca_key, subject_key, spec)
}

fn ca_with_serial(
    serial: SerialNumber,
    rule: Encipherment,
    key: &PrivateKey,
    spec: &CaSpec,
) -> Result<Certificate, IssueError> {
    let identity = Identity {
        common_name: spec.common_name.clone(),
        dns_names: vec![spec.common_name.clone()],
        ..Identity::default()
    };
    check_identity(&identity)?;
    let subject = identity.subject()?;
    let extensions = NewExtensions {
        key_usage: rule.limit(KeyUsage::AUTHORITY, key.public_key()),
        extended_usages: &[],
        basic_constraints: BasicConstraints { is_ca: true, path_length: None },
        subject_key_id: &key.public_key().derived_key_id(),
        authority_key_id: &[],
        alternative_names: &identity.alternative_names()?,
    }
    .write()?;
    let validity = spec.validity;
    Draft { serial, issuer: &subject, subject: &subject, validity, key: key.public_key(), extensions }
        .sign(key)
}

fn leaf_with_serial(
    serial: SerialNumber,
    rule: Encipherment,
    ca: &Certificate,
    ca_key: &PrivateKey,
    subject_key: &PublicKey,
    spec: &LeafSpec,
) -> Result<Certificate, IssueError> {
    if spec.usages.is_empty() {
        return Err(IssueError::NoUsage);
    }
    check_identity(&spec.identity)?;
    check_signer(ca, ca_key)?;
    let subject = spec.identity.subject()?;
    // The authority key ID is copied from the CA, because tools compute it differently. A certificate with its issuer's
    // name counts as self-signed and gets none.
    let same_name = subject.der() == ca.subject().der();
    let extensions = NewExtensions {
        key_usage: rule.limit(KeyUsage::LEAF, subject_key),
        extended_usages: &spec.usages,
        basic_constraints: BasicConstraints { is_ca: false, path_length: None },
        subject_key_id: &[],
        authority_key_id: if same_name { &[] } else { ca.subject_key_id() },
        alternative_names: &spec.identity.alternative_names()?,
    }
    .write()?;
    let validity = spec.validity;
    Draft { serial, issuer: ca.subject(), subject: &subject, validity, key: subject_key, extensions }
        .sign(ca_key)
}

/// Checks that a certificate is a CA, and that the key is its own.
pub(crate) fn check_signer(ca: &Certificate, ca_key: &PrivateKey) -> Result<(), IssueError> {
    if !ca.matches_key(ca_key) {
        return Err(IssueError::KeyMismatch { authority: ca.subject().to_string() });
    }
    // DIFFERS: kubeadm signs anyway, and every peer refuses the result.
    if !ca.may_sign() {
        return Err(IssueError::NotAuthority { issuer: ca.subject().to_string() });
    }
    Ok(())
}

fn check_identity(identity: &Identity) -> Result<(), IssueError> {
    if identity.common_name.is_empty() {
        return Err(IssueError::NoCommonName);
    }
    match identity.unencodable_name() {
        Some(name) => Err(IssueError::NotAscii { name: name.to_owned() }),
        None => Ok(()),
    }
}

/// A certificate before it is signed.
pub(crate) struct Draft<'a> {
    pub(crate) serial: SerialNumber,
    pub(crate) issuer: &'a Name,
    pub(crate) subject: &'a Name,
    pub(crate) validity: Validity,
    pub(crate) key: &'a PublicKey,
    pub(crate) extensions: Vec<Extension>,
}

impl Draft<'_> {
    pub(crate) fn sign(self, issuer_key: &PrivateKey) -> Result<Certificate, IssueError> {
        let tbs = TbsCertificate {
            version: VERSION_3,
            serial_number: self.serial,
            signature: issuer_key.signature_identifier(),
            issuer: AnyRef::try_from(self.issuer.der())?,
            validity: self.validity.into(),
            subject: AnyRef::try_from(self.subject.der())?,
            public_key: AnyRef::try_from(self.key.spki_der())?,
            issuer_unique_id: None,
            subject_unique_id: None,
            extensions: Some(self.extensions),
        };
        Ok(Certificate::from_der(&tbs::sign(&tbs.to_der()?, issuer_key)?)?)
    }
}

#[cfg(test)]
mod tests;
