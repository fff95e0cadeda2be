//! The internal configuration types that all operations use, whatever API version was read.
//!
//! They are a superset of all versions and are not serialized. Corresponds to upstream
//! `cmd/kubeadm/app/apis/kubeadm/types.go`.

use std::collections::BTreeMap;
use std::time::Duration;

use pki::KeyAlgorithm;

use super::feature_gates::{PUBLIC_KEYS_ECDSA, Stage};
use crate::release::Release;

mod redacted;
mod upgrade;

pub use upgrade::{UpgradeApply, UpgradeConfiguration, UpgradeDiff, UpgradeNode, UpgradePlan};

/// Everything `init` needs: this node's part and the cluster's part.
#[derive(Clone, PartialEq)]
pub struct InitConfiguration {
    /// The part shared by all nodes, stored in the ConfigMap `kubeadm-config`.
    pub cluster: ClusterConfiguration,
    /// The tokens that `init` creates; never empty after defaulting.
    pub bootstrap_tokens: Vec<BootstrapToken>,
    /// Change nothing, show what would change.
    pub dry_run: bool,
    /// How this node registers.
    pub node_registration: NodeRegistration,
    /// Where this node's API server listens.
    pub local_api_endpoint: ApiEndpoint,
    /// Hex AES-256 key of the Secret `kubeadm-certs`. If empty, a key is generated when needed.
    pub certificate_key: String,
    /// Phases to skip (`parent` or `parent/child`).
    pub skip_phases: Vec<String>,
    /// Directory of patch files.
    pub patches_directory: Option<String>,
    pub timeouts: Timeouts,
}

/// The cluster-wide settings.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterConfiguration {
    /// The kubeadm release that manages this cluster. It determines every setting that has no field here.
    pub release: &'static Release,
    /// Settings of kubelet and kube-proxy.
    pub component_configs: ComponentConfigs,
    /// Local (stacked) or external etcd.
    pub etcd: Etcd,
    /// Address ranges and DNS domain.
    pub networking: Networking,
    /// Target version, resolved (`v1.37.0`).
    pub kubernetes_version: String,
    /// Set when the target is a CI build: the original `ci/...` label.
    pub ci_kubernetes_version: String,
    /// `host[:port]` shared by all control-plane nodes; empty when absent.
    pub control_plane_endpoint: String,
    pub api_server: ApiServer,
    pub controller_manager: ControlPlaneComponent,
    pub scheduler: ControlPlaneComponent,
    pub dns: Dns,
    /// Whether to skip the kube-proxy addon.
    pub proxy_disabled: bool,
    /// Where certificates live, `/etc/kubernetes/pki`.
    pub certificates_dir: String,
    /// Registry prefix of all images, `registry.k8s.io`.
    pub image_repository: String,
    /// Registry prefix of control-plane images of CI builds; empty otherwise.
    pub ci_image_repository: String,
    /// Feature gates that were given.
    pub feature_gates: BTreeMap<String, bool>,
    /// Name used in kubeconfigs, `kubernetes`.
    pub cluster_name: String,
    /// Algorithm of new keys.
    pub encryption_algorithm: KeyAlgorithm,
    /// Lifetime of leaf certificates.
    pub certificate_validity_period: Duration,
    /// Lifetime of CA certificates.
    pub ca_certificate_validity_period: Duration,
}

impl ClusterConfiguration {
    /// Whether a feature gate is enabled, explicitly or by default.
    pub fn has_feature(&self, name: &str) -> bool {
        let default = || self.release.feature_gate(name).is_some_and(|gate| gate.default);
        self.feature_gates.get(name).copied().unwrap_or_else(default)
    }

    /// Whether the user has disabled a beta feature, which is on by default.
    pub fn is_switched_off(&self, name: &str) -> bool {
        let gate = self.release.feature_gate(name);
        gate.is_some_and(|gate| gate.stage == Stage::Beta) && !self.has_feature(name)
    }

    /// The algorithm of new keys. In releases that still have the `PublicKeysECDSA` gate, an explicit gate wins.
    pub fn key_algorithm(&self) -> KeyAlgorithm {
        let gate = self.release.feature_gate(PUBLIC_KEYS_ECDSA);
        match gate.and_then(|gate| self.feature_gates.get(gate.name)) {
            Some(true) => KeyAlgorithm::EcdsaP256,
            Some(false) => KeyAlgorithm::Rsa2048,
            None => self.encryption_algorithm,
        }
    }
}

