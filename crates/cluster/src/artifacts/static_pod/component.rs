//! The components that run as static Pods.

use serde::{Deserialize, Serialize};

use crate::artifacts::layout;
use crate::artifacts::patches::PatchTarget;

/// A component of the control plane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Component {
    Etcd,
    KubeApiServer,
    KubeControllerManager,
    KubeScheduler,
}

impl Component {
    /// All components, in the order in which `init` creates them.
    pub const ALL: [Self; 4] =
        [Self::Etcd, Self::KubeApiServer, Self::KubeControllerManager, Self::KubeScheduler];

    /// The components released with Kubernetes, in the order in which `init` makes them.
    pub const CONTROL_PLANE: [Self; 3] =
        [Self::KubeApiServer, Self::KubeControllerManager, Self::KubeScheduler];

    /// The name of the component's Pod, container and command.
    pub fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::KubeApiServer => "kube-apiserver",
            Self::KubeControllerManager => "kube-controller-manager",
            Self::KubeScheduler => "kube-scheduler",
        }
    }

    pub fn manifest(self) -> String {
        layout::manifest(self.name())
    }

    /// The component as a patch target.
    pub fn patch_target(self) -> PatchTarget {
        match self {
            Self::Etcd => PatchTarget::Etcd,
            Self::KubeApiServer => PatchTarget::KubeApiServer,
            Self::KubeControllerManager => PatchTarget::KubeControllerManager,
            Self::KubeScheduler => PatchTarget::KubeScheduler,
        }
    }
}
