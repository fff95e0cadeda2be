//! The phases of `init`, in the order in which they run.

use super::OURS;
use super::init_flags::*;
use super::shared::{
    CERT_DIR, CONFIG, CRI_SOCKET, CSR, DRY_RUN, FEATURE_GATES, IGNORE_PREFLIGHT_ERRORS, IMAGE_REPOSITORY,
    KUBECONFIG, KUBECONFIG_DIR, KUBERNETES_VERSION, NODE_NAME, PATCHES,
};
use crate::cli::command::Command;
use crate::cli::flag::Flag;
use cluster::artifacts::certificates::{
    API_SERVER, API_SERVER_ETCD_CLIENT, API_SERVER_KUBELET_CLIENT, CA, CertificateSpec, ETCD_CA,
    ETCD_HEALTHCHECK_CLIENT, ETCD_PEER, ETCD_SERVER, FRONT_PROXY_CA, FRONT_PROXY_CLIENT,
};

pub const PHASES: &[Command] = &[
    Command::phase(
        "preflight",
        "Check whether the host is ready",
        &[&[CONFIG, CRI_SOCKET, DRY_RUN, IGNORE_PREFLIGHT_ERRORS, IMAGE_REPOSITORY]],
    )
    .example(
        r#"  # With the configuration in a file
  {program} init phase preflight --config kubeadm-config.yaml"#,
    ),
    CERTS,
    KUBECONFIGS,
    Command::phases(
        "etcd",
        "Write the static Pod of etcd",
        &[Command::phase(
            "local",
            "Write the static Pod of a local etcd with a single member",
            &[&[CERT_DIR, CONFIG, DRY_RUN, IMAGE_REPOSITORY, PATCHES]],
        )
        .example(
            r#"  # With defaults
  {program} init phase etcd local

  # With the configuration in a file
  {program} init phase etcd local --config config.yaml"#,
        )],
    ),
    CONTROL_PLANE,
    Command::phase(
        "kubelet-start",
        "Configure and start the kubelet",
        &[&[CONFIG, CRI_SOCKET, DRY_RUN, IMAGE_REPOSITORY, NODE_NAME, PATCHES]],
    )
    .long("Writes the kubelet's configuration and the flags it needs on this host, then starts it.")
    .example(
        r#"  # With the configuration in a file
  {program} init phase kubelet-start --config config.yaml"#,
    ),
    Command::phase("wait-control-plane", "Wait until the control plane is healthy", &[]),
    UPLOAD_CONFIG,
    Command::phase(
        "upload-certs",
        "Upload certificates to the Secret kubeadm-certs",
        &[&[CERTIFICATE_KEY, CONFIG, DRY_RUN, KUBECONFIG, SKIP_CERTIFICATE_KEY_PRINT, UPLOAD_CERTS]],
    )
    .long("Uploads the control plane's certificates, encrypted, to the Secret kubeadm-certs."),
    Command::phase("mark-control-plane", "Label and taint the node as control plane", &[&[
        CONFIG, DRY_RUN, NODE_NAME,
    ]])
    .example(
        r#"  # This node
  {program} init phase mark-control-plane --config config.yaml

  # Another node
  {program} init phase mark-control-plane --node-name myNode"#,
    ),
    Command::phase(
        "bootstrap-token",
        "Create a bootstrap token for joining nodes",
        &[&[CONFIG, DRY_RUN, KUBECONFIG, SKIP_TOKEN_PRINT]],
    )
    .aliases(&["bootstraptoken"])
    .long("Sets up the cluster for bootstrap tokens, which establish trust between joining nodes and the control \
           plane, and creates the first one.")
    .example(
        r#"  # As in init
  {program} init phase bootstrap-token"#,
    ),
    KUBELET_FINALIZE,
    ADDON,
    Command::phase("show-join-command", "Print the commands that join nodes", &[]),
];

