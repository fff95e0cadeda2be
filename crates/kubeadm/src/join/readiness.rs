//! Checks that the cluster can accept another control-plane node, and that this host has the shared certificates.
//!
//! Corresponds to upstream's `checkIfReadyForAdditionalControlPlane`.

use std::path::Path;

use cluster::api::internal::{Etcd, InitConfiguration};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::upload_certs::{ENCRYPTION_FILE, transfers};
use cluster::kube::{Client, Connection};
use host::diagnostic::one_line;
use host::{Code, Explain};
use jiff::SignedDuration;
use pki::Certificate;
use thiserror::Error;

use crate::Context;
use crate::kubeconfig_user::{Authentication, UserRequest, kubeconfig_in};
use crate::observed::certificates::authority::{StackedEtcd, missing_of_shared};
use crate::observed::certificates::rotation;
use crate::observed::encryption::{hash, loaded_file};
use crate::preflight::checks::SharedCertificates;
use crate::situation::Unfinished;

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
    /// DIFFERS: kubeadm joins, and the new API server writes Secrets that the others cannot read.
    #[error("{0} is missing, or has other keys than the API servers of the cluster")]
    Keys(String),
}

impl Explain for NotReady {
    fn code(&self) -> Code {
        Code(match self {
            Self::NoEndpoint => "join.no-endpoint",
            Self::Certificates(_) => "join.no-certificates",
            Self::Keys(_) => "join.other-keys",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoEndpoint => {
                "add one by running this on the existing control-plane nodes: kubewright endpoint set HOST:PORT"
            }
            Self::Keys(_) => "copy the file from a control-plane node, or join with --certificate-key",
            Self::Certificates(_) => {
                "on a control-plane node: kubeadm init phase upload-certs --upload-certs; then join with \
                 --certificate-key and the key it prints"
            }
        }
        .into())
    }
}

/// The rotation of a cluster that publishes a bridge among its CAs. A token may read nothing else of an older release's.
pub fn published_rotation(bootstrap: &Kubeconfig) -> Option<Unfinished> {
    let cas = Certificate::parse_all_pem(&bootstrap.current_cluster()?.1.ca_data()).ok()?;
    rotation::bridge(&cas).map(|_| Unfinished::ROTATION)
}

/// Checks that the key file of `encryption` is the cluster's current one. `reset` keeps the file, so it may be stale.
pub async fn check_keys(context: Context<'_>, config: &InitConfiguration) -> Result<(), NotReady> {
    let Some(file) = transfers(&config.cluster).into_iter().find(|file| file.key == ENCRYPTION_FILE) else {
        return Ok(());
    };
    let own = context.host.read(Path::new(&file.path)).ok().flatten().map(|content| hash(&content));
    match (own, loaded_keys(context, config).await) {
        (Some(own), loaded) if loaded.as_ref().is_none_or(|loaded| *loaded == own) => Ok(()),
        _ => Err(NotReady::Keys(file.path)),
    }
}

/// The hash of the key file that an API server has loaded. A token may not ask, so the copied CA signs a short-lived user.
async fn loaded_keys(context: Context<'_>, config: &InitConfiguration) -> Option<String> {
    let authentication = Authentication::Certificate { organizations: vec!["system:monitoring".into()] };
    let user = UserRequest {
        config: None,
        name: "kubewright-join".into(),
        authentication,
        lifetime: SignedDuration::from_hours(1),
    };
    let kubeconfig = kubeconfig_in(context, config, &user).ok()?.render();
    let client = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.ok()?;
    loaded_file(&client.text("/metrics").await.ok()?).map(str::to_owned)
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
