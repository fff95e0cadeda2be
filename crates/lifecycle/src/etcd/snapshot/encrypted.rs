//! Reads encrypted snapshots, and writes decrypted copies for etcd's own tools.
//!
//! Encryption is detected from the content, not the name, because users choose the names.

use std::path::Path;

use cluster::etcd::snapshot::{SnapshotError, Source};
use host::{Explain, Host, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space::{self, SpaceError};
use pki::{BackupKey, StreamError};
use thiserror::Error;

use super::SealError;
use super::sealed::{open, read_key, sealed_path};

/// Why a snapshot cannot be read, or decrypted.
#[derive(Debug, Error)]
pub enum ReadError {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error(transparent)]
    Key(#[from] SealError),
    /// The host cannot be inspected, or the copy cannot be written.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Space(#[from] SpaceError),
}

impl Explain for ReadError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Snapshot(e) => e,
            Self::Key(e) => e,
            Self::Host(e) => e,
            Self::Space(e) => e,
        })
    }
}

/// A decrypted copy of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decrypted {
    /// The size in bytes.
    pub size: u64,
    /// The trailing SHA-256, in hexadecimal.
    pub hash: String,
}

/// Writes a decrypted copy of a snapshot. An unencrypted snapshot is just copied, so that scripts can treat both alike.
pub async fn decrypt(
    context: Context<'_>,
    snapshot: &Path,
    key_file: Option<&Path>,
    copy: &Path,
) -> Result<Decrypted, ReadError> {
    let host = context.host;
    let source = source::<ReadError>(host, snapshot, key_file)?;
    let site = EtcdMemberHost::observe_any(host)?;
    let directory = copy.parent().unwrap_or(copy);
    space::require(host, directory, source.size(), site.as_ref().map(|site| site.directory.as_path()))?;
    let hash = write_plain(host, &source, copy).await?;
    Ok(Decrypted { size: source.size(), hash })
}

/// Opens a snapshot file. The key file is read only if the snapshot is encrypted.
pub(crate) fn source<'a, E: From<SnapshotError> + From<SealError>>(
    host: &'a dyn Observe,
    snapshot: &Path,
    key_file: Option<&Path>,
) -> Result<Source<'a>, E> {
    Source::open(host, snapshot, || Ok(key_file.map(|path| read_key(host, path)).transpose()?))
}

/// Whether a snapshot needs this key: for itself or, if it is not encrypted, for the certificates and keys beside it.
pub(crate) fn opens(host: &dyn Observe, snapshot: &Path, key: &BackupKey) -> bool {
    match Source::open::<SnapshotError>(host, snapshot, || Ok(Some(key.clone()))) {
        Ok(source) => source.is_encrypted() || open(host, &sealed_path(snapshot), key).is_ok(),
        Err(e) => {
            matches!(e, SnapshotError::Sealed { source: StreamError::NoEnd | StreamError::Part { .. }, .. })
        }
    }
}

