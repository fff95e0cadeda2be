//! A PEM file or kubeconfig with a server or client certificate. A rotation changes the certificate's issuer and the
//! CAs that a kubeconfig trusts. The private key is kept, so that each change is a single rename.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{KUBELET_DIR, KUBELET_KUBECONFIG};
use host::{Observe, Secret};
use kubeadm::certs::stored::load_kubeconfig;
use kubeadm::observed::certificates::files::{load_certificates, load_key};
use pki::{Certificate, PrivateKey};

use super::RotationError;
use super::keys::Succession;
use super::new_file::NewFile;

/// The kubelet's serving certificate if the cluster signs it, relative to the kubelet's directory.
const KUBELET_SERVING: &str = "pki/kubelet-server-current.pem";

/// The CA certificates that a bundle must contain in place of the rotated CA's existing ones.
pub(super) struct Trusted<'a> {
    pub succession: &'a Succession,
    pub cas: Vec<&'a Certificate>,
}

impl Trusted<'_> {
    /// Returns the replacement for an existing bundle. CAs unrelated to the rotation are kept.
    pub fn replacing(&self, existing: &[Certificate]) -> Vec<Certificate> {
        let others = existing.iter().filter(|ca| !self.succession.includes(ca));
        self.cas.iter().copied().chain(others).cloned().collect()
    }
}

/// A file with a certificate.
pub(super) struct Credential {
    pub path: PathBuf,
    /// The certificate and its chain. Empty for a kubeconfig that embeds none.
    pub chain: Vec<Certificate>,
    form: Form,
}

enum Form {
    /// The key is in the file at this path, which may be the same file.
    Pem {
        key: PathBuf,
    },
    Kubeconfig(Kubeconfig),
}

impl Credential {
    /// Reads a PEM file, if it exists.
    pub fn pem(host: &dyn Observe, path: &Path, key: &Path) -> Result<Option<Self>, RotationError> {
        if !host.exists(path) {
            return Ok(None);
        }
        let chain = load_certificates(host, path)?;
        Ok(Some(Self { path: path.into(), chain, form: Form::Pem { key: key.into() } }))
    }

    /// Reads a kubeconfig, if it exists, and the certificate file that it names.
    pub fn kubeconfig(host: &dyn Observe, path: &Path) -> Result<Vec<Self>, RotationError> {
        if !host.exists(path) {
            return Ok(Vec::new());
        }
        let kubeconfig = load_kubeconfig(host, path)?;
        let (mut found, mut chain) = (Vec::new(), Vec::new());
        if let Some(user) = kubeconfig.current_user() {
            chain = Certificate::parse_all_pem(&user.certificate_data()).unwrap_or_default();
            if chain.is_empty() && !user.certificate_file().is_empty() {
                let (certificate, key) = (user.certificate_file(), user.key_file());
                found.extend(Self::pem(
                    host,
                    &path.with_file_name("").join(certificate),
                    &path.with_file_name("").join(key),
                )?);
            }
        }
        found.push(Self { path: path.into(), chain, form: Form::Kubeconfig(kubeconfig) });
        Ok(found)
    }

    /// The kubelet's kubeconfig, its client certificate, and its serving certificate.
    pub fn of_kubelet(host: &dyn Observe) -> Result<Vec<Self>, RotationError> {
        let serving = Path::new(KUBELET_DIR).join(KUBELET_SERVING);
        let mut found = Self::kubeconfig(host, Path::new(KUBELET_KUBECONFIG))?;
        found.extend(Self::pem(host, &serving, &serving)?);
        Ok(found)
    }

    /// The key of the certificate.
    pub fn key(&self, host: &dyn Observe) -> Result<PrivateKey, RotationError> {
        match &self.form {
            Form::Pem { key } => Ok(load_key(host, key)?),
            Form::Kubeconfig(kubeconfig) => Ok(kubeadm::certs::stored::embedded_key(kubeconfig, &self.path)?),
        }
    }

    /// Returns the file with this chain and these trusted CAs, or `None` if nothing changes.
    pub fn with(
        &self,
        host: &dyn Observe,
        chain: &[Certificate],
        trusted: &Trusted<'_>,
    ) -> Result<Option<NewFile>, RotationError> {
        let certificates = Certificate::bundle_to_pem(chain);
        let content = match &self.form {
            Form::Pem { .. } if chain == self.chain => return Ok(None),
            Form::Pem { key } if *key == self.path => certificates + &self.key(host)?.to_pem(),
            Form::Pem { .. } => certificates,
            Form::Kubeconfig(existing) => {
                let mut kubeconfig = existing.clone();
                let has_other_cas = trust(&mut kubeconfig, trusted);
                match kubeconfig.current_user_mut() {
                    Some(user) if chain != self.chain => {
                        let key = user.key_data();
                        user.embed_certificate(certificates.as_bytes(), key.expose());
                    }
                    _ if has_other_cas => {}
                    _ => return Ok(None),
                }
                kubeconfig.render()
            }
        };
        Ok(Some(NewFile::new(&self.path, Secret::new(content.into_bytes()))))
    }
}

/// Updates the CAs of each cluster in the kubeconfig that embeds a rotated CA. Returns whether anything changed.
pub(super) fn trust(kubeconfig: &mut Kubeconfig, trusted: &Trusted<'_>) -> bool {
    let mut is_changed = false;
    for cluster in kubeconfig.clusters.values_mut() {
        let existing = Certificate::parse_all_pem(&cluster.ca_data()).unwrap_or_default();
        let bundle = trusted.replacing(&existing);
        if existing.iter().any(|ca| trusted.succession.includes(ca)) && bundle != existing {
            cluster.embed_ca(Certificate::bundle_to_pem(&bundle).as_bytes());
            is_changed = true;
        }
    }
    is_changed
}
