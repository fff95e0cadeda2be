//! Errors of `etcd create` and `etcd upgrade`, and of new certificates for their hosts.

use std::path::PathBuf;
use std::time::Duration;

use cluster::artifacts::certificates::SubjectError;
use cluster::artifacts::static_pod::StaticPodError;
use cluster::etcd::EtcdError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError, ShellWord};
use kubeadm::actions::error::ChangeError;
use kubeadm::certs::CertsError;
use kubeadm::config::load::LoadError;
use kubeadm::observed::certificates::files::FileFault;
use kubeadm::plan::{RecordError, RunError};
use kubeadm::preflight::PreflightError;
use pki::{IssueError, KeyGenerationError};
use thiserror::Error;

/// Why an etcd on separate hosts could not be created, upgraded or given new certificates.
#[derive(Debug, Error)]
pub enum CreateError {
    /// This host or another one cannot be changed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// A member cannot be stopped now.
    #[error(transparent)]
    Stop(#[from] ChangeError),
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(
        "the configuration already has an external etcd (etcd.external), so there is no etcd cluster to create"
    )]
    External,
    #[error("the port for HTTP is already the client or peer port of etcd")]
    HttpPort,
    /// A host has no address.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    #[error(transparent)]
    Manifest(#[from] StaticPodError),
    #[error(transparent)]
    Certificate(#[from] CertsError),
    /// The etcd CA or the client certificate cannot be created.
    #[error("{step} failed")]
    Change { step: String, source: ChangeError },
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The etcd client cannot be created, for example because its certificates are unusable.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// The members cannot be upgraded to the requested version.
    #[error(transparent)]
    Unfit(#[from] PreflightError),
    /// The command does not name as many hosts as etcd has members.
    #[error("etcd has {there} members, and the command names {named}")]
    Unnamed { there: usize, named: usize },
    /// An existing member runs without the separate HTTP port.
    #[error("{url} does not respond: the existing member there runs without this port")]
    NoHttp { url: String, source: EtcdError },
    #[error("etcd did not become healthy within {} s: {missing}", limit.as_secs())]
    NoVote {
        /// The last observed state.
        missing: String,
        limit: Duration,
    },
    /// `--events` on a host without the etcd CA or its key.
    #[error("an etcd for events needs the CA of the cluster's etcd, but {path} is missing")]
    NoAuthority { path: PathBuf },
    #[error("the API server of this host does not trust the etcd CA {path} (--etcd-cafile)")]
    OtherAuthority { path: PathBuf },
    #[error("the etcd CA cannot be read")]
    Authority(#[from] FileFault),
    #[error("the etcd CA cannot sign a certificate")]
    Issue(#[from] IssueError),
    #[error("a key cannot be generated")]
    Key(#[from] KeyGenerationError),
    #[error("no member can be created while the etcd CA is being replaced")]
    Rotating,
    #[error("{address} runs a member of the cluster's main etcd")]
    MainMember { address: String },
    #[error("the notes on etcd's hosts in {path} cannot be read: {reason}")]
    Notes { path: PathBuf, reason: String },
    /// A noted host is unreachable over SSH, or has refused.
    #[error("the etcd host {name} cannot be given new certificates")]
    Unreached {
        name: String,
        /// The file that lists the host.
        notes: PathBuf,
        source: HostError,
    },
}

impl From<RunError<ChangeError>> for CreateError {
    fn from(error: RunError<ChangeError>) -> Self {
        match error {
            RunError::Step { step, source, .. } => Self::Change { step, source },
            RunError::Record(e) => Self::Record(e),
        }
    }
}

impl Explain for CreateError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Stop(e) => e,
            Self::Load(e) => e,
            Self::Certificate(e) => e,
            Self::Change { source, .. } => source,
            Self::Etcd(e) => e,
            Self::Unfit(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoVote { .. } => Code("etcd.deadline"),
            Self::External
            | Self::HttpPort
            | Self::Subject(_)
            | Self::Manifest(_)
            | Self::Record(_)
            | Self::Unnamed { .. }
            | Self::MainMember { .. }
            | Self::NoHttp { .. } => Code("etcd.create"),
            Self::NoAuthority { .. }
            | Self::OtherAuthority { .. }
            | Self::Authority(_)
            | Self::Issue(_)
            | Self::Rotating => Code("etcd.ca"),
            Self::Key(_) => Code("host.randomness"),
            Self::Notes { .. } | Self::Unreached { .. } => Code("etcd.hosts"),
            Self::Stop(_)
            | Self::Host(_)
            | Self::Load(_)
            | Self::Certificate(_)
            | Self::Change { .. }
            | Self::Etcd(_)
            | Self::Unfit(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoVote { .. } => Some(
                "check that the hosts have the image of etcd or can pull it, and that they reach each other on the ports 2379 \
                 and 2380. Read the log of a member on its host: \
                 crictl logs $(crictl ps --all --name etcd --quiet | head -1); then run the command again"
                    .into(),
            ),
            Self::NoHttp { url, .. } => Some(format!(
                "healthy members are not changed. Add --listen-client-http-urls={url} to \
                 /etc/kubernetes/manifests/etcd.yaml yourself, one host at a time"
            )),
            Self::Unnamed { .. } => Some("name the hosts of all members: each one is upgraded only while all others work".into()),
            Self::External => Some("remove etcd.external from the file, or use etcd.local".into()),
            Self::HttpPort => Some("choose a port other than 2379 and 2380".into()),
            Self::NoAuthority { .. } => Some(
                "API servers trust one CA for all etcds, so no new one is created. Run the command on a control-plane node or, with an \
                 external etcd, on the host where you ran `etcd create`. Before `init`: kubewright init phase certs etcd-ca"
                    .into(),
            ),
            Self::OtherAuthority { .. } => {
                Some("run the command on the host that has the key of the CA in --etcd-cafile".into())
            }
            Self::Authority(e) => e.detail(),
            Self::Rotating => Some("finish or abort the rotation first; see: kubewright certs rotate-ca status".into()),
            Self::MainMember { .. } => Some("name other hosts: events need an etcd cluster of their own".into()),
            Self::Notes { .. } => Some(
                "run the `etcd create` command of these hosts again: it writes new notes, and does not change healthy members".into(),
            ),
            Self::Unreached { notes, .. } => Some(format!(
                "root of this host must be able to log in there with ssh, without a password or an agent. If that etcd is no longer \
                 used: rm {}",
                ShellWord::of(notes)
            )),
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoVote { .. } => ExitStatus::Deadline,
            Self::NoAuthority { .. } | Self::OtherAuthority { .. } => ExitStatus::Preflight,
            Self::Rotating => ExitStatus::Unsafe,
            Self::External
            | Self::HttpPort
            | Self::Subject(_)
            | Self::Unnamed { .. }
            | Self::MainMember { .. } => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