const CERTS: Command = Command::phases(
    "certs",
    "Generate certificates",
    &[
        Command::all_phases("all", "Generate all certificates", &[CERT, SERVING_CERT, CSR, NEW_KEYS]),
        authority(&CA),
        Command::phase(API_SERVER.name, API_SERVER.generate, &[CERT, SERVING_CERT, CSR])
            .long(EXISTING_FILES_STAY),
        certificate(&API_SERVER_KUBELET_CLIENT),
        authority(&FRONT_PROXY_CA),
        certificate(&FRONT_PROXY_CLIENT),
        authority(&ETCD_CA),
        certificate(&ETCD_SERVER),
        certificate(&ETCD_PEER),
        certificate(&ETCD_HEALTHCHECK_CLIENT),
        certificate(&API_SERVER_ETCD_CLIENT),
        Command::phase("sa", "Generate the key pair that signs service account tokens", &[CERT, NEW_KEYS])
            .long(EXISTING_FILES_STAY),
    ],
);

const CERT: &[Flag] = &[CERT_DIR, CONFIG, DRY_RUN, KUBERNETES_VERSION];

const NEW_KEYS: &[Flag] = &[Flag::switch(
    "allow-new-keys",
    "Replace a lost CA or service account key of an existing cluster with a new one. Certificates or tokens that the old one has signed stop working.",
)
.offered(OURS)];

const SERVING_CERT: &[Flag] =
    &[ADVERTISE_ADDRESS, CERT_SANS, CONTROL_PLANE_ENDPOINT, SERVICE_CIDR, SERVICE_DNS_DOMAIN];

const fn authority(spec: &CertificateSpec) -> Command {
    Command::phase(spec.name, spec.generate, &[CERT, CSR, NEW_KEYS]).long(EXISTING_FILES_STAY)
}

const fn certificate(spec: &CertificateSpec) -> Command {
    Command::phase(spec.name, spec.generate, &[CERT, CSR]).long(EXISTING_FILES_STAY)
}

const EXISTING_FILES_STAY: &str =
    "Generates a key and its certificate or public key, in two files. If both files exist, they are kept.";

const KUBECONFIGS: Command = Command::phases(
    "kubeconfig",
    "Generate the kubeconfig files of the control plane and of administrators",
    &[
        Command::all_phases("all", "Generate all kubeconfig files", &[KUBECONFIG_FILE, &[NODE_NAME]]),
        kubeconfig("admin", "Generate the kubeconfig file of the administrator"),
        kubeconfig("super-admin", "Generate the kubeconfig file of the super-admin"),
        Command::phase("kubelet", "Generate the kubelet's kubeconfig file", &[
            KUBECONFIG_FILE,
            &[NODE_NAME],
        ])
        .long("Generates the kubelet's kubeconfig file. It is only meant for the first start of the cluster; \
               afterwards kubelets request their certificates from the control plane."),
        kubeconfig("controller-manager", "Generate the kubeconfig file of the controller manager"),
        kubeconfig("scheduler", "Generate the kubeconfig file of the scheduler"),
    ],
);

const KUBECONFIG_FILE: &[Flag] = &[
    ADVERTISE_ADDRESS,
    BIND_PORT,
    CERT_DIR,
    CONFIG,
    CONTROL_PLANE_ENDPOINT,
    DRY_RUN,
    KUBECONFIG_DIR,
    KUBERNETES_VERSION,
];

const fn kubeconfig(usage: &'static str, short: &'static str) -> Command {
    Command::phase(usage, short, &[KUBECONFIG_FILE])
}

const CONTROL_PLANE: Command = Command::phases(
    "control-plane",
    "Write the static Pods of the control plane",
    &[
        Command::all_phases(
            "all",
            "Write all static Pods",
            &[STATIC_POD, API_SERVER_POD, CONTROLLER_MANAGER_POD, SCHEDULER_POD],
        )
        .example(
            r#"  # With defaults
  {program} init phase control-plane all

  # With the configuration in a file
  {program} init phase control-plane all --config config.yaml"#,
        ),
        Command::phase("apiserver", "Write the static Pod of kube-apiserver", &[STATIC_POD, API_SERVER_POD]),
        Command::phase(
            "controller-manager",
            "Write the static Pod of kube-controller-manager",
            &[STATIC_POD, CONTROLLER_MANAGER_POD],
        ),
        Command::phase("scheduler", "Write the static Pod of kube-scheduler", &[STATIC_POD, SCHEDULER_POD]),
    ],
);

