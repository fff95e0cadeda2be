//! Errors of CRI calls, in kubeadm's wording.

use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use host::os_text::os_text;
use host::{Code, Explain};
use thiserror::Error;

use crate::endpoint::InvalidEndpoint;

/// What was attempted and why it failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{call}: {failure}")]
pub struct Error {
    pub call: Call,
    pub failure: Failure,
}

/// The two services a runtime offers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// Pods and containers.
    Runtime,
    /// Images.
    Image,
}

/// A call to a runtime. A string is the ID or name of the sandbox, container or image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Parsing the endpoint.
    Address,
    /// Connecting, which is verified by one call to a service.
    Connect {
        service: Service,
        /// The endpoint as given.
        endpoint: String,
    },
    Version,
    Status,
    RuntimeConfig,
    ListPods,
    RunPod(String),
    StopPod(String),
    RemovePod(String),
    ListContainers,
    PodStatus(String),
    CreateContainer(String),
    StartContainer(String),
    ContainerStatus(String),
    StopContainer(String),
    RemoveContainer(String),
    Exec(String),
    ListImages,
    ImageStatus(String),
    PullImage(String),
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Failure {
    /// The endpoint cannot be dialled.
    #[error(transparent)]
    Address(#[from] InvalidEndpoint),
    /// Connecting to the socket failed.
    #[error(
        "rpc error: code = Unavailable desc = connection error: desc = \"transport: Error while dialing: dial unix \
         {}: connect: {reason}\"",
        socket.display()
    )]
    Dial {
        socket: PathBuf,
        kind: io::ErrorKind,
        /// The operating system's message.
        reason: String,
    },
    /// The peer accepted the connection but never responded.
    #[error(
        "rpc error: code = DeadlineExceeded desc = context deadline exceeded while waiting for connections to become \
         ready"
    )]
    Silent { limit: Duration },
    /// The connection was lost, or the other side does not speak gRPC.
    #[error("rpc error: code = Unavailable desc = connection error: desc = \"{reason}\"")]
    Broken {
        /// The transport's message.
        reason: String,
    },
    /// The call timed out.
    #[error("rpc error: code = DeadlineExceeded desc = context deadline exceeded")]
    Deadline { limit: Duration },
    /// The runtime returned an error.
    #[error("rpc error: code = {code} desc = {message}")]
    Rpc {
        /// The gRPC status.
        code: RpcCode,
        message: String,
    },
    /// The runtime returned an error without a meaningful status.
    #[error("{0}")]
    Told(String),
    /// The response lacks a required field.
    #[error("{0}")]
    Incomplete(String),
}

/// A gRPC status, spelled as Go spells it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RpcCode(pub(crate) tonic::Code);

impl RpcCode {
    /// Whether the runtime does not implement the call.
    pub fn is_unimplemented(self) -> bool {
        self.0 == tonic::Code::Unimplemented
    }

    /// Whether the runtime gave no specific status.
    pub(crate) fn is_unknown(self) -> bool {
        self.0 == tonic::Code::Unknown
    }
}

impl fmt::Display for RpcCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            tonic::Code::Cancelled => f.write_str("Canceled"),
            tonic::Code::Ok => f.write_str("OK"),
            code => write!(f, "{code:?}"),
        }
    }
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Runtime => "runtime",
            Self::Image => "image",
        })
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address => f.write_str("failed to create new CRI runtime service"),
            Self::Connect { service, endpoint } => write!(
                f,
                "failed to create new CRI {service} service: validate service connection: validate CRI v1 {service} \
                 API for endpoint {endpoint:?}"
            ),
            Self::Version => f.write_str("failed to get runtime version"),
            Self::Status => f.write_str("container runtime is not running"),
            Self::RuntimeConfig => f.write_str("failed to call RuntimeConfig gRPC method"),
            Self::ListPods => f.write_str("failed to list pod sandboxes"),
            Self::RunPod(name) => write!(f, "failed to run pod {name}"),
            Self::StopPod(id) => write!(f, "failed to stop running pod {id}"),
            Self::RemovePod(id) => write!(f, "failed to remove pod {id}"),
            Self::PodStatus(id) => write!(f, "failed to get status of pod {id}"),
            Self::ListContainers => f.write_str("failed to list containers"),
            Self::CreateContainer(name) => write!(f, "failed to create container {name}"),
            Self::StartContainer(name) => write!(f, "failed to start container {name}"),
            Self::ContainerStatus(id) => write!(f, "failed to get status of container {id}"),
            Self::StopContainer(id) => write!(f, "failed to stop container {id}"),
            Self::RemoveContainer(id) => write!(f, "failed to remove container {id}"),
            Self::Exec(id) => write!(f, "failed to run a command in container {id}"),
            Self::ListImages => f.write_str("failed to list images"),
            Self::ImageStatus(image) => write!(f, "failed to get status of image {image}"),
            Self::PullImage(image) => write!(f, "failed to pull image {image}"),
        }
    }
}

