//! The key of backups. Users write it as a certificate key or as age identities, and each form implies the other.

use aws_lc_rs::digest::{Context as Digest, SHA256};
use thiserror::Error;

use crate::age::{AgeIdentity, derive};
use crate::sealed::{CertificateKey, CertificateKeyError};

/// The length of a fingerprint, in bytes. It only has to tell the few keys of one administrator apart.
const FINGERPRINT_LENGTH: usize = 6;

/// The key of a cluster's backups, in both forms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupKey {
    certificate_key: CertificateKey,
    identity: AgeIdentity,
    /// Further identities of the file, for copies from before a change of the key.
    former: Vec<AgeIdentity>,
    is_derived: bool,
}

/// Why a text is no key of backups. No variant quotes the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum BackupKeyError {
    /// The text is meant as a certificate key.
    #[error(transparent)]
    CertificateKey(#[from] CertificateKeyError),
    /// The text is the public half of an identity.
    #[error("it is an age recipient, which cannot decrypt; the identity begins with AGE-SECRET-KEY-1")]
    Recipient,
    /// A line is damaged, or of a kind that is not supported.
    #[error("line {line} is not an X25519 identity of age without a passphrase, or has a typing error")]
    Identity {
        /// Counted from 1.
        line: usize,
    },
    /// The cryptographic library refused.
    #[error("no key can be derived from it")]
    Underivable,
}

impl BackupKey {
    /// Reads 64 hexadecimal digits, or a file of `age-keygen`. Its first identity encrypts, and all decrypt.
    pub fn parse(text: &str) -> Result<Self, BackupKeyError> {
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).zip(1..);
        let mut lines = lines.filter(|(text, _)| !text.is_empty() && !text.starts_with('#'));
        let identity = |(text, line)| AgeIdentity::parse(text).ok_or(BackupKeyError::Identity { line });
        let first = lines.next().unwrap_or_default();
        let begins = |word: &str| first.0.get(..word.len()).is_some_and(|it| it.eq_ignore_ascii_case(word));
        if begins("age1") {
            return Err(BackupKeyError::Recipient);
        }
        if !begins("age-") && !begins("-----") {
            let digits = lines.next().map_or(first.0, |_| text.trim());
            return Self::of(CertificateKey::from_hex(digits)?);
        }
        let (identity, former) = (identity(first)?, lines.map(identity).collect::<Result<_, _>>()?);
        let derived = derive(identity.0.as_slice(), &[], "kubewright.dev/backup/certificate-key");
        let certificate_key = CertificateKey(derived.map_err(|_| BackupKeyError::Underivable)?);
        Ok(Self { certificate_key, identity, former, is_derived: false })
    }

    /// The key with an identity that is derived from a certificate key.
    pub fn of(certificate_key: CertificateKey) -> Result<Self, BackupKeyError> {
        let derived = derive(certificate_key.0.as_slice(), &[], "kubewright.dev/backup/age-identity");
        let identity = AgeIdentity(derived.map_err(|_| BackupKeyError::Underivable)?);
        Ok(Self { certificate_key, identity, former: Vec::new(), is_derived: true })
    }

    /// The key of Kubewright's own formats.
    pub fn certificate_key(&self) -> &CertificateKey {
        &self.certificate_key
    }

    /// The identity for which new age files are encrypted.
    pub fn identity(&self) -> &AgeIdentity {
        &self.identity
    }

    /// Whether the user has only a certificate key, with which `age` can do nothing.
    pub fn is_derived(&self) -> bool {
        self.is_derived
    }

    /// Twelve hexadecimal digits that name the key, and reveal neither the key nor its public half. Both forms of a key have the same.
    pub fn fingerprint(&self) -> String {
        fingerprint_of(&self.identity)
    }

    /// Whether this key, or a further identity of its file, has the fingerprint.
    pub fn has_fingerprint(&self, fingerprint: &str) -> bool {
        self.identities().iter().any(|identity| fingerprint_of(identity) == fingerprint)
    }

    pub(crate) fn identities(&self) -> Vec<AgeIdentity> {
        [&self.identity].into_iter().chain(&self.former).cloned().collect()
    }
}

fn fingerprint_of(identity: &AgeIdentity) -> String {
    let mut digest = Digest::new(&SHA256);
    digest.update(b"kubewright.dev/backup/fingerprint");
    digest.update(identity.0.as_slice());
    crate::hex::encode(&digest.finish().as_ref()[..FINGERPRINT_LENGTH])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Made by `age-keygen` 1.1.1.
    const IDENTITY: &str = "AGE-SECRET-KEY-1TYX6YCXF05W5XSNLU43F8J52DG4T57J5ZV2YFM3MQT97LW5FQY6QDXZJEA";
    const RECIPIENT: &str = "age1da6ajqxqxkpae4jyppss6n3lj7sdrn94rauujxrlg7rdv4d69ujsvca322";

    #[test]
    fn a_file_of_age_keygen_is_read_as_people_save_it() {
        let file = format!("# created: 2026-12-29\n# public key: {RECIPIENT}\n{IDENTITY}\n");
        for text in
            [file.clone(), format!("\u{feff}{}", file.replace('\n', " \r\n")), IDENTITY.to_lowercase()]
        {
            let key = BackupKey::parse(&text).unwrap();
            assert_eq!(
                (key.identity().expose().as_str(), key.identity().recipient().as_str()),
                (IDENTITY, RECIPIENT)
            );
            assert!(!key.is_derived());
        }
    }

    #[test]
    fn the_identity_of_a_certificate_key_never_changes() {
        let key = BackupKey::parse(&format!("{}\r\n", "1".repeat(64))).unwrap();
        assert!(key.is_derived());
        assert_eq!(
            crate::hex::encode(key.identity().0.as_slice()),
            "d2246c08ac1edd26d68ccf74dbc0bf7dca8a895f029831c2388c3ff9d177032b"
        );
    }

    #[test]
    fn both_forms_of_a_key_have_one_fingerprint_that_never_changes() {
        let key = BackupKey::parse(&"1".repeat(64)).unwrap();
        assert_eq!(key.fingerprint(), "503a59542a99");
        let as_identity = key.identity().expose();
        assert_eq!(BackupKey::parse(&as_identity).unwrap().fingerprint(), key.fingerprint());
        let newer = BackupKey::parse(&format!("{IDENTITY}\n{}", *as_identity)).unwrap();
        assert!(newer.has_fingerprint(&key.fingerprint()) && !key.has_fingerprint(&newer.fingerprint()));
    }

    #[test]
    fn what_is_no_key_is_named_but_not_quoted() {
        let refused = |text: &str| BackupKey::parse(text).unwrap_err();
        assert_eq!(refused(RECIPIENT), BackupKeyError::Recipient);
        assert_eq!(refused(&format!("#\n{}", &IDENTITY[..70])), BackupKeyError::Identity { line: 2 });
        assert_eq!(refused("-----BEGIN AGE ENCRYPTED FILE-----"), BackupKeyError::Identity { line: 1 });
        assert_eq!(refused(""), CertificateKeyError::WrongLength { length: 0 }.into());
    }
}
