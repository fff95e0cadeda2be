//! One attempt to reach a server, from a host or from one of its Pods.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// A TCP connection, or a UDP datagram that expects a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe<'a> {
    /// Where the probe starts.
    pub origin: ProbeOrigin,
    /// The server.
    pub target: SocketAddr,
    /// The datagram to send; `None` opens a TCP connection, and closes it again.
    pub datagram: Option<&'a [u8]>,
    /// What to send over the TCP connection. The reply is then the first line that the server sends in time, or nothing.
    pub request: Option<&'a [u8]>,
    /// The timeout for the connection or the reply.
    pub timeout: Duration,
}

/// The network namespace from which a probe is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeOrigin {
    /// That of the host.
    Host,
    /// That of a Pod.
    Pod {
        /// The ID of one of the Pod's processes.
        process: u32,
        /// The Pod's address. If the namespace lacks it, as with a sandboxed runtime, nothing is sent.
        address: IpAddr,
    },
}

/// Why a probe has no reply.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// The probe could not be sent, which says nothing about the network.
    #[error("no probe can be sent: {0}")]
    NotSent(io::Error),
    /// The target did not respond in time.
    #[error("it does not respond")]
    TimedOut,
    /// The network or the target has rejected the probe.
    #[error("{0}")]
    Rejected(io::ErrorKind),
}
