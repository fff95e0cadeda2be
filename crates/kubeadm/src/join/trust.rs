//! Verifies `cluster-info` for a joining node, by the token's signature and the CA hashes. Does no I/O.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/discovery/token`.

use cluster::artifacts::kubeconfig::Kubeconfig;
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use pki::{BootstrapToken, Certificate, NotPinned, PublicKeyPin};
use serde_json::Value;
use thiserror::Error;

use crate::observed::certificates::rotation;
use crate::{CalledAs, Difference};

/// Why `cluster-info` is not trusted.
#[derive(Debug, Error)]
pub enum TrustError {
    #[error(
        "there is no kubeconfig key in the cluster-info ConfigMap. This API Server isn't set up for token \
         bootstrapping, can't connect"
    )]
    NoKubeconfig,
    /// The ConfigMap has no signature for this token.
    #[error(
        "token id {id:?} is invalid for this cluster or it has expired. Use \"kubeadm token create\" on the \
         control-plane node to create a new valid token"
    )]
    NoSignature { id: String },
    /// The signature is wrong: the token's secret differs, or the kubeconfig was changed.
    #[error("failed to verify JWS signature of received cluster info object, can't trust this API Server")]
    BadSignature,
    /// The signed kubeconfig cannot be read.
    #[error("couldn't parse the kubeconfig file in the cluster-info ConfigMap: {reason}")]
    Kubeconfig { reason: String },
    #[error("failed to parse cluster CA from the cluster-info ConfigMap")]
    Authority(#[source] pki::CertificateError),
    /// No certificate has a pinned key.
    #[error("cluster CA found in cluster-info ConfigMap is invalid")]
    NotPinned(#[source] NotPinned),
    /// Some certificates match no pin, but the node would trust all of them.
    #[error(
        "the cluster's CA bundle has certificates that match none of the given hashes: {}", joined(.unpinned)
    )]
    PartlyPinned { unpinned: Vec<PublicKeyPin> },
    /// The second read, over verified TLS, returned a different kubeconfig.
    #[error(
        "the second kubeconfig from the cluster-info ConfigMap (using validated TLS) was different from the first"
    )]
    Changed,
}

fn joined(pins: &[PublicKeyPin]) -> String {
    pins.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

impl Explain for TrustError {
    fn code(&self) -> Code {
        Code(match self {
            Self::NoKubeconfig => "join.no-cluster-info",
            Self::NoSignature { .. } => "join.token-unknown",
            Self::BadSignature => "join.bad-signature",
            Self::Kubeconfig { .. } | Self::Authority(_) => "join.bad-cluster-info",
            Self::NotPinned(_) => "join.not-pinned",
            Self::PartlyPinned { .. } => "join.partly-pinned",
            Self::Changed => "join.cluster-info-changed",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NotPinned(not_pinned) => format!(
                "check the hash on a control-plane node; if it is the hash of the cluster's CA, join with {}",
                not_pinned
                    .found
                    .iter()
                    .map(|pin| format!("--discovery-token-ca-cert-hash {pin}"))
                    .collect::<Vec<_>>()
                    .join(" ")
            ),
            Self::PartlyPinned { unpinned } => format!(
                "anyone who has the key of one of these certificates can impersonate the cluster; if they belong to the \
                 cluster, add {}",
                unpinned
                    .iter()
                    .map(|pin| format!("--discovery-token-ca-cert-hash {pin}"))
                    .collect::<Vec<_>>()
                    .join(" ")
            ),
            Self::NoSignature { .. } | Self::BadSignature => {
                "create a new token on a control-plane node: kubeadm token create --print-join-command".into()
            }
            _ => return None,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Trust
    }
}

/// Verifies the token's signature. Returns the signed kubeconfig as text, and parsed and reduced to its essentials.
pub fn verify_signature(
    config_map: &Value,
    token: &BootstrapToken,
) -> Result<(String, Kubeconfig), TrustError> {
    let data = |key: &str| config_map.get("data").and_then(|data| data.get(key)).and_then(Value::as_str);
    let text = data("kubeconfig").filter(|text| !text.is_empty()).ok_or(TrustError::NoKubeconfig)?;
    let signature = data(&format!("jws-kubeconfig-{}", token.id()))
        .filter(|signature| !signature.is_empty())
        .ok_or_else(|| TrustError::NoSignature { id: token.id().to_owned() })?;
    if !pki::jws::is_valid(signature, text, token) {
        return Err(TrustError::BadSignature);
    }
    let kubeconfig = Kubeconfig::parse(text).map_err(|e| TrustError::Kubeconfig { reason: e.to_string() })?;
    if kubeconfig.current_cluster().is_none() {
        return Err(TrustError::Kubeconfig { reason: "it has no cluster".into() });
    }
    Ok((text.to_owned(), kubeconfig.essentials()))
}

/// Checks the CAs in a kubeconfig against the pins, and returns the kubeconfig with the CAs to trust.
///
/// DIFFERS: under the name `kubewright` every CA must be pinned. kubeadm accepts one match and then trusts all CAs, so an
/// attacker with a stolen token could append their own. During a rotation one pin is enough: the old CA's pin covers the new CA,
/// which the old one has signed; with only the new CA's pin, the old CA is dropped.
pub fn verify_pins(
    mut kubeconfig: Kubeconfig,
    pins: &[PublicKeyPin],
    called_as: CalledAs,
) -> Result<Kubeconfig, TrustError> {
    let ca = kubeconfig.current_cluster().map(|(_, cluster)| cluster.ca_data()).unwrap_or_default();
    let certificates = Certificate::parse_all_pem(&ca).map_err(TrustError::Authority)?;
    PublicKeyPin::check_any(pins, &certificates).map_err(TrustError::NotPinned)?;
    if !called_as.does(Difference::RequiresAllPins) {
        return Ok(kubeconfig);
    }
    let is_pinned = |ca: &Certificate| pins.contains(&ca.public_key().pin());
    let bridge = rotation::bridge(&certificates);
    let vouched =
        bridge.filter(|bridge| certificates.iter().any(|ca| is_pinned(ca) && bridge.is_signed_by(ca)));
    let is_trusted =
        |ca: &&Certificate| is_pinned(ca) || vouched.is_some_and(|it| it.public_key() == ca.public_key());
    let (trusted, mut others): (Vec<_>, Vec<_>) = certificates.iter().partition(is_trusted);
    if others.is_empty() {
        return Ok(kubeconfig);
    }
    others.retain(|ca| !bridge.is_some_and(|bridge| bridge.is_signed_by(ca)));
    if !others.is_empty() {
        return Err(TrustError::PartlyPinned {
            unpinned: others.iter().map(|ca| ca.public_key().pin()).collect(),
        });
    }
    let bundle: String = trusted.into_iter().map(Certificate::to_pem).collect();
    kubeconfig.clusters.values_mut().for_each(|cluster| cluster.embed_ca(bundle.as_bytes()));
    Ok(kubeconfig)
}
