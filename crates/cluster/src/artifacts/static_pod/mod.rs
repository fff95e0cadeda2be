//! The static Pods of a control-plane node.
//!
//! This module builds their manifests, with one file per component and one for each shared part. It does not
//! run or watch Pods. Corresponds to upstream `cmd/kubeadm/app/phases/{controlplane,etcd}` and
//! `util/staticpod`.

mod authorization;
mod certificate_signer;
mod command_line;
mod component;
mod edits;
mod etcd;
mod etcd_user;
mod kube_apiserver;
mod kube_controller_manager;
mod kube_scheduler;
mod mounts;
mod pod;
mod probes;
mod rootless;
mod system_users;

#[cfg(test)]
mod tests;

use std::time::Duration;

use serde_json::Value;
use thiserror::Error;

use super::api_types::{DecodeError, complete};
use super::patches::{ApplyError, Patches};
use crate::api::internal::{ApiEndpoint, ClusterConfiguration};
use crate::release::Release;

pub use authorization::{AUTHORIZATION_MODES, AuthorizationWarning};
pub use certificate_signer::{CERTIFICATE_SIGNER, certificate_signer};
pub use command_line::expand_variables;
pub use component::Component;
pub use edits::{Edit, merge_edits};
pub use etcd::{ETCD_CLIENT_URLS, EtcdMember, EtcdPodInput, client_url, etcd, peer_url};
pub use etcd_user::{ETCD_CERTIFICATES, EtcdUser, plan_etcd_user, without_etcd_user};
pub use kube_apiserver::{API_SERVER_ENDPOINT, KubeApiServerWarning, kube_apiserver};
pub use kube_controller_manager::kube_controller_manager;
pub use kube_scheduler::kube_scheduler;
pub use mounts::EXTRA_CA_DIRECTORIES;
pub use rootless::{Ownership, RootlessIds, RootlessUser, ownership};
pub use system_users::{SystemUsers, SystemUsersError, UserTables, plan_system_users, without_system_users};

/// What the Pods of the control plane depend on.
#[derive(Clone, Copy, Debug)]
pub struct ControlPlaneInput<'a> {
    pub cluster: &'a ClusterConfiguration,
    /// Where this node's API server listens.
    pub local: &'a ApiEndpoint,
    pub host: &'a HostFacts,
    /// How long a component may take to become healthy.
    pub health_check_timeout: Duration,
}

/// The default directory of FlexVolume drivers.
pub const FLEX_VOLUMES: &str = "/usr/libexec/kubernetes/kubelet-plugins/volume/exec";

/// The facts about the host that the manifests depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostFacts {
    /// The entries of [`EXTRA_CA_DIRECTORIES`] that exist.
    pub ca_directories: Vec<&'static str>,
    /// Proxy variables of the caller, see [`super::environment::proxy_variables`].
    pub proxy_environment: Vec<(String, String)>,
    pub ca_key: CaKey,
    /// [`FLEX_VOLUMES`] does not exist, and cannot be created because its file system is read-only.
    pub lacks_flex_volumes: bool,
}

/// Where the key of the cluster's CA is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CaKey {
    /// On this host, so the controller manager signs certificates.
    #[default]
    Local,
    /// On this host, and being rotated: the controller manager signs with a file of its own.
    Rotating,
    /// Not on this host, so an external CA signs certificates.
    External,
}

/// The manifest of a static Pod.
#[derive(Clone, Debug, PartialEq)]
pub struct StaticPod {
    pub component: Component,
    pub document: Value,
    /// The release whose fields a patch can set.
    release: &'static Release,
}

/// A failure to build a static Pod.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum StaticPodError {
    /// A patch does not apply.
    #[error(transparent)]
    Patch(#[from] ApplyError),
    /// The patched document is not a valid Pod.
    #[error(
        "failed to unmarshal patched manifest: failed to decode {document} into runtime.Object: {reason}"
    )]
    NotAPod {
        /// The patched document.
        document: String,
        reason: DecodeError,
    },
    /// A patch changed the kind or the API version.
    #[error("failed to unmarshal patched manifest: no kind {kind:?} is registered for version {version:?}")]
    OtherKind { kind: String, version: String },
    /// The kubelet would reject the Pod.
    #[error("the kubelet would reject the Pod of {component}: {reason}")]
    Refused { component: &'static str, reason: String },
    /// A value of the configuration does not fit a Pod.
    #[error("the configuration of {component} gives an invalid Pod: {reason}")]
    Configuration { component: &'static str, reason: DecodeError },
}

impl StaticPod {
    /// Builds a Pod from a component's document.
    fn new(
        release: &'static Release,
        component: Component,
        document: &Value,
    ) -> Result<Self, StaticPodError> {
        let document = complete(release, "Pod", document)
            .map_err(|reason| StaticPodError::Configuration { component: component.name(), reason })?;
        Ok(Self { component, document, release })
    }

    /// Applies patches. Also returns the line that kubeadm prints for each patch.
    pub fn patched(self, patches: &Patches) -> Result<(Self, Vec<String>), StaticPodError> {
        let patched = patches.apply(self.component.patch_target(), &self.document)?;
        let text = |field: &str| patched.document[field].as_str().unwrap_or_default();
        let (version, kind) = (text("apiVersion"), text("kind"));
        if (version, kind) != ("v1", "Pod") {
            return Err(StaticPodError::OtherKind { kind: kind.into(), version: version.into() });
        }
        let document = complete(self.release, "Pod", &patched.document)
            .map_err(|reason| StaticPodError::NotAPod { document: patched.document.to_string(), reason })?;
        Ok((Self { document, ..self }, patched.log))
    }

    /// Checks that the kubelet will accept the Pod's volumes. kubeadm does not check, and waits for a Pod
    /// that never starts.
    pub fn check(&self) -> Result<(), StaticPodError> {
        let refused = |reason| StaticPodError::Refused { component: self.component.name(), reason };
        mounts::fault(&self.document).map_or(Ok(()), |reason| Err(refused(reason)))
    }

    /// Writes the manifest.
    pub fn render(&self) -> String {
        yaml::to_string(&self.document)
    }
}
