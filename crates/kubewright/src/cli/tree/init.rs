//! `init`: set up the first control-plane node.

use super::OURS;
use super::init_flags::{
    ADVERTISE_ADDRESS, BIND_PORT, CERT_SANS, CERTIFICATE_KEY, CONTROL_PLANE_ENDPOINT, POD_NETWORK_CIDR,
    SERVICE_CIDR, SERVICE_DNS_DOMAIN, SKIP_CERTIFICATE_KEY_PRINT, SKIP_TOKEN_PRINT, UPLOAD_CERTS,
};
use super::init_phases::PHASES;
use super::network::NETWORK_OF_INIT as NETWORK;
use super::shared::{
    CERT_DIR, CERTIFICATE_TIMERS, CONFIG, CRI_SOCKET, DRY_RUN, EVENT_OUTPUT, FEATURE_GATES, HARDENED,
    IGNORE_PREFLIGHT_ERRORS, IMAGE_REPOSITORY, KUBERNETES_VERSION, NODE_NAME, PATCHES, SKIP_PHASES,
};
use super::token::TTL_USAGE;
use crate::cli::command::Command;
use crate::cli::flag::Flag;
use crate::cli::task::Task;
use cluster::api::schema::GoDuration;

pub const INIT: Command = Command::run(
    Task::Init,
    "init",
    "Set up a Kubernetes control plane on this host",
    &[
        &[
            ADVERTISE_ADDRESS,
            BIND_PORT,
            CERT_SANS,
            CERT_DIR,
            CERTIFICATE_KEY,
            CERTIFICATE_TIMERS,
            CONFIG,
            CONTROL_PLANE_ENDPOINT,
            CRI_SOCKET,
            DRY_RUN,
            FEATURE_GATES,
            HARDENED,
            IGNORE_PREFLIGHT_ERRORS,
            IMAGE_REPOSITORY,
            KUBERNETES_VERSION,
            NODE_NAME,
            PATCHES,
            POD_NETWORK_CIDR,
            SERVICE_CIDR,
            SERVICE_DNS_DOMAIN,
            SKIP_CERTIFICATE_KEY_PRINT,
            SKIP_PHASES,
            SKIP_TOKEN_PRINT,
            UPLOAD_CERTS,
            NETWORK,
        ],
        &[
            Flag::text(
                "token",
                "",
                "Bootstrap token for joining nodes, of the form [a-z0-9]{6}\\.[a-z0-9]{16}. Default: a random one.",
            ),
            Flag::duration("token-ttl", GoDuration::from_hours(24), TTL_USAGE),
            Flag::text(
                "join-file",
                "",
                "Also write the join commands to this file, which only you can read.",
            )
            .offered(OURS),
        ],
    ],
)
.persistent(EVENT_OUTPUT)
.commands(&[Command::group("phase", "Run a single phase of init", PHASES)]);
