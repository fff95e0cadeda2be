//! The names of flags, each with the type of its value. Code that misspells a name, or reads the wrong type, does not compile.

use std::fmt;
use std::marker::PhantomData;

use cluster::api::schema::GoDuration;

/// The name of a flag with a value of this type.
pub struct Name<T: ?Sized>(&'static str, PhantomData<fn(&T)>);

impl<T: ?Sized> Clone for Name<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T: ?Sized> Copy for Name<T> {}

impl<T: ?Sized> Name<T> {
    pub(super) const fn new(name: &'static str) -> Self {
        Self(name, PhantomData)
    }

    /// The name without its dashes.
    pub const fn text(self) -> &'static str {
        self.0
    }
}

impl<T: ?Sized> fmt::Display for Name<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0)
    }
}

macro_rules! names {
    ($($constant:ident: $type:ty = $name:literal,)*) => {
        $(pub const $constant: Name<$type> = Name::new($name);)*
        #[cfg(test)]
        pub(super) const KNOWN: &[(&str, &str)] = &[$(($name, stringify!($type))),*];
    };
}

names! {
    ACCEPT_LOSS: bool = "accept-loss",
    CSR_DIR: str = "csr-dir",
    ADDRESS: str = "address",
    APISERVER_ADVERTISE_ADDRESS: str = "apiserver-advertise-address",
    BATCH_PAUSE: GoDuration = "batch-pause",
    BATCH_SIZE: i32 = "batch-size",
    BIN_DIR: str = "bin-dir",
    BUNDLE: str = "bundle",
    CA_CERT: str = "ca-cert",
    CA_KEY: str = "ca-key",
    CERT_DIR: str = "cert-dir",
    CERTIFICATE_KEY: str = "certificate-key",
    CERTIFICATE_AUTHORITY: str = "certificate-authority",
    CLIENT_CERTIFICATE: str = "client-certificate",
    CLIENT_KEY: str = "client-key",
    CLIENT_NAME: str = "client-name",
    CLUSTER: str = "cluster",
    CONFIG: str = "config",
    CONTEXT: str = "context",
    CONTROL_PLANE_ENDPOINT: str = "control-plane-endpoint",
    CRI_SOCKET: str = "cri-socket",
    DESCRIPTION: str = "description",
    DIGEST: str = "digest",
    DIRECTORY: str = "directory",
    DISCOVERY_FILE: str = "discovery-file",
    DISCOVERY_TOKEN: str = "discovery-token",
    ENCRYPT: bool = "encrypt",
    EVENTS: bool = "events",
    ENDPOINT: str = "endpoint",
    FROM_HOST: str = "from-host",
    FROM_K0SCTL: str = "from-k0sctl",
    FROM_KUBECONFIG: str = "from-kubeconfig",
    FROM_KUBESPRAY: str = "from-kubespray",
    FOCUS: str = "focus",
    FEATURE_GATES: str = "feature-gates",
    IGNORE_UNTIL: str = "ignore-until",
    IMAGE_REPOSITORY: str = "image-repository",
    INTERFACE: str = "interface",
    IPTABLES: str = "iptables",
    IP_FAMILY: str = "ip-family",
    KEY: str = "key",
    KEY_FILE: str = "key-file",
    KMS: str = "kms",
    KUBEADM: str = "kubeadm",
    KUBECONFIG: str = "kubeconfig",
    KUBECONFIG_DIR: str = "kubeconfig-dir",
    KUBERNETES_VERSION: str = "kubernetes-version",
    MANIFEST_EDITS: str = "manifest-edits",
    MODE: str = "mode",
    NAME: str = "name",
    NETWORK: str = "network",
    NEW_CONFIG: str = "new-config",
    NODE_NAME: str = "node-name",
    OLD_CONFIG: str = "old-config",
    OUTPUT: str = "output",
    PATCHES: str = "patches",
    PINS: str = "pins",
    MACHINE_TREE: str = "machine-tree",
    PKI: str = "pki",
    PLAN: str = "plan",
    POD_NETWORK_CIDR: str = "pod-network-cidr",
    POD_RANGE: str = "pod-range",
    PROVIDER: str = "provider",
    REGION: str = "region",
    REGISTRIES: str = "registries",
    REPOSITORY: str = "repository",
    REPOSITORY_KEY: str = "repository-key",
    RESTART_WORKLOADS: bool = "restart-workloads",
    RESULTS: str = "results",
    ROOTFS: str = "rootfs",
    SELINUX: str = "selinux",
    ROUTE: str = "route",
    SEQUENCE: str = "sequence",
    SERVER: str = "server",
    SERVICE_CIDR: str = "service-cidr",
    SERVICE_DNS_DOMAIN: str = "service-dns-domain",
    SIGNATURES: str = "signatures",
    SIGNER: str = "signer",
    SKIP: str = "skip",
    SOURCE: str = "source",
    SUBNET: str = "subnet",
    TLS_BOOTSTRAP_TOKEN: str = "tls-bootstrap-token",
    TOKEN: str = "token",
    TRIAL: GoDuration = "trial",
    TRUSTED_ROOT: str = "trusted-root",
    UNIT: str = "unit",
    USER: str = "user",
    VIRTUAL_ADDRESS: str = "virtual-address",
    ZONE: str = "zone",
    ACCEPT: bool = "accept",
    ALL: bool = "all",
    ALLOW_DEPRECATED_API: bool = "allow-deprecated-api",
    ALLOW_EXPERIMENTAL_API: bool = "allow-experimental-api",
    ALLOW_EXPERIMENTAL_UPGRADES: bool = "allow-experimental-upgrades",
    ALLOW_MISSING_TEMPLATE_KEYS: bool = "allow-missing-template-keys",
    ALLOW_QUORUM_LOSS: bool = "allow-quorum-loss",
    ALLOW_RELEASE_CANDIDATE_UPGRADES: bool = "allow-release-candidate-upgrades",
    AT_ONCE: bool = "at-once",
    BARE: bool = "bare",
    CERTIFICATE_RENEWAL: bool = "certificate-renewal",
    CLEANUP: bool = "cleanup",
    CLEANUP_TMP_DIR: bool = "cleanup-tmp-dir",
    COMPACT: bool = "compact",
    CONTROL_PLANE: bool = "control-plane",
    CRICTL: bool = "crictl",
    CSR_ONLY: bool = "csr-only",
    DELETE_EMPTYDIR_DATA: bool = "delete-emptydir-data",
    DELETE_UNMANAGED: bool = "delete-unmanaged",
    DISCOVERY_TOKEN_UNSAFE_SKIP_CA_VERIFICATION: bool = "discovery-token-unsafe-skip-ca-verification",
    DRAIN: bool = "drain",
    DRY_RUN: bool = "dry-run",
    ETCD_UPGRADE: bool = "etcd-upgrade",
    EXPLAIN: bool = "explain",
    FIX: bool = "fix",
    FOLLOW: bool = "follow",
    FORCE: bool = "force",
    HARDENED: bool = "hardened",
    IF_DUE: bool = "if-due",
    CERTIFICATE_TIMERS: bool = "certificate-timers",
    IPV6: bool = "ipv6",
    MERGE: bool = "merge",
    PACKAGES: bool = "packages",
    METRICS: bool = "metrics",
    PULL: bool = "pull",
    PRINT_CONFIG: bool = "print-config",
    PRINT_JOIN_COMMAND: bool = "print-join-command",
    PRINT_MANIFEST: bool = "print-manifest",
    REVERT: bool = "revert",
    RESTART_COMPONENTS: bool = "restart-components",
    SBOM: bool = "sbom",
    SHOW: bool = "show",
    SKIP_CERTIFICATE_KEY_PRINT: bool = "skip-certificate-key-print",
    SKIP_TOKEN_PRINT: bool = "skip-token-print",
    STOPPED: bool = "stopped",
    STORE_CERTS_IN_SECRETS: bool = "store-certs-in-secrets",
    TEMPORARY: bool = "temporary",
    UPLOAD_CERTS: bool = "upload-certs",
    USE_API: bool = "use-api",
    WATCH: bool = "watch",
    WITH_PKI: bool = "with-pki",
    WORKER: bool = "worker",
    YES: bool = "yes",
    APISERVER_BIND_PORT: i32 = "apiserver-bind-port",
    CONTROL_PLANES: i32 = "control-planes",
    EXTERNAL_ETCD: i32 = "external-etcd",
    NODES: i32 = "nodes",
    PARALLEL: i32 = "parallel",
    PORT: i32 = "port",
    VERBOSITY: i32 = "v",
    WORKERS: i32 = "workers",
    CONTEXT_LINES: i64 = "context-lines",
    HTTP_PORT: i64 = "http-port",
    KEEP: i64 = "keep",
    CHECK_EVERY: GoDuration = "check-every",
    DRAIN_TIMEOUT: GoDuration = "drain-timeout",
    EVERY: GoDuration = "every",
    HEARTBEAT: GoDuration = "heartbeat",
    HOLD: GoDuration = "hold",
    TIMEOUT: GoDuration = "timeout",
    TOKEN_TTL: GoDuration = "token-ttl",
    TTL: GoDuration = "ttl",
    VALIDITY_PERIOD: GoDuration = "validity-period",
    WAIT: GoDuration = "wait",
    APISERVER_CERT_EXTRA_SANS: [String] = "apiserver-cert-extra-sans",
    NEW_CONTROL_PLANES: [String] = "control-plane",
    COMPONENT_CONFIGS: [String] = "component-configs",
    DISCOVERY_TOKEN_CA_CERT_HASH: [String] = "discovery-token-ca-cert-hash",
    GROUPS: [String] = "groups",
    EXCEPT: [String] = "except",
    HOSTS: [String] = "hosts",
    IGNORE_PREFLIGHT_ERRORS: [String] = "ignore-preflight-errors",
    MIRROR: [String] = "mirror",
    ONLY: [String] = "only",
    ORG: [String] = "org",
    RESOURCES: [String] = "resources",
    SKIP_PHASES: [String] = "skip-phases",
    SSH_OPTIONS: [String] = "ssh-option",
    USAGES: [String] = "usages",
    VOLUMES: [String] = "volume",
    NEW_WORKERS: [String] = "worker",
    WITH: [String] = "with",
    APISERVER_EXTRA_ARGS: [(String, String)] = "apiserver-extra-args",
    CONTROLLER_MANAGER_EXTRA_ARGS: [(String, String)] = "controller-manager-extra-args",
    SCHEDULER_EXTRA_ARGS: [(String, String)] = "scheduler-extra-args",
}
