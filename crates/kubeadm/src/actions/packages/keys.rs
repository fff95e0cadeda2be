//! The keys that a host trusts for a package repository, compared with those that the repository publishes.
//!
//! A key is renewed only with the self-signatures of its own copies. Every other change of keys is the administrator's decision.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::packages::PackageManager;
use host::{HostError, Observe};
use jiff::Timestamp;
use pki::OpenPgpKey;

use super::key_error::{KeyError, KeyPlace, KeyTrouble};
use super::source_entry::SourceEntry;
use crate::Context;
use crate::actions::bundled::doing;
use crate::actions::host::replacement::replace;

/// The keyrings that apt trusts for sources which name none.
const APT_KEYRING: &str = "/etc/apt/trusted.gpg";
const APT_KEYRINGS: &str = "/etc/apt/trusted.gpg.d";

/// The keys that a repository publishes, or why they are not known.
pub(super) type Published = Result<Vec<OpenPgpKey>, String>;

/// The keys with which the package manager verifies one source.
pub(super) struct Trust {
    manager: PackageManager,
    pub entry: SourceEntry,
    pub keys: Vec<TrustedKey>,
}

pub(super) struct TrustedKey {
    pub key: OpenPgpKey,
    pub store: KeyStore,
    /// Whether the key is known to be this source's, and not only trusted for all sources.
    pub is_of_source: bool,
}

/// Where a host has one copy of a key.
pub(super) enum KeyStore {
    /// A keyring, or a source file.
    File(PathBuf),
    /// The database of rpm, with the name of the key's package. Up to rpm 4, that name has eight digits of the fingerprint; rpm 6
    /// gives all digits to the keys that it imports.
    Rpm(String),
}

impl TrustedKey {
    pub fn file(&self) -> Option<&PathBuf> {
        match &self.store {
            KeyStore::File(file) => Some(file),
            KeyStore::Rpm(_) => None,
        }
    }

    pub fn rpm_package(&self) -> Option<&String> {
        match &self.store {
            KeyStore::Rpm(package) => Some(package),
            KeyStore::File(_) => None,
        }
    }
}

/// What follows from the comparison of the keys.
pub(super) enum KeyDecision {
    Keep,
    Renew(Vec<OpenPgpKey>),
    Refuse(KeyTrouble),
}

impl Trust {
    /// Loads the files of a source's keys. A file that holds no keys is skipped, as the package manager skips it.
    pub fn load(host: &dyn Observe, manager: PackageManager, entry: &SourceEntry) -> Result<Self, HostError> {
        let mut trust = Self { manager, entry: entry.clone(), keys: Vec::new() };
        let mut files: Vec<PathBuf> = entry.key_words().filter_map(local_file).collect();
        let is_global = manager == PackageManager::Apt && files.is_empty() && !entry.has_inline_key();
        if is_global {
            let names = host.list(Path::new(APT_KEYRINGS))?.unwrap_or_default();
            files.push(APT_KEYRING.into());
            files.extend(names.iter().map(|name| Path::new(APT_KEYRINGS).join(name)));
            files.retain(|file| file.extension().is_some_and(|it| it == "gpg" || it == "asc"));
        }
        let mut contents = vec![(entry.file.clone(), entry.keys.clone().into_bytes())];
        for file in files {
            contents.extend(host.read(&file)?.map(|content| (file, content)));
        }
        for (file, content) in contents {
            for key in OpenPgpKey::parse_all(&content).unwrap_or_default() {
                let is_named =
                    format!("{} {}", file.display(), key.names()).to_lowercase().contains("kubernetes");
                trust.keys.push(TrustedKey {
                    key,
                    store: KeyStore::File(file.clone()),
                    is_of_source: !is_global || is_named,
                });
            }
        }
        Ok(trust)
    }

    /// Where the repository publishes its key.
    pub fn address(&self) -> String {
        self.entry.key_address(self.manager)
    }

    /// The day on which the last of the source's keys has expired, if all have.
    pub fn expired_on(&self, now: Timestamp) -> Option<String> {
        expired_on(&self.own(&[]), now)
    }

    /// Whether the host trusts a copy of this key.
    pub fn has(&self, key: &OpenPgpKey) -> bool {
        self.keys.iter().any(|trusted| trusted.key.fingerprint() == key.fingerprint())
    }

    /// Compares the keys of the Kubernetes repository. With apt, this is for a source that apt has rejected.
    pub fn check(&self, published: &Published, now: Timestamp) -> KeyDecision {
        let keys = published.as_deref().unwrap_or_default();
        let own = self.own(keys);
        let mut renewed: Vec<OpenPgpKey> = Vec::new();
        // apt 3 also rejects a key that has not expired, if its self-signature is newer than the index.
        for key in own.iter().filter(|key| self.manager == PackageManager::Apt || key.is_expired(now)) {
            let merged = key.merged_with(own.iter().copied().chain(keys));
            let is_new = renewed.iter().all(|other| other.fingerprint() != key.fingerprint());
            renewed.extend(merged.filter(|merged| is_new && !merged.is_expired(now)));
        }
        if !renewed.is_empty() {
            return KeyDecision::Renew(renewed);
        }
        let expiry = match published {
            Ok(_) => expired_on(&own, now).map(|day| KeyTrouble::NotRenewed { day }),
            Err(reason) => self.not_renewable(reason, now),
        };
        self.other_key(keys, now).or(expiry).map_or(KeyDecision::Keep, KeyDecision::Refuse)
    }

