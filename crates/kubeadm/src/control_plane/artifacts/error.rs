//! Errors of rendering artifacts.

use cluster::artifacts::addons::AddonError;
use cluster::artifacts::certificates::SubjectError;
use cluster::artifacts::kubelet::KubeletConfigError;
use cluster::artifacts::patches::{ApplyReason, Misfit, PatchFilesError};
use cluster::artifacts::static_pod::StaticPodError;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use thiserror::Error;

use crate::actions::error::manifest_failure;
use crate::actions::host::system_users::UsersError;

/// A rendering error, and the first phase that needs the artifact.
#[derive(Debug)]
pub struct Unrendered {
    pub phase: &'static str,
    pub source: ArtifactError,
}

/// Why an artifact cannot be rendered.
#[derive(Debug, Error)]
pub enum ArtifactError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// The names of a certificate cannot be derived.
    #[error(transparent)]
    Subject(#[from] SubjectError),
    #[error(transparent)]
    Endpoint(#[from] cluster::api::endpoint::EndpointError),
    #[error(transparent)]
    PatchFiles(#[from] PatchFilesError),
    /// The patch directory does not exist.
    #[error(
        "could not list patch files for path {directory:?}: lstat {directory}: no such file or directory"
    )]
    NoPatches { directory: String },
    #[error(transparent)]
    StaticPod(#[from] StaticPodError),
    /// A patch of a static Pod failed.
    #[error("{}failed to patch static Pod manifest file for \"{component}\"", .stage.unwrap_or_default())]
    Patch {
        /// The prefix that kubeadm puts before the message.
        stage: Option<&'static str>,
        component: &'static str,
        source: Box<Self>,
    },
    /// The system users of the control plane cannot be created.
    #[error("{}failed to create users and groups", manifest_failure(component))]
    Users {
        /// The first component that needs the users.
        component: &'static str,
        source: UsersError,
    },
    #[error(transparent)]
    Kubelet(#[from] KubeletConfigError),
    #[error(transparent)]
    Addon(#[from] AddonError),
}

impl ArtifactError {
    /// The patch that does not fit its target, if that is the cause of this error.
    fn misfit(&self) -> Option<&Misfit> {
        let error = match self {
            Self::StaticPod(StaticPodError::Patch(error))
            | Self::Kubelet(KubeletConfigError::Patch(error))
            | Self::Addon(AddonError::Patch { reason: error, .. }) => error,
            Self::Patch { source, .. } => return source.misfit(),
            _ => return None,
        };
        match error.reason.as_ref() {
            ApplyReason::Misfit(misfit) => Some(misfit),
            _ => None,
        }
    }
}

impl Explain for ArtifactError {
    fn code(&self) -> Code {
        if self.misfit().is_some() {
            return Code("config.patch");
        }
        Code(match self {
            Self::Host(e) => return e.code(),
            Self::Subject(_) => "config.certificate-names",
            Self::Endpoint(_) => "config.endpoint",
            Self::PatchFiles(_) | Self::NoPatches { .. } => "config.patches",
            Self::StaticPod(_) => "config.static-pod",
            Self::Patch { source, .. } => return source.code(),
            Self::Users { .. } => "change.users",
            Self::Kubelet(_) => "config.kubelet",
            Self::Addon(_) => "config.addon",
        })
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::NoPatches { directory } => {
                Some(format!("{directory} does not exist; --patches takes the directory that contains the patch files"))
            }
            Self::PatchFiles(_) => Some(
                "patch files are named TARGET[SUFFIX][+PATCHTYPE].EXTENSION, such as kube-apiserver0+merge.yaml".into(),
            ),
            Self::Patch { source, .. } => source.help(),
            _ => None,
        }
    }

    fn faults(&self) -> Vec<Fault> {
        let fault = |misfit: &Misfit| Fault {
            place: Some(format!("{}:{}:{}", misfit.file, misfit.span.line, misfit.span.column)),
            message: format!("{}: {}", misfit.fault.path, misfit.fault.problem),
            suggestion: misfit.fault.suggestion.clone(),
        };
        self.misfit().map(fault).into_iter().collect()
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}
