//! Maps Kubespray variables to their places in kubeadm documents.
//!
//! Follows Kubespray's templates for `kubeadm-config` and `kubelet-config`.

/// Where the value of a variable goes.
#[derive(Clone, Copy)]
pub enum Target {
    /// A field of a document of kubeadm.
    Field(&'static str, &'static [&'static str]),
    /// An argument of a component; lists are joined by commas.
    Argument(&'static str, &'static str),
    /// Arguments of a component, from a mapping.
    Arguments(&'static str),
    /// Volumes of a component.
    Volumes(&'static str),
}

use Target::{Argument, Arguments, Field, Volumes};

pub const CLUSTER: &str = "ClusterConfiguration";
pub const KUBELET: &str = "KubeletConfiguration";
pub const PROXY: &str = "KubeProxyConfiguration";

const API: &str = "apiServer";
const MANAGER: &str = "controllerManager";
const SCHEDULER: &str = "scheduler";
const ETCD: &str = "etcd";

/// A variable, the values that equal kubeadm's default (separated by `|`), and the target of any other value.
pub type Row = (&'static str, &'static str, Target);

/// All variables that map directly to one target.
pub const TARGETS: &[Row] = &[
    ("kube_image_repo", IMAGES, Field(CLUSTER, &["imageRepository"])),
    ("kubeadm_image_repo", IMAGES, Field(CLUSTER, &["imageRepository"])),
    ("kube_asymmetric_encryption_algorithm", "RSA-2048", Field(CLUSTER, &["encryptionAlgorithm"])),
    ("kube_cert_validity_period", "8760h", Field(CLUSTER, &["certificateValidityPeriod"])),
    ("kube_ca_cert_validity_period", "87600h", Field(CLUSTER, &["caCertificateValidityPeriod"])),
    ("supplementary_addresses_in_ssl_keys", "", Field(CLUSTER, &["apiServer", "certSANs"])),
    ("kube_apiserver_bind_address", "::|0.0.0.0", Argument(API, "bind-address")),
    ("kube_apiserver_node_port_range", "30000-32767", Argument(API, "service-node-port-range")),
    ("kube_apiserver_request_timeout", "1m0s", Argument(API, "request-timeout")),
    ("kube_apiserver_etcd_compaction_interval", "5m0s", Argument(API, "etcd-compaction-interval")),
    (
        "kube_apiserver_pod_eviction_not_ready_timeout_seconds",
        "300",
        Argument(API, "default-not-ready-toleration-seconds"),
    ),
    (
        "kube_apiserver_pod_eviction_unreachable_timeout_seconds",
        "300",
        Argument(API, "default-unreachable-toleration-seconds"),
    ),
    ("kube_apiserver_disable_admission_plugins", "", Argument(API, "disable-admission-plugins")),
    ("kube_apiserver_service_account_lookup", "true", Argument(API, "service-account-lookup")),
    ("kube_api_anonymous_auth", "true", Argument(API, "anonymous-auth")),
    ("kube_api_aggregator_routing", "false", Argument(API, "enable-aggregator-routing")),
    ("kube_api_runtime_config", "", Argument(API, "runtime-config")),
    ("kubelet_preferred_address_types", "", Argument(API, "kubelet-preferred-address-types")),
    ("event_ttl_duration", "1h0m0s", Argument(API, "event-ttl")),
    ("apiserver_extra_volumes", "", Volumes(API)),
    ("kube_kubeadm_apiserver_extra_args", "", Arguments(API)),
    ("kube_controller_manager_bind_address", "127.0.0.1", Argument(MANAGER, "bind-address")),
    (
        "kube_controller_manager_leader_elect_lease_duration",
        "15s",
        Argument(MANAGER, "leader-elect-lease-duration"),
    ),
    (
        "kube_controller_manager_leader_elect_renew_deadline",
        "10s",
        Argument(MANAGER, "leader-elect-renew-deadline"),
    ),
    ("kube_controller_node_monitor_grace_period", "", Argument(MANAGER, "node-monitor-grace-period")),
    ("kube_controller_node_monitor_period", "5s", Argument(MANAGER, "node-monitor-period")),
    (
        "kube_controller_terminated_pod_gc_threshold",
        "12500",
        Argument(MANAGER, "terminated-pod-gc-threshold"),
    ),
    ("controller_manager_extra_volumes", "", Volumes(MANAGER)),
    ("kube_kubeadm_controller_extra_args", "", Arguments(MANAGER)),
    ("kube_scheduler_bind_address", "127.0.0.1", Argument(SCHEDULER, "bind-address")),
    ("scheduler_extra_volumes", "", Volumes(SCHEDULER)),
    ("kube_kubeadm_scheduler_extra_args", "", Arguments(SCHEDULER)),
    ("etcd_data_dir", "/var/lib/etcd", Field(CLUSTER, &["etcd", "local", "dataDir"])),
    ("etcd_heartbeat_interval", "100", Argument(ETCD, "heartbeat-interval")),
    ("etcd_election_timeout", "1000", Argument(ETCD, "election-timeout")),
    ("etcd_snapshot_count", "10000", Argument(ETCD, "snapshot-count")),
    ("etcd_quota_backend_bytes", "", Argument(ETCD, "quota-backend-bytes")),
    ("etcd_max_request_bytes", "1572864", Argument(ETCD, "max-request-bytes")),
    ("etcd_compaction_retention", "0", Argument(ETCD, "auto-compaction-retention")),
    ("etcd_metrics", "basic", Argument(ETCD, "metrics")),
    ("etcd_listen_metrics_urls", "", Argument(ETCD, "listen-metrics-urls")),
    ("etcd_log_level", "info", Argument(ETCD, "log-level")),
    ("etcd_extra_vars", "", Arguments(ETCD)),
    ("kube_proxy_strict_arp", "false", Field(PROXY, &["ipvs", "strictARP"])),
    ("kube_proxy_scheduler", "rr", Field(PROXY, &["ipvs", "scheduler"])),
    ("kube_proxy_exclude_cidrs", "", Field(PROXY, &["ipvs", "excludeCIDRs"])),
    ("kube_proxy_tcp_timeout", "0s", Field(PROXY, &["ipvs", "tcpTimeout"])),
    ("kube_proxy_tcp_fin_timeout", "0s", Field(PROXY, &["ipvs", "tcpFinTimeout"])),
    ("kube_proxy_udp_timeout", "0s", Field(PROXY, &["ipvs", "udpTimeout"])),
    ("kube_proxy_masquerade_all", "false", Field(PROXY, &["iptables", "masqueradeAll"])),
    ("kube_proxy_masquerade_bit", "14", Field(PROXY, &["iptables", "masqueradeBit"])),
    ("kube_proxy_conntrack_max_per_core", "32768", Field(PROXY, &["conntrack", "maxPerCore"])),
    ("kube_proxy_conntrack_min", "131072", Field(PROXY, &["conntrack", "min"])),
    ("kube_proxy_metrics_bind_address", "127.0.0.1:10249", Field(PROXY, &["metricsBindAddress"])),
    ("kube_proxy_healthz_bind_address", "0.0.0.0:10256", Field(PROXY, &["healthzBindAddress"])),
    ("kube_proxy_bind_address", "0.0.0.0|::", Field(PROXY, &["bindAddress"])),
    ("kube_proxy_oom_score_adj", "-999", Field(PROXY, &["oomScoreAdj"])),
    ("kube_proxy_nodeport_addresses", "", Field(PROXY, &["nodePortAddresses"])),
    ("kubelet_max_pods", "110", Field(KUBELET, &["maxPods"])),
    ("kubelet_pod_pids_limit", "-1", Field(KUBELET, &["podPidsLimit"])),
    ("kubelet_cgroup_driver", "systemd", Field(KUBELET, &["cgroupDriver"])),
    ("kubelet_fail_swap_on", "true", Field(KUBELET, &["failSwapOn"])),
    ("kubelet_fail_cgroup_v1", "true", Field(KUBELET, &["failCgroupV1"])),
    ("kubelet_status_update_frequency", "10s", Field(KUBELET, &["nodeStatusUpdateFrequency"])),
    (
        "kubelet_authentication_token_webhook",
        "true",
        Field(KUBELET, &["authentication", "webhook", "enabled"]),
    ),
    ("kubelet_logfiles_max_nr", "5", Field(KUBELET, &["containerLogMaxFiles"])),
    ("kubelet_logfiles_max_size", "10Mi", Field(KUBELET, &["containerLogMaxSize"])),
    ("kube_read_only_port", "0", Field(KUBELET, &["readOnlyPort"])),
    ("kubelet_healthz_port", "10248", Field(KUBELET, &["healthzPort"])),
    ("kubelet_healthz_bind_address", "127.0.0.1", Field(KUBELET, &["healthzBindAddress"])),
    ("kubelet_protect_kernel_defaults", "false", Field(KUBELET, &["protectKernelDefaults"])),
    ("kubelet_rotate_certificates", "true", Field(KUBELET, &["rotateCertificates"])),
    ("kubelet_rotate_server_certificates", "false", Field(KUBELET, &["serverTLSBootstrap"])),
    ("kubelet_event_record_qps", "50", Field(KUBELET, &["eventRecordQPS"])),
    ("kubelet_shutdown_grace_period", "0s", Field(KUBELET, &["shutdownGracePeriod"])),
    (
        "kubelet_shutdown_grace_period_critical_pods",
        "0s",
        Field(KUBELET, &["shutdownGracePeriodCriticalPods"]),
    ),
    (
        "kubelet_streaming_connection_idle_timeout",
        "4h0m0s",
        Field(KUBELET, &["streamingConnectionIdleTimeout"]),
    ),
    ("kubelet_image_gc_high_threshold", "85", Field(KUBELET, &["imageGCHighThresholdPercent"])),
    ("kubelet_image_gc_low_threshold", "80", Field(KUBELET, &["imageGCLowThresholdPercent"])),
    ("kubelet_make_iptables_util_chains", "true", Field(KUBELET, &["makeIPTablesUtilChains"])),
    ("kubelet_seccomp_default", "false", Field(KUBELET, &["seccompDefault"])),
    ("kubelet_max_parallel_image_pulls", "1", Field(KUBELET, &["maxParallelImagePulls"])),
    ("kubelet_cpu_manager_policy", "none", Field(KUBELET, &["cpuManagerPolicy"])),
    ("kubelet_cpu_manager_policy_options", "", Field(KUBELET, &["cpuManagerPolicyOptions"])),
    ("kubelet_topology_manager_policy", "none", Field(KUBELET, &["topologyManagerPolicy"])),
    ("kubelet_topology_manager_scope", "container", Field(KUBELET, &["topologyManagerScope"])),
    ("eviction_hard", "", Field(KUBELET, &["evictionHard"])),
    ("kube_cpu_reserved", "", Field(KUBELET, &["kubeReserved", "cpu"])),
    ("kube_memory_reserved", "", Field(KUBELET, &["kubeReserved", "memory"])),
    ("kube_ephemeral_storage_reserved", "", Field(KUBELET, &["kubeReserved", "ephemeral-storage"])),
    ("kube_pid_reserved", "", Field(KUBELET, &["kubeReserved", "pid"])),
    ("system_cpu_reserved", "", Field(KUBELET, &["systemReserved", "cpu"])),
    ("system_memory_reserved", "", Field(KUBELET, &["systemReserved", "memory"])),
    ("system_ephemeral_storage_reserved", "", Field(KUBELET, &["systemReserved", "ephemeral-storage"])),
    ("system_pid_reserved", "", Field(KUBELET, &["systemReserved", "pid"])),
];

/// Returns the variable from which a component gets this argument.
pub fn variable_of(argument: &str) -> Option<&'static str> {
    let is_meant = |target: &Target| matches!(target, Argument(_, name) if *name == argument);
    TARGETS.iter().find(|(.., target)| is_meant(target)).map(|(name, ..)| *name)
}

/// The current and former registries of Kubernetes images. The former ones have no new images, so they are not copied.
const IMAGES: &str = "registry.k8s.io|k8s.gcr.io|gcr.io/google-containers|gcr.io/google_containers|{{ gcr_image_repo }}/google-containers";

/// Variables and the API server arguments that they set. They apply only if OpenID Connect is enabled.
pub const OIDC: &[(&str, &str)] = &[
    ("kube_oidc_url", "oidc-issuer-url"),
    ("kube_oidc_client_id", "oidc-client-id"),
    ("kube_oidc_ca_file", "oidc-ca-file"),
    ("kube_oidc_username_claim", "oidc-username-claim"),
    ("kube_oidc_username_prefix", "oidc-username-prefix"),
    ("kube_oidc_groups_claim", "oidc-groups-claim"),
    ("kube_oidc_groups_prefix", "oidc-groups-prefix"),
];

/// The kubelet settings that may differ between hosts, each with its kubelet argument.
pub const BY_HOST: &[(&str, &str)] = &[
    ("kubelet_max_pods", "max-pods"),
    ("kubelet_pod_pids_limit", "pod-max-pids"),
    ("kubelet_fail_swap_on", "fail-swap-on"),
    ("kubelet_protect_kernel_defaults", "protect-kernel-defaults"),
    ("kubelet_make_iptables_util_chains", "make-iptables-util-chains"),
    ("kubelet_seccomp_default", "seccomp-default"),
    ("kubelet_status_update_frequency", "node-status-update-frequency"),
    ("kubelet_event_record_qps", "event-qps"),
    ("kubelet_streaming_connection_idle_timeout", "streaming-connection-idle-timeout"),
    ("kubelet_image_gc_high_threshold", "image-gc-high-threshold"),
    ("kubelet_image_gc_low_threshold", "image-gc-low-threshold"),
    ("kubelet_logfiles_max_nr", "container-log-max-files"),
    ("kubelet_logfiles_max_size", "container-log-max-size"),
    ("kubelet_cpu_manager_policy", "cpu-manager-policy"),
    ("kubelet_topology_manager_policy", "topology-manager-policy"),
    ("kubelet_topology_manager_scope", "topology-manager-scope"),
];

/// The variables with the feature gates of one component. A component without its own gets `kube_feature_gates`.
pub const GATES: &[(&str, Target)] = &[
    ("kube_apiserver_feature_gates", Argument(API, "feature-gates")),
    ("kube_controller_feature_gates", Argument(MANAGER, "feature-gates")),
    ("kube_scheduler_feature_gates", Argument(SCHEDULER, "feature-gates")),
    ("kubelet_feature_gates", Field(KUBELET, &["featureGates"])),
    ("kube_proxy_feature_gates", Field(PROXY, &["featureGates"])),
];

/// The settings of every component that serves TLS: variable, argument and kubelet field.
pub const TLS: &[(&str, &str, &str)] = &[
    ("tls_min_version", "tls-min-version", "tlsMinVersion"),
    ("tls_cipher_suites", "tls-cipher-suites", "tlsCipherSuites"),
];
/// The control-plane components that get the TLS and profiling arguments.
pub const SERVERS: [&str; 3] = [API, MANAGER, SCHEDULER];
