//! What the kubelet has put into the volumes of this node's Pods. It outlasts the loss of the node's own files.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_DIR;
use host::Observe;

/// The paths that a file would have in the volumes of one kind, such as `configmap`.
pub fn files(host: &dyn Observe, kind: &str, name: &str) -> Vec<PathBuf> {
    let entries = |directory: PathBuf| {
        host.list(&directory).unwrap_or_default().into_iter().flatten().map(move |name| directory.join(name))
    };
    let pods = entries(Path::new(KUBELET_DIR).join("pods"));
    pods.flat_map(|pod| entries(pod.join(format!("volumes/kubernetes.io~{kind}"))))
        .map(|volume| volume.join(name))
        .collect()
}

/// The tokens of service accounts. Only a working cluster issues them, and the kubelet renews them every hour.
pub fn tokens(host: &dyn Observe) -> Vec<PathBuf> {
    files(host, "projected", "token")
        .into_iter()
        .filter(|path| matches!(host.info(path), Ok(Some(_))))
        .collect()
}
