//! Saves etcd snapshots, prunes old ones, and schedules them.

mod attempt;
pub(crate) mod encrypted;
mod error;
mod kept;
mod owners;
mod retention;
pub mod schedule;
pub(crate) mod sealed;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster::etcd::snapshot::{self, Snapshot};
use host::Diagnostic;
use host::HostError;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::actions::etcd::space::SpaceError;
use kubeadm::actions::etcd::take::TakeError;
use kubeadm::context::event::etcd::EtcdNotice;
use kubeadm::context::event::{Notice, Warning};
use kubeadm::observed::etcd::access::EtcdPurpose;
use pki::CertificateKey;

use self::owners::Owners;
use crate::etcd::utility;
pub use encrypted::{Decrypted, ReadError, decrypt};
pub use error::SaveError;
pub(crate) use kept::Kept;
pub(crate) use owners::own_cluster;
use sealed::sealed_path;
pub use sealed::{SealError, keys_of, read_key};

/// The options of `etcd snapshot save`.
#[derive(Clone, Debug)]
pub struct SaveRequest {
    pub etcd: EtcdPurpose,
    pub place: Place,
    /// What to encrypt, and the key. With `None`, the snapshot is unencrypted and nothing is saved next to it.
    pub encryption: Option<(Encrypted, KeySource)>,
    /// How long to wait for etcd to deliver a snapshot.
    pub patience: Duration,
}

/// Where a snapshot goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    File(PathBuf),
    /// A file in this directory, named after the current time.
    Directory {
        /// The directory, which is created if needed.
        path: PathBuf,
        /// The number of newest snapshots to keep.
        keep: usize,
    },
}

/// The parts of a backup that are encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encrypted {
    /// The cluster's certificates and keys, saved next to an unencrypted snapshot. They are needed to restore it on
    /// other machines.
    Pki,
    /// The snapshot. Certificates and keys are not saved.
    Snapshot,
    /// The snapshot, and the certificates and keys next to it.
    All,
}

impl Encrypted {
    fn has_pki(self) -> bool {
        self != Self::Snapshot
    }

    fn has_snapshot(self) -> bool {
        self != Self::Pki
    }
}

/// The key that encrypts a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// A new key, which is printed once.
    New,
    /// The key in this file.
    File(PathBuf),
}

/// A snapshot that was taken.
#[derive(Clone, Debug)]
pub struct Saved {
    pub file: PathBuf,
    /// The size in bytes.
    pub size: u64,
    /// The trailing SHA-256, in hexadecimal.
    pub hash: String,
    pub took: Duration,
    /// The file with the encrypted certificates and keys.
    pub sealed: Option<PathBuf>,
    pub encrypted: Option<Encrypted>,
    /// The decryption key, if it was newly generated.
    pub key: Option<CertificateKey>,
    /// The older snapshots that were removed.
    pub removed: Vec<PathBuf>,
}

/// Takes a snapshot. A failed or interrupted run leaves no file under the final name.
pub async fn save(context: Context<'_>, request: &SaveRequest) -> Result<Saved, SaveError> {
    let begin = Instant::now();
    let host = context.host;
    let file = match &request.place {
        Place::File(file) => file.clone(),
        Place::Directory { path, .. } => {
            host.create_directories(path, 0o700)?;
            retention::clean(host, path)?;
            path.join(retention::name(context.clock.now()))
        }
    };
    // Do the steps that can fail without etcd first.
    let encrypted = request.encryption.as_ref().map(|(encrypted, _)| *encrypted);
    let key = match &request.encryption {
        None => None,
        Some((_, KeySource::New)) => Some(CertificateKey::generate()?),
        Some((_, KeySource::File(path))) => Some(sealed::read_key(host, path)?.certificate_key().clone()),
    };
    let key_if = |is_wanted: fn(Encrypted) -> bool| key.as_ref().filter(|_| encrypted.is_some_and(is_wanted));
    let keys = key_if(Encrypted::has_pki).map(|key| sealed::seal(context, key)).transpose()?;
    let snapshot_key = key_if(Encrypted::has_snapshot);
    for path in keys.iter().flat_map(|keys| &keys.left) {
        context.tell(Notice::from(EtcdNotice::NotKept(path.clone())).into());
    }
    let mut taken = attempt::take_within(context, request, &file, snapshot_key).await;
    let mut removed = Vec::new();
    let own_snapshots = async |directory: &Path| {
        let Some(owners) = Owners::observe(context, request.etcd, directory, key.as_ref(), &file).await
        else {
            context.tell(
                Warning::new("older snapshots stay, because etcd does not say which cluster it holds").into(),
            );
            return Vec::new();
        };
        // On a full disk the notes cannot be written, and room has to be made all the same.
        let _: Result<(), HostError> = owners.note(context, directory);
        owners.sort(host, directory).unwrap_or_default().0
    };
    if let Place::Directory { path, keep } = &request.place
        && let Err(SaveError::Take(TakeError::Space(SpaceError::Full { free, needed, .. }))) = &taken
    {
        removed = retention::make_room(host, &own_snapshots(path).await, *keep, &file, needed - free)?;
        if !removed.is_empty() {
            taken = attempt::take_within(context, request, &file, snapshot_key).await;
        }
    }
    let taken = taken?;
    // Warn now if `etcdutl` is missing, rather than during a disaster.
    if let Some(shortage) = utility::shortage(host).await {
        context.tell(Warning::new(shortage).into());
    }
    let sealed = keys.map(|keys| {
        let path = sealed_path(&file);
        let written = host.write_file(&FileSpec::new(&path, 0o600, &keys.content));
        // A snapshot without its keys must not displace one that has them, or fill the disk.
        if written.is_err() && host.info(&path)?.is_none() {
            host.remove_file(&file)?;
        }
        written.map(|()| path)
    });
    let sealed = sealed.transpose()?;
    if let Place::Directory { path, keep } = &request.place {
        // The snapshot is complete, so a failure to prune is only a warning.
        match retention::prune(host, &own_snapshots(path).await, *keep, &file) {
            Ok(pruned) => removed.extend(pruned),
            Err(e) => {
                let reason = Diagnostic::of(&e).one_line();
                context.tell(Warning::new(format!("an older snapshot stays: {reason}")).into());
            }
        }
    }
    Ok(Saved {
        file,
        size: taken.size,
        hash: taken.hash,
        took: begin.elapsed(),
        sealed,
        encrypted,
        key: key.filter(|_| matches!(request.encryption, Some((_, KeySource::New)))),
        removed,
    })
}

/// A snapshot that is intact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    pub snapshot: Snapshot,
    /// Whether its file is encrypted.
    pub is_encrypted: bool,
}

/// Verifies a snapshot's trailing hash, and reads its contents.
pub async fn verify(
    context: Context<'_>,
    file: &Path,
    key_file: Option<&Path>,
) -> Result<Verified, ReadError> {
    let source = encrypted::source::<ReadError>(context.host, file, key_file)?;
    Ok(Verified { snapshot: snapshot::verify(&source).await?, is_encrypted: source.is_encrypted() })
}

#[cfg(test)]
mod tests;
