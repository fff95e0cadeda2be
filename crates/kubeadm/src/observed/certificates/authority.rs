//! Loads CAs, and finds out whether they are external.
//!
//! A CA is external if its certificate is on this node and its key is not. The certificates that it signs must then exist and be
//! valid. Corresponds to upstream's `UsingExternal...CA` and `LoadCertificateAuthority`.

use std::path::{Path, PathBuf};

use cluster::artifacts::certificates::{
    CA, CERTIFICATES, CertificateSpec, ETCD_CA, FRONT_PROXY_CA, SERVICE_ACCOUNT_KEY,
};
use cluster::artifacts::static_pod::Component;
use host::Observe;
use pki::{Certificate, ExtendedUsage, PrivateKey, VerifyError};
use thiserror::Error;

use super::files::{FileFault, load_chain, load_key};
use super::period::PeriodWatch;
use crate::observed::certificates::files::PairPaths;
use crate::{Context, Difference};

/// A CA, or a certificate that it signed, is unusable.
#[derive(Debug, Error)]
pub enum AuthorityError {
    /// The CA certificate, or a certificate that the CA signed, cannot be read.
    #[error("failure loading certificate for {name}: couldn't load the certificate file {path}")]
    Certificate { name: &'static str, path: PathBuf, source: FileFault },
    #[error("certificate {name} is not a CA")]
    NotAuthority { name: &'static str },
    #[error("failure loading key for {base_name}: couldn't load the private key file {path}")]
    Key { base_name: &'static str, path: PathBuf, source: FileFault },
    #[error("certificate {name} is not signed by corresponding CA")]
    NotSigned { name: &'static str, source: VerifyError },
}

/// Why the certificate or the key of a CA cannot be loaded.
#[derive(Debug, Error)]
pub enum PairError {
    #[error("failed to load certificate: couldn't load the certificate file {path}")]
    Certificate { path: PathBuf, source: FileFault },
    #[error("failed to load key: couldn't load the private key file {path}")]
    Key { path: PathBuf, source: FileFault },
}

impl AuthorityError {
    /// Details beyond kubeadm's message, if any are known.
    pub fn detail(&self) -> Option<String> {
        match self {
            Self::Certificate { source, .. } | Self::Key { source, .. } => source.detail(),
            Self::NotAuthority { .. } | Self::NotSigned { .. } => None,
        }
    }
}

impl PairError {
    /// Details beyond kubeadm's message, if any are known.
    pub fn detail(&self) -> Option<String> {
        let (Self::Certificate { source, .. } | Self::Key { source, .. }) = self;
        source.detail()
    }
}

/// The certificates that a CA signs. As in kubeadm, the API server's come first.
fn signed_by(authority: &CertificateSpec) -> Vec<&'static CertificateSpec> {
    let mut signed: Vec<_> =
        CERTIFICATES.iter().filter(|spec| spec.authority == Some(authority.name)).collect();
    signed.sort_by_key(|spec| spec.component != Some(Component::KubeApiServer));
    signed
}

/// Whether etcd runs on the control-plane nodes, which then share the etcd CA.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StackedEtcd {
    Yes,
    /// etcd is external.
    No,
}

/// Where a CA's key is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyPlace {
    /// On this node.
    Here,
    /// With the owner of an external CA.
    Elsewhere,
}

/// Finds out where a CA's key is. Fails if the CA is external and a certificate that it signs is missing or invalid.
pub(crate) fn key_place(
    context: Context<'_>,
    watch: &mut PeriodWatch,
    directory: &Path,
    base_name: &str,
) -> Result<KeyPlace, AuthorityError> {
    let mut authorities = CERTIFICATES.iter().filter(|spec| spec.is_authority());
    let Some(authority) = authorities.find(|spec| spec.base_name == base_name) else {
        return Ok(KeyPlace::Here);
    };
    let root = load_root(context, watch, directory, authority)?;
    let key = PairPaths::of(directory, base_name).key;
    // As in kubeadm, a key that cannot be inspected counts as present.
    if !context.host.info(&key).is_ok_and(|info| info.is_none()) {
        return Ok(KeyPlace::Here);
    }
    for signed in signed_by(authority) {
        check_signed(context, watch, directory, signed, &root)?;
    }
    Ok(KeyPlace::Elsewhere)
}

/// Like [`key_place`], but accepts expired certificates, because expiry does not change who has the key. Under the name
/// `kubeadm` they are an error, as in kubeadm.
pub(crate) fn key_place_of_expired(
    context: Context<'_>,
    watch: &mut PeriodWatch,
    directory: &Path,
    base_name: &str,
) -> Result<KeyPlace, AuthorityError> {
    match key_place(context, watch, directory, base_name) {
        Err(AuthorityError::NotSigned { source: VerifyError::Expired { .. }, .. })
            if context.does(Difference::FindsExternalCaAfterExpiry) =>
        {
            Ok(KeyPlace::Elsewhere)
        }
        settled => settled,
    }
}

fn load_root(
    context: Context<'_>,
    watch: &mut PeriodWatch,
    directory: &Path,
    authority: &CertificateSpec,
) -> Result<Certificate, AuthorityError> {
    let name = authority.label;
    let path = PairPaths::of(directory, authority.base_name).certificate;
    let (root, _) = load_chain(context.host, &path).map_err(|source| AuthorityError::Certificate {
        name,
        path,
        source,
    })?;
    watch.look_at(context, name, &root);
    if root.is_ca() { Ok(root) } else { Err(AuthorityError::NotAuthority { name }) }
}

fn check_signed(
    context: Context<'_>,
    watch: &mut PeriodWatch,
    directory: &Path,
    signed: &CertificateSpec,
    root: &Certificate,
) -> Result<(), AuthorityError> {
    let (name, base_name) = (signed.label, signed.base_name);
    let PairPaths { certificate: path, key: key_path } = PairPaths::of(directory, base_name);
    watch.look_at(context, name, root);
    load_key(context.host, &key_path).map_err(|source| AuthorityError::Key {
        base_name,
        path: key_path,
        source,
    })?;
    let (certificate, intermediates) = load_chain(context.host, &path)
        .map_err(|source| AuthorityError::Certificate { name, path, source })?;
    let now = context.clock.now();
    pki::verify_chain(&certificate, &intermediates, root, now, &[ExtendedUsage::Any])
        .map_err(|source| AuthorityError::NotSigned { name, source })
}

/// Lists what is missing or wrong among the shared control-plane files, which should have been copied to this node.
///
/// Corresponds to upstream's `SharedCertificateExists`.
pub(crate) fn missing_of_shared(
    context: Context<'_>,
    directory: &Path,
    etcd: StackedEtcd,
) -> Vec<AuthorityError> {
    let mut watch = PeriodWatch::default();
    let mut check_pair = |authority: &CertificateSpec| {
        load_root(context, &mut watch, directory, authority)
            .and_then(|_| check_key(context, directory, authority.base_name, authority.label))
            .err()
    };
    let authority = check_pair(&CA);
    let service_accounts = check_key(context, directory, SERVICE_ACCOUNT_KEY, "service account").err();
    let front_proxy = check_pair(&FRONT_PROXY_CA);
    let etcd = if etcd == StackedEtcd::Yes { check_pair(&ETCD_CA) } else { None };
    [authority, service_accounts, front_proxy, etcd].into_iter().flatten().collect()
}

fn check_key(
    context: Context<'_>,
    directory: &Path,
    base_name: &str,
    label: &'static str,
) -> Result<(), AuthorityError> {
    let path = PairPaths::of(directory, base_name).key;
    match load_key(context.host, &path) {
        Ok(_) => Ok(()),
        Err(source) => Err(AuthorityError::Key { base_name: label, path, source }),
    }
}

/// Loads a CA's certificate and key, without validating them.
pub fn load_authority(
    host: &dyn Observe,
    directory: &Path,
    base_name: &str,
) -> Result<(Certificate, PrivateKey), PairError> {
    let PairPaths { certificate: path, key: key_path } = PairPaths::of(directory, base_name);
    let (certificate, _) =
        load_chain(host, &path).map_err(|source| PairError::Certificate { path, source })?;
    let key = load_key(host, &key_path).map_err(|source| PairError::Key { path: key_path, source })?;
    Ok((certificate, key))
}
