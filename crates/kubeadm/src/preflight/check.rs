//! kubeadm's preflight checks as data, and their names. Each variant states the condition that must hold.

use cluster::api::version::KubernetesVersion;
use host::Code;

use super::extra::Extra;
use super::names::{Kind, kinds};
use crate::context::finding::CheckName;

/// One check and the values it compares with.
#[derive(Clone, Debug, PartialEq)]
pub enum Check {
    /// The user is root.
    PrivilegedUser,
    /// There are enough processors.
    Processors { required: usize },
    /// There is enough memory.
    Memory {
        /// The required memory, in MiB.
        required: u64,
    },
    /// The control plane is not newer than this program.
    KubernetesVersion {
        /// The control plane's version, `v1.37.0`.
        target: String,
        /// This program's version.
        program: KubernetesVersion,
    },
    /// firewalld does not block the cluster's traffic.
    Firewalld {
        /// Ports that must be reachable.
        ports: Vec<i32>,
        /// The Pod and Service CIDRs, whose packets must be allowed.
        ranges: Vec<String>,
    },
    /// A port is free.
    PortFree {
        /// The address to bind; empty for all addresses.
        address: String,
        port: i32,
    },
    /// A file does not exist.
    FileFree { path: String },
    /// A directory does not exist or is empty.
    DirectoryFree { path: String },
    /// A file of the client certificate for an external etcd exists.
    EtcdClientFile { path: String },
    /// A kernel setting has a value.
    KernelSetting {
        /// The setting's file below `/proc/sys`.
        path: &'static str,
        /// What the file must begin with.
        value: &'static str,
    },
    /// A program is installed.
    Program { name: &'static str },
    /// The API server is reached without an HTTP proxy.
    Proxy {
        /// The API server's host name or address.
        host: String,
    },
    /// A subnet is reached without an HTTP proxy.
    ProxyOfSubnet { subnet: String },
    /// The container runtime responds and is ready.
    Runtime,
    /// The container runtime is new enough for the kubelet.
    RuntimeVersion {
        /// The release in which the kubelet will require the newer runtime, in the words of the warning.
        required_in: &'static str,
    },
    /// Swap is off.
    Swap,
    /// Kernel and cgroups have what Kubernetes needs.
    System {
        /// The kubelet whose requirements apply.
        kubelet: KubeletOf,
    },
    /// The node's name is valid and resolves.
    Hostname { node_name: String },
    /// The kubelet's version is compatible with this program and the control plane.
    KubeletVersion {
        /// The control plane's version; unknown while joining.
        control_plane: Option<String>,
        /// The oldest kubelet this program works with.
        minimum: KubernetesVersion,
    },
    /// A service exists and starts at boot.
    Service {
        name: &'static str,
        /// The spelling of the service in the check's name.
        label: &'static str,
    },
    /// An external etcd is new enough.
    ExternalEtcdVersion,
    /// A check that kubeadm does not have.
    Extra(Extra),
}

/// Whose requirements the system verification applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KubeletOf {
    Now,
    /// The kubelet that an upgrade brings: one minor version newer.
    NextMinor,
    /// No kubelet is consulted, and the required kernel options do not depend on the cgroup version.
    Nobody,
}

kinds! {
    Check {
        PrivilegedUser: "IsPrivilegedUser", Code("preflight.is-privileged-user");
        Processors: "NumCPU", Code("preflight.num-cpu");
        Memory: "Mem", Code("preflight.mem");
        KubernetesVersion: "KubernetesVersion", Code("preflight.kubernetes-version");
        Firewalld: "Firewalld", Code("preflight.firewalld");
        PortFree: "Port-", Code("preflight.port-in-use");
        FileFree: "FileAvailable--", Code("preflight.file-available");
        DirectoryFree: "DirAvailable--", Code("preflight.dir-available");
        EtcdClientFile: "ExternalEtcdClientCertificates", Code("preflight.external-etcd-client-certificates");
        KernelSetting: "FileContent--", Code("preflight.file-content");
        Program: "FileExisting-", Code("preflight.file-existing");
        Proxy: "HTTPProxy", Code("preflight.http-proxy");
        ProxyOfSubnet: "HTTPProxyCIDR", Code("preflight.http-proxy-cidr");
        Runtime: "CRI", Code("preflight.cri");
        RuntimeVersion: "ContainerRuntimeVersion", Code("preflight.container-runtime-version");
        Swap: "Swap", Code("preflight.swap");
        System: "SystemVerification", Code("preflight.system-verification");
        Hostname: "Hostname", Code("preflight.hostname");
        KubeletVersion: "KubeletVersion", Code("preflight.kubelet-version");
        Service: "Service-", Code("preflight.service");
        ExternalEtcdVersion: "ExternalEtcdVersion", Code("preflight.external-etcd-version");
    }
    inner Extra
}

impl Check {
    /// The name that `--ignore-preflight-errors` takes.
    pub fn name(&self) -> CheckName {
        let kind = self.kind().name;
        let subject = match self {
            Self::PortFree { port, .. } => port.to_string(),
            Self::FileFree { path } | Self::DirectoryFree { path } => path.replace('/', "-"),
            Self::KernelSetting { path, .. } => path.replace('/', "-"),
            Self::Program { name } => (*name).to_owned(),
            Self::Service { label, .. } => (*label).to_owned(),
            _ => return CheckName(kind.to_owned()),
        };
        CheckName(format!("{}-{subject}", kind.trim_end_matches('-')))
    }

    /// The error code of the check's findings.
    pub fn code(&self) -> Code {
        self.kind().code
    }
}
