//! Reads and replaces a certificate, in the certificates directory or in a kubeconfig.
//!
//! Corresponds to upstream's `phases/certs/renewal/readwriter.go`.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use host::files::FileSpec;
use host::{FileInfo, FileKind, Host, HostError, Observe};
use pki::{Certificate, CertificateError, PrivateKey, PrivateKeyError};
use thiserror::Error;

use super::catalog::{Place, Renewable};
use super::error::CertsError;
use crate::actions::certificates::pki_files::{self, PairPaths};
use crate::actions::host::etcd_user;
use crate::actions::host::replacement::replace as replace_file;
use crate::observed::certificates::files::{FileFault, load_chain};
use crate::observed::certificates::rotation::{RotatingCa, bridged};
use crate::{CalledAs, Context, Difference};

const KUBECONFIG_MODE: u32 = 0o600;

/// A kubeconfig whose certificate cannot be renewed.
#[derive(Debug, Error)]
pub enum KubeconfigFault {
    /// The file is missing or cannot be parsed.
    #[error("failed to load kubeConfig file {path}: {reason}")]
    Unreadable { path: PathBuf, reason: String },
    /// Reading the file failed.
    #[error("failed to load kubeConfig file {path}")]
    Refused { path: PathBuf, source: HostError },
    /// The current context, or its cluster or user, does not exist.
    #[error("invalid kubeConfig file {path}: missing {what} {name}")]
    Dangling {
        path: PathBuf,
        /// `context`, `cluster` or `authInfo`.
        what: &'static str,
        name: String,
    },
    #[error("kubeConfig file {path} does not have an embedded {role} certificate")]
    NotEmbedded {
        path: PathBuf,
        /// `server` or `client`.
        role: &'static str,
    },
    #[error("kubeConfig file {path} does not contain a valid client certificate: {problem}")]
    NoCertificate { path: PathBuf, problem: CertificateError },
    #[error("kubeConfig file {path} does not contain a valid client key: {problem}")]
    NoKey { path: PathBuf, problem: PrivateKeyError },
}

/// A certificate as it was found, with what is needed to replace it.
pub(super) struct Stored {
    pub certificate: Certificate,
    /// The kubeconfig that embeds the certificate, and the CA certificate that it must trust after the renewal.
    kubeconfig: Option<(Kubeconfig, Certificate)>,
}

impl Stored {
    /// The kubeconfig's API server URL; empty if the certificate is not in a kubeconfig.
    pub fn server(&self) -> &str {
        let cluster = self.kubeconfig.as_ref().and_then(|(kubeconfig, _)| kubeconfig.current_cluster());
        cluster.map_or("", |(_, cluster)| cluster.server())
    }

    /// The key in a kubeconfig.
    pub fn embedded_key(&self, path: &Path) -> Result<PrivateKey, KubeconfigFault> {
        let kubeconfig = self.kubeconfig.as_ref().map(|(kubeconfig, _)| kubeconfig.clone());
        embedded_key(&kubeconfig.unwrap_or_default(), path)
    }
}

/// The key of a kubeconfig's current user. `path` is only for the error message.
pub fn embedded_key(kubeconfig: &Kubeconfig, path: &Path) -> Result<PrivateKey, KubeconfigFault> {
    let data = kubeconfig.current_user().map(|user| user.key_data());
    let key = PrivateKey::from_pem(data.as_ref().map_or(&[], |data| data.expose()));
    key.map_err(|problem| KubeconfigFault::NoKey { path: path.into(), problem })
}

pub(super) fn exists(host: &dyn Observe, directory: &Path, place: &Place) -> bool {
    let path = match place {
        Place::Pki(base_name) => PairPaths::of(directory, base_name).certificate,
        Place::Kubeconfig(path) => path.into(),
    };
    is_file(host, &path)
}

/// Whether a path exists and is not a directory. Follows links.
pub(super) fn is_file(host: &dyn Observe, path: &Path) -> bool {
    let kind = |path: &Path| host.info(path).ok().flatten().map(|info| info.kind);
    let kind = match kind(path) {
        Some(FileKind::Link) => host.canonical(path).ok().flatten().and_then(|target| kind(&target)),
        found => found,
    };
    kind.is_some_and(|kind| kind != FileKind::Directory)
}

/// Reads a certificate. If the program is called as `kubewright`, a kubeconfig may refer to a CA file instead of
/// embedding the CA certificate.
pub(super) fn load(
    context: Context<'_>,
    directory: &Path,
    renewable: &Renewable,
) -> Result<Stored, CertsError> {
    let host = context.host;
    match &renewable.place {
        Place::Pki(base_name) => {
            let certificate = load_existing(host, directory, base_name)?;
            Ok(Stored { certificate, kubeconfig: None })
        }
        Place::Kubeconfig(path) => {
            let kubeconfig = load_kubeconfig(host, Path::new(path))?;
            // The renewed kubeconfig must trust the CA that signs the new certificate.
            let authority = load_existing(host, directory, renewable.authority_base_name)?;
            let certificate = client_certificate(context.called_as, &kubeconfig, Path::new(path))?;
            Ok(Stored { certificate, kubeconfig: Some((kubeconfig, authority)) })
        }
    }
}

