//! The key of backups. Users write it as a certificate key or as age identities, and each form implies the other.

use aws_lc_rs::digest::{Context as Digest, SHA256};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use thiserror::Error;
use zeroize::Zeroizing;

use crate::age::AgeIdentity;
use crate::sealed::{CertificateKey, CertificateKeyError};

/// The length of a fingerprint, in bytes. It only has to tell the few keys of one administrator apart.
const FINGERPRINT_LENGTH: usize = 6;

/// How the lines of other kinds of identities begin. A file may have them beside those that are supported.
const OTHER_IDENTITIES: [(&str, &str); 2] = [
    ("AGE-SECRET-KEY-PQ-", "a post-quantum identity of `age-keygen -pq`"),
    ("AGE-PLUGIN-", "an identity that needs a plugin of age"),
];
/// How other files begin that users take for the key.
const OTHER_FILES: [(&str, &str); 5] = [
    ("-----BEGIN AGE", "encrypted with age, as an identity with a passphrase is"),
    ("age-encryption.org/", "encrypted with age, as a backup or an identity with a passphrase is"),
    ("-----BEGIN OPENSSH", "an SSH key"),
    ("ssh-", "an SSH key"),
    ("-----BEGIN", "a PEM file"),
];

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
    /// The text has nothing but comments.
    #[error("it is empty, or has only comments")]
    Empty,
    /// The text is the public half of an identity.
    #[error("it is an age recipient, which cannot decrypt; the identity begins with AGE-SECRET-KEY-1")]
    Recipient,
    /// The text has only keys of a kind that is not supported.
    #[error(
        "it is {kind}; only an identity that begins with AGE-SECRET-KEY-1, or a certificate key, is supported"
    )]
    Unsupported {
        /// With its article.
        kind: &'static str,
    },
    /// A line is damaged.
    #[error("line {line} is not an identity of age, or has a typing error")]
    Identity {
        /// Counted from 1.
        line: usize,
    },
    /// The cryptographic library refused.
    #[error("no key can be derived from it")]
    Underivable,
}

impl BackupKey {
    /// Reads 64 hexadecimal digits, or a file of `age-keygen`. Its first X25519 identity encrypts, and all of them decrypt.
    pub fn parse(text: &str) -> Result<Self, BackupKeyError> {
        let lines =
            text.lines().flat_map(|line| line.trim_end_matches('\r').split('\r')).map(content).zip(1..);
        let lines: Vec<(&str, usize)> = lines.filter(|(text, _)| !text.is_empty()).collect();
        let (first, _) = *lines.first().ok_or(BackupKeyError::Empty)?;
        if let Some(kind) = kind_of(first, &OTHER_FILES) {
            return Err(BackupKeyError::Unsupported { kind });
        }
        // `age-keygen` prints the recipient to its error output, which users save too.
        let is_recipient = |text: &str| begins(text, "age1") || begins(text, "public key: age1");
        if !lines.iter().any(|(text, _)| begins(text, "age-")) {
            if is_recipient(first) {
                return Err(BackupKeyError::Recipient);
            }
            return Self::of(CertificateKey::from_hex(if lines.len() > 1 { text.trim() } else { first })?);
        }
        let other_kind = |text: &str| kind_of(text, &OTHER_IDENTITIES);
        let supported = lines.iter().filter(|(text, _)| !is_recipient(text) && other_kind(text).is_none());
        let mut identities = supported
            .map(|(text, line)| AgeIdentity::parse(text).ok_or(BackupKeyError::Identity { line: *line }));
        let kind = lines.iter().find_map(|(text, _)| other_kind(text)).unwrap_or_default();
        let identity = identities.next().ok_or(BackupKeyError::Unsupported { kind })??;
        let former = identities.collect::<Result<_, _>>()?;
        let certificate_key =
            CertificateKey(derive(identity.0.as_slice(), "kubewright.dev/backup/certificate-key")?);
        Ok(Self { certificate_key, identity, former, is_derived: false })
    }

