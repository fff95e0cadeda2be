//! The configuration as a cluster stores it.
//!
//! Corresponds to `getInitConfigurationFromCluster` in upstream `cmd/kubeadm/app/util/config/cluster.go`;
//! fetching the ConfigMaps is not done here.

use pki::KeyAlgorithm;
use serde_json::{Map, Value};

use super::Origin;
use super::documents::read_typed;
use super::init::{InitDraft, read_component};
use crate::api::component::{Component, kube_proxy, kubelet};
use crate::api::documents::Documents;
use crate::api::error::ConfigError;
use crate::api::finding::Kind;
use crate::api::internal::ComponentConfig;
use crate::api::registry;
use crate::api::v1beta4::InitConfiguration;
use crate::api::version::KubernetesVersion;
use crate::api::warning::{Warning, WarningCode};
use crate::release::Release;

const SOURCE: &str = "ConfigMap kubeadm-config";

/// The texts of the ConfigMaps.
#[derive(Clone, Debug, Default)]
pub struct StoredConfiguration {
    /// `ClusterConfiguration` of the ConfigMap `kubeadm-config`.
    pub cluster: String,
    /// `kubelet` of the ConfigMap `kubelet-config`.
    pub kubelet: Option<StoredComponent>,
    /// `config.conf` of the ConfigMap `kube-proxy`.
    pub kube_proxy: Option<StoredComponent>,
}

/// A stored component configuration, and whether kubeadm generated it.
#[derive(Clone, Debug, Default)]
pub struct StoredComponent {
    pub text: String,
    /// Whether the checksum matches the annotation, which means that the text is unchanged since it was generated.
    pub generated: bool,
}

impl StoredConfiguration {
    /// The cluster's version, read without decoding anything else.
    pub fn version(&self) -> Option<KubernetesVersion> {
        let documents = Documents::parse(SOURCE, &self.cluster).ok()?;
        documents.of_kind(Kind::Cluster.name())?.yaml.root.at("kubernetesVersion")?.as_str()?.parse().ok()
    }

    /// What a release can read of a configuration that a later one has stored: the known fields with known values,
    /// whatever the API version. The configurations of components are left out.
    fn known_part(&self, release: &'static Release) -> Self {
        let documents = Documents::parse(SOURCE, &self.cluster).ok();
        let document = documents.as_ref().and_then(|documents| documents.of_kind(Kind::Cluster.name()));
        let Some(Value::Object(mut fields)) = document.map(|document| document.yaml.root.to_json()) else {
            return self.clone();
        };
        let text = |mut fields: Map<String, Value>| {
            fields.insert("apiVersion".into(), "kubeadm.k8s.io/v1beta4".into());
            fields.insert("kind".into(), Kind::Cluster.name().into());
            Self { cluster: yaml::to_string(&Value::Object(fields)), ..Self::default() }
        };
        fields.retain(|name, value| match name.as_str() {
            "encryptionAlgorithm" => value.as_str().is_some_and(|name| name.parse::<KeyAlgorithm>().is_ok()),
            _ => InitDraft::decode_stored(
                &text(Map::from_iter([(name.clone(), value.clone())])),
                release,
                &mut Vec::new(),
            )
            .is_ok(),
        });
        text(fields)
    }
}

impl InitDraft {
    /// A draft of the configuration that a cluster stores. The node's part has only defaults.
    pub fn load_stored(
        stored: &StoredConfiguration,
        release: &'static Release,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, ConfigError> {
        match stored.version() {
            // Unknown fields are to be expected there, and would fill the journal of every timer.
            Some(version) if Release::is_beyond(&version) => {
                Self::decode_stored(&stored.known_part(release), release, &mut Vec::new())
            }
            _ => Self::decode_stored(stored, release, warnings),
        }
    }

    fn decode_stored(
        stored: &StoredConfiguration,
        release: &'static Release,
        warnings: &mut Vec<Warning>,
    ) -> Result<Self, ConfigError> {
        let read = |warnings: &mut Vec<Warning>| {
            let documents = Documents::parse(SOURCE, &stored.cluster)?;
            let missing =
                ConfigError::Missing("no ClusterConfiguration found in the ConfigMap kubeadm-config");
            let document = documents.of_kind(Kind::Cluster.name()).ok_or(missing)?;
            let problems = registry::table_of(&document.gvk, release)
                .map(|table| registry::read(document, table, release).problems);
            let text = registry::strict_text(&document.gvk, &problems.unwrap_or_default());
            warnings.extend(text.map(|text| Warning::new(WarningCode::StrictCluster, text)));
            let cluster = read_typed(&documents.source, document, Kind::Cluster, release)?;
            Ok((documents, cluster))
        };
        let (documents, cluster) = read(warnings)
            .map_err(|source| stored_error("failed to decode cluster configuration data", source))?;
        let mut draft = Self::new(release, InitConfiguration::default(), cluster);
        draft.origin = Origin::of(&documents);
        let components =
            [(&kube_proxy::COMPONENT, &stored.kube_proxy), (&kubelet::COMPONENT, &stored.kubelet)];
        for (component, stored) in components {
            if let Some(stored) = stored
                && let Some(config) = load_component(component, stored, release, warnings)
                    .map_err(|source| stored_error("failed to get component configs", source))?
            {
                *draft.components.of_mut(component.kind) = config;
            }
        }
        Ok(draft)
    }
}

fn stored_error(context: &'static str, source: ConfigError) -> ConfigError {
    ConfigError::Stored { context, source: Box::new(source) }
}

/// Reads a stored component configuration. One that kubeadm generated in a version that is now unknown is
/// dropped, so that it is regenerated.
fn load_component(
    component: &Component,
    stored: &StoredComponent,
    release: &Release,
    warnings: &mut Vec<Warning>,
) -> Result<Option<ComponentConfig>, ConfigError> {
    let documents = Documents::parse(component.kind.name(), &stored.text)?;
    let Some(document) = documents.documents.iter().find(|document| document.gvk.group == component.group)
    else {
        return Ok(None);
    };
    match read_component(&documents.source, component, document, release, warnings) {
        Ok(document) => Ok(Some(ComponentConfig { document, user_supplied: !stored.generated })),
        Err(ConfigError::ComponentVersion { .. }) if stored.generated => Ok(None),
        Err(error) => Err(error),
    }
}
