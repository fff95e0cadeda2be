//! Why tests could not be run.

use std::io;
use std::path::PathBuf;

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use kubeadm::actions::bundled::error::PrepareError;
use thiserror::Error;

/// Why tests could not be run.
#[derive(Debug, Error)]
pub enum ConformanceError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Bundle(#[from] PrepareError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The bundle was created without the tests.
    #[error("{path} contains no conformance tests")]
    NoTests { path: PathBuf },
    #[error("--{flag} {text:?} is not a regular expression: {reason}")]
    Pattern { flag: &'static str, text: String, reason: String },
    /// The mode, `--focus` and `--skip` leave no test to run.
    #[error("no conformance test matches")]
    NothingSelected,
    /// A test program cannot be started.
    #[error("cannot run {program}")]
    Program { program: PathBuf, source: io::Error },
    /// The separate kubelet and container runtime for node tests are not available.
    #[error("this machine cannot run Pods for the tests: {reason}")]
    Runtime { reason: String },
    /// The output of a test program, or an input file, cannot be understood.
    #[error("{program} cannot be used: {reason}")]
    Answer { program: PathBuf, reason: String },
    /// Another run is testing the cluster.
    #[error("{holder} is testing this cluster")]
    Busy { holder: String },
    /// The cluster is in a state in which tests would fail or hang.
    #[error("this cluster is not ready for tests")]
    Unready { faults: Vec<Fault> },
    /// The suite ended before any test started.
    #[error("the tests did not begin")]
    NotBegun {
        /// The file with the output of the test processes.
        log: PathBuf,
    },
}

impl Explain for ConformanceError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Bundle(e) => e,
            Self::Connect(e) => e,
            Self::Api(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoTests { .. } => Code("conformance.no-tests"),
            Self::Pattern { .. } | Self::NothingSelected => Code("conformance.selection"),
            Self::Runtime { .. } => Code("conformance.runtime"),
            Self::Busy { .. } => Code("conformance.busy"),
            Self::Unready { .. } => Code("conformance.not-ready"),
            Self::NotBegun { .. } => Code("conformance.not-begun"),
            Self::Program { .. } | Self::Answer { .. } => Code("conformance.program"),
            Self::Host(_) | Self::Bundle(_) | Self::Connect(_) | Self::Api(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoTests { .. } => {
                "create a bundle that has them: kubewright bundle create --with conformance".into()
            }
            Self::Pattern { .. } => "see: kubewright explain conformance.selection".into(),
            Self::NothingSelected => "change --focus or --skip, or add --mode full".into(),
            Self::Runtime { .. } => {
                "the machine needs containerd: kubewright node prepare; see also containerd.log in the \
                 directory with the results"
                    .into()
            }
            Self::Program { .. } | Self::Answer { .. } => {
                "check the bundle, and that programs may run in the cache directory".into()
            }
            Self::Busy { .. } => "wait until that run has ended".into(),
            Self::Unready { .. } => "nothing was tested; see also: kubewright doctor".into(),
            Self::NotBegun { log, .. } => format!("see {}", log.display()),
            _ => self.inner()?.help()?,
        })
    }

    fn faults(&self) -> Vec<Fault> {
        match self {
            Self::Unready { faults } => faults.clone(),
            _ => Vec::new(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoTests { .. } | Self::Pattern { .. } | Self::NothingSelected => ExitStatus::Validation,
            Self::Busy { .. } => ExitStatus::Locked,
            Self::Unready { .. } | Self::Runtime { .. } => ExitStatus::Preflight,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