    /// The key with an identity that is derived from a certificate key.
    pub fn of(certificate_key: CertificateKey) -> Result<Self, BackupKeyError> {
        let identity =
            AgeIdentity(derive(certificate_key.0.as_slice(), "kubewright.dev/backup/age-identity")?);
        Ok(Self { certificate_key, identity, former: Vec::new(), is_derived: true })
    }

    /// The key that is derived from another secret, for one purpose.
    pub fn derived_from(secret: &[u8], purpose: &str) -> Result<Self, BackupKeyError> {
        Self::of(CertificateKey(derive(secret, purpose)?))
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

/// HKDF-SHA-256, without a salt.
fn derive(secret: &[u8], purpose: &str) -> Result<Zeroizing<[u8; 32]>, BackupKeyError> {
    let (mut key, purpose) = (Zeroizing::new([0; 32]), [purpose.as_bytes()]);
    let extracted = Salt::new(HKDF_SHA256, &[]).extract(secret);
    let filled = extracted.expand(&purpose, HKDF_SHA256).and_then(|output| output.fill(&mut *key));
    filled.map(|()| key).map_err(|_| BackupKeyError::Underivable)
}

/// A line without its comment, and without the quotes that some password managers add.
fn content(line: &str) -> &str {
    let line = line.split('#').next().unwrap_or_default();
    line.trim_matches(|c: char| c.is_whitespace() || "\u{feff}\"'".contains(c))
}

fn begins(text: &str, word: &str) -> bool {
    text.get(..word.len()).is_some_and(|it| it.eq_ignore_ascii_case(word))
}

fn kind_of(line: &str, kinds: &[(&str, &'static str)]) -> Option<&'static str> {
    kinds.iter().find(|(beginning, _)| begins(line, beginning)).map(|(_, kind)| *kind)
}

fn fingerprint_of(identity: &AgeIdentity) -> String {
    let mut digest = Digest::new(&SHA256);
    digest.update(b"kubewright.dev/backup/fingerprint");
    digest.update(identity.0.as_slice());
    hex::encode(&digest.finish().as_ref()[..FINGERPRINT_LENGTH])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Made by `age-keygen` 1.1.1.
    const IDENTITY: &str = "AGE-SECRET-KEY-1TYX6YCXF05W5XSNLU43F8J52DG4T57J5ZV2YFM3MQT97LW5FQY6QDXZJEA";
    const RECIPIENT: &str = "age1da6ajqxqxkpae4jyppss6n3lj7sdrn94rauujxrlg7rdv4d69ujsvca322";
    const POST_QUANTUM: &str = "AGE-SECRET-KEY-PQ-1XXXX";

    #[test]
    fn a_file_of_age_keygen_is_read_as_people_save_it() {
        let file = format!("# created: 2026-12-29\n# public key: {RECIPIENT}\n{IDENTITY}\n");
        let texts = [
            file.clone(),
            format!("\u{feff}{}", file.replace('\n', " \r\n")),
            file.replace('\n', "\r"),
            IDENTITY.to_lowercase(),
            format!("Public key: {RECIPIENT}\n{file}"),
            format!("\"{IDENTITY}\" # in the safe"),
            format!("{file}{POST_QUANTUM}\n"),
            format!("{POST_QUANTUM}\n\u{feff}{file}"),
        ];
        for text in texts {
            let key = BackupKey::parse(&text).unwrap();
            assert_eq!(key.identity().expose().as_str(), IDENTITY);
            assert!(!key.is_derived());
        }
    }

    #[test]
    fn the_identity_of_a_certificate_key_never_changes() {
        let key = BackupKey::parse(&format!("{}\r\n", "1".repeat(64))).unwrap();
        assert!(key.is_derived());
        assert_eq!(
            hex::encode(key.identity().0.as_slice()),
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
        assert!(refused("-----BEGIN AGE ENCRYPTED FILE-----").to_string().contains("passphrase"));
        assert!(
            refused(&format!("# public key: age1pq1x\n{POST_QUANTUM}")).to_string().contains("post-quantum")
        );
        assert_eq!(
            refused(&format!("{POST_QUANTUM}\n{}", &IDENTITY[..70])),
            BackupKeyError::Identity { line: 2 }
        );
        assert_eq!(refused(""), BackupKeyError::Empty);
    }
}
