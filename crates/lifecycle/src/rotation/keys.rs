//! The old and the new keys of a rotation. Every control-plane node has all of them until the rotation ends.

use std::mem::swap;
use std::path::Path;

use cluster::api::internal::ClusterConfiguration;
use cluster::artifacts::certificates::CertificateSpec;
use host::Observe;
use jiff::{SignedDuration, Timestamp};
use kubeadm::actions::certificates::key_forge::KeyForge;
use kubeadm::observed::certificates::files::{PairPaths, load_certificates, load_key};
use pki::{CaSpec, Certificate, PrivateKey, Validity};
use serde::{Deserialize, Serialize};

use super::record::Record;
use super::{Root, RotationError, pem};

/// A new CA is backdated by this much, for hosts whose clocks are behind.
pub(super) const BACKDATE: SignedDuration = SignedDuration::from_mins(5);

/// The file with the key that signs service account tokens.
pub(super) const TOKEN_KEY: &str = "sa.key";
/// The file with the keys that verify service account tokens.
pub(super) const TOKEN_PUBLIC_KEYS: &str = "sa.pub";

/// Everything that a rotation replaces.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Keys {
    /// Identifies the rotation.
    pub began: Timestamp,
    /// `from` and `to` have been swapped, so the rotation leads back to the old keys.
    pub is_aborted: bool,
    pub cas: Vec<CaChange>,
    pub tokens: Option<TokenKeyChange>,
}

/// One CA and its successor.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct CaChange {
    pub root: Root,
    pub certificates: Succession,
    #[serde(with = "pem::key")]
    pub from_key: PrivateKey,
    #[serde(with = "pem::key")]
    pub to_key: PrivateKey,
}

/// The public part of a [`CaChange`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Succession {
    #[serde(with = "pem::certificate")]
    pub from: Certificate,
    #[serde(with = "pem::certificate")]
    pub to: Certificate,
    /// The name and the key of `to`, signed by `from`.
    #[serde(with = "pem::certificate")]
    pub bridge: Certificate,
}

/// The service account key and its successor.
#[derive(Serialize, Deserialize)]
pub(super) struct TokenKeyChange {
    #[serde(with = "pem::key")]
    pub from: PrivateKey,
    #[serde(with = "pem::key")]
    pub to: PrivateKey,
}

impl Keys {
    /// Reads the current keys and generates their successors. Nothing is written.
    pub fn generate(
        host: &dyn Observe,
        directory: &Path,
        roots: &[Root],
        cluster: &ClusterConfiguration,
        now: Timestamp,
    ) -> Result<Self, RotationError> {
        let forge = KeyForge::ahead(cluster.key_algorithm(), roots.len(), 2);
        let began = Timestamp::from_second(now.as_second()).unwrap_or(now);
        let lifetime = SignedDuration::try_from(cluster.ca_certificate_validity_period);
        let validity = Validity {
            not_before: now.saturating_sub(BACKDATE).unwrap_or(now),
            not_after: now.saturating_add(lifetime.unwrap_or(SignedDuration::MAX)).unwrap_or(Timestamp::MAX),
        };
        let mut keys = Self { began, is_aborted: false, cas: Vec::new(), tokens: None };
        for &root in roots {
            let Some((spec, name)) = root.ca() else {
                let from = load_key(host, &directory.join(TOKEN_KEY))?;
                keys.tokens = Some(TokenKeyChange { from, to: forge.take()? });
                continue;
            };
            let (from, from_key) = current_ca(host, directory, root, spec, now)?;
            // A distinct common name lets every TLS library tell the new CA from the old one.
            let common_name = format!("{name}-{}", now.as_second());
            let to_key = forge.take()?;
            let to = pki::issue_ca(&to_key, &CaSpec { common_name, validity })?;
            let bridge = pki::issue_bridge(&to, &from, &from_key)
                .map_err(|e| RotationError::Unsupported { root, reason: e.to_string() })?;
            keys.cas.push(CaChange { root, certificates: Succession { from, to, bridge }, from_key, to_key });
        }
        Ok(keys)
    }

