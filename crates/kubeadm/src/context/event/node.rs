//! Notices about draining, changing and uncordoning a node.

use std::path::PathBuf;
use std::time::Duration;

use cri::CgroupDriver;

use super::Notice;

#[derive(Clone, Debug, PartialEq)]
pub enum NodeNotice {
    /// The node was cordoned.
    Closed(String),
    /// The node was already cordoned, and will stay cordoned.
    ClosedBefore(String),
    /// A Pod is being evicted. Holds its namespace and name.
    Evicting(String),
    /// A Pod cannot be evicted yet.
    Blocked {
        /// The Pod's namespace and name.
        pod: String,
        reason: String,
    },
    /// The node was uncordoned.
    Opened(String),
    /// All remaining Pods are being stopped.
    EndingPods,
    /// The container runtime is being restarted.
    RestartingRuntime {
        service: String,
        /// The runtime's new cgroup driver, if it is known.
        driver: Option<CgroupDriver>,
    },
    /// The control plane is being restarted for a kubelet of another release.
    RestartingControlPlane,
    /// A file is changed.
    Writing(&'static str),
    /// A step of preparing or unpreparing a machine, as an imperative phrase.
    Doing(String),
    /// A bundle has been verified and is about to be used.
    UsingBundle {
        path: PathBuf,
        /// The bundle's Kubernetes version.
        version: String,
        architecture: &'static str,
        /// The bundle's digest, in hexadecimal.
        digest: String,
    },
    /// The API server is unreachable, possibly because it has just been started.
    WaitingForApiServer(Duration),
    /// Waiting for the node to become Ready.
    WaitingForNode(String),
}

impl From<NodeNotice> for Notice {
    fn from(notice: NodeNotice) -> Self {
        Self::Node(notice)
    }
}
