//! The kubelet's kubeconfig after its first certificate rotation.

use std::path::Path;

use cluster::api::endpoint::local_url;
use cluster::api::internal::ApiEndpoint;
use cluster::artifacts::kubeconfig::Kubeconfig;
use host::Host;

use crate::actions::certificates::kubeconfig;
use crate::actions::error::ChangeError;

/// Points a kubeconfig to the certificate that the kubelet rotates. Returns whether the file changed.
pub(crate) fn repoint(host: &dyn Host, path: &Path, certificate: &Path) -> Result<bool, ChangeError> {
    let text = host.read_text(path)?.ok_or(ChangeError::Missing {
        path: path.into(),
        made_by: "kubeadm init phase kubeconfig kubelet",
    })?;
    let bad = |reason: String| ChangeError::Content { path: path.into(), reason };
    let mut kubelet = Kubeconfig::parse(&text).map_err(|e| bad(e.to_string()))?;
    kubelet
        .use_rotated_certificate(&path.display().to_string(), &certificate.display().to_string())
        .map_err(|e| bad(e.to_string()))?;
    if kubelet.render() == text {
        return Ok(false);
    }
    kubeconfig::write(host, path, &kubelet)?;
    Ok(true)
}

/// Points a kubeconfig to the local API server if its server is `from`. Returns whether the file changed.
pub(crate) fn use_local_server(
    host: &dyn Host,
    path: &Path,
    from: &str,
    local: &ApiEndpoint,
) -> Result<bool, ChangeError> {
    let Some(text) = host.read_text(path)? else { return Ok(false) };
    let bad = |reason: String| ChangeError::Content { path: path.into(), reason };
    let mut kubelet = Kubeconfig::parse(&text).map_err(|e| bad(e.to_string()))?;
    if kubelet.current_server() != Some(from) || from == local_url(local) {
        return Ok(false);
    }
    kubelet.point_to(local);
    kubeconfig::write(host, path, &kubelet)?;
    Ok(true)
}
