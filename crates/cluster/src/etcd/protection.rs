//! Identifies how the API server encrypted a value in etcd. The value's prefix says so, and can be read without a key.
//!
//! Corresponds to upstream `k8s.io/apiserver/pkg/server/options/encryptionconfig`.

use std::collections::BTreeMap;
use std::fmt;

use prost::Message;

const ENCRYPTED: &[u8] = b"k8s:enc:";
/// A longer name cannot belong to a key, and is not shown.
const LONGEST_NAME: usize = 1024;

/// Names a key of an `EncryptionConfiguration`: `secretbox:key1`, `kms:vault`, or `identity` for no encryption.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyName(String);

impl KeyName {
    /// The name for values that are not encrypted.
    pub fn identity() -> Self {
        Self("identity".into())
    }

    /// The name of a key of a provider, whose format has a version such as `v1`.
    pub fn new(provider: &str, version: &str, name: &str) -> Self {
        let usual = if provider == "kms" { "v2" } else { "v1" };
        let provider = if version == usual { provider.to_owned() } else { format!("{provider}-{version}") };
        Self(format!("{provider}:{name}"))
    }

    /// Whether values with this name are encrypted.
    pub fn encrypts(&self) -> bool {
        self.0.contains(':')
    }
}

impl fmt::Display for KeyName {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.0.escape_debug())
    }
}

/// The keys that encrypted values need, each with the beginning of one such ciphertext.
pub type NeededKeys = BTreeMap<KeyName, Vec<u8>>;

/// The beginning of the ciphertext in a value; `None` if it is not encrypted.
pub(super) fn ciphertext_beginning(value: &[u8]) -> Option<Vec<u8>> {
    const LENGTH: usize = 64;
    let ciphertext =
        value.strip_prefix(ENCRYPTED)?.splitn(4, |byte| *byte == b':').nth(3).unwrap_or_default();
    Some(ciphertext.iter().take(LENGTH).copied().collect())
}

/// The keys needed to decrypt a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Protection {
    /// The key in the configuration of the API server.
    pub key: KeyName,
    /// With KMS v2, the key inside the KMS.
    pub kms_key_id: Option<String>,
}

/// The part of a KMS v2 value that the plugin decrypts: `EncryptedObject` without its data.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Envelope {
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) source: Vec<u8>,
    #[prost(btree_map = "string, bytes", tag = "4")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
}

impl Protection {
    /// Parses the prefix of a value.
    pub fn of(value: &[u8]) -> Self {
        Self::with_envelope(value).0
    }

    pub(super) fn with_envelope(value: &[u8]) -> (Self, Option<Envelope>) {
        let Some(rest) = value.strip_prefix(ENCRYPTED) else {
            return (Self { key: KeyName::identity(), kms_key_id: None }, None);
        };
        let mut parts = rest.splitn(4, |byte| *byte == b':');
        let mut word = || {
            let word = parts.next().filter(|word| word.len() <= LONGEST_NAME);
            String::from_utf8_lossy(word.unwrap_or_default())
        };
        let (provider, version, name) = (word(), word(), word());
        let data = parts.next().filter(|_| provider == "kms" && version == "v2");
        let envelope = data.and_then(|data| Envelope::decode(data).ok());
        let kms_key_id = envelope.as_ref().map(|envelope| envelope.key_id.clone());
        (Self { key: KeyName::new(&provider, &version, &name), kms_key_id }, envelope)
    }
}

impl fmt::Display for Protection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kms_key_id {
            Some(id) => write!(out, "{} (key {})", self.key, id.escape_debug()),
            None => self.key.fmt(out),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_names_its_key() {
        let check = |value: &[u8], expected: &str| assert_eq!(Protection::of(value).to_string(), expected);
        check(b"k8s\0\x0a\x0c", "identity");
        check(b"{\"kind\":\"k8s:enc:\"}", "identity");
        check(b"", "identity");
        check(b"k8s:enc:secretbox:v1:key1:\x01:\x02", "secretbox:key1");
        check(b"k8s:enc:kms:v1:vault:\x12\x01a", "kms-v1:vault");
        check(b"k8s:enc:kms:v2:vault:\x0a\x02::\x12\x02id\x1a\x01s", "kms:vault (key id)");
        check(b"k8s:enc:kms:v2:vault:\xff", "kms:vault");
        check(b"k8s:enc:aescbc:v1:\x1b[2J:", "aescbc:\\u{1b}[2J");
    }

    #[test]
    fn a_damaged_value_does_not_count_as_plain() {
        assert!(Protection::of(b"k8s:enc:").key.encrypts());
        assert!(!KeyName::identity().encrypts());
    }
}