    /// Says that the source's key cannot be renewed for this reason, if it has expired.
    fn not_renewable(&self, reason: &str, now: Timestamp) -> Option<KeyTrouble> {
        let (day, fingerprint) = (self.expired_on(now)?, fingerprints(&self.own(&[])));
        Some(KeyTrouble::NotRenewable { day, fingerprint, reason: reason.into() })
    }

    /// Names the published keys that can sign and that the host does not trust, if the host has a key of the source.
    pub fn other_key(&self, published: &[OpenPgpKey], now: Timestamp) -> Option<KeyTrouble> {
        let trusted: Vec<String> = self.keys.iter().flat_map(|it| it.key.fingerprints()).collect();
        let valid = published.iter().filter(|key| !key.is_expired(now)).flat_map(OpenPgpKey::fingerprints);
        let others: Vec<String> = valid.filter(|fingerprint| !trusted.contains(fingerprint)).collect();
        let own = self.own(published);
        (!others.is_empty() && !own.is_empty())
            .then(|| KeyTrouble::OtherKey { published: others.join(" and "), trusted: fingerprints(&own) })
    }

    /// The trusted keys, with each renewed one in the place of its former copies.
    pub fn with(&self, renewed: &[OpenPgpKey]) -> Vec<OpenPgpKey> {
        let newest = |own: &OpenPgpKey| {
            renewed.iter().find(|key| key.fingerprint() == own.fingerprint()).unwrap_or(own).clone()
        };
        self.keys.iter().map(|trusted| newest(&trusted.key)).collect()
    }

    /// Writes a renewed key into each file that has a former copy.
    pub fn save(&self, context: Context<'_>, renewed: &OpenPgpKey) -> Result<(), HostError> {
        for file in self.keys.iter().filter_map(TrustedKey::file) {
            let former = context.host.read(file)?.unwrap_or_default();
            let content = renewed.replace_in(&former);
            if content != former {
                context.tell(doing(&format!(
                    "renew the key {} in {}",
                    renewed.fingerprint(),
                    file.display()
                )));
                replace(context.host, FileSpec::new(file, 0o644, &content))?;
            }
        }
        Ok(())
    }

    /// The error for a trouble with this source's key.
    pub fn error(&self, trouble: KeyTrouble, source: Option<HostError>) -> Box<KeyError> {
        let source_file = self.entry.file.clone();
        Box::new(KeyError { trouble, place: self.place(), address: self.address(), source_file, source })
    }

    fn place(&self) -> KeyPlace {
        let own = || self.keys.iter().filter(|trusted| trusted.is_of_source);
        let file = own().find_map(TrustedKey::file).cloned().filter(|file| *file != self.entry.file);
        let is_alone = |file: &PathBuf| self.keys.iter().filter(|it| it.file() == Some(file)).count() == 1;
        let file = file.filter(is_alone);
        if self.manager == PackageManager::Apt {
            return file.map_or(KeyPlace::Shared, KeyPlace::Own);
        }
        KeyPlace::Rpm { package: own().find_map(TrustedKey::rpm_package).cloned(), file }
    }

    /// The host's copies of the published keys, or else the keys that it has for this source.
    fn own(&self, published: &[OpenPgpKey]) -> Vec<&OpenPgpKey> {
        let those = |is_meant: &dyn Fn(&TrustedKey) -> bool| -> Vec<&OpenPgpKey> {
            self.keys.iter().filter(|it| is_meant(it)).map(|it| &it.key).collect()
        };
        let copies = those(&|it| published.iter().any(|key| key.fingerprint() == it.key.fingerprint()));
        if copies.is_empty() { those(&|it| it.is_of_source) } else { copies }
    }
}

/// The path in a word of `Signed-By`, or in an address with the scheme `file`.
pub(super) fn local_file(word: &str) -> Option<PathBuf> {
    let path = word.strip_prefix("file://").or_else(|| word.strip_prefix("file:")).unwrap_or(word);
    path.starts_with('/').then(|| path.into())
}

/// Reads the key of a repository on this host, and refuses an address that is not encrypted. `None` means: download it.
pub(super) fn without_download(host: &dyn Observe, address: &str) -> Result<Option<Published>, HostError> {
    Ok(match local_file(address) {
        Some(path) => Some(parse_published(address, &host.read(&path)?.unwrap_or_default())),
        None if address.starts_with("https://") => None,
        None => Some(Err(format!("{address} is not an https address"))),
    })
}

pub(super) fn parse_published(address: &str, content: &[u8]) -> Published {
    OpenPgpKey::parse_all(content).ok_or_else(|| format!("there is no OpenPGP key at {address}"))
}

fn expired_on(keys: &[&OpenPgpKey], now: Timestamp) -> Option<String> {
    let last = keys.iter().map(|key| key.expiry().unwrap_or(Timestamp::MAX)).max()?;
    (last <= now).then(|| last.strftime("%Y-%m-%d").to_string())
}

fn fingerprints(keys: &[&OpenPgpKey]) -> String {
    let mut all: Vec<String> = keys.iter().map(|key| key.fingerprint()).collect();
    all.dedup();
    all.join(" and ")
}
