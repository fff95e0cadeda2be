//! Kubeconfigs with client certificates.

use std::path::PathBuf;
use std::time::Duration;

use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use host::files::FileSpec;
use host::{Host, Secret};
use jiff::Timestamp;
use pki::{Certificate, ExtendedUsage, Identity, LeafSpec, Validity};

use super::existing_kubeconfig;
use crate::Context;
use crate::Event;
use crate::actions::certificates::issuer as certificates;
use crate::actions::certificates::key_forge::KeyForge;
use crate::actions::error::ChangeError;
use crate::context::event::Notice;
use crate::observed::certificates::authority::{PairError, load_authority};
use crate::observed::certificates::files::FileFault;
use crate::observed::certificates::rotation::{RotatingCa, bridged};

/// A kubeconfig to create.
#[derive(Clone, Debug)]
pub struct ClientKubeconfig {
    pub path: PathBuf,
    /// The file name, such as `admin.conf`.
    pub file: &'static str,
    /// The PKI directory with the signing `ca`.
    pub certificates: PathBuf,
    /// Server URL.
    pub server: String,
    /// The cluster's name in the kubeconfig.
    pub cluster: String,
    pub identity: Identity,
    /// How long the client certificate is valid.
    pub lifetime: Duration,
}

/// Creates a kubeconfig unless a usable one exists.
pub(crate) fn ensure(
    context: Context<'_>,
    keys: &KeyForge,
    spec: &ClientKubeconfig,
    now: Timestamp,
) -> Result<Vec<Event>, ChangeError> {
    let host = context.host;
    let (authority, authority_key) = load_authority(host, &spec.certificates, "ca").map_err(|error| {
        let (PairError::Certificate { source, .. } | PairError::Key { source, .. }) = &error;
        ChangeError::pki(match source {
            FileFault::Missing { .. } => {
                "the CA files do not exist, please run `kubeadm init phase certs ca` to generate it"
            }
            _ => "couldn't create a kubeconfig; the CA files couldn't be loaded",
        })(error)
    })?;
    let trusted = std::slice::from_ref(&authority);
    if let Some(mut events) = existing_kubeconfig::check(host, &spec.path, &spec.server, trusted)? {
        events.push(Notice::ExistingKubeconfig(spec.path.clone()).into());
        return Ok(events);
    }
    let key = keys.take()?;
    // As in kubeadm, the certificate has the CA's `NotBefore`.
    let validity =
        Validity { not_before: authority.not_before(), ..certificates::validity(now, spec.lifetime) };
    let leaf =
        LeafSpec { identity: spec.identity.clone(), usages: vec![ExtendedUsage::ClientAuth], validity };
    let user = &spec.identity.common_name;
    let certificate = context
        .release
        .encipherment()
        .issue_leaf(&authority, &authority_key, key.public_key(), &leaf)
        .map_err(ChangeError::pki(format!("failure while creating {user} client certificate")))?;
    let rotating = RotatingCa::observe(host, &spec.certificates, "ca");
    let credentials = Credentials::Certificate {
        certificate: Certificate::bundle_to_pem(&bridged(&[certificate], rotating.as_ref())).into_bytes(),
        key: Secret::new(key.to_pem().as_bytes().to_vec()),
    };
    let trusted = Certificate::bundle_to_pem(rotating.as_ref().map_or(trusted, |ca| &ca.bundle));
    let kubeconfig = Kubeconfig::new(&spec.server, &spec.cluster, user, trusted.as_bytes(), &credentials);
    write(host, &spec.path, &kubeconfig)?;
    Ok(vec![Notice::WritingKubeconfig(spec.file.to_owned()).into()])
}

/// Writes a kubeconfig, and creates its directory if needed.
pub(crate) fn write(
    host: &dyn Host,
    path: &std::path::Path,
    kubeconfig: &Kubeconfig,
) -> Result<(), ChangeError> {
    if let Some(parent) = path.parent() {
        host.create_directories(parent, 0o755)?;
    }
    Ok(host.write_file(&FileSpec::new(path, 0o600, kubeconfig.render().as_bytes()))?)
}
