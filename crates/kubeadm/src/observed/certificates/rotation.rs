//! What the files of a CA show of a rotation, for the commands that run during one or after one.
//!
//! During a rotation, the CA's file holds the new CA, a bridge (the new CA cross-signed by the old one), and the old CA.

use std::path::Path;

use cluster::artifacts::ca_rotation::FORMER_ROOTS_FILE;
use cluster::artifacts::certificates::CA;
use host::Observe;
use pki::Certificate;

use super::files::{PairPaths, load_certificates};

/// The bridge in a bundle of CA certificates. `None`: no rotation is under way.
pub fn bridge(bundle: &[Certificate]) -> Option<&Certificate> {
    let (signer, others) = bundle.split_first()?;
    others.iter().find(|other| other.is_bridge_to(signer))
}

/// A CA's file during a rotation.
pub struct RotatingCa {
    /// Everything that clients have to trust.
    pub bundle: Vec<Certificate>,
    bridge: Certificate,
}

impl RotatingCa {
    /// Reads the file. `None`: no rotation is under way.
    pub fn observe(host: &dyn Observe, directory: &Path, base_name: &str) -> Option<Self> {
        let bundle = load_certificates(host, &PairPaths::of(directory, base_name).certificate).ok()?;
        Some(Self { bridge: bridge(&bundle)?.clone(), bundle })
    }
}

/// A chain as it has to be stored: during a rotation, the bridge follows a certificate of the new CA.
///
/// DIFFERS: kubeadm stores the certificate alone, and peers that know only the old CA refuse it.
pub fn bridged(chain: &[Certificate], rotating: Option<&RotatingCa>) -> Vec<Certificate> {
    let needed = |bridge: &&Certificate| matches!(chain, [leaf] if leaf.is_signed_by(bridge));
    chain.iter().chain(rotating.map(|ca| &ca.bridge).filter(needed)).cloned().collect()
}

/// Every CA that identifies this node's cluster: the one that signs, others that are trusted, and those that were replaced.
pub fn cluster_cas(host: &dyn Observe, directory: &Path) -> Vec<Certificate> {
    let load = |path: &Path| load_certificates(host, path).unwrap_or_default();
    let mut all = load(&PairPaths::of(directory, CA.base_name).certificate);
    // Clusters may trust each other's CAs. Only a bridge shows that a further CA in the file is this cluster's.
    match bridge(&all).cloned() {
        Some(bridge) => all.retain(|ca| bridge.is_bridge_to(ca) || bridge.is_signed_by(ca)),
        None => all.truncate(1),
    }
    if !all.is_empty() {
        all.extend(load(&directory.join(FORMER_ROOTS_FILE)));
    }
    all
}

/// The hashes of [`cluster_cas`], in the same order.
pub fn cluster_pins(host: &dyn Observe, directory: &Path) -> Vec<String> {
    cluster_cas(host, directory).iter().map(|ca| ca.public_key().pin().to_string()).collect()
}
