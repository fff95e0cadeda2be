//! Reads certificates and keys. Errors use kubeadm's wording.
//!
//! Corresponds to `TryLoad...FromDisk` in upstream's `pkiutil`.

use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};

use host::diagnostic::AS_ROOT;
use host::os_text::os_text;
use host::{HostError, Observe, ShellWord};
use pki::{Certificate, CertificateError, MalformedPrivateKey, PrivateKey, PrivateKeyError};

/// The files of one certificate and its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairPaths {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl PairPaths {
    /// The paths for a base name such as `etcd/ca` in a PKI directory.
    pub fn of(directory: &Path, base_name: &str) -> Self {
        let file = |extension: &str| directory.join(format!("{base_name}.{extension}"));
        Self { certificate: file("crt"), key: file("key") }
    }
}

/// Why a certificate file or key file is unusable.
#[derive(Debug, thiserror::Error)]
pub enum FileFault {
    #[error("open {path}: no such file or directory")]
    Missing { path: PathBuf },
    #[error("open {path}: {}", os_text(.problem))]
    Unreadable { path: PathBuf, problem: io::Error },
    #[error(transparent)]
    Host(HostError),
    /// The file holds no certificate. The message includes `problem` but not its cause, which kubeadm does not print.
    #[error("error reading {path}: {problem}")]
    NoCertificate { path: PathBuf, problem: CertificateError },
    /// The file holds no usable key.
    #[error("error reading private key file {path}: {problem}")]
    NoKey { path: PathBuf, problem: PrivateKeyError },
}

impl FileFault {
    /// Details beyond kubeadm's message, if any are known.
    pub fn detail(&self) -> Option<String> {
        match self {
            Self::NoCertificate { problem, .. } => problem.source().map(ToString::to_string),
            Self::NoKey {
                path,
                problem: PrivateKeyError::Malformed { cause: MalformedPrivateKey::Encrypted, .. },
            } => {
                let plain = format!("{}.plain", path.display());
                Some(format!(
                    "the private key is encrypted; decrypt it: openssl pkey -in {} -out {}",
                    ShellWord::of(path),
                    ShellWord::new(&plain)
                ))
            }
            Self::NoKey { problem, .. } => problem.source().map(ToString::to_string),
            Self::Unreadable { problem, .. } if problem.kind() == io::ErrorKind::PermissionDenied => {
                Some(AS_ROOT.to_owned())
            }
            Self::Missing { .. } | Self::Unreadable { .. } | Self::Host(_) => None,
        }
    }
}

/// Loads all certificates in a file: at least one, with the subject's own first.
pub fn load_certificates(host: &dyn Observe, path: &Path) -> Result<Vec<Certificate>, FileFault> {
    let bytes = read(host, path)?;
    Certificate::parse_all_pem(&bytes)
        .map_err(|problem| FileFault::NoCertificate { path: path.into(), problem })
}

/// The first certificate of a file, and those that follow it.
pub fn load_chain(host: &dyn Observe, path: &Path) -> Result<(Certificate, Vec<Certificate>), FileFault> {
    let mut all = load_certificates(host, path)?;
    let rest = all.split_off(1);
    Ok((all.swap_remove(0), rest))
}

pub fn load_key(host: &dyn Observe, path: &Path) -> Result<PrivateKey, FileFault> {
    let bytes = read(host, path)?;
    PrivateKey::from_pem(&bytes).map_err(|problem| FileFault::NoKey { path: path.into(), problem })
}

fn read(host: &dyn Observe, path: &Path) -> Result<Vec<u8>, FileFault> {
    match host.read(path) {
        Ok(Some(bytes)) => Ok(bytes),
        Ok(None) => Err(FileFault::Missing { path: path.into() }),
        Err(HostError::File { source, .. }) => {
            Err(FileFault::Unreadable { path: path.into(), problem: source })
        }
        Err(other) => Err(FileFault::Host(other)),
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::ADMIN_KUBECONFIG;
    use host::Diagnostic;

    use super::*;
    use crate::certs::error::CertsError;
    use crate::certs::stored::load_kubeconfig;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn whoever_may_not_read_a_file_is_told_to_be_root() {
        let mut host = FakeHost::ready();
        let certificate = "/etc/kubernetes/pki/apiserver.crt";
        for path in [ADMIN_KUBECONFIG, certificate] {
            host.unreadable(path, io::ErrorKind::PermissionDenied);
        }
        let kubeconfig = load_kubeconfig(&host, Path::new(ADMIN_KUBECONFIG)).unwrap_err();
        assert_eq!(Diagnostic::of(&CertsError::from(kubeconfig)).help.as_deref(), Some(AS_ROOT));
        let source = load_chain(&host, Path::new(certificate)).unwrap_err();
        let error = CertsError::Existing { base_name: "apiserver".into(), source };
        assert_eq!(Diagnostic::of(&error).help.as_deref(), Some(AS_ROOT));
    }

    #[test]
    fn whoever_has_an_encrypted_ca_key_is_told_how_to_decrypt_it() {
        let (mut host, path) = (FakeHost::ready(), "/srv/our ca/ca.key");
        let key = "-----BEGIN ENCRYPTED PRIVATE KEY-----\naGVsbG8=\n-----END ENCRYPTED PRIVATE KEY-----\n";
        host.file(path, key);
        let expected = "the private key is encrypted; decrypt it: openssl pkey -in '/srv/our ca/ca.key' -out '/srv/our ca/ca.key.plain'";
        assert_eq!(load_key(&host, Path::new(path)).unwrap_err().detail().as_deref(), Some(expected));
    }
}
