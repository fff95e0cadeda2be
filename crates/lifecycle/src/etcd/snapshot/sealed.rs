//! The encrypted copy of a cluster's certificates and keys that is saved next to a snapshot.
//!
//! A snapshot alone cannot be restored on other machines. The cluster needs its CAs and its service account key, and
//! data encrypted at rest needs the encryption keys. The files are encrypted in the same way as `upload-certs` data.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::{Component, ETCD_CERTIFICATES};
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::etcd::snapshot::{SnapshotError, Source};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError, Observe, Secret};
use kubeadm::Context;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::init::SavedHost;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_files::is_of_machines;
use kubeadm::observed::restored;
use kubeadm::situation::{SERVER_TIMEOUT, responding_server};
use pki::{AGE_MAGIC, BackupKey, BackupKeyError, CertificateKey};
use thiserror::Error;

use super::kept::{self, Kept};

/// Why certificates and keys cannot be encrypted or decrypted.
#[derive(Debug, Error)]
pub enum SealError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("this host runs no API server as a static Pod, so it has no cluster keys to save")]
    NoControlPlane,
    #[error("there is no file {path}")]
    Missing { path: PathBuf },
    #[error("{path} does not contain a valid key")]
    Key { path: PathBuf, source: BackupKeyError },
    /// The file was encrypted with another key, or is damaged.
    #[error("{path} cannot be decrypted")]
    Sealed { path: PathBuf, source: pki::SealError },
    #[error(transparent)]
    Archive(#[from] SnapshotError),
    #[error(transparent)]
    Failed(#[from] pki::SealError),
}

impl Explain for SealError {
    fn inner(&self) -> Option<&dyn Explain> {
        match self {
            Self::Host(e) => Some(e),
            Self::Archive(e) => Some(e),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::NoControlPlane | Self::Missing { .. } => Code("etcd.keys-missing"),
            Self::Key { .. } | Self::Sealed { .. } | Self::Failed(_) => Code("etcd.keys-sealed"),
            Self::Host(_) | Self::Archive(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Key { .. } => Some(
                "existing backups open only with the key that they were made with, so name that file. A key for new backups comes \
                 from `age-keygen` without -pq, or from: kubewright certs certificate-key > FILE"
                    .into(),
            ),
            Self::Sealed { .. } => Some("use the key that was printed when the snapshot was saved".into()),
            Self::Missing { .. } => Some("check the path, or copy the file to this host".into()),
            Self::NoControlPlane => Some(
"run the command on a control-plane node; if this is one, restore its static Pods first: kubewright doctor --fix, or on a \
                 self-hosted node: kubewright alpha selfhosting unpivot".into()),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// Returns the path of the certificates and keys next to a snapshot.
pub(super) fn sealed_path(snapshot: &Path) -> PathBuf {
    let mut name = snapshot.as_os_str().to_owned();
    name.push(".pki");
    name.into()
}

/// The file with a snapshot's certificates and keys: an archive has them itself.
pub fn keys_of(host: &dyn Observe, snapshot: &Path) -> PathBuf {
    if is_archive(host, snapshot) { snapshot.into() } else { sealed_path(snapshot) }
}

fn is_archive(host: &dyn Observe, path: &Path) -> bool {
    host.read_part(path, 0, AGE_MAGIC.len()).is_ok_and(|beginning| beginning == AGE_MAGIC)
}

/// Reads a key from a file.
pub fn read_key(host: &dyn Observe, path: &Path) -> Result<BackupKey, SealError> {
    BackupKey::parse(read_key_text(host, path)?.expose())
        .map_err(|source| SealError::Key { path: path.into(), source })
}

pub(crate) fn read_key_text(host: &dyn Observe, path: &Path) -> Result<Secret<String>, SealError> {
    let content = host.read_at_most(path, host::SMALL_FILE_LIMIT)?.map(Secret::new);
    let content = content.ok_or_else(|| SealError::Missing { path: path.into() })?;
    // A key has only ASCII letters, so the encoding of a comment beside it must not stop a restore.
    Ok(Secret::new(host::text::lossy(content.expose())))
}

/// Encrypts the files of [`of_node`].
pub(crate) fn seal(kept: &[Kept], key: &CertificateKey) -> Result<Vec<u8>, SealError> {
    Ok(key.seal(Secret::new(serde_json::to_vec(kept).unwrap_or_default()).expose())?)
}

/// This node's manifests, the files that its components read, and the stored configuration; and the volumes that are too large.
pub(crate) async fn of_node(context: Context<'_>) -> Result<(Vec<Kept>, Vec<PathBuf>), SealError> {
    let host = context.host;
    let manifests =
        Component::CONTROL_PLANE.into_iter().filter_map(|it| Manifest::read(host, it).transpose());
    let (mut kept, mut left) = collect(host, &manifests.collect::<Result<Vec<_>, _>>()?)?;
    kept.extend(kept::node_files(host, &kept, &mut left)?);
    kept::drop_personal_copies(host, &mut kept)?;
    let volumes = Kept::mounted_by_static_pods(&kept);
    let is_mounted = |path: &PathBuf| {
        volumes.keys().any(|it| path.starts_with(it))
            && !is_of_machines(path, path)
            && !path.starts_with(ETCD_CERTIFICATES)
    };
    let node_files = kept.iter().filter(|it| it.is_node_file()).map(Kept::path_on_node);
    let mounted = Vec::from_iter(node_files.chain(volumes.keys().cloned()).filter(is_mounted));
    let saved_host =
        SavedHost::observe(context, &Vec::from_iter(kept.iter().map(Kept::path_on_node)), &mounted)?;
    kept.push(Kept::generated(restored::saved_host(context), &saved_host.render()));
    // The manifests must not come back in their own place: they name this machine. `init` gives them another name and address.
    for component in Component::ALL.into_iter().filter(|it| host.exists(it.manifest().as_ref())) {
        for mut manifest in Kept::all(host, component.manifest().as_ref())? {
            manifest.path = restored::manifest(context, component);
            kept.push(manifest);
        }
    }
    let skipped: String = left.iter().map(|path| format!("{}\n", path.display())).collect();
    kept.push(Kept::generated(restored::skipped_volumes(context), &skipped));
    kept.extend(stored_configuration(context).await);
    Ok((kept, left))
}

/// The stored configuration. A restore needs it if ConfigMaps are encrypted, and so does a reader without Kubewright.
async fn stored_configuration(context: Context<'_>) -> Option<Kept> {
    let client = responding_server(context.host).await?;
    let maps = StoredMaps::read(&client, SERVER_TIMEOUT, &context.reporter, &mut Vec::new()).await.ok()?;
    let stored = maps.configuration().ok()?;
    // Without the others, `kubeadm init` would give kubelets and kube-proxy their defaults.
    let others = [&stored.kubelet, &stored.kube_proxy].into_iter().flatten().map(|it| &it.text);
    let documents: Vec<&str> = [&stored.cluster].into_iter().chain(others).map(|it| it.trim_end()).collect();
    Some(Kept::generated(restored::saved_configuration(context), &(documents.join("\n---\n") + "\n")))
}

/// The certificates and keys, the encryption configuration, and the other files that these components read; and the volumes that
/// are too large.
pub(crate) fn collect(
    host: &dyn Observe,
    manifests: &[Manifest],
) -> Result<(Vec<Kept>, Vec<PathBuf>), SealError> {
    let api_server = manifests
        .iter()
        .find(|it| it.component() == Component::KubeApiServer)
        .ok_or(SealError::NoControlPlane)?;
    let authority = api_server.file("client-ca-file").ok_or(SealError::NoControlPlane)?;
    let certificates = authority.parent().unwrap_or(Path::new("/"));
    let mut kept = Kept::all(host, certificates)?;
    if let Some(path) = api_server.file(ENCRYPTION_ARGUMENT) {
        kept.extend(Kept::all(host, &path)?);
    }
    let (volumes, left) = kept::volumes(host, manifests, certificates)?;
    kept.extend(volumes);
    // A file can be in several volumes.
    let mut paths = BTreeSet::new();
    kept.retain(|file| paths.insert(file.path.clone()));
    Ok((kept, left))
}

/// Decrypts and returns the saved files of the cluster.
pub(crate) fn open(host: &dyn Observe, path: &Path, key: &BackupKey) -> Result<Vec<Kept>, SealError> {
    Ok(open_with_node_files(host, path, key)?.into_iter().filter(|file| !file.is_node_file()).collect())
}

/// Decrypts and returns all saved files.
pub(crate) fn open_with_node_files(
    host: &dyn Observe,
    path: &Path,
    key: &BackupKey,
) -> Result<Vec<Kept>, SealError> {
    if is_archive(host, path) {
        return Ok(Source::open::<SealError>(host, path, || Ok(Some(key.clone())))?
            .files()
            .iter()
            .map(Kept::of)
            .collect());
    }
    let sealed = host.read(path)?.ok_or_else(|| SealError::Missing { path: path.into() })?;
    let unusable = |source| SealError::Sealed { path: path.into(), source };
    let plain = key.certificate_key().open(&sealed).map_err(unusable)?;
    serde_json::from_slice(&plain).map_err(|_| unusable(pki::SealError::TooShort))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const FILE: &str = "/root/etcd.db.pki";

    /// Encrypts this host's files, then returns the decrypted files and the skipped volumes.
    fn reopened(machine: &mut FakeHost) -> (Vec<(String, Vec<u8>)>, Vec<PathBuf>) {
        let key = CertificateKey::generate().unwrap();
        let (files, left) = kubeadm::testbed::Testbed::new(machine.clone()).run(of_node).0.unwrap();
        machine.file(FILE, seal(&files, &key).unwrap());
        let kept = open(machine, Path::new(FILE), &BackupKey::of(key).unwrap()).unwrap();
        let of = |file: &Kept| (file.path.display().to_string(), file.content().expose().clone());
        (kept.iter().map(of).collect(), left)
    }

    #[test]
    fn backups_of_earlier_releases_open() {
        // Written by commit d69dc36, with the key behind a symlink.
        const EARLIER: &str = r#"[{"path":"/etc/kubernetes/pki/ca.key","mode":511,"content":"c2VjcmV0"}]"#;
        let key = CertificateKey::generate().unwrap();
        let mut machine = FakeHost::ready();
        machine.file(FILE, key.seal(EARLIER.as_bytes()).unwrap());
        let kept = open(&machine, Path::new(FILE), &BackupKey::of(key).unwrap()).unwrap();
        let [file] = kept.as_slice() else { panic!("{}", kept.len()) };
        assert_eq!((file.path.as_path(), file.mode()), (Path::new("/etc/kubernetes/pki/ca.key"), 0o600));
        assert_eq!(file.content().expose(), b"secret");
        // Earlier releases can also read today's format.
        assert_eq!(serde_json::to_string(&kept).unwrap(), EARLIER);
    }

    #[test]
    fn files_that_volumes_show_to_the_control_plane_are_kept_once() {
        const API_SERVER: &str = "spec: {containers: [{name: kube-apiserver, command: [kube-apiserver,
            --client-ca-file=/etc/kubernetes/pki/ca.crt, --encryption-provider-config=/etc/kubernetes/encryption.yaml]}],
            volumes: [{hostPath: {path: /etc/kubernetes/pki}}, {hostPath: {path: /etc/ssl/certs}},
            {hostPath: {path: /etc/kubernetes/encryption.yaml}}, {hostPath: {path: /etc/kubernetes/audit-policy.yaml}},
            {hostPath: {path: /srv/webhooks}}, {hostPath: {path: /var/log/kubernetes/audit}}, {hostPath: {path: /srv/none}}]}";
        const KEPT: [&str; 4] = [
            "/etc/kubernetes/pki/ca.crt",
            "/etc/kubernetes/encryption.yaml",
            "/etc/kubernetes/audit-policy.yaml",
            "/srv/webhooks/a/config.yaml",
        ];
        let mut machine = FakeHost::ready();
        machine.file("/etc/kubernetes/manifests/kube-apiserver.yaml", API_SERVER);
        for path in KEPT.iter().chain(&["/etc/ssl/certs/a.pem", "/var/log/kubernetes/audit/audit.log"]) {
            machine.file(path, path);
        }
        let (mut kept, left) = reopened(&mut machine);
        assert_eq!(
            kept.pop(),
            Some(("/var/lib/kubewright/restored-manifests/skipped-volumes".into(), Vec::new()))
        );
        assert_eq!(
            kept.pop(),
            Some(("/var/lib/kubewright/restored-manifests/kube-apiserver.yaml".into(), API_SERVER.into()))
        );
        assert_eq!(kept.pop().unwrap().0, "/var/lib/kubewright/restored-manifests/host.json");
        assert_eq!(kept, KEPT.map(|path| (path.to_owned(), path.as_bytes().to_vec())));
        assert_eq!(left, [] as [PathBuf; 0]);
    }
}