impl Failure {
    pub(crate) fn dial(socket: PathBuf, error: &io::Error) -> Self {
        Self::Dial { socket, kind: error.kind(), reason: os_text(error) }
    }

    /// Whether the runtime does not implement the call.
    pub fn is_unimplemented(&self) -> bool {
        matches!(self, Self::Rpc { code, .. } if code.is_unimplemented())
    }
}

impl From<tonic::Status> for Failure {
    fn from(status: tonic::Status) -> Self {
        // A status made on this side has the transport's error as its source; one the runtime sent has none.
        let Some(source) = std::error::Error::source(&status) else {
            return Self::Rpc { code: RpcCode(status.code()), message: status.message().into() };
        };
        let cause = host::diagnostic::innermost(source);
        // DIFFERS: Go's transport has other messages for a peer that does not speak gRPC. The failure is the same.
        Self::Broken {
            reason: match cause.downcast_ref::<io::Error>() {
                Some(error) => format!("error reading server preface: {}", os_text(error)),
                None => format!("error reading server preface: {cause}"),
            },
        }
    }
}

impl Explain for Error {
    fn code(&self) -> Code {
        Code(match &self.failure {
            Failure::Address(_) => "cri.invalid-endpoint",
            Failure::Dial { kind: io::ErrorKind::NotFound, .. } => "cri.socket-missing",
            Failure::Dial { .. } => "cri.no-listener",
            Failure::Silent { .. } | Failure::Deadline { .. } => "cri.timeout",
            Failure::Broken { .. } => "cri.connection-lost",
            Failure::Rpc { code, .. } if code.is_unimplemented() => "cri.unimplemented",
            Failure::Rpc { .. } | Failure::Told(_) if matches!(self.call, Call::PullImage(_)) => {
                "cri.image-pull"
            }
            Failure::Rpc { .. } | Failure::Told(_) => "cri.call-failed",
            Failure::Incomplete(_) => "cri.incomplete-answer",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match &self.failure {
            Failure::Address(_) => "use a unix socket: --cri-socket=unix:///run/containerd/containerd.sock".into(),
            Failure::Dial { kind: io::ErrorKind::NotFound, .. } => {
                "start the container runtime (systemctl enable --now containerd), or choose another socket with --cri-socket"
                    .into()
            }
            Failure::Dial { kind: io::ErrorKind::PermissionDenied, .. } => "run the command as root".into(),
            Failure::Dial { .. } => {
                "start the container runtime that owns the socket: systemctl restart containerd".into()
            }
            Failure::Silent { .. } | Failure::Broken { .. } | Failure::Deadline { .. } => {
                "read the runtime's log: journalctl -u containerd -n 50".into()
            }
            Failure::Rpc { code, .. } if code.is_unimplemented() => {
                "enable the CRI plugin: remove \"cri\" from disabled_plugins in /etc/containerd/config.toml, then \
                 systemctl restart containerd"
                    .into()
            }
            Failure::Rpc { .. } | Failure::Told(_) if matches!(self.call, Call::PullImage(_)) => {
                "check that this host can reach the registry, or import the image first".into()
            }
            Failure::Rpc { .. } | Failure::Told(_) | Failure::Incomplete(_) => return None,
        })
    }
}
