//! The key that is made for a cluster whose administrator has named none.
//!
//! Control-plane nodes share it through a Secret. That Secret is encrypted with a key that is derived from the service account key,
//! so only these nodes can open it.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::files::FileSpec;
use host::{HostError, Secret};
use kubeadm::Context;
use kubeadm::observed::manifest::certificates_dir;
use kubeadm::situation::names::{BACKUP_KEYS, SNAPSHOT_KEYS};
use kubeadm::situation::{BackupSituation, responding_server};
use pki::{AgeIdentity, BackupKey};
use serde_json::{Value, json};

use super::settings::{kept_key_file, read_key};
use super::{BackupError, Location, Schedule};
use crate::etcd::snapshot::encrypted::opens;
use crate::etcd::snapshot::{SaveError, SealError};

const SECRET: &str = "kubewright-backup-key";
const ENTRY: &str = "key";
const DERIVATION: &str = "kubewright.dev/backup/shared-key";

/// The Secret, as a control-plane node sees it.
struct SharedKey {
    client: Client,
    wrapping: BackupKey,
    stored: Option<Value>,
}

impl SharedKey {
    /// `None` on a host that has no service account key, or reaches no API server.
    async fn observe(context: Context<'_>) -> Result<Option<Self>, BackupError> {
        let path = certificates_dir(context.host).join("sa.key");
        let Some(signing_key) = context.host.read(&path)?.map(Secret::new) else { return Ok(None) };
        let Some(client) = responding_server(context.host).await else { return Ok(None) };
        let wrapping = BackupKey::derived_from(signing_key.expose(), DERIVATION)
            .map_err(|source| SealError::Key { path, source })?;
        let secrets = ObjectPath::collection("v1", "Secret", KUBE_SYSTEM).map_err(ApiError::from)?;
        let stored = client.find(&secrets.named(SECRET)).await?;
        Ok(Some(Self { client, wrapping, stored }))
    }

    /// `None` if there is no Secret, or if it is from before a rotation of the service account key.
    fn open(&self) -> Option<Secret<String>> {
        open(self.stored.as_ref()?, &self.wrapping)
    }

    async fn store(&self, text: &Secret<String>) -> Result<(), BackupError> {
        let sealed =
            self.wrapping.certificate_key().seal(text.expose().as_bytes()).map_err(SealError::from)?;
        let version = self.stored.as_ref().map(|stored| &stored["metadata"]["resourceVersion"]);
        let metadata = json!({ "name": SECRET, "namespace": KUBE_SYSTEM, "resourceVersion": version });
        let data = json!({ ENTRY: BASE64.encode(sealed) });
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data });
        match self.stored {
            Some(_) => self.client.replace(&secret).await?,
            None => self.client.create(&secret).await?,
        };
        Ok(())
    }
}

fn open(secret: &Value, wrapping: &BackupKey) -> Option<Secret<String>> {
    let sealed = BASE64.decode(secret["data"][ENTRY].as_str()?).ok()?;
    let text = wrapping.certificate_key().open(&sealed).ok()?;
    Some(Secret::new(str::from_utf8(&text).ok()?.to_owned()))
}

/// Returns this node's file with the cluster's key. If the cluster has none, this node's key becomes it, or else a new one.
pub(super) async fn obtain(context: Context<'_>) -> Result<PathBuf, BackupError> {
    let is_race = |e: &ApiError| e.is_conflict() || e.is_already_exists();
    let text = match agree(context).await {
        Err(BackupError::Api(e)) if is_race(&e) => agree(context).await?,
        agreed => agreed?,
    };
    let directory = context.state_directory.join(BACKUP_KEYS);
    let key = BackupKey::parse(text.expose())
        .map_err(|source| SealError::Key { path: directory.clone(), source })?;
    let file = directory.join(format!("{}.key", key.fingerprint()));
    context.host.create_directories(&directory, 0o700)?;
    context.host.write_file(&FileSpec::new(&file, 0o600, text.expose().as_bytes()))?;
    Ok(file)
}

