//! Default values for configuration fields.
//!
//! Corresponds to the constants of upstream `cmd/kubeadm/app/constants` and of each version's `defaults.go`.

use crate::ports;

pub const MANIFESTS_DIR: &str = "/etc/kubernetes/manifests";
pub const CERTIFICATES_DIR: &str = "/etc/kubernetes/pki";
/// Where a joining node stores the cluster's CA certificate.
pub const CA_CERT_PATH: &str = "/etc/kubernetes/pki/ca.crt";
/// Registry prefix of all images.
pub const IMAGE_REPOSITORY: &str = "registry.k8s.io";
/// The former default registry, which has got no images since Kubernetes 1.27.
pub const FROZEN_IMAGE_REPOSITORY: &str = "k8s.gcr.io";
/// Registry prefix of control-plane images of CI builds.
pub const CI_IMAGE_REPOSITORY: &str = "gcr.io/k8s-staging-ci-images";
/// Name of the cluster in kubeconfigs.
pub const CLUSTER_NAME: &str = "kubernetes";
/// The Kubernetes version label that is used when none is given.
pub const KUBERNETES_VERSION: &str = "stable-1";
/// The address range for Services.
pub const SERVICE_SUBNET: &str = "10.96.0.0/12";
/// Address of the cluster DNS when the service subnet yields none.
pub const CLUSTER_DNS: &str = "10.96.0.10";
/// Domain of Services and Pods.
pub const DNS_DOMAIN: &str = "cluster.local";
/// The name servers that systemd-resolved forwards to, without its own stub.
pub const SYSTEMD_RESOLVED: &str = "/run/systemd/resolve/resolv.conf";
pub const ETCD_DATA_DIR: &str = "/var/lib/etcd";
pub const IMAGE_PULL_POLICY: &str = "IfNotPresent";
/// Algorithm of new keys.
pub const ENCRYPTION_ALGORITHM: &str = "RSA-2048";
/// Port of an API server.
pub const BIND_PORT: i32 = ports::API_SERVER_PORT as i32;
/// The container runtime endpoint that is used when none is detected.
pub const CRI_SOCKET: &str = "unix:///var/run/containerd/containerd.sock";
/// Scheme of runtime endpoints.
pub const CRI_SOCKET_SCHEME: &str = "unix";
/// Group of nodes that join with a bootstrap token.
pub const NODE_BOOTSTRAP_GROUP: &str = "system:bootstrappers:kubeadm:default-node-token";
/// All usages of a bootstrap token. A token has all of them by default.
pub const TOKEN_USAGES: [&str; 2] = ["signing", "authentication"];
/// Lifetime of a bootstrap token in seconds.
pub const TOKEN_TTL_SECONDS: i64 = 24 * HOUR;
/// Lifetime of leaf certificates in seconds.
pub const CERTIFICATE_VALIDITY_SECONDS: i64 = 365 * 24 * HOUR;
/// Lifetime of CA certificates in seconds.
pub const CA_CERTIFICATE_VALIDITY_SECONDS: i64 = 10 * CERTIFICATE_VALIDITY_SECONDS;
/// Key and effect of the taint of control-plane nodes.
pub const CONTROL_PLANE_TAINT: (&str, &str) = ("node-role.kubernetes.io/control-plane", "NoSchedule");

const HOUR: i64 = 3600;