    /// Loads the new CAs of a node that has deleted the old keys. The new keys stand in for those, so this serves only the phase `done`.
    pub fn remaining(host: &dyn Observe, directory: &Path, record: &Record) -> Result<Self, RotationError> {
        let mut cas = Vec::new();
        for (&root, certificates) in &record.cas {
            let Some((spec, _)) = root.ca() else { continue };
            let key = || load_key(host, &PairPaths::of(directory, spec.base_name).key);
            cas.push(CaChange { root, certificates: certificates.clone(), from_key: key()?, to_key: key()? });
        }
        Ok(Self { began: record.began, is_aborted: false, cas, tokens: None })
    }

    /// Reverses the rotation. The reverse bridge is issued only now, because after a finished rotation it would make
    /// the old key's signatures valid again.
    pub fn abort(&mut self) -> Result<(), RotationError> {
        for CaChange { certificates, from_key, to_key, .. } in &mut self.cas {
            swap(&mut certificates.from, &mut certificates.to);
            swap(from_key, to_key);
            certificates.bridge = pki::issue_bridge(&certificates.to, &certificates.from, from_key)?;
        }
        if let Some(TokenKeyChange { from, to }) = &mut self.tokens {
            swap(from, to);
        }
        self.is_aborted = true;
        Ok(())
    }

    /// Returns the roots that the rotation replaces.
    pub fn roots(&self) -> Vec<Root> {
        let tokens = self.tokens.as_ref().map(|_| Root::ServiceAccounts);
        self.cas.iter().map(|ca| ca.root).chain(tokens).collect()
    }

    /// Checks that this node has the keys that the rotation replaces, or has their successors already.
    pub fn check_same_cluster(&self, host: &dyn Observe, directory: &Path) -> Result<(), RotationError> {
        let other = |root, path: &Path| {
            let reason =
                format!("{} is not the same as on the node that started the rotation", path.display());
            Err(RotationError::Unsupported { root, reason })
        };
        for ca in &self.cas {
            let Some((spec, _)) = ca.root.ca() else { continue };
            let path = PairPaths::of(directory, spec.base_name).certificate;
            if !load_certificates(host, &path)?.iter().any(|found| ca.certificates.includes(found)) {
                return other(ca.root, &path);
            }
        }
        if let Some(TokenKeyChange { from, to }) = &self.tokens {
            let path = directory.join(TOKEN_KEY);
            if ![from.public_key(), to.public_key()].contains(&load_key(host, &path)?.public_key()) {
                return other(Root::ServiceAccounts, &path);
            }
        }
        Ok(())
    }
}

impl Succession {
    /// Whether a certificate is one of the two CAs, or a bridge to one of them.
    pub fn includes(&self, certificate: &Certificate) -> bool {
        [self.from.public_key(), self.to.public_key()].contains(&certificate.public_key())
    }
}

/// Loads a CA of this node, and checks that it can be replaced.
fn current_ca(
    host: &dyn Observe,
    directory: &Path,
    root: Root,
    spec: &CertificateSpec,
    now: Timestamp,
) -> Result<(Certificate, PrivateKey), RotationError> {
    let paths = PairPaths::of(directory, spec.base_name);
    let (certificate_path, key_path) = (paths.certificate.display(), paths.key.display());
    let refuse = |reason: String| Err(RotationError::Unsupported { root, reason });
    let Ok([certificate]) = <[Certificate; 1]>::try_from(load_certificates(host, &paths.certificate)?) else {
        return refuse(format!("{certificate_path} contains several certificates"));
    };
    if !host.exists(&paths.key) {
        return refuse(format!("its key is not on this node ({key_path})"));
    }
    if certificate.issuer() != certificate.subject() {
        return refuse(format!("it was issued by {}, whose owner has to replace it", certificate.issuer()));
    }
    if certificate.not_after() < now {
        return Err(RotationError::Expired { path: paths.certificate, end: certificate.not_after() });
    }
    let key = load_key(host, &paths.key)?;
    if !certificate.matches_key(&key) {
        return refuse(format!("{key_path} does not match {certificate_path}"));
    }
    Ok((certificate, key))
}
