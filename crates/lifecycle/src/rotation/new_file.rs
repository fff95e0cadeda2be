//! Files that a rotation writes.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::{KUBERNETES_DIR, MANIFESTS_DIR};
use host::files::{FileSpec, Staging};
use host::{Host, HostError, Secret};
use kubeadm::actions::host::replacement::{in_place_of, place};
use pki::PrivateKey;

/// The new content of a file.
pub(super) struct NewFile {
    pub path: PathBuf,
    pub content: Secret<Vec<u8>>,
    /// The existing file whose mode and owner are copied, because components may run as separate users.
    pub like: PathBuf,
}

impl NewFile {
    /// New content for an existing file.
    pub fn new(path: &Path, content: Secret<Vec<u8>>) -> Self {
        Self { path: path.into(), content, like: path.into() }
    }

    /// A file with nothing but a private key.
    pub fn of_key(path: &Path, key: &PrivateKey) -> Self {
        Self::new(path, Secret::new(key.to_pem().as_bytes().to_vec()))
    }
}

/// Writes files. All are complete before the first is replaced, and they are replaced in this order.
pub(super) fn write(host: &dyn Host, files: &[NewFile]) -> Result<(), HostError> {
    let places = files.iter().map(|file| Ok((place(host, &file.path)?, place(host, &file.like)?)));
    let places = places.collect::<Result<Vec<_>, HostError>>()?;
    let specs = files.iter().zip(&places).map(|(file, (path, like))| {
        let mut spec = in_place_of(host, FileSpec::new(like, 0o600, file.content.expose()))?;
        spec.path = path;
        // The kubelet reads every file in its directory of manifests, also a temporary one.
        if file.path.starts_with(MANIFESTS_DIR) {
            spec.staging = Staging::In(Path::new(KUBERNETES_DIR));
        }
        Ok(spec)
    });
    host.write_files(&specs.collect::<Result<Vec<_>, HostError>>()?)
}
