//! `join`: make this host a node of a cluster.

use super::join_phases::{
    ADVERTISE_ADDRESS, BIND_PORT, CERTIFICATE_KEY, CONTROL_PLANE, DISCOVERY, ENDPOINT, PHASES, TOKENS,
};
use super::shared::{
    CERTIFICATE_TIMERS, CONFIG, CRI_SOCKET, DRY_RUN, EVENT_OUTPUT, HARDENED, IGNORE_PREFLIGHT_ERRORS,
    NODE_NAME, PATCHES, SKIP_PHASES,
};
use crate::cli::command::Command;
use crate::cli::task::Task;

pub const JOIN: Command = Command::run(Task::Join, "join [api-server-endpoint]", "Make this host a node of a cluster", &[
    &[
        ADVERTISE_ADDRESS,
        BIND_PORT,
        CERTIFICATE_KEY,
        CERTIFICATE_TIMERS,
        CONFIG,
        CONTROL_PLANE,
        CRI_SOCKET,
        DRY_RUN,
        HARDENED,
        IGNORE_PREFLIGHT_ERRORS,
        NODE_NAME,
        PATCHES,
        SKIP_PHASES,
    ],
    DISCOVERY,
    TOKENS,
])
.long(
    r#"Makes this host a node of a cluster. The node and the control plane first establish trust in each other.

The node learns to trust the control plane by discovery, in one of these ways:

    {program} join --discovery-token abcdef.1234567890abcdef 1.2.3.4:6443
    {program} join --discovery-file path/to/file.conf
    {program} join --discovery-file https://url/file.conf

With a token, use --discovery-token-ca-cert-hash to verify the cluster's CA: "sha256:" and the hash, in hex, of its public
key (the Subject Public Key Info of RFC 7469). "{program} init" prints it; the flag can be repeated. If you do not know the
hash, --discovery-token-unsafe-skip-ca-verification skips the check, but another host can then impersonate the control
plane. A discovery file is a kubeconfig file; a download is verified with the CAs that this host trusts.

The control plane learns to trust the node by TLS bootstrap: the node authenticates with a token, and gets a signed client
certificate. --tls-bootstrap-token sets this token. --token sets both tokens."#,
)
.takes(ENDPOINT)
.persistent(EVENT_OUTPUT)
.commands(&[Command::group("phase", "Run a single phase of join", PHASES)]);
