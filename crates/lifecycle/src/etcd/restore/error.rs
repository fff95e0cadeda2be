//! The errors of restoring a snapshot and of recovering a cluster.

use std::path::PathBuf;

use cluster::etcd::EtcdError;
use cluster::etcd::snapshot::SnapshotError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError, ShellWord};
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::etcd::space::SpaceError;
use kubeadm::actions::etcd::take::TakeError;
use kubeadm::config::load::LoadError;
use kubeadm::context::question::Unconfirmed;
use kubeadm::observed::etcd::members::GateError;
use kubeadm::observed::self_hosted::SelfHosted;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use kubeadm::plan::RecordError;
use pki::StreamError;
use thiserror::Error;

use crate::encryption::EncryptionError;
use crate::etcd::snapshot::SealError;

#[derive(Debug, Error)]
pub enum RestoreError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// Taking a snapshot failed.
    #[error(transparent)]
    Take(#[from] TakeError),
    /// The saved certificates and keys cannot be decrypted.
    #[error(transparent)]
    Keys(#[from] SealError),
    /// The API server would not be able to decrypt the snapshot's values.
    #[error(transparent)]
    Encryption(#[from] EncryptionError),
    #[error("the cluster configuration in the snapshot is not valid")]
    Configuration(#[source] LoadError),
    #[error("the snapshot contains no readable cluster configuration")]
    NoConfiguration,
    #[error("the container runtime returned an error")]
    Runtime(#[from] cri::Error),
    /// The control plane did not start again.
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error(transparent)]
    Access(#[from] EtcdAccessError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// Members are down, or their data differs.
    #[error(transparent)]
    Gate(#[from] GateError),
    /// There is not enough disk space for the restored data.
    #[error(transparent)]
    Space(#[from] SpaceError),
    #[error("this node runs no etcd member")]
    NoMember,
    #[error("the etcd member on this node has no data")]
    NoData {
        /// The snapshot in which an earlier recovery saved the data.
        saved: Option<PathBuf>,
    },
    #[error("the etcd member on this node does not respond")]
    Silent,
    #[error("the etcd member on this node does not respond, and its database is unusable")]
    DamagedDatabase(#[source] SnapshotError),
    #[error("the etcd member on this node does not respond, and {path} holds no data of it")]
    EmptyDatabase { path: PathBuf },
    #[error("this machine has no control plane, and the cluster's certificates and keys were not given")]
    NoKeys,
    #[error(
        "{path} is only a snapshot, without the certificates, keys and manifests that a remote backup has"
    )]
    NoArchive { path: PathBuf },
    /// A file from another cluster is at the path of a saved file.
    #[error("{path} already exists, and differs from the copy saved with the snapshot")]
    OtherFile { path: PathBuf },
    #[error(
        "the snapshot holds no cluster: it lacks the ConfigMaps of kube-system, as a snapshot of events does"
    )]
    NoCluster,
    #[error("the snapshot is from another cluster: its CA is not the one in {authority}")]
    OtherCluster {
        /// The path of this node's CA certificate.
        authority: PathBuf,
    },
    #[error("the saved {key} is not the key of the saved CA")]
    OtherAuthorityKey { key: PathBuf },
    #[error("the saved {authority} is the CA of another cluster than the one in the snapshot")]
    OtherSavedAuthority { authority: PathBuf },
    #[error("the control plane mounts what the backup lacks, as it does volumes over 4 MiB: {}", .paths.join(", "))]
    LacksMounts { paths: Vec<String> },
    #[error("the saved files lack the CA certificate {authority}")]
    NoAuthority { authority: PathBuf },
    #[error("the snapshot is from etcd {snapshot}, but this node has the older {image}")]
    Newer {
        snapshot: String,
        /// This node's etcd image.
        image: String,
    },
    #[error("the image {image}, which restores snapshots, is not on this node")]
    NoImage { image: String },
    #[error(
        "the image {image} lacks etcdutl, which restores snapshots, and this node has no other that fits"
    )]
    NoUtility {
        image: String,
        /// Another image that contains `etcdutl`.
        other: Option<String>,
        /// The reason why `other` could not be pulled.
        #[source]
        cause: Option<cri::Error>,
    },
    #[error("etcd is working: a majority of its {voters} voting members is healthy")]
    HasQuorum { voters: usize },
    /// The cluster that this node's member would leave still has quorum.
    #[error("etcd is working: a majority of its {voters} voting members is healthy")]
    OldHasQuorum { voters: usize },
    #[error("{member} has newer data: its member is at revision {revision}, this node's at {own}")]
    NotFreshest { member: String, revision: i64, own: i64 },
    #[error("etcd is a service on this host, but etcdutl, which restores snapshots, is not installed")]
    NoHostUtility,
    /// API servers that list all members would write to two clusters.
    #[error("other etcd members still run, and the API servers would use their data beside the restored data: {}", .members.join(", "))]
    OthersRun { members: Vec<String>, service: &'static str },
    #[error("etcdutl failed with exit status {status}: {said}")]
    Utility {
        status: i32,
        /// The last line of its output.
        said: String,
    },
    #[error(transparent)]
    NotConfirmed(#[from] Unconfirmed),
}

impl RestoreError {
    /// Whether this host has failed to read something, which says nothing about the backup.
    pub(crate) fn is_of_host(&self) -> bool {
        matches!(
            self,
            Self::Host(_)
                | Self::Snapshot(SnapshotError::Host(_))
                | Self::Keys(SealError::Host(_))
                | Self::Configuration(LoadError::Host(_))
        )
    }

    /// Whether the backup was encrypted for another key.
    pub(crate) fn is_other_key(&self) -> bool {
        matches!(self, Self::Snapshot(SnapshotError::Sealed { source: StreamError::OtherKey, .. }))
    }
}

impl Explain for RestoreError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::SelfHosted(e) => e,
            Self::Snapshot(e) => e,
            Self::Take(e) => e,
            Self::Keys(e) => e,
            Self::Encryption(e) => e,
            Self::Configuration(e) => e,
            Self::Runtime(e) => e,
            Self::Change(e) => e,
            Self::Access(e) => e,
            Self::Etcd(e) => e,
            Self::Gate(e) => e,
            Self::Space(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Record(_) => "record.unusable",
            Self::NoMember => "etcd.no-member",
            Self::NoData { .. } | Self::DamagedDatabase(_) | Self::EmptyDatabase { .. } => "etcd.no-data",
            Self::Silent => "etcd.member-down",
            Self::NoKeys
            | Self::NoArchive { .. }
            | Self::NoConfiguration
            | Self::NoAuthority { .. }
            | Self::LacksMounts { .. } => "etcd.keys-missing",
            Self::OtherAuthorityKey { .. } | Self::OtherSavedAuthority { .. } => "etcd.snapshot-foreign",
            Self::OtherFile { .. } | Self::NoCluster | Self::OtherCluster { .. } | Self::Newer { .. } => {
                "etcd.snapshot-foreign"
            }
            Self::NoImage { .. } => "etcd.no-image",
            Self::NoHostUtility | Self::NoUtility { .. } => "etcd.no-utility",
            Self::HasQuorum { .. } | Self::OthersRun { .. } | Self::OldHasQuorum { .. } => "etcd.has-quorum",
            Self::NotFreshest { .. } => "etcd.not-freshest",
            Self::NotConfirmed(_) => "etcd.not-confirmed",
            Self::Utility { .. } => "etcd.not-restored",
            Self::Host(_)
            | Self::SelfHosted(_)
            | Self::Snapshot(_)
            | Self::Take(_)
            | Self::Keys(_)
            | Self::Encryption(_)
            | Self::Configuration(_)
            | Self::Runtime(_)
            | Self::Change(_)
            | Self::Access(_)
            | Self::Etcd(_)
            | Self::Gate(_)
            | Self::Space(_) => return self.inner_code(),
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoMember => "run the command on a control-plane node that runs one; restore an external \
                 etcd on its own hosts, and then run this here: kubewright etcd reconcile".into(),
            Self::NoData { saved: Some(saved) } => format!(
                "an earlier recovery saved the data in a snapshot: kubewright etcd restore {}",
                ShellWord::of(saved)
            ),
            Self::NoData { saved: None } => "run the command on a node whose member has data, then on this node: \
                                             kubewright etcd rejoin URL".into(),
            Self::Silent => "find out why: kubewright doctor. If the member cannot be started any more, run \
                             the command on another node whose member has data, or restore a snapshot: kubewright \
                             etcd restore FILE"
                .into(),
            Self::DamagedDatabase(_) | Self::EmptyDatabase { .. } => "if other members work, join them: kubewright etcd \
                 rejoin URL. If another member has data, run the command on its node. Otherwise, restore a snapshot: \
                 kubewright etcd restore FILE".into(),
            Self::NoKeys => "add --key-file FILE, and --pki FILE if the encrypted certificates are not beside the snapshot".into(),
            Self::NoArchive { .. } => "restore it on a control-plane host: kubewright etcd restore --help".into(),
            Self::NoConfiguration => "ConfigMaps are encrypted and the saved files lack it, or the cluster was not made by kubeadm; \
                 use another backup, or restore this one on an existing control-plane node".into(),
            Self::NoAuthority { .. } | Self::OtherAuthorityKey { .. } | Self::OtherSavedAuthority { .. } => {
                "use another backup, or the .pki file that was saved with this snapshot".into()
            }
            Self::OtherFile { .. } => "if nothing on this machine is needed any more, reset it first: \
                 kubewright reset. If that keeps the file, move it away".into(),
            Self::NoCluster => "choose a snapshot that was saved without --events; to restore events, add --force on a host of their etcd".into(),
            Self::OtherCluster { .. } => "if the CA was replaced after the snapshot was taken, add --force".into(),
            Self::Newer { .. } => "upgrade this node first, or use a snapshot from its etcd version".into(),
            Self::NoHostUtility => "put etcdutl of the same etcd version into /usr/local/bin, then run the command again".into(),
            Self::OthersRun { service, .. } => format!("run `systemctl stop {service}` on their hosts, then this command again"),
            Self::NoImage { .. } => "pull it: kubewright config images pull".into(),
            Self::NoUtility { other, .. } => {
                let image = other.as_ref().map(|other| format!("bring the image {other} to this node, or "));
                let image = image.unwrap_or_default();
                format!("{image}put etcdutl of the same etcd version into /usr/local/bin, then run the command again")
            }
            Self::OldHasQuorum { .. } => {
                "this node is a member of that cluster. To leave it all the same, add --force".into()
            }
            Self::HasQuorum { .. } => {
                "to replace the data of a broken member, run this on its node, with the URL of a working member: \
                 kubewright etcd rejoin URL. To go back to a snapshot although the cluster is working, and lose its \
                 newer data: kubewright etcd restore FILE --force"
                    .into()
            }
            Self::NotFreshest { member, .. } => format!("run the command on {member}"),
            Self::NotConfirmed(e) => e.help.clone(),
            _ => self.inner()?.help()?,
        })
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn faults(&self) -> Vec<Fault> {
        Vec::new()
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::HasQuorum { .. }
            | Self::OldHasQuorum { .. }
            | Self::NotFreshest { .. }
            | Self::OtherFile { .. }
            | Self::NoCluster
            | Self::OtherCluster { .. }
            | Self::OtherSavedAuthority { .. }
            | Self::OtherAuthorityKey { .. }
            | Self::OthersRun { .. } => ExitStatus::Unsafe,
            Self::NoMember
            | Self::NoData { .. }
            | Self::DamagedDatabase(_)
            | Self::EmptyDatabase { .. }
            | Self::NoKeys
            | Self::NoArchive { .. }
            | Self::NoConfiguration
            | Self::NoAuthority { .. }
            | Self::Newer { .. }
            | Self::NoImage { .. }
            | Self::NoUtility { .. }
            | Self::NoHostUtility => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
