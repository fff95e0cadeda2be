//! Why a change could not be made.

use std::path::PathBuf;
use std::time::Duration;

use cluster::api::schema::GoDuration;
use cluster::artifacts::addons::corefile_versions::MigrationError;
use cluster::etcd::EtcdError;
use cluster::kube::{ApiError, ConnectError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

use crate::actions::bundled::error::PrepareError;
use crate::actions::certificates::existing_kubeconfig::ExistingKubeconfigError;
use crate::actions::host::system_users::{Owner, UsersError};
use crate::actions::kubelet::unregistered::Unregistered;
use crate::actions::packages::error::PackageError;
use crate::observed::certificates::files::FileFault;
use crate::observed::etcd::events::EventsEtcdLost;
use crate::observed::etcd::members::GateError;
use crate::observed::evidence::COMPONENTS_UNHEALTHY;
use crate::observed::stacked_etcd::EtcdAccessError;
use crate::preflight::PreflightError;

/// Why a change could not be made.
#[derive(Debug, Error)]
pub enum ChangeError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// A file that the change needs does not exist.
    #[error("open {path}: no such file or directory")]
    Missing {
        path: PathBuf,
        /// The command that creates the file.
        made_by: &'static str,
    },
    /// A file's content cannot be used.
    #[error("{path} cannot be used: {reason}")]
    Content { path: PathBuf, reason: String },
    /// A certificate or key is invalid, or cannot be created.
    #[error("{context}")]
    Pki {
        /// What was attempted, in kubeadm's words.
        context: String,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// An existing certificate or key file cannot be used.
    #[error("{context}")]
    PkiFile {
        /// The file's purpose, in kubeadm's words.
        context: String,
        source: FileFault,
    },
    /// An existing kubeconfig cannot be used.
    #[error(transparent)]
    ExistingKubeconfig(#[from] ExistingKubeconfigError),
    /// The administrator's ClusterRoleBinding is missing, and cannot be created.
    #[error("could not bootstrap the admin user in file admin.conf")]
    AdminBinding(#[source] Box<ChangeError>),
    /// No client for the API server can be created.
    #[error("cannot make a client from {kubeconfig}")]
    Connect { kubeconfig: PathBuf, source: ConnectError },
    /// The API server refused, or did not respond in time.
    #[error("{context}")]
    Api {
        /// What was attempted, in kubeadm's words.
        context: String,
        source: ApiError,
    },
    /// The bootstrap token is unknown to the cluster, or has expired.
    #[error("{context}")]
    TokenUnknown {
        /// What was attempted, in kubeadm's words.
        context: &'static str,
        source: ApiError,
    },
    /// The installed CoreDNS has an unknown or a newer version.
    #[error("unable to get list of changes to the configuration.")]
    Corefile(#[source] MigrationError),
    /// The system users of the control plane cannot be created.
    #[error("failed to create users and groups")]
    Users(#[from] UsersError),
    /// A path cannot be given to a component's user.
    #[error(
        "{}failed to run component {:?} as non-root: failed to update owner of {:?} to uid: {} and gid: {}: {reason}",
        manifest_failure(.owner.component), .owner.component, .owner.path, .owner.user, .owner.group
    )]
    Owner {
        /// The path and its intended owner.
        owner: Owner,
        reason: String,
    },
    /// etcd refused a request, or cannot be reached.
    #[error(transparent)]
    Etcd(#[from] EtcdAccessError),
    #[error("{context}")]
    Runtime { context: String, source: cri::Error },
    /// A preflight check that runs as a step failed: an image cannot be pulled, or a component does not start.
    #[error(transparent)]
    Preflight(PreflightError),
    /// The kubelet did not become healthy.
    #[error(
        "failed while waiting for the kubelet to start: The HTTP call equal to 'curl -sSL {url}' returned {reason}\n"
    )]
    KubeletUnhealthy { url: String, reason: String },
    /// The kubelet has not registered its Node.
    #[error(transparent)]
    Unregistered(#[from] Unregistered),
    /// The kubelet does not start with its new settings.
    #[error("the kubelet does not start with its new settings, so it has the former ones again: {reason}")]
    KubeletSettings { reason: String },
    /// Components did not become healthy.
    #[error("failed while waiting for the control plane to start: {}", .failures.join(", "))]
    ComponentsUnhealthy {
        /// One line for each component.
        failures: Vec<String>,
    },
    /// A wait timed out.
    #[error("{what} did not happen within {}", GoDuration::from(*limit))]
    Deadline { what: String, limit: Duration },
    /// A bundle cannot be used.
    #[error(transparent)]
    Bundle(#[from] PrepareError),
    /// The Kubernetes packages cannot be upgraded.
    #[error(transparent)]
    Packages(#[from] PackageError),
    /// Certificates cannot be renewed.
    #[error("failed to renew certificates")]
    Renewal {
        /// The error code of the failure.
        code: Code,
        /// The help for the failure.
        help: Option<String>,
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// New static Pods did not become healthy, so the old manifests were restored.
    #[error(
        "couldn't upgrade control plane. kubeadm has tried to recover everything into the earlier state. Errors faced"
    )]
    RolledBack {
        source: Box<ChangeError>,
        /// The snapshot from before the upgrade, if etcd was replaced too.
        snapshot: Option<PathBuf>,
        /// Why the old Pods are not healthy either, if they are not.
        remaining: Option<String>,
    },
    /// etcd needs this node's member.
    #[error(transparent)]
    Quorum(GateError),
    /// The API server could not start again.
    #[error(transparent)]
    EventsLost(EventsEtcdLost),
    /// The change is refused.
    #[error("{reason}")]
    Refused {
        reason: String,
        /// What to do instead.
        help: String,
    },
}

/// The help for an unknown bootstrap token.
pub(crate) const NEW_TOKEN: &str = "the token may have expired; create a new one on a control-plane node: kubeadm \
                                    token create --print-join-command";

/// The prefix of kubeadm's error if a component's manifest cannot be created.
pub(crate) fn manifest_failure(component: &str) -> &'static str {
    if component == "etcd" { "error creating local etcd static pod manifest file: " } else { "" }
}

impl From<EtcdError> for ChangeError {
    fn from(error: EtcdError) -> Self {
        Self::Etcd(error.into())
    }
}

impl ChangeError {
    /// Wraps the error of an API call.
    pub(super) fn api(context: impl Into<String>) -> impl FnOnce(ApiError) -> Self {
        let context = context.into();
        move |source| Self::Api { context, source }
    }

    /// Wraps the error of opening a client from a kubeconfig, which the command `made_by` creates.
    pub(crate) fn opening(
        kubeconfig: &std::path::Path,
        made_by: &'static str,
    ) -> impl FnOnce(ConnectError) -> Self {
        move |error| match error {
            ConnectError::Missing { path } => Self::Missing { path, made_by },
            ConnectError::Host(error) => Self::Host(error),
            source => Self::Connect { kubeconfig: kubeconfig.into(), source },
        }
    }

    /// Wraps the error of a certificate or key operation.
    pub fn pki<E>(context: impl Into<String>) -> impl FnOnce(E) -> Self
    where
        E: std::error::Error + Send + Sync + 'static,
    {
        let context = context.into();
        move |source| Self::Pki { context, source: Box::new(source) }
    }
}

impl Explain for ChangeError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::AdminBinding(e) => &**e,
            Self::Connect { source, .. } => source,
            Self::Api { source, .. } => source,
            Self::Etcd(e) => e,
            Self::Preflight(e) => e,
            Self::Bundle(e) => e,
            Self::Packages(e) => e,
            Self::Quorum(e) => e,
            Self::Unregistered(e) => e,
            Self::EventsLost(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Missing { .. } => Code("change.missing-file"),
            Self::Content { .. } => Code("change.bad-file"),
            Self::Pki { .. } => Code("change.pki"),
            Self::PkiFile { .. } | Self::ExistingKubeconfig(_) => Code("change.bad-file"),
            Self::TokenUnknown { .. } => Code("join.token-unknown"),
            Self::Corefile(_) => Code("change.corefile"),
            Self::Users(_) | Self::Owner { .. } => Code("change.users"),
            Self::Runtime { .. } => Code("change.runtime"),
            Self::KubeletUnhealthy { .. } => Code("change.kubelet-unhealthy"),
            Self::KubeletSettings { .. } => Code("change.kubelet-settings"),
            Self::ComponentsUnhealthy { .. } => COMPONENTS_UNHEALTHY,
            Self::Deadline { .. } => Code("change.deadline"),
            Self::Renewal { code, .. } => *code,
            Self::RolledBack { .. } => Code("change.rolled-back"),
            Self::Refused { .. } => Code("change.refused"),
            Self::Host(_)
            | Self::AdminBinding(_)
            | Self::Connect { .. }
            | Self::Api { .. }
            | Self::Etcd(_)
            | Self::Preflight(_)
            | Self::Quorum(_)
            | Self::Unregistered(_)
            | Self::EventsLost(_)
            | Self::Bundle(_)
            | Self::Packages(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Missing { made_by, .. } => Some(format!("create it: {made_by}")),
            Self::TokenUnknown { .. } => Some(NEW_TOKEN.into()),
            Self::KubeletUnhealthy { .. } => {
                Some("read the kubelet's log: journalctl -u kubelet -n 50 --no-pager".into())
            }
            Self::KubeletSettings { .. } => Some(
                "correct them in the cluster file, or without one in the ConfigMap kubelet-config".into(),
            ),
            Self::ComponentsUnhealthy { .. } => Some(
                "check the component's container (crictl ps -a) and its log, then run the same command again"
                    .into(),
            ),
            Self::Refused { help, .. } => Some(help.clone()),
            Self::Content { path, .. } => {
                Some(format!("correct or delete {}, then run the command again", path.display()))
            }
            Self::PkiFile { source, .. } => {
                let detail = source.detail().map(|detail| format!("{detail}; ")).unwrap_or_default();
                Some(format!(
                    "{detail}correct the file, or restore it from a backup, then run the command again"
                ))
            }
            Self::ExistingKubeconfig(_) => {
                Some("correct or delete the file, then run the command again".into())
            }
            Self::Corefile(MigrationError::Newer { .. }) => {
                Some("to keep the newer CoreDNS, add --skip-phases=addon/coredns".into())
            }
            Self::Corefile(_) => Some(
                "check the Deployment: kubectl -n kube-system get deployments -l k8s-app=kube-dns -o yaml"
                    .into(),
            ),
            Self::Users(_) => Some("check the entries for kubeadm-* in /etc/passwd and /etc/group".into()),
            Self::Owner { owner, .. } => {
                Some(format!("create {} first, then run the command again", owner.path.display()))
            }
            Self::Renewal { help, .. } => help.clone(),
            Self::RolledBack { snapshot, remaining, .. } => {
                let state = match remaining {
                    None => "the earlier version of the control plane is running again; fix the cause, then run the command again"
                        .into(),
                    Some(reason) => {
                        format!("the earlier manifests were restored, but the control plane is not healthy yet: {reason}")
                    }
                };
                let kept =
                    snapshot.as_ref().map(|path| format!(" (backup of the etcd data: {})", path.display()));
                Some(state + &kept.unwrap_or_default())
            }
            _ => self.inner()?.help(),
        }
    }

    fn place(&self) -> Option<String> {
        None
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::KubeletUnhealthy { .. } | Self::ComponentsUnhealthy { .. } | Self::Deadline { .. } => {
                ExitStatus::Deadline
            }
            Self::Bundle(_) => ExitStatus::General,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}