const STATIC_POD: &[Flag] = &[CERT_DIR, CONFIG, DRY_RUN, IMAGE_REPOSITORY, KUBERNETES_VERSION, PATCHES];

const API_SERVER_POD: &[Flag] = &[
    ADVERTISE_ADDRESS,
    APISERVER_EXTRA_ARGS,
    BIND_PORT,
    CONTROL_PLANE_ENDPOINT,
    FEATURE_GATES,
    SERVICE_CIDR,
];

const CONTROLLER_MANAGER_POD: &[Flag] = &[CONTROLLER_MANAGER_EXTRA_ARGS, POD_NETWORK_CIDR];

const SCHEDULER_POD: &[Flag] = &[SCHEDULER_EXTRA_ARGS];

const UPLOAD_CONFIG: Command = Command::phases(
    "upload-config",
    "Upload the configuration to ConfigMaps",
    &[
        Command::all_phases("all", "Upload all configuration", &[UPLOAD]),
        Command::phase("kubeadm", "Upload the ClusterConfiguration to the ConfigMap kubeadm-config", &[UPLOAD])
            .long("Uploads the ClusterConfiguration to the ConfigMap kubeadm-config in the namespace kube-system, from where upgrades and joining nodes read it.")
            .example(
                r#"  # With the configuration in a file
  {program} init phase upload-config kubeadm --config=myConfig.yaml"#,
            ),
        Command::phase("kubelet", "Upload the kubelet's configuration to the ConfigMap kubelet-config", &[UPLOAD])
            .example(
                r#"  # With the configuration in a file
  {program} init phase upload-config kubelet --config kubeadm.yaml"#,
            ),
    ],
)
.aliases(&["uploadconfig"]);

const UPLOAD: &[Flag] = &[CONFIG, CRI_SOCKET, DRY_RUN, KUBECONFIG];

const KUBELET_FINALIZE: Command = Command::phases(
    "kubelet-finalize",
    "Update the kubelet's settings after its TLS bootstrap",
    &[
        Command::all_phases("all", "Run all phases of kubelet-finalize", &[FINALIZE])
            .example(FINALIZE_EXAMPLE),
        Command::phase(
            "enable-client-cert-rotation",
            "Let the kubelet rotate its client certificate",
            &[FINALIZE],
        ),
    ],
)
.example(FINALIZE_EXAMPLE);

const FINALIZE: &[Flag] = &[CERT_DIR, CONFIG, DRY_RUN];

const FINALIZE_EXAMPLE: &str = r#"  # With the configuration in a file
  {program} init phase kubelet-finalize all --config config.yaml"#;

const ADDON: Command = Command::phases(
    "addon",
    "Install the addons that every cluster needs",
    &[
        Command::all_phases("all", "Install all addons", &[ADDONS, KUBE_PROXY, COREDNS]),
        Command::phase("coredns", "Install CoreDNS", &[ADDONS, COREDNS, &[PRINT_MANIFEST]])
            .long("Installs CoreDNS. Its Pods are scheduled only once a Pod network is installed."),
        Command::phase("kube-proxy", "Install kube-proxy", &[ADDONS, KUBE_PROXY, &[PRINT_MANIFEST]]),
    ],
);

const ADDONS: &[Flag] = &[CONFIG, DRY_RUN, IMAGE_REPOSITORY, KUBECONFIG, KUBERNETES_VERSION];

const KUBE_PROXY: &[Flag] = &[ADVERTISE_ADDRESS, BIND_PORT, CONTROL_PLANE_ENDPOINT, POD_NETWORK_CIDR];

const COREDNS: &[Flag] = &[FEATURE_GATES, SERVICE_CIDR, SERVICE_DNS_DOMAIN];
