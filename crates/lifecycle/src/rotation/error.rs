//! The errors of `certs rotate-ca`.

use std::path::PathBuf;

use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use jiff::Timestamp;
use kubeadm::actions::error::ChangeError;
use kubeadm::certs::KubeconfigFault;
use kubeadm::config::load::LoadError;
use kubeadm::config::stored_config::StoredError;
use kubeadm::context::question::Unconfirmed;
use kubeadm::observed::certificates::files::FileFault;
use kubeadm::observed::etcd::members::GateError;
use kubeadm::observed::self_hosted::SelfHosted;
use pki::{IssueError, SealError};
use thiserror::Error;

use super::Root;

#[derive(Debug, Error)]
pub enum RotationError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Change(#[from] ChangeError),
    #[error(transparent)]
    Quorum(#[from] GateError),

    #[error(transparent)]
    SelfHosted(#[from] SelfHosted),
    #[error(transparent)]
    Stored(#[from] StoredError),
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Unconfirmed(#[from] Unconfirmed),
    #[error("a certificate or a key of this node cannot be read")]
    File(#[from] FileFault),
    #[error("a kubeconfig of this node cannot be used")]
    Kubeconfig(#[from] KubeconfigFault),
    #[error("a certificate cannot be signed")]
    Issue(#[from] IssueError),
    #[error("{place} cannot be read: {reason}")]
    Unreadable { place: String, reason: String },
    #[error("{name:?} is nothing that can be rotated")]
    UnknownRoot { name: String },
    #[error("this machine is no node that kubeadm or Kubewright has set up")]
    NoNode,
    #[error("this machine is no control-plane node")]
    NoControlPlane,
    #[error("the {} cannot be replaced: {reason}", root.title())]
    Unsupported { root: Root, reason: String },
    #[error("an etcd on separate hosts does not follow the rotation: {reason}")]
    EtcdHosts { reason: String, help: String },
    #[error("the CA {path} expired at {end}")]
    Expired { path: PathBuf, end: Timestamp },
    #[error("no rotation is under way")]
    NotUnderWay,
    #[error("another rotation is under way since {began}")]
    Other { began: Timestamp },
    #[error("the rotation was aborted or has ended on another node meanwhile")]
    Overtaken,
    #[error("this node does not have the keys of the rotation")]
    NeedsKey,
    #[error("the certificate key does not open the keys of the rotation")]
    CertificateKey(#[source] SealError),
    #[error("the API server of this node does not use its changed files: {reason}")]
    NotInForce { reason: String },
    #[error("the new CA is not confirmed: {reason}")]
    Unverified { reason: String },
    #[error("these control-plane nodes do not sign with the new keys yet: {}", nodes.join(", "))]
    NotSigning { nodes: Vec<String> },
    #[error("the keys that would be refused are still needed by:{}", lines(dependents))]
    StillNeeded { dependents: Vec<String> },
    #[error(
        "clients were rejected ({counted}), so this node accepts the replaced keys again{}",
        lines(clients)
    )]
    TurnedAway {
        /// The failures that the API server counted.
        counted: String,
        /// The rejected clients that the API server's log identifies.
        clients: Vec<String>,
        /// Other nodes that may still reject the replaced keys.
        others: Vec<String>,
    },
    #[error(
        "another control-plane node has turned clients away, so this node accepts the replaced keys again"
    )]
    Withdrawn,
    #[error("the rotation cannot be aborted: nodes have begun to delete the old keys")]
    Final,
}

fn lines(items: &[String]) -> String {
    items.iter().map(|item| format!("\n  {item}")).collect()
}

const CONTINUE: &str = "kubewright certs rotate-ca continue";

impl Explain for RotationError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Api(e) => e,
            Self::Connect(e) => e,
            Self::Change(e) => e,
            Self::Quorum(e) => e,

            Self::SelfHosted(e) => e,
            Self::Stored(e) => e,
            Self::Load(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Host(_)
            | Self::Api(_)
            | Self::Connect(_)
            | Self::Change(_)
            | Self::Quorum(_)
            | Self::SelfHosted(_)
            | Self::Stored(_)
            | Self::Load(_) => return self.inner_code(),
            Self::Unconfirmed(_) => return Code("rotation.unconfirmed"),
            Self::File(_) | Self::Kubeconfig(_) | Self::Issue(_) | Self::Unreadable { .. } => {
                "rotation.unreadable"
            }
            Self::UnknownRoot { .. } => "certs.usage",
            Self::NoNode => "node.none",
            Self::NoControlPlane => "certs.no-control-plane",
            Self::Unsupported { .. } => "rotation.unsupported",
            Self::EtcdHosts { .. } => "rotation.etcd-hosts",
            Self::Expired { .. } => "certs.expired-authority",
            Self::NotUnderWay => "rotation.none",
            Self::Other { .. } | Self::Overtaken => "rotation.other",
            Self::NeedsKey | Self::CertificateKey(_) => "rotation.needs-key",
            Self::NotInForce { .. } => "rotation.not-in-force",
            Self::Unverified { .. } => "rotation.unverified",
            Self::NotSigning { .. } | Self::StillNeeded { .. } => "rotation.still-needed",
            Self::TurnedAway { .. } | Self::Withdrawn => "rotation.turned-away",
            Self::Final => "rotation.final",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Unconfirmed(e) => e.help.clone(),
            Self::File(e) => return e.detail(),
            Self::UnknownRoot { .. } => format!("name any of: {}", Root::ALL.map(Root::name).join(", ")),
            Self::NoNode | Self::NoControlPlane => "run the command on a control-plane node".into(),
            Self::Unsupported { root, .. } => {
                let others: Vec<&str> =
                    Root::ALL.into_iter().filter(|it| it != root).map(Root::name).collect();
                format!("to replace only the others: kubewright certs rotate-ca start {}", others.join(" "))
            }
            Self::EtcdHosts { help, .. } => help.clone(),
            Self::Expired { .. } => "see: kubewright explain certs.expired-authority".into(),
            Self::NotUnderWay => "to start one: kubewright certs rotate-ca start".into(),
            Self::Other { .. } => "finish or abort it first; see: kubewright certs rotate-ca status".into(),
            Self::Overtaken | Self::Final => format!("run: {CONTINUE}"),
            Self::NeedsKey | Self::CertificateKey(_) => format!(
                "run `kubewright certs rotate-ca start` on a node that has the keys, and then here with the key that it prints: \
                 {CONTINUE} --certificate-key KEY"
            ),
            Self::NotInForce { .. } => {
                format!("look for the cause with `kubewright doctor`, then run: {CONTINUE}")
            }
            Self::NotSigning { .. } => format!("run there: {CONTINUE}"),
            Self::StillNeeded { .. } => format!(
                "on worker nodes run `{CONTINUE}`; --restart-workloads restarts Deployments, DaemonSets and StatefulSets; \
                 --accept-loss continues without them"
            ),
            Self::TurnedAway { others, .. } => {
                let again = "give these clients a new kubeconfig or token, or restart them, and run the same command again";
                match others.as_slice() {
                    [] => again.into(),
                    _ => format!(
                        "unless `finish` is running on {}, run there now: {CONTINUE}. Then {again}",
                        others.join(", ")
                    ),
                }
            }
            Self::Withdrawn => "the output on that node names the clients".into(),
            _ => return self.inner()?.help(),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::UnknownRoot { .. } | Self::NeedsKey => ExitStatus::Validation,
            Self::Unsupported { .. } | Self::Expired { .. } | Self::NoNode | Self::NoControlPlane => {
                ExitStatus::Preflight
            }
            Self::CertificateKey(_) | Self::Unverified { .. } => ExitStatus::Trust,
            Self::NotInForce { .. } => ExitStatus::Deadline,
            Self::Other { .. }
            | Self::EtcdHosts { .. }
            | Self::NotSigning { .. }
            | Self::StillNeeded { .. }
            | Self::TurnedAway { .. }
            | Self::Withdrawn
            | Self::Final => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
