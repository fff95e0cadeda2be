//! The kubelet's own certificates.
//!
//! The kubelet renews them itself while the API server is reachable and the old client certificate is valid. After that, for
//! example on a node that was powered off for long, only the cluster CA can help, and a kubelet that is started exits at once.
//! kubeadm leaves this to the administrator: see
//! <https://kubernetes.io/docs/setup/production-environment/tools/kubeadm/troubleshooting-kubeadm>.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{KUBELET_DIR, KUBELET_KUBECONFIG};
use host::files::FileSpec;
use host::{FileKind, Host, Observe};
use pki::{Certificate, PrivateKey};

use super::error::CertsError;
use super::stored::{KubeconfigFault, load_kubeconfig};
use crate::actions::kubelet::kubelet_pair;
use crate::observed::certificates::files::load_certificates;
use crate::observed::kubelet_settings::KubeletSettings;

const PRIVATE_MODE: u32 = 0o600;
/// Where the kubelet stores its serving certificate: an issued one, or a self-signed one.
const SERVING: [&str; 2] = ["pki/kubelet-server-current.pem", "pki/kubelet.crt"];

/// The kubelet's client certificate, with what is needed to replace it.
pub(super) struct KubeletClient {
    pub certificate: Certificate,
    kubeconfig: Kubeconfig,
    place: Place,
}

enum Place {
    /// In the kubeconfig.
    Embedded,
    /// In files that the kubeconfig names.
    Files { certificate: PathBuf, key: PathBuf },
}

/// Reads the kubelet's client certificate. Returns `None` if it has no kubeconfig, or one without a certificate.
pub(super) fn load_client(host: &dyn Observe) -> Result<Option<KubeletClient>, CertsError> {
    let path = Path::new(KUBELET_KUBECONFIG);
    if host.info(path)?.is_none() {
        return Ok(None);
    }
    let kubeconfig = load_kubeconfig(host, path)?;
    let Some(user) = kubeconfig.current_user() else { return Ok(None) };
    let (data, file) = (user.certificate_data(), user.certificate_file());
    let (certificate, place) = if !data.is_empty() {
        let certificate = Certificate::from_pem(&data)
            .map_err(|problem| KubeconfigFault::NoCertificate { path: path.into(), problem })?;
        (certificate, Place::Embedded)
    } else if !file.is_empty() {
        let place = Place::Files { certificate: file.into(), key: user.key_file().into() };
        (first_of(host, Path::new(file))?, place)
    } else {
        return Ok(None);
    };
    Ok(Some(KubeletClient { certificate, kubeconfig, place }))
}

/// Reads the kubelet's serving certificate. Returns `None` if there is none, as before the kubelet's first start.
pub fn load_serving(host: &dyn Observe) -> Result<Option<Certificate>, CertsError> {
    let chosen = KubeletSettings::observe(host).serving_certificate.map(PathBuf::from);
    let usual = SERVING.iter().map(|name| Path::new(KUBELET_DIR).join(name));
    for path in chosen.into_iter().chain(usual) {
        if host.info(&path)?.is_some() {
            return first_of(host, &path).map(Some);
        }
    }
    Ok(None)
}

fn first_of(host: &dyn Observe, path: &Path) -> Result<Certificate, CertsError> {
    let name = path.display().to_string();
    let mut all =
        load_certificates(host, path).map_err(|source| CertsError::Existing { base_name: name, source })?;
    Ok(all.swap_remove(0))
}

impl KubeletClient {
    /// Writes a new certificate and key to where the kubelet reads them at startup.
    pub fn replace(
        mut self,
        host: &dyn Host,
        certificate: &Certificate,
        key: &PrivateKey,
    ) -> Result<(), CertsError> {
        let (certificate_pem, key_pem) = (certificate.to_pem(), key.to_pem());
        let write =
            |path: &Path, content: &[u8]| host.write_file(&FileSpec::new(path, PRIVATE_MODE, content));
        match &self.place {
            Place::Embedded => {
                if let Some(user) = self.kubeconfig.current_user_mut() {
                    user.embed_certificate(certificate_pem.as_bytes(), key_pem.as_bytes());
                }
                write(Path::new(KUBELET_KUBECONFIG), self.kubeconfig.render().as_bytes())?;
            }
            Place::Files { certificate: path, .. }
                if host.info(path)?.is_some_and(|info| info.kind == FileKind::Link) =>
            {
                let directory = path.parent().unwrap_or(Path::new("/"));
                kubelet_pair::store(host, directory, certificate_pem.as_bytes(), certificate, key)?;
            }
            Place::Files { certificate: path, key: key_path } if path == key_path => {
                write(path, &[certificate_pem.as_bytes(), key_pem.as_bytes()].concat())?;
            }
            Place::Files { certificate: path, key: key_path } => {
                write(key_path, key_pem.as_bytes())?;
                write(path, certificate_pem.as_bytes())?;
            }
        }
        Ok(())
    }
}
