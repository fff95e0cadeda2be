//! Which cluster the saved static Pod manifests belong to.

use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::Component;
use host::HostError;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::self_hosted::{directory, kept};
use pki::{Certificate, PublicKeyPin};

/// The file with the CA hashes of the cluster that the saved manifests belong to.
pub(super) fn pins(context: Context<'_>) -> PathBuf {
    directory(context).join("ca-cert-hashes")
}

/// The current content of the client CA file that the saved API server manifest names.
fn authorities(context: Context<'_>) -> Result<Vec<Certificate>, HostError> {
    let component = Component::KubeApiServer;
    let Some(kept) = context.host.read(&kept(context, component))? else { return Ok(Vec::new()) };
    let manifest = Manifest::parse(&host::text::lossy(&kept), component);
    let Some(path) = manifest.as_ref().and_then(|manifest| manifest.argument("client-ca-file")) else {
        return Ok(Vec::new());
    };
    let pem = context.host.read(Path::new(path))?.unwrap_or_default();
    Ok(Certificate::parse_all_pem(&pem).unwrap_or_default())
}

/// Records which cluster the saved manifests belong to.
pub(super) fn note_cluster(context: Context<'_>) -> Result<(), HostError> {
    let pins =
        authorities(context)?.into_iter().map(|authority| format!("{}\n", authority.public_key().pin()));
    let pins: String = pins.collect();
    context.host.write_file(&FileSpec::new(&self::pins(context), 0o600, pins.as_bytes()))
}

/// Whether this node still belongs to the cluster of the saved manifests. One matching CA is enough, because during a rotation
/// nodes also have the old one. If no hashes were recorded, the node counts as a member.
pub(super) fn is_of_this_cluster(context: Context<'_>) -> Result<bool, HostError> {
    let noted = context.host.read(&pins(context))?.unwrap_or_default();
    let noted: Vec<PublicKeyPin> =
        host::text::lossy(&noted).lines().filter_map(|pin| pin.parse().ok()).collect();
    Ok(noted.is_empty() || PublicKeyPin::check_any(&noted, &authorities(context)?).is_ok())
}
