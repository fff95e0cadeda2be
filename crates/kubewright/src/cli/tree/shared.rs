//! Flags that several commands have.

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, CERTIFICATES_DIR, KUBERNETES_DIR};

use super::OURS;
use crate::cli::flag::Flag;

/// Every command has `--help`, so the tables do not list it.
pub static HELP: Flag = Flag::switch("help", "help for {name}").shorthand('h');

pub const CONFIG: Flag = Flag::text("config", "", "Path to a configuration file.");

pub const KUBECONFIG: Flag = Flag::text("kubeconfig", ADMIN_KUBECONFIG, KUBECONFIG_USAGE);

/// `--kubeconfig` for commands that search the usual locations if the flag is not given.
pub const KUBECONFIG_SEARCHED: Flag =
    Flag::text("kubeconfig", "", KUBECONFIG_USAGE).showing(ADMIN_KUBECONFIG);

const KUBECONFIG_USAGE: &str =
    "Path to the kubeconfig file for the cluster. If it is not given, the usual locations are searched.";

pub const KUBECONFIG_DIR: Flag =
    Flag::text("kubeconfig-dir", KUBERNETES_DIR, "Directory for kubeconfig files.");

pub const CERT_DIR: Flag = Flag::text("cert-dir", CERTIFICATES_DIR, "Directory for certificates.");

pub const DRY_RUN: Flag = Flag::switch("dry-run", "Only print what would be done; change nothing.");

/// Every command that asks a question has this flag.
pub const YES: Flag = Flag::switch("yes", "Do not ask for confirmation.").shorthand('y');

pub const NODE_NAME: Flag = Flag::text("node-name", "", "Name of the node.");

pub const CRI_SOCKET: Flag = Flag::text(
    "cri-socket",
    "",
    "Socket of the container runtime. Default: detected. Set it if several runtimes are installed or the socket has \
     an unusual path.",
);

pub const IGNORE_PREFLIGHT_ERRORS: Flag = Flag::list(
    "ignore-preflight-errors",
    &[],
    "Preflight checks whose errors are shown as warnings, such as 'IsPrivilegedUser,Swap'; 'all' means every check.",
);

pub const SKIP_PHASES: Flag = Flag::list("skip-phases", &[], "Phases to skip.");

pub const PATCHES: Flag = Flag::text(
    "patches",
    "",
    "Directory of patches, in files named \"target[suffix][+patchtype].extension\", such as \
     \"kube-apiserver0+merge.yaml\" or \"etcd.json\". \"target\" is one of \"kube-apiserver\", \
     \"kube-controller-manager\", \"kube-scheduler\", \"etcd\", \"kubeletconfiguration\", \"corednsdeployment\", and \
     from 1.37 on \"kubeproxydaemonset\"; \"patchtype\" is \"strategic\" (if left out), \"merge\" or \"json\"; \"extension\" is \
     \"json\" or \"yaml\"; patches of a target are applied in the order of their \"suffix\".",
);

pub const FEATURE_GATES: Flag =
    Flag::text("feature-gates", "", "Feature gates to set, as key=value pairs. Available:\n{feature-gates}");

pub const IMAGE_REPOSITORY: Flag =
    Flag::text("image-repository", "registry.k8s.io", "Registry from which control-plane images are pulled.");

pub const KUBERNETES_VERSION: Flag =
    Flag::text("kubernetes-version", "stable-1", "Kubernetes version of the control plane.");

/// The flags that create certificate signing requests instead of certificates. Only `kubewright` has them.
pub const CSR: &[Flag] = &[
    Flag::switch(
        "csr-only",
        "Create certificate signing requests for an external CA instead of certificates.",
    )
    .offered(OURS),
    Flag::text(
        "csr-dir",
        "",
        "Directory for keys and requests. Default: requests are saved beside the keys.",
    )
    .offered(OURS),
];

/// The flags that select the output format of a result.
pub const PRINT: &[Flag] = &[
    Flag::text(
        "output",
        "text",
        "Output format. One of: text|json|yaml|kyaml|go-template|go-template-file|template|templatefile|jsonpath|\
         jsonpath-as-json|jsonpath-file.",
    )
    .shorthand('o')
    .choices(&[
        "text",
        "json",
        "yaml",
        "kyaml",
        "go-template",
        "go-template-file",
        "template",
        "templatefile",
        "jsonpath",
        "jsonpath-as-json",
        "jsonpath-file",
    ]),
    Flag::switch("show-managed-fields", "Keep managedFields when printing JSON or YAML."),
    Flag::switch_on(
        "allow-missing-template-keys",
        "Ignore missing fields and keys in templates. Only for Go templates and JSONPath.",
    ),
];

/// Applies stricter settings than kubeadm's. Only `kubewright` has this flag.
pub const HARDENED: Flag = Flag::switch(
    "hardened",
    "Apply the CIS benchmark settings that are not kubeadm's defaults: audit log, no profiling, stricter file \
     permissions, signed kubelet serving certificates.",
)
.offered(OURS);

/// Sets up the renewal timers on a control-plane node. Only `kubewright` has this flag.
pub const CERTIFICATE_TIMERS: Flag = Flag::switch_on(
    "certificate-timers",
    "Let systemd timers renew the certificates of this control-plane node before they expire, and approve the serving \
     certificates of kubelets. 'certs renew schedule' sets them up later.",
)
.offered(OURS);

/// Selects text or JSON events for a command's progress. Only `kubewright` has this flag.
pub const EVENT_OUTPUT: &[Flag] =
    &[Flag::choice("output", &["text", "json"], "Output format: text, or json with one event per line.")
        .shorthand('o')
        .offered(OURS)];

/// Pins the bundle to a digest.
pub const BUNDLE_DIGEST: Flag = Flag::text(
    "digest",
    "",
    "SHA-256 that the bundle must have; 'bundle create' prints it. Without it, any intact bundle is accepted.",
);

/// The trust root for verifying signatures.
pub const TRUSTED_ROOT: Flag = Flag::text(
    "trusted-root",
    "",
    "Sigstore's trusted_root.json, for keys that are newer than Kubewright, or for another Sigstore instance than the public one.",
);

/// The flags for downloading and verifying the files of other projects.
pub const DOWNLOADS: &[Flag] = &[
    Flag::list(
        "mirror",
        &[],
        "Server to download from: https://MIRROR has the files of every host in a folder of its name, HOST=https://MIRROR \
         those of a single host. HTTPS_PROXY and NO_PROXY apply.",
    ),
    Flag::choice(
        "signatures",
        &["require", "off"],
        "Whether files must be signed by the Kubernetes release team. Without signatures, the download server is trusted, except for containerd.",
    ),
    TRUSTED_ROOT,
    Flag::text(
        "pins",
        "",
        "File with other versions of containerd, runc, cni-plugins, crictl, flanneld and flannel than the built-in ones; one \"PROJECT VERSION \
         ARCHITECTURE SHA256\" per line.",
    ),
];

pub const ALL_NODES: Flag =
    Flag::switch("all", "Name every node. Otherwise, what many nodes have in common is shown once.");
