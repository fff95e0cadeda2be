//! The certificates that control-plane nodes share, fetched from the Secret in which `upload-certs` left them.
//!
//! Corresponds to `DownloadCerts` in upstream's `cmd/kubeadm/app/phases/copycerts`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::upload_certs::ENCRYPTION_FILE;
use cluster::artifacts::upload_certs::{KUBEADM_CERTS, Transfer, key_of_external_etcd};
use cluster::kube::{ApiError, Connection, Deadline, ObjectPath, Reader};
use host::Host;
use host::files::FileSpec;
use pki::{CertificateKey, PublicKey};
use serde_json::Value;

use crate::Reporter;
use crate::actions::error::ChangeError;
use crate::actions::host::former_copy;
use crate::context::event::Notice;

/// Which files to download, and how to decrypt them.
#[derive(Clone, Debug)]
pub struct DownloadCerts {
    /// The files and their entries in the Secret.
    pub files: Vec<Transfer>,
    /// The key that decrypts the files.
    pub key: CertificateKey,
    /// The kubeconfig for reading the Secret.
    pub bootstrap: Kubeconfig,
    /// The certificates directory, which receives most of the files.
    pub directory: PathBuf,
    /// The timeout for API calls.
    pub limit: Duration,
}

/// Downloads and writes the files. All are decrypted first, so that a wrong key leaves nothing behind.
pub(crate) async fn perform(
    host: &dyn Host,
    wanted: &DownloadCerts,
    reporter: &dyn Reporter,
) -> Result<(), ChangeError> {
    reporter.event(&Notice::DownloadingCertificates.into());
    let secret = fetch(wanted, Deadline::after(wanted.limit).told_to(&reporter)).await?;
    let entries = secret.get("data").and_then(Value::as_object);
    let mut opened = Vec::new();
    let etcd_key = key_of_external_etcd(&wanted.files)
        .filter(|file| entries.is_some_and(|all| all.contains_key(&file.key)));
    for file in wanted.files.iter().chain(&etcd_key) {
        let entry = entries.and_then(|entries| entries.get(&file.key)).ok_or_else(|| refused(
            format!(
                "error downloading certs: the Secret does not include the required certificate or key - name: {}, \
                 path: {}",
                file.key, file.path
            ),
        ))?;
        let sealed = STANDARD.decode(entry.as_str().unwrap_or_default()).unwrap_or_default();
        // A file that the first node lacks, such as the key of an external CA, is uploaded empty.
        if !sealed.is_empty() {
            let context = "error downloading certs: error decoding secret data with provided key";
            opened.push((file, wanted.key.open(&sealed).map_err(ChangeError::pki(context))?));
        }
    }
    reporter.event(&Notice::SavingCertificates(wanted.directory.clone()).into());
    for (file, content) in &opened {
        let path = Path::new(&file.path);
        if let Some(parent) = path.parent() {
            host.create_directories(parent, 0o755)?;
        }
        if file.key == ENCRYPTION_FILE {
            former_copy::keep(host, reporter, path, content)?;
        }
        host.write_file(&FileSpec::new(path, if is_public(content) { 0o644 } else { 0o600 }, content))?;
    }
    Ok(())
}

/// Whether a file may be world-readable: it has certificates or public keys, and no private key of any type.
fn is_public(content: &[u8]) -> bool {
    const PRIVATE: &[u8] = b"PRIVATE KEY-----";
    PublicKey::parse_all_pem(content).is_ok() && !content.windows(PRIVATE.len()).any(|part| part == PRIVATE)
}

async fn fetch(wanted: &DownloadCerts, deadline: Deadline<'_>) -> Result<Value, ChangeError> {
    const CONTEXT: &str = "error downloading certs: error downloading the secret";
    let reader = Reader::from_kubeconfig(&wanted.bootstrap.render(), &Connection::default())
        .await
        .map_err(|source| ChangeError::Connect { kubeconfig: "the bootstrap kubeconfig".into(), source })?;
    let path = ObjectPath::collection("v1", "Secret", "kube-system").map_err(ApiError::from);
    let path = path.map_err(ChangeError::api(CONTEXT))?.named(KUBEADM_CERTS);
    let settles = |e: &ApiError| e.is_final() || e.is_not_found();
    reader.get(&path, deadline, settles).await.map_err(|e| {
        if !e.is_not_found() {
            return ChangeError::api(CONTEXT)(e);
        }
        refused(format!(
            "{CONTEXT}: Secret {KUBEADM_CERTS:?} was not found in the \"kube-system\" Namespace. This Secret might have \
             expired. Please, run `kubeadm init phase upload-certs --upload-certs` on a control plane to generate a new \
             one"
        ))
    })
}

fn refused(reason: String) -> ChangeError {
    ChangeError::Refused {
        reason,
        help: "on a control-plane node: kubeadm init phase upload-certs --upload-certs; then join with the key it \
               prints"
            .into(),
    }
}

#[cfg(test)]
mod tests {
    use pki::{KeyAlgorithm, PrivateKey};

    use super::*;

    #[test]
    fn what_may_be_a_private_key_is_read_by_nobody_else() {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        assert!(is_public(key.public_key().to_pem().as_bytes()));
        assert!(!is_public(key.to_pem().as_bytes()));
        // This program generates no Ed25519 keys, but an external etcd may use one.
        assert!(!is_public(
            b"-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIA==\n-----END PRIVATE KEY-----\n"
        ));
        assert!(!is_public(b"something else"));
    }
}
