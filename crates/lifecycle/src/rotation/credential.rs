//! A PEM file or kubeconfig with a server or client certificate. A rotation changes the certificate's issuer, its private key, and
//! the CAs that a kubeconfig trusts.
//!
//! Nothing revokes a certificate, and servers show theirs to everybody. So a new CA must never sign an old key, not even for a moment.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use host::{Observe, Secret};
use kubeadm::Event;
use kubeadm::actions::certificates::key_forge::KeyForge;
use kubeadm::certs::stored::load_kubeconfig;
use kubeadm::observed::certificates::files::{load_certificates, load_key};
use pki::{Certificate, PrivateKey};

use super::RotationError;
use super::keys::Succession;
use super::kubelet_keys;
use super::new_file::NewFile;

/// The kubelet's serving certificate if the cluster signs it, in the kubelet's certificate directory.
const KUBELET_SERVING: &str = "kubelet-server-current.pem";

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
                let [certificate, key] =
                    [user.certificate_file(), user.key_file()].map(|name| path.with_file_name("").join(name));
                match user.key_file() {
                    // The key is embedded, so the successor of the certificate is embedded beside it.
                    "" => chain = load_certificates(host, &certificate)?,
                    _ => found.extend(Self::pem(host, &certificate, &key)?),
                }
            }
        }
        found.push(Self { path: path.into(), chain, form: Form::Kubeconfig(kubeconfig) });
        Ok(found)
    }

    /// The kubelet's kubeconfig, its client certificate, and its serving certificate.
    pub fn of_kubelet(host: &dyn Observe) -> Result<Vec<Self>, RotationError> {
        let serving = kubelet_keys::directory(host).join(KUBELET_SERVING);
        let mut found = Self::kubeconfig(host, Path::new(KUBELET_KUBECONFIG))?;
        found.extend(Self::pem(host, &serving, &serving)?);
        Ok(found)
    }

    fn key(&self, host: &dyn Observe) -> Result<PrivateKey, RotationError> {
        match &self.form {
            Form::Pem { key } => Ok(load_key(host, key)?),
            Form::Kubeconfig(kubeconfig) => Ok(kubeadm::certs::stored::embedded_key(kubeconfig, &self.path)?),
        }
    }

    /// Whether the key belongs to the certificate. A run can be killed between the two files of a pair.
    pub fn has_its_key(&self, host: &dyn Observe) -> bool {
        self.chain.first().is_some_and(|leaf| self.key(host).is_ok_and(|key| leaf.matches_key(&key)))
    }

    /// Returns the key's file with this key, if the key has a file of its own.
    pub fn key_file(&self, key: &PrivateKey) -> Option<NewFile> {
        match &self.form {
            Form::Pem { key: path } if *path != self.path => Some(NewFile::of_key(path, key)),
            _ => None,
        }
    }

    /// Returns the files that change for this chain, its key if that is new, and these trusted CAs. A certificate comes before its key.
    pub fn with(
        &self,
        host: &dyn Observe,
        chain: &[Certificate],
        new_key: Option<&PrivateKey>,
        trusted: &Trusted<'_>,
    ) -> Result<Vec<NewFile>, RotationError> {
        let certificates = Certificate::bundle_to_pem(chain);
        let key_pem =
            || new_key.map_or_else(|| self.key(host).map(|key| key.to_pem()), |key| Ok(key.to_pem()));
        let content = match &self.form {
            Form::Pem { .. } if chain == self.chain => return Ok(Vec::new()),
            Form::Pem { key } if *key == self.path => certificates + &key_pem()?,
            Form::Pem { .. } => certificates,
            Form::Kubeconfig(existing) => {
                let mut kubeconfig = existing.clone();
                let has_other_cas = trust(&mut kubeconfig, trusted);
                match kubeconfig.current_user_mut() {
                    Some(user) if chain != self.chain => {
                        user.embed_certificate(certificates.as_bytes(), key_pem()?.as_bytes());
                    }
                    _ if has_other_cas => {}
                    _ => return Ok(Vec::new()),
                }
                kubeconfig.render()
            }
        };
        let file = NewFile::new(&self.path, Secret::new(content.into_bytes()));
        Ok([file].into_iter().chain(new_key.and_then(|key| self.key_file(key))).collect())
    }
}

/// Generates the key for the successor of a certificate: one of the same kind, or else of the default kind.
pub(super) fn next_key(leaf: &Certificate) -> Result<PrivateKey, RotationError> {
    let algorithm = leaf.public_key().key_type().to_string().parse().unwrap_or_default();
    Ok(KeyForge::on_demand(algorithm).take()?)
}

/// The warning about a certificate that a rotation cannot replace.
pub(super) fn foreign_warning(path: &Path) -> Event {
    Event::warning(format!(
        "others have issued {}, so it keeps its key; if that key may have been stolen, replace both yourself",
        path.display()
    ))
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
