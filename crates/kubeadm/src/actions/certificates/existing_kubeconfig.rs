//! Checks that an existing kubeconfig can be used: it must trust the cluster CA.
//!
//! The client certificate in it is not checked: that is the user's choice. Corresponds to upstream's `validateKubeConfig`.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::{Kubeconfig, KubeconfigError};
use host::{HostError, Observe};
use pki::Certificate;
use thiserror::Error;

use crate::Event;
use crate::context::event::Warning;

/// Why an existing kubeconfig cannot be used.
#[derive(Debug, Error)]
pub enum ExistingKubeconfigError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("failed to load kubeconfig file {path} that already exists on disk")]
    Malformed { path: PathBuf, source: KubeconfigError },
    #[error("failed to find CurrentContext in Contexts of the kubeconfig file {path}")]
    NoContext { path: PathBuf },
    #[error("failed to find the given CurrentContext Cluster in Clusters of the kubeconfig file {path}")]
    NoCluster { path: PathBuf },
    #[error("the kubeconfig file {path:?} contains an invalid CA cert")]
    NoAuthority { path: PathBuf },
    /// The kubeconfig trusts a different CA.
    #[error(
        "a kubeconfig file {path:?} exists but does not contain a trusted CA in its current context's cluster. \
         Total CA certificates found: {found}"
    )]
    OtherAuthority {
        path: PathBuf,
        /// The number of CA certificates in the kubeconfig.
        found: usize,
    },
}

/// Checks an existing kubeconfig, and returns the warnings about it. Returns `None` if the file does not exist.
pub(crate) fn check(
    host: &dyn Observe,
    path: &Path,
    server: &str,
    trusted: &[Certificate],
) -> Result<Option<Vec<Event>>, ExistingKubeconfigError> {
    let Some(text) = host.read_text(path)? else { return Ok(None) };
    let path = path.to_path_buf();
    let existing = match Kubeconfig::parse(&text) {
        Ok(existing) => existing,
        Err(source) => return Err(ExistingKubeconfigError::Malformed { path, source }),
    };
    let Some(context) = existing.contexts.get(&existing.current_context) else {
        return Err(ExistingKubeconfigError::NoContext { path });
    };
    let Some(cluster) = existing.clusters.get(context.cluster()) else {
        return Err(ExistingKubeconfigError::NoCluster { path });
    };
    let mut ca = cluster.ca_data();
    if ca.is_empty() && !cluster.ca_file().is_empty() {
        ca = host.read(Path::new(cluster.ca_file()))?.unwrap_or_default();
    }
    match Certificate::parse_all_pem(&ca) {
        Err(_) => Err(ExistingKubeconfigError::NoAuthority { path }),
        // As in kubeadm, only the first CA certificate counts.
        Ok(found) if !found.first().is_some_and(|first| trusted.contains(first)) => {
            Err(ExistingKubeconfigError::OtherAuthority { path, found: found.len() })
        }
        // A different server is the user's choice, so it is only a warning.
        Ok(_) if cluster.server() != server => {
            let message = format!(
                "a kubeconfig file {path:?} exists already but has an unexpected API Server URL: expected: {server}, \
                 got: {}",
                cluster.server()
            );
            Ok(Some(vec![Warning::new(message).at("kubeconfig.go:291").into()]))
        }
        Ok(_) => Ok(Some(Vec::new())),
    }
}
