//! The errors of the `node` commands.

use std::path::PathBuf;

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::node::containerd::Unfit;
use kubeadm::certs::CertsError;
use kubeadm::config::load::LoadError;
use kubeadm::config::stored_config::StoredError;
use kubeadm::notes::NoteError;
use kubeadm::observed::self_hosted::SelfHosted;
use kubeadm::plan::{RecordError, RunError};
use kubeadm::reset::MemberError;
use kubeadm::upgrade::UpgradeError;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum NodeError {
    /// A host operation failed, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),
    #[error(transparent)]
    Prepare(#[from] PrepareError),
    #[error(transparent)]
    Upgrade(#[from] Box<UpgradeError>),

    #[error("this host is not a node of a cluster: {path} does not exist")]
    NoNode { path: PathBuf },
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The API server rejected a request or was unreachable.
    #[error("{context}")]
    Api { context: String, source: ApiError },
    #[error("the container runtime does not respond")]
    Runtime(#[from] cri::Error),
    #[error("{path} starts the kubelet with --cgroup-driver={value}, which overrides its configuration")]
    Flag {
        /// The file that sets the flag.
        path: PathBuf,
        value: String,
    },
    /// The cluster is configured for another driver, and only a control-plane node can change that.
    #[error("the cluster configures its kubelets for the cgroup driver {configured}, not {wanted}")]
    ClusterFirst {
        /// The driver in ConfigMap `kubelet-config`.
        configured: String,
        wanted: &'static str,
    },
    #[error(
        "the container runtime {name} uses another cgroup driver, and this command can only reconfigure containerd, CRI-O and Docker"
    )]
    UnknownRuntime { name: String },
    #[error("{path} cannot be changed: {reason}")]
    RuntimeConfig { path: &'static str, reason: Unfit },
    /// Another setting overrides the file that the migration would change.
    #[error("{program} would not use another cgroup driver: {reason}")]
    DriverElsewhere {
        /// The runtime or the kubelet.
        program: String,
        reason: String,
        help: String,
    },
    /// The kubelet's configuration is not valid YAML.
    #[error("{path} cannot be read: {reason}")]
    KubeletConfig { path: String, reason: String },
    /// The kubelet did not start with the arguments from a cluster file.
    #[error("the kubelet does not start with its new arguments, so it has the former ones again: {reason}")]
    KubeletArguments { reason: String },
    #[error("node {node} is still running: {sign}")]
    Alive {
        node: String,
        /// The evidence that the node is running.
        sign: String,
    },
    #[error("there is no node and no etcd member named {node}")]
    Unknown { node: String },
    /// Removing a control-plane node requires access to etcd.
    #[error("{node} is a control-plane node, and can only be removed from another control-plane node")]
    ControlPlaneFirst { node: String },
    #[error("the etcd member of the node cannot be removed")]
    Member(#[from] MemberError),
    /// A state file from an earlier run cannot be parsed.
    #[error("{path} cannot be used: {reason}")]
    Notes { path: PathBuf, reason: String },
    /// The cluster's stored configuration cannot be read.
    #[error(transparent)]
    Stored(#[from] StoredError),
    /// The API server's certificate cannot be reissued with other names.
    #[error(transparent)]
    Certificates(#[from] CertsError),
    /// The API server's certificate lacks names, and the CA is external.
    #[error("the certificate of this node's API server lacks {names}, and the key of its CA is elsewhere")]
    SignedElsewhere { names: String },
    /// The cluster's configuration, or the one from the cluster file, is invalid.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The cluster file contains an unknown setting.
    #[error("the documents for kubeadm in the file are wrong: {reason}")]
    UnknownSetting { reason: String },
    /// The kernels of these nodes lack what kube-proxy's mode nftables needs.
    #[error("kube-proxy's mode nftables needs Linux 5.13, and these nodes have an older kernel: {nodes}")]
    OldKernels { nodes: String },
    /// A manifest from before an upgrade cannot be restored.
    #[error("{component} has the image {present} now, and had {kept} when the settings were noted")]
    OtherImage { component: &'static str, kept: String, present: String },
    /// A file to be restored refers to a file that no longer exists.
    #[error("as it was, {place} needs {missing}, which is gone")]
    MissingFile { place: String, missing: String },
    /// The operation would affect a change that the user was not shown.
    #[error("not all changes were listed: {change}")]
    NotShown { change: String },
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("{step} failed")]
    Change { step: String, source: ChangeError },
}

impl From<NoteError> for NodeError {
    fn from(error: NoteError) -> Self {
        error.into_error(|path, source| Self::Notes { path, reason: source.to_string() })
    }
}

impl From<RunError<ChangeError>> for NodeError {
    fn from(error: RunError<ChangeError>) -> Self {
        match error {
            RunError::Step { step, source, .. } => Self::Change { step, source },
            RunError::Record(e) => Self::Record(e),
        }
    }
}

impl Explain for NodeError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::SelfHosted(e) => e,
            Self::Prepare(e) => e,
            Self::Upgrade(e) => e.as_ref(),

            Self::Connect(e) => e,
            Self::Api { source, .. } => source,
            Self::Change { source, .. } => source,
            Self::Member(e) => e,
            Self::Stored(e) => e,
            Self::Load(e) => e,
            Self::Certificates(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::NoNode { .. } => Code("node.none"),
            Self::Runtime(_) => Code("change.runtime"),
            Self::Flag { .. } => Code("node.flag"),
            Self::ClusterFirst { .. } => Code("node.cluster-first"),
            Self::UnknownRuntime { .. } | Self::RuntimeConfig { .. } => Code("node.runtime-config"),
            Self::DriverElsewhere { .. } => Code("node.driver-elsewhere"),
            Self::KubeletConfig { .. } => Code("change.bad-file"),
            Self::KubeletArguments { .. } => Code("change.kubelet-settings"),
            Self::Alive { .. } => Code("node.alive"),
            Self::Unknown { .. } => Code("node.unknown"),
            Self::ControlPlaneFirst { .. } => Code("node.control-plane"),
            Self::OtherImage { .. } => Code("node.other-image"),
            Self::MissingFile { .. } => Code("node.missing-file"),
            Self::NotShown { .. } => Code("node.not-listed"),
            Self::UnknownSetting { .. } => Code("node.unknown-setting"),
            Self::OldKernels { .. } => Code("cluster.kube-proxy"),
            Self::SignedElsewhere { .. } => Code("endpoint.certificate"),
            Self::Record(_) | Self::Notes { .. } => Code("record.unusable"),
            Self::Host(_)
            | Self::SelfHosted(_)
            | Self::Prepare(_)
            | Self::Upgrade(_)
            | Self::Connect(_)
            | Self::Api { .. }
            | Self::Member(_)
            | Self::Stored(_)
            | Self::Certificates(_)
            | Self::Load(_)
            | Self::Change { .. } => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::OtherImage { .. } => {
                "after an upgrade, take the nodes as they are: kubewright cluster drift FILE --accept".into()
            }
            Self::MissingFile { .. } => {
                "put the file there again, or name other places: kubewright cluster drift FILE --revert --only PLACE".into()
            }
            Self::NotShown { .. } => {
                "list the changes again; those that were put off as well: kubewright cluster drift FILE --ignore-until 2000-01-01"
                    .into()
            }
            Self::KubeletArguments { .. } => "correct its kubeletExtraArgs in the cluster file".into(),
            Self::OldKernels { .. } => "upgrade their kernels, or keep the mode iptables".into(),
            Self::NoNode { .. } => "run the command on a node, as root".into(),
            Self::Flag { path, .. } => format!("remove the flag from {}, and run the command again", path.display()),
            Self::ClusterFirst { wanted, .. } => {
                format!("start on a control-plane node: kubewright node cgroup-driver migrate {wanted}")
            }
            Self::UnknownRuntime { .. } => {
                "configure the runtime yourself, restart it, then run the command again".into()
            }
            Self::DriverElsewhere { help, .. } => format!("{help}, and run the command again"),
            Self::RuntimeConfig { reason: Unfit::Version(_), path } => {
                format!("convert it to the current format: containerd config migrate >new.toml; mv new.toml {path}")
            }
            Self::Alive { .. } => {
                "run kubewright reset on that node; if it was just reset, or switched off for good, wait a minute \
                 until the cluster notices, then run the command again"
                    .into()
            }
            Self::ControlPlaneFirst { node } => {
                format!("run the command on a control-plane node: kubewright node remove {node}")
            }
            Self::SignedElsewhere { .. } => {
                "have a certificate with these names signed, install it: kubewright certs import; then run the command again"
                    .into()
            }
            Self::Unknown { .. } => "list them: kubectl get nodes; kubewright etcd status".into(),
            Self::RuntimeConfig { .. } | Self::KubeletConfig { .. } => "fix the cause, and run the command again".into(),
            _ => self.inner()?.help()?,
        })
    }

    fn place(&self) -> Option<String> {
        match self {
            Self::Change { step, .. } => Some(format!("node / {step}")),
            _ => self.inner()?.place(),
        }
    }

    /// Always empty: a list of faults implies that nothing was changed, which is not certain here.
    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Alive { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