/// Writes the unencrypted snapshot with mode 0600, and returns its trailing hash. The file gets its name only when it
/// is complete.
pub(crate) async fn write_plain(
    host: &dyn Host,
    source: &Source<'_>,
    copy: &Path,
) -> Result<String, SnapshotError> {
    let mut file = host.begin_file(copy, 0o600)?;
    let hash = source.each_part(|part| Ok::<_, SnapshotError>(file.append(part)?)).await?;
    file.complete(&[])?;
    Ok(hash)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::path::PathBuf;

    use aws_lc_rs::digest::{SHA256, digest};
    use cluster::etcd::snapshot::archive::SavedFile;
    use host::Code;
    use host::local::LocalHost;
    use kubeadm::actions::etcd::take::{Form, take_from};
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    /// Returns a snapshot as a member sends it, a database and its SHA-256, large enough for several chunks.
    fn sent() -> Vec<u8> {
        let database: Vec<u8> = (0..3 << 20_u32).map(|place| (place ^ place >> 9) as u8).collect();
        let hash = digest(&SHA256, &database);
        [&database, hash.as_ref()].concat()
    }

    struct Place {
        directory: tempfile::TempDir,
        host: LocalHost,
    }

    impl Place {
        fn new() -> Self {
            let place = Self { directory: tempfile::tempdir().unwrap(), host: LocalHost::new(None) };
            fs::write(place.at("key"), "1".repeat(64)).unwrap();
            fs::write(place.at("other"), "2".repeat(64)).unwrap();
            let key = read_key(&place.host, &place.at("key")).unwrap();
            take_from(
                &place.host,
                &sent(),
                &place.at("etcd.db"),
                Form::Archive(key.identity(), &[], jiff::Timestamp::UNIX_EPOCH),
            )
            .unwrap();
            place
        }

        fn at(&self, name: &str) -> PathBuf {
            self.directory.path().join(name)
        }

        fn decrypt(&self, name: &str, key: &str) -> Result<Decrypted, ReadError> {
            let (from, key, to) = (self.at(name), self.at(key), self.at("plain.db"));
            let testbed = Testbed::new(FakeHost::ready());
            let host = &self.host;
            testbed.run(async |context| decrypt(Context { host, ..context }, &from, Some(&key), &to).await).0
        }
    }

    #[test]
    fn what_etcd_sent_comes_back() {
        let (place, sent) = (Place::new(), sent());
        let file = fs::read(place.at("etcd.db")).unwrap();
        assert!(!file.windows(64).any(|part| part == &sent[..64]));
        let decrypted = place.decrypt("etcd.db", "key").unwrap();
        assert_eq!(decrypted.size, sent.len() as u64);
        assert!(fs::read(place.at("plain.db")).unwrap() == sent);
        for name in ["etcd.db", "plain.db"] {
            assert_eq!(fs::metadata(place.at(name)).unwrap().permissions().mode() & 0o777, 0o600, "{name}");
        }
        fs::write(place.at("earlier.db"), &sent).unwrap();
        assert_eq!(place.decrypt("earlier.db", "missing").unwrap(), decrypted);
    }

    #[test]
    fn nothing_is_left_of_what_does_not_decrypt() {
        let place = Place::new();
        let mut file = fs::read(place.at("etcd.db")).unwrap();
        file[2 << 20] ^= 1;
        fs::write(place.at("damaged.db"), &file).unwrap();
        let before = fs::read_dir(place.directory.path()).unwrap().count();
        let check = |name, key, expected: &'static str| {
            let error = place.decrypt(name, key).unwrap_err();
            assert_eq!(error.code(), Code(expected), "{error}");
            assert!(error.help().is_some(), "{error}");
            assert_eq!(fs::read_dir(place.directory.path()).unwrap().count(), before, "{error}");
        };
        check("damaged.db", "key", "etcd.snapshot-damaged");
        check("etcd.db", "other", "etcd.keys-sealed");
    }

    #[test]
    fn what_did_not_arrive_whole_is_not_kept() {
        let place = Place::new();
        let key = read_key(&place.host, &place.at("key")).unwrap();
        let sent = sent();
        assert!(
            take_from(
                &place.host,
                &sent[..sent.len() - 1],
                &place.at("cut.db"),
                Form::Archive(key.identity(), &[], jiff::Timestamp::UNIX_EPOCH)
            )
            .is_err()
        );
        assert!(!place.at("cut.db").exists());
    }

    #[test]
    fn an_archive_gives_back_its_snapshot_and_its_files() {
        let place = Place::new();
        let key = read_key(&place.host, &place.at("key")).unwrap();
        let path = format!("/etc/kubernetes/{}/ca.key", "long".repeat(40)).into();
        let files = [SavedFile { path, mode: 0o600, content: host::Secret::new(b"secret".into()) }];
        take_from(
            &place.host,
            &sent(),
            &place.at("copy"),
            Form::Archive(key.identity(), &files, jiff::Timestamp::UNIX_EPOCH),
        )
        .unwrap();
        place.decrypt("copy", "key").unwrap();
        assert!(fs::read(place.at("plain.db")).unwrap() == sent());
        assert_eq!(
            source::<ReadError>(&place.host, &place.at("copy"), Some(&place.at("key"))).unwrap().files(),
            files
        );
        assert_eq!(place.decrypt("copy", "other").unwrap_err().code(), Code("etcd.keys-sealed"));
    }
}
