//! Keys, certificates and the other cryptography of a cluster.
//!
//! Knows X.509, PEM, JWS and sealed Secrets; knows neither clusters nor files: everything here turns
//! bytes into values and back. The current time is an argument, randomness comes from `aws-lc-rs`.
//! What it writes is byte for byte what Go's `crypto/x509` writes for the templates of kubeadm's
//! `pkiutil`, so that certificates of both programs can be mixed in one cluster.
//!
//! - Keys: [`PrivateKey`], [`PublicKey`], [`PublicKeyPin`].
//! - Certificates: [`Certificate`], made by [`issue_ca`] and [`issue_leaf`], asked for with
//!   [`CertificateRequest`], trusted after [`verify_chain`] and [`Certificate::check_host_name`].
//! - Replacing a CA: [`issue_bridge`], [`reissue`].
//! - Joining: [`BootstrapToken`], [`jws`], [`CertificateKey`].
//! - Encrypted files of any size: [`BackupKey`], [`AgeIdentity`], [`SealedReader`].
//! - The keys of package repositories: [`OpenPgpKey`].
//!
//! Errors use kubeadm's wording. Where that is vague, the error's cause says more.

/// The contents of a file under `testdata`.
#[cfg(test)]
macro_rules! testdata {
    ($path:literal) => {
        include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/", $path)).as_slice()
    };
}

mod age;
mod alternative_names;
mod asn1;
mod backup_key;
mod certificate;
mod constraints;
mod extensions;
mod go_hex;
mod host_name;
mod identity;
mod issue;
pub mod jws;
mod key;
mod key_algorithm;
mod ml_dsa;
mod name;
mod oid;
mod openpgp;
mod pem;
mod pin;
mod public_key;
mod random;
mod reissue;
mod request;
mod sealed;
mod serial;
mod signature;
mod stream;
mod tbs;
mod token;
mod usage;
mod validity;
mod verify;

pub use self::age::{AGE_MAGIC, AgeIdentity, AgeReader, AgeWriter};
pub use backup_key::{BackupKey, BackupKeyError};
pub use certificate::{Certificate, CertificateError, MalformedCertificate};
pub use constraints::ConstraintError;
pub use extensions::ExtensionError;
pub use go_hex::HexError;
pub use host_name::HostNameError;
pub use identity::Identity;
pub use issue::{CaSpec, Encipherment, IssueError, LeafSpec, issue_ca, issue_leaf};
pub use key::{
    KeyGenerationError, MalformedPrivateKey, PrivateKey, PrivateKeyError, SHORTEST_RSA, SigningError,
};
pub use key_algorithm::{KeyAlgorithm, UnknownKeyAlgorithm};
pub use ml_dsa::MlDsa;
pub use name::Name;
pub use openpgp::OpenPgpKey;
pub use pem::PemFault;
pub use pin::{NotPinned, PinError, PublicKeyPin};
pub use public_key::{Curve, KeyType, MalformedPublicKey, PublicKey, PublicKeyError};
pub use random::RandomnessError;
pub use reissue::{issue_bridge, reissue};
pub use request::{CertificateRequest, RequestError};
pub use sealed::{CertificateKey, CertificateKeyError, SealError};
pub use serial::SerialNumber;
pub use signature::{Hash, SignatureAlgorithm, SignatureError};
pub use stream::{SEALED_MAGIC, SealedReader, StreamError, seek_offset};
pub use token::{BootstrapToken, InvalidToken};
pub use usage::{ExtendedUsage, KeyUsage};
pub use validity::{PeriodError, Validity};
pub use verify::{RejectedAuthority, RejectionReason, VerifyError, verify_chain};
