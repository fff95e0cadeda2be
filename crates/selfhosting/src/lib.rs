//! `alpha selfhosting`: converts the static Pods of the control plane to DaemonSets, and back.
//!
//! etcd stays a static Pod. For each other component, a DaemonSet Pod first listens on the same port next to
//! the static Pod, so the component is always available. The static manifests are saved. At each boot a
//! systemd service restores them, because the kubelet learns of other Pods only from an API server, and
//! pivots the node again once the static Pods run.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]

mod boot;
mod credentials;
mod error;
mod pivot;
mod saved_cluster;
mod site;
mod static_pod;
mod status;
mod twin;
mod unpivot;

use cluster::artifacts::static_pod::Component;
use kubeadm::Context;
use kubeadm::actions::components::former_control_plane;
use kubeadm::observed::self_hosted;

pub use error::SelfHostingError;
pub use pivot::{PivotRequest, pivot, recover};
pub use status::{NodeStatus, Runs, status};
pub use unpivot::unpivot;

/// The order in which components become DaemonSets. The DaemonSet controller runs in the last one.
const ORDER: [Component; 3] =
    [Component::KubeApiServer, Component::KubeScheduler, Component::KubeControllerManager];

/// Fails if another tool has joined this host to a different cluster than the saved manifests belong to. Also
/// removes the boot service, which would only fail again.
fn require_own_cluster(context: Context<'_>) -> Result<(), SelfHostingError> {
    if saved_cluster::is_of_this_cluster(context)? {
        return Ok(());
    }
    former_control_plane::remove_unit(context)?;
    Err(SelfHostingError::OtherCluster {
        directory: self_hosted::directory(context),
        pins: saved_cluster::pins(context),
    })
}

#[cfg(test)]
mod tests;
