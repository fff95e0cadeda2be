//! Which keys are needed to read a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use host::Observe;
use prost::Message;

use super::contents::is_deletion;
use super::database::Database;
use super::{SnapshotError, Source};
use crate::etcd::messages::KeyValue;
use crate::etcd::protection::ciphertext_beginning;
use crate::etcd::{Envelope, KeyName, NeededKeys, Protection};

/// How the values of a snapshot are encrypted. Only the newest revision of a key counts: a restore discards the others.
#[derive(Default)]
pub struct Protections {
    /// By key: the newest revision, and its protection unless the key was deleted.
    newest: BTreeMap<String, (Vec<u8>, Option<Protection>)>,
    envelopes: BTreeMap<Protection, Envelope>,
    /// By key name: the newest revision that it has encrypted, and the beginning of that ciphertext.
    ciphertexts: BTreeMap<KeyName, (Vec<u8>, Vec<u8>)>,
}

impl Protections {
    /// Reads all values of a snapshot.
    pub fn read(source: &Source<'_>) -> Result<Self, SnapshotError> {
        Self::of(&Database::open(source)?)
    }

    /// Reads all values in the database of a member. If the member is running, this may fail.
    pub fn of_member(host: &dyn Observe, database: &Path) -> Result<Self, SnapshotError> {
        Self::of(&Database::open_of_member(&Source::plain(host, database)?)?)
    }

    fn of(database: &Database<'_>) -> Result<Self, SnapshotError> {
        let mut found = Self::default();
        database.each(b"key", |revision, record| {
            if let Ok(KeyValue { key, value }) = KeyValue::decode(&*record.whole()?) {
                found.add(revision, &String::from_utf8_lossy(&key), &value);
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Processes one revision of a key. Revisions come in any order.
    pub fn add(&mut self, revision: &[u8], key: &str, value: &[u8]) {
        let known = self.newest.entry(key.to_owned()).or_default();
        if known.0.as_slice() <= revision {
            let (protection, envelope) = Protection::with_envelope(value);
            self.envelopes.extend(envelope.map(|envelope| (protection.clone(), envelope)));
            if let Some(beginning) = ciphertext_beginning(value) {
                let newest = self.ciphertexts.entry(protection.key.clone()).or_default();
                if newest.0.as_slice() <= revision {
                    *newest = (revision.to_vec(), beginning);
                }
            }
            *known = (revision.to_vec(), (!is_deletion(revision)).then_some(protection));
        }
    }

    /// All keys of etcd, each with the protection of its value.
    pub fn values(&self) -> impl Iterator<Item = (&str, &Protection)> {
        self.newest.iter().filter_map(|(key, (_, protection))| Some((key.as_str(), protection.as_ref()?)))
    }

    /// The keys that the encrypted values need.
    pub fn needed_keys(&self) -> NeededKeys {
        let names: BTreeSet<&KeyName> = self.values().map(|(_, protection)| &protection.key).collect();
        let needed = self.ciphertexts.iter().filter(|(name, _)| names.contains(name));
        needed.map(|(name, (_, beginning))| (name.clone(), beginning.clone())).collect()
    }

    /// A value with which a KMS plugin can show that it has a key.
    pub fn envelope(&self, protection: &Protection) -> Option<&Envelope> {
        self.envelopes.get(protection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_revisions_and_deleted_keys_need_no_key() {
        let revision = |main: u64| [&main.to_be_bytes(), b"_".as_slice(), &[0; 8]].concat();
        let mut found = Protections::default();
        found.add(&revision(7), "a", b"k8s:enc:aescbc:v1:new:x");
        found.add(&revision(5), "a", b"k8s:enc:aescbc:v1:old:x");
        found.add(&[revision(9).as_slice(), b"t"].concat(), "b", b"");
        found.add(&revision(6), "b", b"k8s:enc:aescbc:v1:old:x");
        let values: Vec<String> = found.values().map(|(key, it)| format!("{key} {it}")).collect();
        assert_eq!(values, ["a aescbc:new"]);
        assert_eq!(found.needed_keys(), [(KeyName::new("aescbc", "v1", "new"), b"x".to_vec())].into());
    }
}
