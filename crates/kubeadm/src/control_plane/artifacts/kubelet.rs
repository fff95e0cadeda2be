//! Renders the kubelet's files, for the first node and for joining nodes.

use std::path::PathBuf;

use cluster::api::component::kubelet;
use cluster::api::internal::InitConfiguration;
use cluster::artifacts::kubelet::{TaintedBy, patch_config, render_flags_env, render_instance_config};
use cluster::artifacts::patches::Patches;
use cluster::ports::KUBELET_HEALTH_PORT;
use host::{HostError, Observe};
use serde_json::Value;

use super::ArtifactError;
use crate::context::event::Notice;
use crate::observed::manifest_notes::ManifestNote;
use crate::preflight::NO_SERVICE_MANAGER;
use crate::{Context, Event};

/// The kubelet's files, its health endpoint and its certificate directory.
#[derive(Clone, Debug)]
pub struct KubeletArtifacts {
    /// `kubeadm-flags.env`.
    pub environment: String,
    /// `instance-config.yaml`, if the node has one.
    pub instance: Option<String>,
    /// `config.yaml`.
    pub document: Value,
    /// `config.yaml` as it would be without patches.
    pub unpatched: Value,
    pub certificate_directory: PathBuf,
    /// The events to report before `config.yaml` is written.
    pub told: Vec<Event>,
}

impl KubeletArtifacts {
    /// The text of `config.yaml`.
    pub fn config(&self) -> String {
        yaml::to_string(&self.document)
    }

    /// The address of the health endpoint.
    pub fn health_address(&self) -> String {
        self.document["healthzBindAddress"].as_str().unwrap_or("127.0.0.1").into()
    }

    /// The port of the health endpoint.
    pub fn health_port(&self) -> u16 {
        self.document["healthzPort"]
            .as_u64()
            .and_then(|port| u16::try_from(port).ok())
            .unwrap_or(KUBELET_HEALTH_PORT)
    }

    /// What the node remembers, so that an upgrade can tell its own settings from those of the cluster.
    pub(crate) fn note(&self) -> ManifestNote {
        let edited = (self.document != self.unpatched).then(|| self.document.clone());
        ManifestNote { generated: Some(self.unpatched.clone()), edited, ..ManifestNote::default() }
    }
}

/// The kubelet's files of a new node.
pub(crate) fn kubelet_artifacts(
    context: Context<'_>,
    config: &InitConfiguration,
    host_name: &str,
    tainted_by: TaintedBy,
    patches: &Patches,
) -> Result<KubeletArtifacts, ArtifactError> {
    let instance = render_instance_config(&config.cluster, &config.node_registration.cri_socket);
    kubelet_artifacts_with(context, config, instance, host_name, tainted_by, patches)
}

/// The kubelet's files of any node, with the given instance configuration.
pub(crate) fn kubelet_artifacts_with(
    context: Context<'_>,
    config: &InitConfiguration,
    instance: Option<String>,
    host_name: &str,
    tainted_by: TaintedBy,
    patches: &Patches,
) -> Result<KubeletArtifacts, ArtifactError> {
    let registration = &config.node_registration;
    let mut document = kubelet::COMPONENT.complete(&config.cluster.component_configs.kubelet.document);
    let warning = adapt_to_host(context.host, &mut document);
    let patch = |patches| patch_config(&document, patches, instance.as_deref().unwrap_or_default());
    let no_patches = Patches::default();
    let (patched, unpatched) = (patch(patches)?, patch(&no_patches)?.document);
    let applied = patched.log.into_iter().map(|line| Notice::Patched(line).into());
    let directory = cluster::artifacts::arguments::last(&registration.kubelet_extra_args, "cert-dir");
    Ok(KubeletArtifacts {
        environment: render_flags_env(&config.cluster, registration, host_name, tainted_by),
        instance,
        document: patched.document,
        unpatched,
        certificate_directory: directory
            .map_or_else(|| PathBuf::from("/var/lib/kubelet/pki"), |arg| PathBuf::from(&arg.value)),
        told: warning.into_iter().chain(applied).collect(),
    })
}

/// Changes the settings that depend on the host, and returns a warning if there is one.
fn adapt_to_host(host: &dyn Observe, document: &mut Value) -> Option<Event> {
    if host.windows().is_some() {
        kubelet::adapt_to_windows(document);
        return None;
    }
    let resolved = match crate::observed::facts::systemd_resolved(host) {
        Ok(true) => kubelet::SystemdResolved::Active,
        Ok(false) => kubelet::SystemdResolved::Inactive,
        Err(HostError::NoServiceManager) => kubelet::SystemdResolved::Unknown(NO_SERVICE_MANAGER.into()),
        Err(e) => kubelet::SystemdResolved::Unknown(e.to_string()),
    };
    kubelet::set_resolver(document, &resolved).map(Event::from)
}