/// The component configurations. They stay JSON documents, because the program uses few of their many fields.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ComponentConfigs {
    /// `kubelet.config.k8s.io/v1beta1` KubeletConfiguration.
    pub kubelet: ComponentConfig,
    /// `kubeproxy.config.k8s.io/v1alpha1` KubeProxyConfiguration.
    pub kube_proxy: ComponentConfig,
}

/// One component configuration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ComponentConfig {
    /// The document, defaulted as kubeadm does; `apiVersion` and `kind` included.
    pub document: serde_json::Value,
    /// Whether the user supplied the document, in a file or in the cluster. If so, computed values must not
    /// replace its values.
    pub user_supplied: bool,
}

/// A static Pod of the control plane.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ControlPlaneComponent {
    /// Arguments that replace or extend the default ones, in order.
    pub extra_args: Vec<Arg>,
    /// Additional host paths to mount.
    pub extra_volumes: Vec<HostPathMount>,
    /// Environment variables: `corev1.EnvVar` documents, `valueFrom` included.
    pub extra_envs: Vec<serde_json::Value>,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ApiServer {
    /// The settings that all control-plane components have.
    pub component: ControlPlaneComponent,
    /// Additional names and addresses of the serving certificate.
    pub cert_sans: Vec<String>,
}

/// The CoreDNS addon.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Dns {
    /// Replaces the default image repository or tag.
    pub image: ImageMeta,
    /// Whether to skip the addon.
    pub disabled: bool,
}

/// An override of an image's repository or tag; empty strings mean "default".
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ImageMeta {
    /// Registry prefix.
    pub image_repository: String,
    pub image_tag: String,
}

/// Where an API server listens.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ApiEndpoint {
    /// The IP address that the API server advertises.
    pub advertise_address: String,
    /// TCP port.
    pub bind_port: i32,
}

/// How a node registers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeRegistration {
    pub name: String,
    /// Runtime endpoint, `unix:///run/containerd/containerd.sock`.
    pub cri_socket: String,
    /// `None` means the default, which is the control-plane taint on a control-plane node. An empty list
    /// means no taints.
    pub taints: Option<Vec<Taint>>,
    /// Kubelet arguments of this node.
    pub kubelet_extra_args: Vec<Arg>,
    /// Names of checks whose errors become warnings, lower case, sorted.
    pub ignore_preflight_errors: Vec<String>,
    /// `Always`, `IfNotPresent` or `Never`.
    pub image_pull_policy: String,
    /// Whether to pull images one at a time.
    pub image_pull_serial: bool,
}

/// `corev1.Taint`.
#[derive(Clone, Debug, Default, PartialEq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Taint {
    pub key: String,
    /// May be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    pub effect: String,
    /// When it was added (RFC 3339).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_added: Option<String>,
}

/// Address ranges and DNS domain.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Networking {
    /// One CIDR, or two separated by a comma.
    pub service_subnet: String,
    /// One CIDR, or two separated by a comma. Empty if the control plane does not allocate Pod ranges.
    pub pod_subnet: String,
    /// `cluster.local`.
    pub dns_domain: String,
}

/// Which etcd the API servers use.
#[derive(Clone, Debug, PartialEq)]
pub enum Etcd {
    /// A member on each control-plane node.
    Local(LocalEtcd),
    /// An etcd cluster that this program does not run.
    External(ExternalEtcd),
}

/// The etcd member of a control-plane node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LocalEtcd {
    /// Replaces the default image repository or tag.
    pub image: ImageMeta,
    /// `/var/lib/etcd`.
    pub data_dir: String,
    /// Arguments that replace or extend the default ones.
    pub extra_args: Vec<Arg>,
    /// Environment variables (`corev1.EnvVar`).
    pub extra_envs: Vec<serde_json::Value>,
    /// Additional names of the server certificate.
    pub server_cert_sans: Vec<String>,
    /// Additional names of the peer certificate.
    pub peer_cert_sans: Vec<String>,
}

/// An etcd cluster the program does not run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExternalEtcd {
    /// Client URLs.
    pub endpoints: Vec<String>,
    /// URLs of the HTTP endpoints (version, health), when they differ.
    pub http_endpoints: Vec<String>,
    pub ca_file: String,
    pub cert_file: String,
    pub key_file: String,
}

/// Everything `join` needs.
#[derive(Clone, Debug, PartialEq)]
pub struct JoinConfiguration {
    /// Change nothing, show what would change.
    pub dry_run: bool,
    /// How this node registers.
    pub node_registration: NodeRegistration,
    /// Where the cluster's CA certificate is stored, `/etc/kubernetes/pki/ca.crt`.
    pub ca_cert_path: String,
    /// How the cluster is found and trusted.
    pub discovery: Discovery,
    /// Present when the node joins as a control-plane node.
    pub control_plane: Option<JoinControlPlane>,
    pub skip_phases: Vec<String>,
    /// Directory of patch files.
    pub patches_directory: Option<String>,
    pub timeouts: Timeouts,
}

