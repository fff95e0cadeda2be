//! Renders the manifest of a certificate signer, for clusters whose CA key is external.

use cluster::artifacts::static_pod::certificate_signer;

use super::configuration::{self, CertsRequest, Found, Story};
use super::error::CertsError;
use crate::Context;
use crate::actions::error::ChangeError;

/// The CA certificate and key that the signer uses.
#[derive(Clone, Debug)]
pub struct SignerRequest {
    pub certificates: CertsRequest,
    /// The path of the CA certificate; `None` for the control plane's `ca.crt`.
    pub certificate: Option<String>,
    pub key: String,
}

/// Renders the manifest. Writes no file.
pub async fn signer_manifest(context: Context<'_>, request: &SignerRequest) -> Result<String, CertsError> {
    let Found { config, .. } =
        configuration::load(context, &request.certificates, "signer-manifest", Story::Untold).await?;
    let own = || format!("{}/ca.crt", config.cluster.certificates_dir);
    let certificate = request.certificate.clone().unwrap_or_else(own);
    let limit = config.timeouts.control_plane_component_health_check;
    let pod = certificate_signer(&config.cluster, &certificate, &request.key, limit);
    let pod = pod.map_err(|e| ChangeError::Content { path: "the manifest".into(), reason: e.to_string() })?;
    Ok(pod.render())
}
