//! The programs, units and settings that make a host a node, at the paths that the projects' own packages use.
//!
//! Bundles and test machines get the same files. The texts are in the folder `node`.

use std::path::PathBuf;

/// The systemd unit of containerd.
pub const CONTAINERD_UNIT: &str = include_str!("../node/containerd.service");
/// The systemd unit of the kubelet.
pub const KUBELET_UNIT: &str = include_str!("../node/kubelet.service");
/// The drop-in with which the kubelet reads kubeadm's files.
pub const KUBELET_DROP_IN: &str = include_str!("../node/10-kubeadm.conf");
const CONTAINERD_CONFIG: &str = include_str!("../node/containerd.toml");

/// A copy of containerd's first configuration. It also shows that a host's containerd came from a bundle.
pub const CONTAINERD_DEFAULTS: &str = "usr/share/containerd/config.default.toml";
/// The directory of containerd and runc.
pub const RUNTIME_DIRECTORY: &str = "usr/local/bin";
/// The programs of a containerd release.
pub const CONTAINERD_PROGRAMS: [&str; 3] = ["containerd", "containerd-shim-runc-v2", "ctr"];
/// The directory of the CNI plugins.
pub const CNI_DIRECTORY: &str = "opt/cni/bin";

/// The directories with the programs of a node.
#[derive(Clone, Debug)]
pub struct NodePrograms {
    /// The directory of the kubelet and kubectl.
    pub kubernetes: PathBuf,
    /// The directory of [`CONTAINERD_PROGRAMS`].
    pub containerd: PathBuf,
    /// The directory of runc.
    pub runc: PathBuf,
    /// The directory of etcdctl and etcdutl.
    pub etcd: PathBuf,
    /// The directory of the CNI plugins.
    pub cni_plugins: PathBuf,
}

/// A file of a node.
#[derive(Clone, Debug)]
pub struct NodeFile {
    /// The path relative to the node's root, such as `usr/bin/kubelet`.
    pub path: String,
    /// What the file contains.
    pub content: NodeContent,
}

/// The content of a file of a node.
#[derive(Clone, Debug)]
pub enum NodeContent {
    /// An existing program on this machine.
    Program(PathBuf),
    /// The text of a configuration file or a unit.
    Text(String),
}

/// Returns the files of a node whose Pod sandboxes use `sandbox_image`.
pub fn node_files(programs: &NodePrograms, sandbox_image: &str) -> Vec<NodeFile> {
    let folders: [(&str, &PathBuf, &[&str]); 5] = [
        ("usr/bin", &programs.kubernetes, &["kubelet", "kubectl"]),
        (RUNTIME_DIRECTORY, &programs.containerd, &CONTAINERD_PROGRAMS),
        (RUNTIME_DIRECTORY, &programs.runc, &["runc"]),
        ("usr/local/bin", &programs.etcd, &["etcdctl", "etcdutl"]),
        (CNI_DIRECTORY, &programs.cni_plugins, &["bridge", "host-local", "loopback", "portmap", "ptp"]),
    ];
    let config = CONTAINERD_CONFIG.replace("{sandbox_image}", sandbox_image);
    let texts = [
        ("etc/default/kubelet", "KUBELET_EXTRA_ARGS=\n"),
        ("usr/lib/systemd/system/containerd.service", CONTAINERD_UNIT),
        ("usr/lib/systemd/system/kubelet.service", KUBELET_UNIT),
        ("usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf", KUBELET_DROP_IN),
        ("etc/containerd/config.toml", &config),
        (CONTAINERD_DEFAULTS, &config),
    ];
    let mut files = Vec::new();
    for (folder, directory, names) in folders {
        files.extend(names.iter().map(|name| NodeFile {
            path: format!("{folder}/{name}"),
            content: NodeContent::Program(directory.join(name)),
        }));
    }
    files.extend(
        texts.map(|(path, text)| NodeFile { path: path.into(), content: NodeContent::Text(text.into()) }),
    );
    files
}
