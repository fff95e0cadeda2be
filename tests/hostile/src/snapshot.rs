//! Tests the reader of etcd snapshots, which come from backups and other machines, with hostile input.

#![allow(clippy::disallowed_methods, reason = "the reader takes files, and this one is nobody else's")]

use std::fs;

use cluster::etcd::snapshot::{self, SnapshotError, Source};
use host::local::LocalHost;
use pki::CertificateKey;
use tempfile::NamedTempFile;
use tokio::runtime::Builder;

use crate::shown;

/// Reads an input as `etcd snapshot verify` and `etcd restore` do, with a key of zeros if it is encrypted.
pub fn check(input: &[u8]) {
    let file = NamedTempFile::new().expect("there is a place for a file");
    fs::write(file.path(), input).expect("there is space for it");
    let runtime = Builder::new_current_thread().build().expect("it needs nothing that could be missing");
    let host = LocalHost::new(None);
    let key = CertificateKey::from_hex(&"00".repeat(32)).expect("it is a key");
    let source = match Source::open::<SnapshotError>(&host, file.path(), || Ok(pki::BackupKey::of(key).ok()))
    {
        Ok(source) => source,
        Err(error) => return drop(shown(&error)),
    };
    match runtime.block_on(snapshot::open(&source)) {
        Ok(read) => {
            let (configuration, revision) = (read.contents.configuration(), read.contents.revision);
            if let Ok(verified) = runtime.block_on(read.verify()) {
                assert_eq!(
                    (verified.contents.configuration(), verified.contents.revision),
                    (configuration, revision)
                );
                assert_eq!(verified.size, source.size());
                assert_eq!(source.is_encrypted(), verified.size != input.len() as u64);
            }
        }
        Err(error) => drop(shown(&error)),
    }
}