/// Reads a certificate from the certificates directory.
pub(super) fn load_existing(
    host: &dyn Observe,
    directory: &Path,
    base_name: &str,
) -> Result<Certificate, CertsError> {
    let path = PairPaths::of(directory, base_name).certificate;
    load_chain(host, &path)
        .map(|(certificate, _)| certificate)
        .map_err(|source| CertsError::Existing { base_name: base_name.to_owned(), source })
}

pub fn load_kubeconfig(host: &dyn Observe, path: &Path) -> Result<Kubeconfig, KubeconfigFault> {
    let unreadable = |reason: String| KubeconfigFault::Unreadable { path: path.into(), reason };
    let text =
        host.read_text(path).map_err(|source| KubeconfigFault::Refused { path: path.into(), source })?;
    let missing = || unreadable(FileFault::Missing { path: path.into() }.to_string());
    Kubeconfig::parse(&text.ok_or_else(missing)?).map_err(|error| unreadable(error.to_string()))
}

fn client_certificate(
    called_as: CalledAs,
    kubeconfig: &Kubeconfig,
    path: &Path,
) -> Result<Certificate, KubeconfigFault> {
    let dangling =
        |what, name: &str| KubeconfigFault::Dangling { path: path.into(), what, name: name.to_owned() };
    let not_embedded = |role| KubeconfigFault::NotEmbedded { path: path.into(), role };
    let current = &kubeconfig.current_context;
    let context = kubeconfig.contexts.get(current).ok_or_else(|| dangling("context", current))?;
    let cluster =
        kubeconfig.clusters.get(context.cluster()).ok_or_else(|| dangling("cluster", context.cluster()))?;
    let names_authority = called_as.does(Difference::AcceptsCaFiles) && !cluster.ca_file().is_empty();
    if cluster.ca_data().is_empty() && !names_authority {
        return Err(not_embedded("server"));
    }
    let user = kubeconfig.users.get(context.user()).ok_or_else(|| dangling("authInfo", context.user()))?;
    let data = user.certificate_data();
    if data.is_empty() {
        return Err(not_embedded("client"));
    }
    Certificate::from_pem(&data)
        .map_err(|problem| KubeconfigFault::NoCertificate { path: path.into(), problem })
}

/// Replaces a certificate and its key. `chain` is the new certificate, followed by its intermediates.
pub(super) fn replace(
    host: &dyn Host,
    directory: &Path,
    renewable: &Renewable,
    stored: Stored,
    chain: &[Certificate],
    key: &PrivateKey,
) -> Result<(), CertsError> {
    let rotating = RotatingCa::observe(host, directory, renewable.authority_base_name);
    let chain = &bridged(chain, rotating.as_ref());
    match (&renewable.place, stored.kubeconfig) {
        (Place::Kubeconfig(path), Some((mut kubeconfig, authority))) => {
            embed(&mut kubeconfig, &rotating.map_or_else(|| vec![authority], |ca| ca.bundle), chain, key);
            let text = kubeconfig.render();
            Ok(replace_file(host, FileSpec::new(Path::new(path), KUBECONFIG_MODE, text.as_bytes()))?)
        }
        (Place::Pki(base_name), _) => replace_pair(host, &PairPaths::of(directory, base_name), chain, key),
        (Place::Kubeconfig(_), None) => Ok(()),
    }
}

/// Embeds a client certificate and its key in a kubeconfig. Also embeds the CA certificates, unless the kubeconfig has
/// none embedded and refers to a CA file instead.
pub(super) fn embed(
    kubeconfig: &mut Kubeconfig,
    trusted: &[Certificate],
    chain: &[Certificate],
    key: &PrivateKey,
) {
    let cluster =
        kubeconfig.contexts.get(&kubeconfig.current_context).map(|context| context.cluster().to_owned());
    if let Some(cluster) = cluster.and_then(|name| kubeconfig.clusters.get_mut(&name))
        && (cluster.ca_file().is_empty() || !cluster.ca_data().is_empty())
    {
        cluster.embed_ca(Certificate::bundle_to_pem(trusted).as_bytes());
    }
    if let Some(user) = kubeconfig.current_user_mut() {
        user.embed_certificate(Certificate::bundle_to_pem(chain).as_bytes(), key.to_pem().as_bytes());
    }
}

/// Replaces both files or neither: if the certificate cannot be written, the old key is restored. If a run is killed between the
/// two writes, the next run repairs the pair, because it needs only the old certificate. In a hardened cluster, the copies that
/// the user `etcd` reads are updated too.
pub(super) fn replace_pair(
    host: &dyn Host,
    paths: &PairPaths,
    chain: &[Certificate],
    key: &PrivateKey,
) -> Result<(), CertsError> {
    let old = host.read(&paths.key)?.zip(host.info(&paths.key)?);
    pki_files::write_pair(host, paths, chain, key).map_err(|error| {
        if let Some((content, info)) = old {
            restore(host, &paths.key, &info, &content);
        }
        CertsError::from(error)
    })?;
    Ok(paths.key.parent().map_or(Ok(()), |directory| etcd_user::follow(host, directory))?)
}

/// Restores a file, and ignores a failure: on a disk that refuses writes, the first error matters more.
fn restore(host: &dyn Host, path: &Path, former: &FileInfo, content: &[u8]) {
    let file = FileSpec::new(path, former.mode, content).owned_by(former.uid, former.gid);
    let _: Result<(), HostError> = host.write_file(&file);
}
