//! `InitConfiguration` and `ClusterConfiguration`, with the configurations of the components.

use serde_json::{Value as Json, json};

use super::Origin;
use super::documents::{Inspection, Policy, read_json, read_typed};
use crate::api::PublishedSecrets;
use crate::api::component::{COMPONENTS, Component};
use crate::api::documents::{ConfigDocument, Documents};
use crate::api::error::{ConfigError, PlacedType};
use crate::api::finding::Kind;
use crate::api::internal::{ComponentConfig, ComponentConfigs};
use crate::api::registry;
use crate::api::v1beta4::{ClusterConfiguration, InitConfiguration};
use crate::api::warning::{Warning, WarningCode};
use crate::release::{Practice, Release};

/// The configuration of `init`, before it is resolved and validated.
#[derive(Clone, Debug, Default)]
pub struct InitDraft {
    /// This node's part.
    pub init: InitConfiguration,
    /// The cluster's part.
    pub cluster: ClusterConfiguration,
    /// Settings of kubelet and kube-proxy.
    pub components: ComponentConfigs,
    /// Set when the requested version is a CI build.
    pub ci: CiBuild,
    /// The kubeadm release that creates the cluster.
    pub release: &'static Release,
    pub(in crate::api) origin: Origin,
}

/// The settings that differ for a CI build. They are empty otherwise.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CiBuild {
    /// `ci/v1.38.0-alpha.0.5+abc`.
    pub kubernetes_version: String,
    /// Registry prefix of its images.
    pub image_repository: String,
}

impl InitDraft {
    /// A draft from flags, with static defaults filled in.
    pub fn new(
        release: &'static Release,
        mut init: InitConfiguration,
        mut cluster: ClusterConfiguration,
    ) -> Self {
        take_old_timeout(&mut init, &mut cluster);
        init.set_defaults();
        cluster.set_defaults();
        if let Some(etcd) =
            cluster.etcd.external.as_mut().filter(|_| !release.does(Practice::KnowsHttpEndpoints))
        {
            etcd.http_endpoints.clear();
        }
        Self { release, init, cluster, ..Self::default() }
    }

    /// Loads a draft from a file.
    pub fn load(
        documents: &Documents,
        policy: Policy,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, ConfigError> {
        let source = &documents.source;
        let mut inspection = Inspection { source, policy, strict: WarningCode::StrictInit, bad: Vec::new() };
        let (mut init, mut cluster) = (None, None);
        for document in &documents.documents {
            inspection.inspect(document, warnings)?;
            // Do not decode a document whose problems already make the whole file fail.
            let readable = inspection.bad.last().is_none_or(|bad| bad.gvk != document.gvk);
            match document.gvk.kind.as_str() {
                "InitConfiguration" if readable => {
                    init = Some(read_typed(source, document, Kind::Init, policy.release)?);
                }
                "ClusterConfiguration" if readable => {
                    cluster = Some(read_typed(source, document, Kind::Cluster, policy.release)?);
                }
                "InitConfiguration" | "ClusterConfiguration" => {}
                _ if !registry::is_component_group(&document.gvk.group) => {
                    warnings.push(ignored(WarningCode::IgnoredByInit, document));
                }
                _ => {}
            }
        }
        inspection.finish()?;
        if init.is_none() && cluster.is_none() {
            return Err(ConfigError::Missing(
                "no InitConfiguration or ClusterConfiguration kind was found in the configuration file",
            ));
        }
        let mut draft = Self::new(policy.release, init.unwrap_or_default(), cluster.unwrap_or_default());
        draft.origin = Origin::of(documents);
        if policy.published == PublishedSecrets::LeftOut {
            for secret in draft.remove_published_secrets() {
                let text = format!(
                    "{source} has a {secret} from the documentation of Kubernetes, which everybody knows; a random one takes its place"
                );
                warnings.push(Warning::new(WarningCode::PublishedSecret, text));
            }
        }
        for component in COMPONENTS {
            let given = documents.documents.iter().find(|document| document.gvk.group == component.group);
            if let Some(document) = given {
                let document = read_component(source, component, document, policy.release, warnings)?;
                *draft.components.of_mut(component.kind) = ComponentConfig { document, user_supplied: true };
            }
        }
        Ok(draft)
    }
}

/// Moves `apiServer.timeoutForControlPlane`, which existed until `v1beta3`, to the node's timeouts.
fn take_old_timeout(init: &mut InitConfiguration, cluster: &mut ClusterConfiguration) {
    let given = cluster.api_server.timeout_for_control_plane.take();
    if let Some(timeout) = given.filter(|timeout| timeout.as_nanos() != 0) {
        init.timeouts.get_or_insert_default().control_plane_component_health_check = Some(timeout);
    }
}

impl ComponentConfigs {
    /// The configuration of a component, by the kind of its document.
    pub(in crate::api) fn of_mut(&mut self, kind: Kind) -> &mut ComponentConfig {
        match kind {
            Kind::KubeProxy => &mut self.kube_proxy,
            _ => &mut self.kubelet,
        }
    }
}

/// Reads a component configuration. Schema problems are an error here only if the document cannot be decoded at all.
pub(super) fn read_component(
    source: &str,
    component: &Component,
    document: &ConfigDocument,
    release: &Release,
    warnings: &mut Vec<Warning>,
) -> Result<Json, ConfigError> {
    if document.gvk.version != component.version {
        return Err(ConfigError::ComponentVersion {
            found: document.gvk.api_version(),
            supported: component.api_version(),
        });
    }
    if document.gvk.kind != component.kind.name() {
        let unknown = ConfigError::UnknownType(PlacedType::of(source, document)).to_string();
        warnings.push(Warning::new(WarningCode::StrictComponent, unknown));
        return Err(ConfigError::NotRegistered(document.gvk.clone()));
    }
    let problems = registry::read(document, component.object, release).problems;
    let text = registry::strict_text(&document.gvk, &problems);
    warnings.extend(text.map(|text| Warning::new(WarningCode::StrictComponent, text)));
    let mut value = read_json(source, document, component.object, release)?;
    value["apiVersion"] = json!(component.api_version());
    value["kind"] = json!(component.kind.name());
    Ok(value)
}

/// The warning about a document that the command does not use.
pub(super) fn ignored(code: WarningCode, document: &ConfigDocument) -> Warning {
    Warning::new(code, format!("Ignored configuration document with GroupVersionKind {}", document.gvk))
}