/// A joining control-plane node.
#[derive(Clone, Default, PartialEq)]
pub struct JoinControlPlane {
    /// Where its API server listens.
    pub local_api_endpoint: ApiEndpoint,
    /// Hex AES-256 key of the Secret `kubeadm-certs`.
    pub certificate_key: String,
}

/// How the cluster is found and trusted.
#[derive(Clone, Default, PartialEq)]
pub struct Discovery {
    /// Discovery through the ConfigMap `cluster-info`.
    pub bootstrap_token: Option<BootstrapTokenDiscovery>,
    /// Path or https URL of a kubeconfig.
    pub file: Option<String>,
    /// The token for the TLS bootstrap; defaults to the discovery token.
    pub tls_bootstrap_token: String,
}

/// Discovery through `cluster-info`.
#[derive(Clone, Default, PartialEq)]
pub struct BootstrapTokenDiscovery {
    /// The token that verifies the signature of `cluster-info`.
    pub token: String,
    /// `host:port`.
    pub api_server_endpoint: String,
    /// Expected hashes of the CA's public key, as `sha256:<hex>`.
    pub ca_cert_hashes: Vec<String>,
    /// Whether to join without verifying the CA.
    pub unsafe_skip_ca_verification: bool,
}

/// Everything `reset` needs.
#[derive(Clone, Debug, PartialEq)]
pub struct ResetConfiguration {
    pub certificates_dir: String,
    /// Also remove `/etc/kubernetes/tmp`.
    pub cleanup_tmp_dir: bool,
    /// Runtime endpoint.
    pub cri_socket: String,
    /// Change nothing, show what would change.
    pub dry_run: bool,
    /// Do not ask for confirmation.
    pub force: bool,
    /// Names of checks whose errors become warnings.
    pub ignore_preflight_errors: Vec<String>,
    pub skip_phases: Vec<String>,
    /// Flags of umount2(2): `MNT_FORCE`, `MNT_DETACH`, `MNT_EXPIRE`, `UMOUNT_NOFOLLOW`.
    pub unmount_flags: Vec<String>,
    pub timeouts: Timeouts,
}

/// A bootstrap token and what it may do. Corresponds to upstream `apis/bootstraptoken/v1`.
#[derive(Clone, Debug, PartialEq)]
pub struct BootstrapToken {
    /// `id.secret`.
    pub token: super::token::BootstrapTokenString,
    /// Free text.
    pub description: String,
    /// Lifetime from now; `None` or zero: unlimited.
    pub ttl: Option<Duration>,
    /// The expiry time. Mutually exclusive with `ttl`.
    pub expires: Option<jiff::Timestamp>,
    /// `signing`, `authentication`.
    pub usages: Vec<String>,
    /// Extra groups, `system:bootstrappers:...`.
    pub groups: Vec<String>,
}

/// A host path mounted into a static Pod.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HostPathMount {
    pub name: String,
    /// Path on the host.
    pub host_path: String,
    /// Path in the Pod.
    pub mount_path: String,
    /// Mount read-only.
    pub read_only: bool,
    /// `corev1.HostPathType`; may be empty.
    pub path_type: String,
}

/// A command-line argument of a component.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Arg {
    /// Name without leading dashes.
    pub name: String,
    pub value: String,
    /// How a repeated name combines with the default value (1.37 `v1`); `None`: replace.
    pub merge_method: Option<ArgMergeMethod>,
}

/// How an argument combines with the default value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArgMergeMethod {
    /// Appended to the default value. No separator is added.
    Append,
    /// Prepended to the default value. No separator is added.
    Prepend,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Timeouts {
    /// Timeout for control-plane components to become healthy; 4 min by default.
    pub control_plane_component_health_check: Duration,
    /// Timeout for the kubelet to become healthy; 4 min by default.
    pub kubelet_health_check: Duration,
    /// Timeout for a call to the API server; 1 min by default.
    pub kubernetes_api_call: Duration,
    /// Timeout for a call to etcd; 2 min by default.
    pub etcd_api_call: Duration,
    /// Timeout for the kubelet to get its first certificate; 5 min by default.
    pub tls_bootstrap: Duration,
    /// Timeout for finding the cluster; 5 min by default.
    pub discovery: Duration,
    /// Timeout for a replaced static Pod to restart; 5 min by default.
    pub upgrade_manifests: Duration,
}
