//! Checks that the cluster can accept another control-plane node, and that this host has the shared certificates.
//!
//! Corresponds to upstream's `checkIfReadyForAdditionalControlPlane`.

use std::path::Path;

use cluster::api::internal::{Etcd, InitConfiguration};
use cluster::artifacts::kubeconfig::Kubeconfig;
use host::diagnostic::one_line;
use host::{Code, Explain};
use pki::Certificate;
use thiserror::Error;

use crate::Context;
use crate::observed::certificates::authority::{StackedEtcd, missing_of_shared};
use crate::observed::certificates::rotation;
use crate::preflight::checks::SharedCertificates;

/// Why this host cannot join as a control-plane node.
#[derive(Debug, Error)]
pub enum NotReady {
    /// The cluster has no control-plane endpoint.
    #[error(
        "unable to add a new control plane instance to a cluster that doesn't have a stable controlPlaneEndpoint \
         address"
    )]
    NoEndpoint,
    /// Shared certificates were neither uploaded nor copied.
    #[error("{}", if let [one] = .0.as_slice() { one.clone() } else { format!("[{}]", .0.join(", ")) })]
    Certificates(Vec<String>),
    /// DIFFERS: kubeadm joins, and the controller manager of the new node cannot start with the CA file of a rotation.
    #[error("no control-plane node can join while the CA of the cluster is being replaced")]
    Rotating,
}

impl Explain for NotReady {
    fn code(&self) -> Code {
        Code(match self {
            Self::NoEndpoint => "join.no-endpoint",
            Self::Certificates(_) => "join.no-certificates",
            Self::Rotating => "join.rotating",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoEndpoint => {
                "add one by running this on the existing control-plane nodes: kubewright endpoint set HOST:PORT"
            }
            Self::Rotating => "finish or abort the rotation first; see on a control-plane node: kubewright certs rotate-ca status",
            Self::Certificates(_) => {
                "on a control-plane node: kubeadm init phase upload-certs --upload-certs; then join with \
                 --certificate-key and the key it prints"
            }
        }
        .into())
    }
}

/// Refuses a cluster that publishes the bridge of a rotation among its CAs.
pub fn check_no_rotation(bootstrap: &Kubeconfig) -> Result<(), NotReady> {
    let published = bootstrap.current_cluster().map(|(_, cluster)| cluster.ca_data()).unwrap_or_default();
    let cas = Certificate::parse_all_pem(&published).unwrap_or_default();
    rotation::bridge(&cas).map_or(Ok(()), |_| Err(NotReady::Rotating))
}

/// Checks the cluster's configuration and the certificates on this host.
pub fn check(
    context: Context<'_>,
    config: &InitConfiguration,
    certificates: SharedCertificates,
) -> Result<(), NotReady> {
    if config.cluster.control_plane_endpoint.is_empty() {
        return Err(NotReady::NoEndpoint);
    }
    if certificates == SharedCertificates::Downloaded {
        return Ok(());
    }
    let etcd = match config.cluster.etcd {
        Etcd::Local(_) => StackedEtcd::Yes,
        Etcd::External(_) => StackedEtcd::No,
    };
    let missing = missing_of_shared(context, Path::new(&config.cluster.certificates_dir), etcd);
    if missing.is_empty() {
        return Ok(());
    }
    Err(NotReady::Certificates(missing.iter().map(|error| one_line(error)).collect()))
}
