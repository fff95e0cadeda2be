//! Errors of `alpha selfhosting`.

use std::path::PathBuf;

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::config::load::LoadError;
use thiserror::Error;

/// Why a pivot to DaemonSets, or back to static Pods, failed.
#[derive(Debug, Error)]
pub enum SelfHostingError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// The configuration file cannot be used.
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("this host is not a control-plane node: {path} does not exist")]
    NoControlPlane { path: PathBuf },
    #[error("the control plane of this node is not self-hosted")]
    NotSelfHosted,
    /// The saved manifests are from a cluster that this node no longer belongs to.
    #[error(
        "the control plane that is kept in {directory} is that of another cluster: it had another CA than this node has"
    )]
    OtherCluster {
        directory: PathBuf,
        /// The file with the CA hashes of that cluster.
        pins: PathBuf,
    },
    #[error("{path} is not the manifest of a control-plane component")]
    Manifest { path: PathBuf },
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("{context}")]
    Api { context: &'static str, source: ApiError },
    /// The static Pods are not healthy, or do not come back.
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error("the container runtime returned an error")]
    Runtime(#[from] cri::Error),
    /// The API server binds to a single address, so a second one could not be distinguished from it.
    #[error("the API server listens at {address} only, so a second one cannot start beside it")]
    Bound { address: String },
    /// A DaemonSet Pod can advertise only its node's primary address.
    #[error(
        "the API server advertises {advertised}, but the address of this node is {node}: Pods of a DaemonSet can advertise only that"
    )]
    Address { advertised: String, node: String },
    /// This node's manifest differs from the DaemonSet, which all nodes share.
    #[error(
        "{component} of this node is not like that of the DaemonSet, which other nodes use: {difference}"
    )]
    Differs { component: &'static str, difference: String },
    /// Each node has its own certificates, so one Secret cannot serve several nodes.
    #[error(
        "certificates can be stored in Secrets only if there is one control-plane node; this cluster has {nodes}"
    )]
    SeveralNodes { nodes: usize },
    /// The replacement Pod does not become ready.
    #[error("the new Pod of {component} does not become ready: {reason}. Its static Pod is still in charge")]
    NotReady { component: &'static str, reason: String },
    /// The replacement Pod became ready, but did not work once the static Pod was gone.
    #[error("the new Pod of {component} did not take over, so its static Pod was put back: {reason}")]
    Silent { component: &'static str, reason: String },
}

impl Explain for SelfHostingError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Load(e) => e,
            Self::Connect(e) => e,
            Self::Api { source, .. } => source,
            Self::Change(e) => e,
            Self::Runtime(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoControlPlane { .. } => Code("node.none"),
            Self::NotSelfHosted => Code("selfhosting.not-in-force"),
            Self::OtherCluster { .. } => Code("selfhosting.other-cluster"),
            Self::Manifest { .. }
            | Self::Bound { .. }
            | Self::Address { .. }
            | Self::Differs { .. }
            | Self::SeveralNodes { .. } => Code("selfhosting.unsuited"),
            Self::NotReady { .. } | Self::Silent { .. } => Code("selfhosting.not-ready"),
            Self::Host(_)
            | Self::Load(_)
            | Self::Connect(_)
            | Self::Api { .. }
            | Self::Change(_)
            | Self::Runtime(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoControlPlane { .. } => "run the command on a control-plane node, as root".into(),
            Self::NotSelfHosted => "kubewright alpha selfhosting status shows which nodes are".into(),
            Self::OtherCluster { directory, pins } => format!(
                "delete {}; only if this is still the same cluster, with a new CA, delete {} instead, and run: kubewright alpha \
                 selfhosting recover",
                directory.display(),
                pins.display()
            ),
            Self::Bound { .. } => {
                "remove bind-address from the arguments of the API server, then run the command again".into()
            }
            Self::Address { advertised, .. } => {
                format!("start the kubelet with --node-ip={advertised}, then run the command again")
            }
            Self::Differs { .. } => {
                "give all control-plane nodes the same manifests: kubewright upgrade diff shows what differs from the \
                 cluster configuration"
                    .into()
            }
            Self::SeveralNodes { .. } => "run the command without --store-certs-in-secrets".into(),
            Self::NotReady { component, .. } | Self::Silent { component, .. } => format!(
                "read its log: kubectl --namespace kube-system logs --selector k8s-app=self-hosted-{component}; then run \
                 the command again, or go back: kubewright alpha selfhosting unpivot"
            ),
            _ => self.inner()?.help()?,
        })
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::OtherCluster { .. }
            | Self::Bound { .. }
            | Self::Address { .. }
            | Self::Differs { .. }
            | Self::SeveralNodes { .. } => ExitStatus::Unsafe,
            Self::NotReady { .. } | Self::Silent { .. } => ExitStatus::Partly,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
