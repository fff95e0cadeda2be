//! `zone status`: what a cluster has in each zone, and what is left of it when one is lost.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

mod capacity;
mod endpoint;
mod label;
mod loss;
mod observe;
mod warnings;

use std::collections::BTreeSet;
use std::path::Path;

use cluster::kube::{ApiError, Client, ConnectError, Connection};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::Context;
use thiserror::Error;

pub use capacity::Capacity;
pub use endpoint::Endpoint;
pub use label::{LabelRequest, Labelled, label};
pub use loss::{Loss, Remaining, Survival, ZoneTolerance};
pub use warnings::Warning;

/// A cluster by its zones.
#[derive(Clone, Debug, PartialEq)]
pub struct Zones {
    pub nodes: Vec<Node>,
    pub api_servers: Vec<Part>,
    /// The voting etcd members.
    pub etcd: Vec<Part>,
    /// Pods of CoreDNS.
    pub dns: Vec<Part>,
    pub endpoint: Endpoint,
    /// Services that keep their traffic near the client, by namespace and name.
    pub near: Vec<String>,
}

/// The zone-related facts of a Node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Node {
    pub name: String,
    pub is_control_plane: bool,
    pub is_windows: bool,
    pub zone: Option<String>,
    pub region: Option<String>,
    /// The values of the deprecated zone and region labels.
    pub old: [Option<String>; 2],
    /// The instance type, or the architecture.
    pub kind: String,
    /// The cloud provider: `aws`, from `aws:///eu-west-1a/i-0123`.
    pub provider: Option<String>,
    pub addresses: Vec<String>,
    /// Whether the node is ready and accepts ordinary Pods.
    pub takes_pods: bool,
    pub capacity: Capacity,
}

/// One replica of a component, such as an API server or an etcd member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    pub name: String,
    /// `None` if the zone is unknown.
    pub zone: Option<String>,
    pub is_healthy: bool,
}

/// Why a `zone` command failed.
#[derive(Debug, Error)]
pub enum ZoneError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("the API server did not do what was asked")]
    Api(#[from] ApiError),
    /// The zone of an object cannot be determined from its labels.
    #[error("{object} cannot be labelled: {reason}")]
    Label { object: String, reason: String },
    /// A volume cannot be moved to another zone.
    #[error("PersistentVolume {volume} is in zone {zone}, and a volume cannot move")]
    Moved { volume: String, zone: String },
}

impl Explain for ZoneError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Connect(e) => e,
            Self::Api(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Label { .. } | Self::Moved { .. } => Code("zone.label"),
            Self::Host(_) | Self::Connect(_) | Self::Api(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Moved { .. } => Some("create a new volume in the other zone, and copy the data".into()),
            Self::Label { .. } => {
                Some("say where it is: add --zone, and --region if there are several".into())
            }
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// Inspects a cluster without changing it.
pub async fn zones(context: Context<'_>, kubeconfig: &Path) -> Result<Zones, ZoneError> {
    let client = Client::open(context.host, kubeconfig, &Connection::default()).await?;
    Ok(observe::zones(context, &client).await?)
}

impl Zones {
    /// All zones, by name.
    pub fn names(&self) -> BTreeSet<&str> {
        self.nodes.iter().filter_map(|node| node.zone.as_deref()).collect()
    }

    /// The nodes of a zone; `None`: those without one.
    pub fn nodes_in(&self, zone: Option<&str>) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |node| node.zone.as_deref() == zone)
    }

    /// The zones that have an API server or an etcd member.
    pub fn control_plane_zones(&self) -> BTreeSet<&str> {
        self.api_servers.iter().chain(&self.etcd).filter_map(|part| part.zone.as_deref()).collect()
    }
}

#[cfg(test)]
mod tests;
