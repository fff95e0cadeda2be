//! The types that several kinds share.

use crate::api::api_version::ApiVersion::{V1, V1Beta2, V1Beta3, V1Beta4};
use crate::api::core_v1::PULL_POLICY;
use crate::api::internal::Taint;
use crate::api::schema::{GoDuration, Shaped, Type, api_type};

/// Arguments of a component.
pub(super) const ARGUMENTS: Type = Type::Arguments(&Arg::TYPE);

api_type! {
    /// Where an API server listens.
    pub struct ApiEndpoint("APIEndpoint") {
        /// IP address that the API server advertises.
        advertise_address: String => optional("advertiseAddress"),
        /// TCP port; 6443 by default.
        bind_port: i32 => optional("bindPort"),
    }
}

api_type! {
    /// How a node registers.
    pub struct NodeRegistration("NodeRegistrationOptions") {
        /// Node name; the host name by default.
        name: String => optional("name"),
        /// Runtime endpoint; detected by default.
        cri_socket: String => optional("criSocket"),
        /// If not set, control-plane nodes get the control-plane taint. An empty list means no taints.
        taints: Option<Vec<Taint>> => always("taints"),
        /// Kubelet arguments of this node.
        kubelet_extra_args: Vec<Arg> => optional("kubeletExtraArgs") as ARGUMENTS,
        /// Preflight checks whose errors are shown as warnings.
        ignore_preflight_errors: Vec<String> => optional("ignorePreflightErrors").since(V1Beta2),
        /// `Always`, `IfNotPresent` or `Never`.
        image_pull_policy: String => optional("imagePullPolicy").since(V1Beta3) as PULL_POLICY,
        /// Pull images one at a time; true by default.
        image_pull_serial: Option<bool> => optional("imagePullSerial").since(V1Beta4),
    }
}

api_type! {
    /// A command-line argument.
    pub struct Arg {
        /// Name without leading dashes.
        name: String => always("name"),
        /// Value.
        value: String => always("value"),
        /// How it combines with the default value: `append` or `prepend`. Only in `v1`.
        merge_method: String => optional("mergeMethod").since(V1) as Type::Text("ArgMergeMethod"),
    }
}

api_type! {
    /// A host path mounted into a static Pod.
    pub struct HostPathMount {
        /// Volume name.
        name: String => always("name"),
        /// Path on the host.
        host_path: String => always("hostPath"),
        /// Path in the Pod.
        mount_path: String => always("mountPath"),
        /// Mount read-only.
        read_only: bool => optional("readOnly"),
        /// Type of the host path, such as File or DirectoryOrCreate.
        path_type: String => optional("pathType") as crate::api::core_v1::HOST_PATH_TYPE,
    }
}

api_type! {
    /// Patches of what kubeadm deploys.
    pub struct Patches {
        /// Directory of patch files.
        directory: String => optional("directory"),
    }
}

api_type! {
    /// Timeouts.
    pub struct Timeouts {
        /// Timeout for control-plane components to become healthy.
        control_plane_component_health_check: Option<GoDuration> => optional("controlPlaneComponentHealthCheck"),
        /// Timeout for the kubelet to become healthy.
        kubelet_health_check: Option<GoDuration> => optional("kubeletHealthCheck"),
        /// Timeout for a call to the API server.
        kubernetes_api_call: Option<GoDuration> => optional("kubernetesAPICall"),
        /// Timeout for a call to etcd.
        etcd_api_call: Option<GoDuration> => optional("etcdAPICall"),
        /// Timeout for the kubelet to get its first certificate.
        tls_bootstrap: Option<GoDuration> => optional("tlsBootstrap"),
        /// Timeout for finding the cluster when a node joins.
        discovery: Option<GoDuration> => optional("discovery"),
        /// Timeout for a static Pod to restart during an upgrade.
        upgrade_manifests: Option<GoDuration> => optional("upgradeManifests"),
    }
}
