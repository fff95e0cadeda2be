//! The phases of `join`, in the order in which they run, and the flags they share with it.

use cluster::api::defaults;

use super::shared::{CONFIG, CRI_SOCKET, DRY_RUN, IGNORE_PREFLIGHT_ERRORS, NODE_NAME, PATCHES};
use crate::cli::command::{Command, Positionals};
use crate::cli::flag::Flag;
use crate::cli::offered::Offered;

/// The optional positional argument: the API server's endpoint.
pub const ENDPOINT: Positionals = Positionals::AtMost(1);

pub const ADVERTISE_ADDRESS: Flag = Flag::text(
    "apiserver-advertise-address",
    "",
    "For a control-plane node: IP address that its API server advertises. Default: the address of the default network \
     interface.",
);

pub const BIND_PORT: Flag = Flag::int32(
    "apiserver-bind-port",
    defaults::BIND_PORT,
    "For a control-plane node: port of its API server.",
);

pub const CERTIFICATE_KEY: Flag = Flag::text(
    "certificate-key",
    "",
    "For a control-plane node: key that decrypts the uploaded certificates, 32 bytes for AES, in hex.",
);

pub const CONTROL_PLANE: Flag = Flag::switch("control-plane", "Make this host a control-plane node.");

/// The flags with which the node verifies the control plane.
pub const DISCOVERY: &[Flag] = &[
    Flag::text(
        "discovery-file",
        "",
        "Path or URL of a discovery file, a kubeconfig that describes the cluster.",
    ),
    Flag::text("discovery-token", "", "Token that verifies the cluster information from the API server."),
    Flag::list(
        "discovery-token-ca-cert-hash",
        &[],
        "With a token: expected hash of the CA's public key, as \"<type>:<value>\".",
    ),
    Flag::switch(
        "discovery-token-unsafe-skip-ca-verification",
        "With a token: do not verify the cluster's CA.",
    ),
];

/// The flags with which the node authenticates to the control plane.
pub const TOKENS: &[Flag] = &[
    Flag::text("tls-bootstrap-token", "", "Token that the node uses to request its certificate."),
    Flag::text(
        "token",
        "",
        "Value for both --discovery-token and --tls-bootstrap-token, unless they are set.",
    ),
];

pub const PHASES: &[Command] = &[
    Command::phase("preflight [api-server-endpoint]", "Check whether the host is ready", &[
        &[
            ADVERTISE_ADDRESS,
            BIND_PORT,
            CERTIFICATE_KEY,
            CONFIG,
            CONTROL_PLANE,
            CRI_SOCKET,
            DRY_RUN,
            IGNORE_PREFLIGHT_ERRORS,
            NODE_NAME,
        ],
        DISCOVERY,
        TOKENS,
    ])
    .example(
        r#"  # With the configuration in a file
  {program} join phase preflight --config kubeadm-config.yaml"#,
    )
    .takes(ENDPOINT),
    CONTROL_PLANE_PREPARE,
    Command::phase("kubelet-start [api-server-endpoint]", "Configure and start the kubelet", &[
        &[CONFIG, CRI_SOCKET, DRY_RUN, NODE_NAME, PATCHES],
        DISCOVERY,
        TOKENS,
    ])
    .long("Writes the kubelet's configuration, certificates and the flags it needs on this host, then starts it.")
    .takes(ENDPOINT),
    Command::phase("etcd-join", "Add this host to the etcd cluster, if it is a control-plane node", &[&[
        ADVERTISE_ADDRESS,
        CONFIG,
        CONTROL_PLANE,
        DRY_RUN,
        NODE_NAME,
        PATCHES,
    ]])
    .example(
        r#"  # As in join
  {program} join phase etcd-join"#,
    ),
    Command::phase("kubelet-wait-bootstrap", "Wait until the kubelet has its certificate", &[&[
        CONFIG, CRI_SOCKET, DRY_RUN,
    ]])
    .takes(ENDPOINT)
    .offered(Offered::Since(35)),
    CONTROL_PLANE_JOIN,
    Command::phase("wait-control-plane", "Wait until the control plane is healthy", &[]).takes(ENDPOINT),
];

const CONTROL_PLANE_PREPARE: Command = Command::phases(
    "control-plane-prepare",
    "Prepare the host for a control plane",
    &[
        Command::all_phases(
            "all [api-server-endpoint]",
            "Prepare the host for a control plane",
            &[
                &[
                    ADVERTISE_ADDRESS,
                    BIND_PORT,
                    CERTIFICATE_KEY,
                    CONFIG,
                    CONTROL_PLANE,
                    DRY_RUN,
                    NODE_NAME,
                    PATCHES,
                ],
                DISCOVERY,
                TOKENS,
            ],
        )
        .takes(ENDPOINT),
        Command::phase(
            "download-certs [api-server-endpoint]",
            "Download the certificates in the Secret kubeadm-certs",
            &[&[CERTIFICATE_KEY, CONFIG, CONTROL_PLANE, DRY_RUN], DISCOVERY, TOKENS],
        )
        .takes(ENDPOINT),
        Command::phase(
            "certs [api-server-endpoint]",
            "Generate the certificates of the control plane",
            &[&[ADVERTISE_ADDRESS, CONFIG, CONTROL_PLANE, DRY_RUN, NODE_NAME], DISCOVERY, TOKENS],
        )
        .takes(ENDPOINT),
        Command::phase(
            "kubeconfig [api-server-endpoint]",
            "Generate the kubeconfig files of the control plane",
            &[&[CERTIFICATE_KEY, CONFIG, CONTROL_PLANE, DRY_RUN], DISCOVERY, TOKENS],
        )
        .takes(ENDPOINT),
        Command::phase(
            "control-plane",
            "Write the static Pods of the control plane",
            &[&[ADVERTISE_ADDRESS, BIND_PORT, CONFIG, CONTROL_PLANE, DRY_RUN, PATCHES]],
        ),
    ],
)
.example(
    r#"  # As in join
  {program} join phase control-plane-prepare all"#,
);

const CONTROL_PLANE_JOIN: Command = Command::phases(
    "control-plane-join",
    "Make this host a control-plane node",
    &[
        Command::all_phases(
            "all",
            "Make this host a control-plane node",
            &[MARK, &[ADVERTISE_ADDRESS, PATCHES]],
        ),
        Command::phase(
            "etcd",
            "Add this host to the etcd cluster, unless etcd-join has done so",
            &[MARK, &[ADVERTISE_ADDRESS, PATCHES]],
        )
        .offered(Offered::Until(34)),
        Command::phase("mark-control-plane", "Label and taint the node as control plane", &[MARK]),
    ],
)
.example(
    r#"  # As in join
  {program} join phase control-plane-join all"#,
);

const MARK: &[Flag] = &[CONFIG, CONTROL_PLANE, DRY_RUN, NODE_NAME];
