//! Saves etcd snapshots in single files, and verifies them. Schedules and retention are in [`crate::backup`].

mod attempt;
pub(crate) mod encrypted;
mod error;
mod kept;
pub(crate) mod sealed;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::archive::SavedFile;
use cluster::etcd::snapshot::{self, Snapshot, Source};
use cluster::kube::ObjectPath;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::actions::etcd::take::Form;
use kubeadm::context::event::etcd::EtcdNotice;
use kubeadm::context::event::{Notice, Warning};
use kubeadm::observed::etcd::access::{self, EtcdPurpose};
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node;
use kubeadm::situation::responding_server;
use pki::{BackupKey, CertificateKey};

use crate::etcd::utility;
pub use encrypted::{Decrypted, ReadError, decrypt};
pub use error::SaveError;
pub(crate) use kept::{Kept, NODE_LINKS};
use sealed::sealed_path;
pub use sealed::{SealError, keys_of, read_key};

/// The options of `etcd snapshot save FILE`.
#[derive(Clone, Debug)]
pub struct SaveRequest {
    pub etcd: EtcdPurpose,
    pub file: PathBuf,
    /// What to encrypt, and the key. With `None`, the snapshot is unencrypted and nothing is saved next to it.
    pub encryption: Option<(Encrypted, KeySource)>,
    /// How long to wait for etcd to deliver a snapshot.
    pub patience: Duration,
}

/// The files that are encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encrypted {
    /// The cluster's certificates and keys, saved next to an unencrypted snapshot. They are needed to restore it on
    /// other machines.
    Pki,
    /// The snapshot, which is then a backup: it has the certificates and keys in it.
    Snapshot,
    /// The snapshot, and the certificates and keys next to it.
    All,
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
    /// The older backups that were removed.
    pub removed: Vec<PathBuf>,
}

/// Takes a snapshot. A failed or interrupted run leaves no file under the final name.
pub async fn save(context: Context<'_>, request: &SaveRequest) -> Result<Saved, SaveError> {
    let (begin, host, file) = (Instant::now(), context.host, &request.file);
    let encrypted = request.encryption.as_ref().map(|(encrypted, _)| *encrypted);
    let key = match &request.encryption {
        None => None,
        Some((_, KeySource::New)) => Some(BackupKey::of(CertificateKey::generate()?)?),
        Some((_, KeySource::File(path))) => Some(read_key(host, path)?),
    };
    let key_of = |part: Encrypted| {
        key.as_ref().filter(|_| encrypted == Some(part) || encrypted == Some(Encrypted::All))
    };
    let has_files =
        key_of(Encrypted::Pki).is_some() || key.is_some() && this_node::has_control_plane_files(host);
    let kept = if has_files { node_files(context).await? } else { Vec::new() };
    let beside = key_of(Encrypted::Pki).map(|key| sealed::seal(&kept, key.certificate_key())).transpose()?;
    let files: Vec<SavedFile> = kept.iter().map(Kept::saved).collect();
    let archive =
        key_of(Encrypted::Snapshot).map(|key| Form::Archive(key.identity(), &files, context.clock.now()));
    let taken = attempt::take_within(context, request, archive.unwrap_or(Form::Plain)).await?;
    if let Some(content) = &beside {
        let written = host.write_file(&FileSpec::new(&sealed_path(file), 0o600, content));
        // Nobody must take a snapshot without its keys for one that has them.
        if written.is_err() && host.info(&sealed_path(file))?.is_none() {
            host.remove_file(file)?;
        }
        written?;
    }
    // Warn now if `etcdutl` is missing, rather than during a disaster.
    if let Some(shortage) = utility::shortage(host).await {
        let [crictl, ctr] = utility::pull_commands(&shortage.image);
        let pull = if host.find_program("crictl").is_some() { crictl } else { ctr };
        context.tell(Warning::new(format!("{}: {pull}", shortage.advice)).into());
    }
    let is_key_new = matches!(request.encryption, Some((_, KeySource::New)));
    Ok(Saved {
        sealed: beside.map(|_| sealed_path(file)),
        file: file.clone(),
        size: taken.size,
        hash: taken.hash,
        took: begin.elapsed(),
        encrypted,
        key: key.filter(|_| is_key_new).map(|key| key.certificate_key().clone()),
        removed: Vec::new(),
    })
}

/// Checks that a snapshot can be saved in a directory and read back. It is removed again.
pub async fn check(context: Context<'_>, request: &SaveRequest, directory: &Path) -> Result<(), SaveError> {
    let (host, file) = (context.host, directory.join(".kubewright-check.db"));
    let is_new = host.info(directory)?.is_none();
    host.create_directories(directory, 0o700)?;
    let key = match &request.encryption {
        Some((_, KeySource::File(path))) => read_key(host, path)?,
        _ => BackupKey::of(CertificateKey::generate()?)?,
    };
    let checked = async {
        let form = Form::Archive(key.identity(), &[], context.clock.now());
        attempt::take_within(context, &SaveRequest { file: file.clone(), ..request.clone() }, form).await?;
        let read =
            async { Ok(snapshot::verify(&Source::open::<ReadError>(host, &file, || Ok(Some(key)))?).await?) };
        read.await.map_err(|source| SaveError::ReadBack { directory: directory.into(), source })
    };
    let checked = checked.await;
    host.remove_file(&file)?;
    if is_new {
        host.remove_if_empty(directory)?;
    }
    checked.map(drop)
}

/// The files of this control-plane node that a backup has. Volumes that are too large are named.
pub(crate) async fn node_files(context: Context<'_>) -> Result<Vec<Kept>, SealError> {
    let (kept, left) = sealed::of_node(context).await?;
    left.into_iter().for_each(|path| context.tell(Notice::from(EtcdNotice::NotKept(path)).into()));
    Ok(kept)
}

/// The UID of the cluster that this host's etcd holds, which is that of the namespace `kube-system`.
pub async fn cluster_uid(context: Context<'_>) -> Option<String> {
    let (etcd, api_server) =
        (access::connect(context).await.ok()?, Manifest::read(context.host, Component::KubeApiServer).ok()?);
    let prefix = api_server.as_ref().map_or_else(|| "/registry".into(), Manifest::etcd_prefix);
    if let Some(uid) = etcd.cluster_uid(&prefix).await.ok()? {
        return Some(uid);
    }
    // Namespaces can be encrypted.
    let path = ObjectPath::collection("v1", "Namespace", "").ok()?.named(KUBE_SYSTEM);
    Some(
        responding_server(context.host).await?.get(&path).await.ok()?["metadata"]["uid"].as_str()?.to_owned(),
    )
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