async fn agree(context: Context<'_>) -> Result<Secret<String>, BackupError> {
    let shared = SharedKey::observe(context).await?;
    if let Some(text) = shared.as_ref().and_then(SharedKey::open) {
        return Ok(text);
    }
    let own = match of_schedule(context)? {
        Some(text) => Some(text),
        // A key that lies here may be that of a former cluster.
        None if shared.is_some() => None,
        None => files_in(context, &context.state_directory.join(BACKUP_KEYS))?
            .first()
            .map(|file| read_key(context, file))
            .transpose()?
            .map(|it| it.1),
    };
    let text = match own {
        Some(text) => text,
        None => Secret::new(format!("{}\n", *AgeIdentity::generate().map_err(SaveError::from)?)),
    };
    if let Some(shared) = shared {
        shared.store(&text).await?;
    }
    Ok(text)
}

/// Shares the key of the local schedule again if the Secret is gone or no longer opens, so that new nodes get the same key.
pub(super) async fn share(context: Context<'_>) -> Result<(), BackupError> {
    if of_schedule(context)?.is_some() {
        agree(context).await?;
    }
    Ok(())
}

/// The key of this node's local schedule, if it was made for the cluster.
pub(super) fn of_schedule(context: Context<'_>) -> Result<Option<Secret<String>>, BackupError> {
    let schedule = Schedule::load(context, Location::Local)?.filter(Schedule::has_cluster_key);
    schedule.map(|schedule| Ok(read_key(context, &schedule.key_file(context))?.1)).transpose()
}

/// The file, among the keys that this node keeps, with the key of a backup or of a snapshot. `None` if it needs no key, or another one.
pub fn key_for(context: Context<'_>, file: &Path) -> Option<PathBuf> {
    // Users other than root cannot read these keys, and have to name theirs.
    context.host.failed_reads().ignore_for_hint(|| {
        let of_schedules = BackupSituation::kept_keys(context).unwrap_or_default();
        let in_directory = |name| key_in(context, &context.state_directory.join(name), file);
        first_that_opens(context, of_schedules.iter().map(|key| kept_key_file(context, key)), file)
            .or_else(|| [BACKUP_KEYS, SNAPSHOT_KEYS].into_iter().find_map(in_directory))
    })
}

/// The file `*.key` in a directory with the key of a backup or of a snapshot. What cannot be read is passed over.
pub fn key_in(context: Context<'_>, directory: &Path, file: &Path) -> Option<PathBuf> {
    context
        .host
        .failed_reads()
        .ignore_for_hint(|| first_that_opens(context, files_in(context, directory).ok()?, file))
}

/// The first of these files that has the key of a backup or of a snapshot.
pub fn first_that_opens(
    context: Context<'_>,
    keys: impl IntoIterator<Item = PathBuf>,
    file: &Path,
) -> Option<PathBuf> {
    keys.into_iter()
        .find(|path| read_key(context, path).is_ok_and(|(key, _)| opens(context.host, file, &key)))
}

fn files_in(context: Context<'_>, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
    let files =
        context.host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name));
    Ok(files.filter(|file| file.extension().is_some_and(|it| it == "key")).collect())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::stored;

    use super::*;

    #[test]
    fn the_secret_of_version_1_opens_only_with_its_service_account_key() {
        let secret = serde_json::from_slice(&stored("../v6/backup/secret.json")).unwrap();
        let opened = |signing_key: &[u8]| {
            let text = open(&secret, &BackupKey::derived_from(signing_key, DERIVATION).unwrap());
            text.map(|text| text.expose().clone().into_bytes())
        };
        assert_eq!(opened(&stored("../v6/backup/sa.key")), Some(stored("../v6/backup/cluster.key")));
        assert_eq!(opened(b"another key"), None);
    }
}
