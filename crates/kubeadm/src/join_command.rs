//! The command that joins a node, made from a kubeconfig.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/util/join.go`.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use host::{Code, Explain, HostError, Observe};
use pki::Certificate;
use thiserror::Error;

use crate::observed::certificates::rotation;

/// What a node needs to find and trust a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterAddress {
    /// `host:port`.
    pub endpoint: String,
    /// The hashes of the cluster's CAs, as `sha256:<hex>`.
    pub pins: Vec<String>,
}

/// Why a kubeconfig gives no join command.
#[derive(Debug, Error)]
pub enum JoinCommandError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("failed to load kubeconfig: open {path}: no such file or directory")]
    Missing { path: PathBuf },
    #[error("malformed kubeconfig file: {path}: {reason}")]
    Malformed { path: PathBuf, reason: String },
    #[error("no CA certificates found in kubeconfig")]
    NoAuthority,
    #[error("failed to parse CA certificate from kubeconfig")]
    Authority(#[source] pki::CertificateError),
}

impl Explain for JoinCommandError {
    fn code(&self) -> Code {
        Code("join-command.kubeconfig")
    }

    fn help(&self) -> Option<String> {
        Some("use a kubeconfig that embeds the cluster's CA certificate: --kubeconfig /etc/kubernetes/admin.conf".into())
    }
}

/// Reads the endpoint and the CA hashes from a kubeconfig.
pub fn cluster_address(host: &dyn Observe, path: &Path) -> Result<ClusterAddress, JoinCommandError> {
    let text = host.read_text(path)?.ok_or_else(|| JoinCommandError::Missing { path: path.into() })?;
    let malformed = |reason: String| JoinCommandError::Malformed { path: path.into(), reason };
    let kubeconfig = Kubeconfig::parse(&text).map_err(|e| malformed(e.to_string()))?;
    let (_, cluster) =
        kubeconfig.current_cluster().ok_or_else(|| malformed("its current context has no cluster".into()))?;
    let mut ca = cluster.ca_data();
    if ca.is_empty() && !cluster.ca_file().is_empty() {
        ca = host.read(Path::new(cluster.ca_file()))?.unwrap_or_default();
    }
    if ca.is_empty() {
        return Err(JoinCommandError::NoAuthority);
    }
    let certificates = Certificate::parse_all_pem(&ca).map_err(JoinCommandError::Authority)?;
    // Skip the bridge of a rotation: it has the same key as the new CA.
    let cas = certificates.iter().filter(|ca| Some(*ca) != rotation::bridge(&certificates));
    Ok(ClusterAddress {
        endpoint: cluster.server().replace("https://", ""),
        pins: cas.map(|ca| ca.public_key().pin().to_string()).collect(),
    })
}
