//! The controls of the CIS Kubernetes Benchmark that can be checked from files and flags, with their numbers in 1.12 and 2.0.

/// A control of the benchmark.
pub struct Check {
    pub id: &'static str,
    pub demand: Demand,
}

/// What must hold on a machine.
pub enum Demand {
    /// A file or directory, if it exists, has this owner and no permissions beyond `mode`.
    File { path: &'static str, owner: &'static str, mode: u32 },
    /// No file below `directory` whose name ends with `end` has permissions beyond `mode`.
    Files { directory: &'static str, end: &'static str, mode: u32 },
    /// An argument of a process has one of these values; `*` matches any value.
    Argument { process: &'static str, name: &'static str, values: &'static [&'static str] },
    /// The value of an argument contains `word`.
    Contains { process: &'static str, name: &'static str, word: &'static str },
    /// A process does not have an argument.
    Without { process: &'static str, name: &'static str },
    /// The value of an argument does not contain `word`.
    Lacks { process: &'static str, name: &'static str, word: &'static str },
    /// The kubelet's configuration has these lines one after the other, ignoring the space around each.
    Kubelet(&'static str),
    /// The kubelet's configuration does not have this line.
    KubeletLacks(&'static str),
}

use Demand::{Argument, Contains, File, Files, Kubelet, KubeletLacks, Lacks, Without};

const API: &str = "kube-apiserver";
const MANAGER: &str = "kube-controller-manager";
const SCHEDULER: &str = "kube-scheduler";
const ETCD: &str = "etcd";
const ROOT: &str = "root:root";
const GIVEN: &[&str] = &["*"];

const fn check(id: &'static str, demand: Demand) -> Check {
    Check { id, demand }
}

const fn closed(id: &'static str, path: &'static str) -> Check {
    check(id, File { path, owner: ROOT, mode: 0o600 })
}

const fn argument(
    id: &'static str,
    process: &'static str,
    name: &'static str,
    values: &'static [&'static str],
) -> Check {
    check(id, Argument { process, name, values })
}

/// The controls for control-plane nodes.
pub const CONTROL_PLANE: &[Check] = &[
    closed("1.1.1-2", "/etc/kubernetes/manifests/kube-apiserver.yaml"),
    closed("1.1.3-4", "/etc/kubernetes/manifests/kube-controller-manager.yaml"),
    closed("1.1.5-6", "/etc/kubernetes/manifests/kube-scheduler.yaml"),
    closed("1.1.7-8", "/etc/kubernetes/manifests/etcd.yaml"),
    check("1.1.11-12", File { path: "/var/lib/etcd", owner: "etcd:etcd", mode: 0o700 }),
    closed("1.1.13-14", "/etc/kubernetes/admin.conf"),
    closed("1.1.13-14", "/etc/kubernetes/super-admin.conf"),
    closed("1.1.15-16", "/etc/kubernetes/scheduler.conf"),
    closed("1.1.17-18", "/etc/kubernetes/controller-manager.conf"),
    check("1.1.19", File { path: "/etc/kubernetes/pki", owner: ROOT, mode: 0o755 }),
    check("1.1.20", Files { directory: "/etc/kubernetes/pki", end: ".crt", mode: 0o644 }),
    check("1.1.21", Files { directory: "/etc/kubernetes/pki", end: ".key", mode: 0o600 }),
    check("1.2.2", Without { process: API, name: "token-auth-file" }),
    check(
        "1.2.3",
        Contains { process: API, name: "enable-admission-plugins", word: "DenyServiceExternalIPs" },
    ),
    argument("1.2.4", API, "kubelet-client-certificate", GIVEN),
    argument("1.2.4", API, "kubelet-client-key", GIVEN),
    argument("1.2.5", API, "kubelet-certificate-authority", GIVEN),
    check("1.2.6", Lacks { process: API, name: "authorization-mode", word: "AlwaysAllow" }),
    check("1.2.7", Contains { process: API, name: "authorization-mode", word: "Node" }),
    check("1.2.8", Contains { process: API, name: "authorization-mode", word: "RBAC" }),
    check("1.2.10", Lacks { process: API, name: "enable-admission-plugins", word: "AlwaysAdmit" }),
    check("1.2.12", Lacks { process: API, name: "disable-admission-plugins", word: "ServiceAccount" }),
    check("1.2.13", Lacks { process: API, name: "disable-admission-plugins", word: "NamespaceLifecycle" }),
    check("1.2.14", Contains { process: API, name: "enable-admission-plugins", word: "NodeRestriction" }),
    argument("1.2.15", API, "profiling", &["false"]),
    argument("1.2.16", API, "audit-log-path", GIVEN),
    argument("1.2.17", API, "audit-log-maxage", &["30"]),
    argument("1.2.18", API, "audit-log-maxbackup", &["10"]),
    argument("1.2.19", API, "audit-log-maxsize", &["100"]),
    argument("1.2.20", API, "request-timeout", &["300s"]),
    check("1.2.21", Lacks { process: API, name: "service-account-lookup", word: "false" }),
    argument("1.2.22", API, "service-account-key-file", GIVEN),
    argument("1.2.23", API, "etcd-certfile", GIVEN),
    argument("1.2.23", API, "etcd-keyfile", GIVEN),
    argument("1.2.24", API, "tls-cert-file", GIVEN),
    argument("1.2.24", API, "tls-private-key-file", GIVEN),
    argument("1.2.25", API, "client-ca-file", GIVEN),
    argument("1.2.26", API, "etcd-cafile", GIVEN),
    check("1.2.29", Lacks { process: API, name: "tls-cipher-suites", word: "_CBC_" }),
    argument("1.2.29", API, "tls-cipher-suites", GIVEN),
    argument("1.2.30", API, "service-account-extend-token-expiration", &["false"]),
    argument("1.3.1", MANAGER, "terminated-pod-gc-threshold", GIVEN),
    argument("1.3.2", MANAGER, "profiling", &["false"]),
    argument("1.3.3", MANAGER, "use-service-account-credentials", &["true"]),
    argument("1.3.4", MANAGER, "service-account-private-key-file", GIVEN),
    argument("1.3.5", MANAGER, "root-ca-file", GIVEN),
    check(
        "1.3.6",
        Lacks { process: MANAGER, name: "feature-gates", word: "RotateKubeletServerCertificate=false" },
    ),
    argument("1.3.7", MANAGER, "bind-address", &["127.0.0.1", "::1"]),
    argument("1.4.1", SCHEDULER, "profiling", &["false"]),
    argument("1.4.2", SCHEDULER, "bind-address", &["127.0.0.1", "::1"]),
    argument("2.1", ETCD, "cert-file", GIVEN),
    argument("2.1", ETCD, "key-file", GIVEN),
    argument("2.2", ETCD, "client-cert-auth", &["true"]),
    check("2.3", Lacks { process: ETCD, name: "auto-tls", word: "true" }),
    argument("2.4", ETCD, "peer-cert-file", GIVEN),
    argument("2.4", ETCD, "peer-key-file", GIVEN),
    argument("2.5", ETCD, "peer-client-cert-auth", &["true"]),
    check("2.6", Lacks { process: ETCD, name: "peer-auto-tls", word: "true" }),
    argument("2.7", ETCD, "trusted-ca-file", &["/etc/kubernetes/pki/etcd/ca.crt"]),
    argument("3.2.1", API, "audit-policy-file", GIVEN),
];

/// The controls for all nodes.
pub const NODE: &[Check] = &[
    closed("4.1.1-2", "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf"),
    closed("4.1.1-2", "/usr/lib/systemd/system/kubelet.service"),
    closed("4.1.5-6", "/etc/kubernetes/kubelet.conf"),
    check("4.1.7-8", File { path: "/etc/kubernetes/pki/ca.crt", owner: ROOT, mode: 0o644 }),
    closed("4.1.9-10", "/var/lib/kubelet/config.yaml"),
    check("4.2.1", Kubelet("anonymous:\nenabled: false")),
    check("4.2.2", Kubelet("mode: Webhook")),
    check("4.2.3", Kubelet("clientCAFile: /etc/kubernetes/pki/ca.crt")),
    check("4.2.4", KubeletLacks("readOnlyPort: 10255")),
    check("4.2.5", KubeletLacks("streamingConnectionIdleTimeout: 0s")),
    check("4.2.6", KubeletLacks("makeIPTablesUtilChains: false")),
    check("4.2.8", KubeletLacks("eventRecordQPS: 0")),
    check("4.2.9", Kubelet("serverTLSBootstrap: true")),
    check("4.2.10", Kubelet("rotateCertificates: true")),
    check("4.2.12", Kubelet("tlsCipherSuites:")),
    check("4.2.13", Kubelet("podPidsLimit: 4096")),
    check("4.2.14", Kubelet("seccompDefault: true")),
];
