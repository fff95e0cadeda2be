//! The private key and the `known_hosts` that `ssh` gets.

use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use host::files::FileSpec;
use host::{FileKind, Host, HostError, Observe, SMALL_FILE_LIMIT, Secret};

use crate::environment::absolute;
use crate::{StorageError, read_named};

/// How an OpenSSH key without a passphrase begins: the format's name, and `none` as the cipher.
const UNENCRYPTED: &[u8] = b"openssh-key-v1\0\0\0\0\x04none";

/// A file that the user has named.
pub(super) struct SshFile {
    pub path: PathBuf,
    /// The content as `ssh` wants it: UTF-8 without a byte-order mark, and with a line feed at the end of each line.
    text: Secret<String>,
    /// Whether `ssh` can read the file as it is.
    is_readable: bool,
}

/// A file for one run of `ssh`. A temporary one is removed when this is dropped.
pub(super) struct Provided<'a> {
    pub path: PathBuf,
    remover: Option<&'a dyn Host>,
}

/// Why a server cannot have accepted a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyFault {
    Passphrase,
    Public,
    Putty,
    NoKey,
    /// `ssh` ignores a key that other users may read.
    Exposed,
}

impl SshFile {
    pub fn read(host: &dyn Observe, path: &Path) -> Result<Self, StorageError> {
        let text = Secret::new(repaired(read_named(host, path)?.expose()));
        let stored = Secret::new(host.read_at_most(path, SMALL_FILE_LIMIT)?.unwrap_or_default());
        // A pipe can be read only once.
        let info = host.canonical(path).ok().flatten().and_then(|it| host.info(&it).ok()?);
        let is_file = info.is_some_and(|info| info.kind == FileKind::File);
        let is_readable = is_file && stored.expose().starts_with(text.expose().as_bytes());
        Ok(Self { path: absolute(path)?.into(), text, is_readable })
    }

    /// The file itself, or a repaired one in a directory for temporary files. The user's file is never changed.
    pub fn provide<'a>(&self, host: &'a dyn Host, directory: &Path) -> Result<Provided<'a>, HostError> {
        if self.is_readable {
            return Ok(Provided { path: self.path.clone(), remover: None });
        }
        // Other users must not be able to guess the name.
        let path = directory.join(format!("kubewright-ssh-{:016x}", RandomState::new().hash_one(())));
        host.write_file(&FileSpec::new(&path, 0o600, self.text.expose().as_bytes()))?;
        Ok(Provided { path, remover: Some(host) })
    }

    /// What is wrong with this file as a private key. With an agent, `ssh` may work all the same.
    pub fn key_fault(&self, host: &dyn Observe) -> Option<KeyFault> {
        let info = host.canonical(&self.path).ok().flatten().and_then(|it| host.info(&it).ok()?);
        let is_exposed = self.is_readable && info.is_some_and(|info| info.mode & 0o077 != 0);
        fault_of(self.text.expose()).or(is_exposed.then_some(KeyFault::Exposed))
    }
}

impl Drop for Provided<'_> {
    fn drop(&mut self) {
        // Only the owner can read a file that stays.
        let _ = self.remover.map(|host| host.remove_file(&self.path));
    }
}

fn repaired(text: &str) -> String {
    let lines = text.trim().lines();
    lines.flat_map(|line| line.trim().split('\r')).flat_map(|line| [line.trim(), "\n"]).collect()
}

fn fault_of(key: &str) -> Option<KeyFault> {
    if let Some((_, body)) = key.split_once("-----BEGIN OPENSSH PRIVATE KEY-----") {
        let digits = body.bytes().filter(|byte| !byte.is_ascii_whitespace()).take(32);
        return match STANDARD.decode(digits.collect::<Vec<_>>()) {
            Ok(beginning) if beginning.starts_with(UNENCRYPTED) => None,
            Ok(beginning) if beginning.starts_with(b"openssh-key-v1") => Some(KeyFault::Passphrase),
            _ => Some(KeyFault::NoKey),
        };
    }
    if key.contains("PRIVATE KEY-----") {
        let is_encrypted = key.contains("BEGIN ENCRYPTED") || key.contains(",ENCRYPTED");
        return is_encrypted.then_some(KeyFault::Passphrase);
    }
    Some(if key.starts_with("PuTTY-User-Key-File") {
        KeyFault::Putty
    } else if key.contains("PUBLIC KEY") || ["ssh-", "ecdsa-", "sk-"].iter().any(|it| key.starts_with(it)) {
        KeyFault::Public
    } else {
        KeyFault::NoKey
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The beginning of a key, without anything secret.
    fn key(header: &[u8]) -> String {
        let label = "OPENSSH PRIVATE KEY";
        format!(
            "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
            STANDARD.encode([header, &[0; 20]].concat())
        )
    }

    #[test]
    fn a_key_is_repaired_as_editors_damage_it() {
        let key = key(UNENCRYPTED);
        let with = |end: &str| key.replace('\n', end);
        for text in [key.trim().into(), with("\r\n"), with("\r"), with(" \n  "), format!("\n{key}\n")] {
            assert_eq!(repaired(&text), key, "{text:?}");
        }
    }

    #[test]
    fn a_key_that_cannot_work_unattended_is_recognized() {
        assert_eq!(fault_of(&key(UNENCRYPTED)), None);
        assert_eq!(fault_of(&key(b"openssh-key-v1\0\0\0\0\x0aaes256-ctr")), Some(KeyFault::Passphrase));
        assert_eq!(fault_of("ssh-ed25519 AAAA me@host"), Some(KeyFault::Public));
        assert_eq!(fault_of("PuTTY-User-Key-File-3: ssh-ed25519"), Some(KeyFault::Putty));
        assert_eq!(fault_of("AWS_ACCESS_KEY_ID=id"), Some(KeyFault::NoKey));
    }
}
