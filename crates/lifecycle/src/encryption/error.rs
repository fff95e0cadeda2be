//! The errors of the `encryption` commands, and of the key check before a restore.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use aws_lc_rs::error::Unspecified;
use cluster::etcd::kms::KmsError;
use cluster::etcd::{EtcdError, Protection};
use cluster::kube::ApiError;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::etcd::error::CareError;
use kubeadm::context::question::Unconfirmed;
use kubeadm::observed::self_hosted::SelfHosted;
use kubeadm::observed::stacked_etcd::EtcdAccessError;
use thiserror::Error;

use super::plan::CONFIG_MAP;

const RESUME: &str = "kubewright encryption continue";

#[derive(Debug, Error)]
pub enum EncryptionError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),

    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error(transparent)]
    Access(#[from] EtcdAccessError),
    #[error("etcd cannot be scanned")]
    Etcd(#[from] EtcdError),
    #[error(transparent)]
    NotConfirmed(#[from] Unconfirmed),
    #[error("this host runs no API server as a static Pod")]
    NoControlPlane,
    #[error("there is no file {path}")]
    Missing { path: PathBuf },
    #[error("{path} cannot be used: {fault}")]
    File { path: PathBuf, fault: &'static str },
    #[error("encryption cannot be changed in this cluster: {reason}")]
    Unsupported { reason: String, help: &'static str },
    #[error("the cluster has no key to rotate")]
    NotEnabled,
    #[error("the cluster stores no resource {name:?}")]
    UnknownResource { name: String },
    #[error("the KMS endpoint {endpoint:?} is not a Unix socket")]
    Endpoint { endpoint: String },
    #[error(
        "the socket {socket} is in a directory that other programs use, which the API server must not mount"
    )]
    SharedDirectory { socket: PathBuf },
    #[error("the KMS plugin at {endpoint} cannot be used on this node")]
    Kms { endpoint: String, source: KmsError },
    #[error("the API servers of {} do not use the key {key_id:?} of the KMS, or are not ready", nodes.join(", "))]
    OtherKmsKey { nodes: Vec<String>, key_id: String },
    #[error("the operating system provides no random numbers")]
    NoRandomness,
    #[error("the plan in the ConfigMap {CONFIG_MAP} cannot be decrypted with {key_file}")]
    Sealed { key_file: PathBuf },
    #[error("another node has just changed the plan, so nothing was changed here")]
    Overtaken,
    #[error("the change was given up on another node")]
    Aborted,
    #[error("the API server of {node} does not respond: {reason}")]
    ServerDown { node: String, reason: String },
    #[error("the API server of {node} has not loaded {path} after {} s: {seen}", limit.as_secs())]
    NotLoaded { node: String, path: PathBuf, limit: Duration, seen: String },
    #[error("the API servers of {} have not taken this step after {} s", nodes.join(", "), limit.as_secs())]
    OthersBehind { nodes: Vec<String>, limit: Duration },
    #[error(
        "{count} values in etcd are not rewritten, so the old keys stay; the first is {first:?}: {reason}"
    )]
    NotRewritten { count: usize, first: String, reason: String },
    #[error("all objects are encrypted, but their earlier values cannot be removed from etcd's database")]
    NotCleared(#[source] CareError),
    /// Each key that is missing, with the number of values that need it.
    #[error("the API server could not read the snapshot: it lacks {}", lacking(missing))]
    SnapshotUnreadable { missing: Vec<(Protection, usize)> },
}

fn lacking(missing: &[(Protection, usize)]) -> String {
    missing
        .iter()
        .map(|(key, count)| format!("{key} for {count} of the values"))
        .collect::<Vec<_>>()
        .join(", and ")
}

impl Explain for EncryptionError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::SelfHosted(e) => e,

            Self::Api(e) => e,
            Self::Change(e) => e,
            Self::Access(e) => e,
            Self::Etcd(e) => e,
            Self::NotCleared(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::NotConfirmed(_) => "encryption.not-confirmed",
            Self::NoControlPlane => "encryption.no-control-plane",
            Self::Missing { .. } | Self::File { .. } => "encryption.file",
            Self::Unsupported { .. } | Self::NoRandomness => "encryption.unsupported",
            Self::NotEnabled
            | Self::UnknownResource { .. }
            | Self::Endpoint { .. }
            | Self::SharedDirectory { .. } => "encryption.usage",
            Self::Kms { .. } | Self::OtherKmsKey { .. } => "encryption.kms",
            Self::Sealed { .. } | Self::Overtaken | Self::Aborted => "encryption.plan",
            Self::ServerDown { .. } => "encryption.server-down",
            Self::NotLoaded { .. } | Self::OthersBehind { .. } => "encryption.not-loaded",
            Self::NotRewritten { .. } => "encryption.not-rewritten",
            Self::SnapshotUnreadable { .. } => "encryption.snapshot-unreadable",
            Self::Host(_)
            | Self::SelfHosted(_)
            | Self::Api(_)
            | Self::Change(_)
            | Self::Access(_)
            | Self::NotCleared(_)
            | Self::Etcd(_) => return self.inner_code(),
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NotConfirmed(e) => e.help.clone(),
            Self::NoControlPlane => "run the command on a control-plane node".into(),
            Self::Missing { .. } => "copy it from another control-plane node, or from a backup".into(),
            Self::NotEnabled => "enable encryption first: kubewright encryption enable".into(),
            Self::UnknownResource { .. } => {
                "name it in the plural, with its group and without wildcards, as this command does: kubectl api-resources -o name"
                    .into()
            }
            Self::Endpoint { .. } | Self::SharedDirectory { .. } => {
                "let the plugin listen in a directory of its own, and name the socket: --kms unix:///run/kms/kms.sock".into()
            }
            Self::Kms { .. } => "start or fix the plugin, then run the command again".into(),
            Self::OtherKmsKey { .. } => format!("check the KMS plugin on these nodes, then run: {RESUME}"),
            Self::Sealed { .. } => format!(
                "all control-plane nodes need the same file. If it was replaced on all of them, delete the plan and start the change \
                 again: kubectl -n kube-system delete configmap {CONFIG_MAP}"
            ),
            Self::Unsupported { help, .. } => (*help).into(),
            Self::Overtaken | Self::Aborted => "see what is being changed: kubewright encryption status".into(),
            Self::ServerDown { node, .. } if node.parse::<SocketAddr>().is_ok() => {
                "start it or, if its machine is gone, remove its address: kubectl -n default edit endpoints kubernetes".into()
            }
            Self::ServerDown { node, .. } => format!("start it or, if its machine is gone: kubewright node remove {node}"),
            Self::NotLoaded { .. } => format!("look for the cause in the log of kube-apiserver, fix it, then run: {RESUME}"),
            Self::OthersBehind { .. } => format!("run this on those nodes, then here again: {RESUME}"),
            Self::NotRewritten { .. } => format!("fix the cause or delete these objects, then run: {RESUME}"),
            Self::NotCleared(_) => format!(
                "all etcd members must be healthy (kubewright etcd status); then run: {RESUME}. If others run this etcd, ask them to \
                 compact and defragment it, and run: kubewright encryption abort"
            ),
            Self::SnapshotUnreadable { .. } => {
                "if the snapshot was saved with --with-pki, add --key-file FILE, and --pki FILE unless that is beside the snapshot. Otherwise, or if you manage the EncryptionConfiguration \
                 yourself, add the missing keys to it on every control-plane node"
                    .into()
            }
            _ => self.inner()?.help()?,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::NoControlPlane
            | Self::Missing { .. }
            | Self::File { .. }
            | Self::Unsupported { .. }
            | Self::NotEnabled
            | Self::UnknownResource { .. }
            | Self::Endpoint { .. }
            | Self::SharedDirectory { .. } => ExitStatus::Validation,
            Self::Sealed { .. } => ExitStatus::Trust,
            Self::ServerDown { .. } | Self::NotRewritten { .. } | Self::SnapshotUnreadable { .. } => {
                ExitStatus::Unsafe
            }
            Self::NotLoaded { .. } | Self::OthersBehind { .. } | Self::OtherKmsKey { .. } => {
                ExitStatus::Deadline
            }
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

impl From<Unspecified> for EncryptionError {
    fn from(_: Unspecified) -> Self {
        Self::NoRandomness
    }
}
