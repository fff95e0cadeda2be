//! The progress messages for draining, changing and uncordoning a node.

use cluster::api::schema::GoDuration;
use kubeadm::context::event::node::NodeNotice;

/// The text of a notice, including its newline.
pub fn text(notice: &NodeNotice) -> String {
    use NodeNotice as N;
    let line = match notice {
        N::Closed(node) => format!("[drain] Node {node} cordoned"),
        N::ClosedBefore(node) => {
            format!("[drain] Node {node} was already cordoned, and will stay cordoned afterwards")
        }
        N::Evicting(pod) => format!("[drain] Evicting Pod {pod}"),
        N::Blocked { pod, reason } => format!("[drain] Pod {pod} cannot be evicted yet: {reason}"),
        N::Opened(node) => format!("[drain] Node {node} uncordoned"),
        N::EndingPods => "[node] Stopping the remaining Pods".into(),
        N::RestartingRuntime { service, driver: Some(driver) } => {
            format!("[node] Restarting {service} with the cgroup driver {}", driver.name())
        }
        N::RestartingRuntime { service, driver: None } => format!("[node] Restarting {service}"),
        N::RestartingControlPlane => "[node] Restarting the control plane for the new kubelet".into(),
        N::Doing(what) => format!("[prepare] {what}"),
        N::UsingBundle { path, version, architecture, digest } => {
            format!(
                "[bundle] Using {}: Kubernetes {version} for {architecture}, sha256:{digest}",
                path.display()
            )
        }
        N::Writing(path) => format!("[node] Writing {path}"),
        N::WaitingForApiServer(limit) => {
            format!("[node] Waiting for the API server. This can take up to {}", GoDuration::from(*limit))
        }
        N::WaitingForNode(node) => format!("[node] Waiting for node {node} to be Ready"),
    };
    line + "\n"
}
