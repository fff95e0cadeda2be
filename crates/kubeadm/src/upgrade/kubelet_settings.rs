//! Carries the settings that a kubelet has of its own over to its new configuration: earlier patches, and manual edits.
//!
//! As for a manifest, this is a three-way merge, in which a setting that the cluster has changed since wins. A node that has no note
//! of what the cluster gave it compares with the cluster's configuration if that is older than its file, and else with the defaults.

use std::path::Path;

use cluster::api::component::kubelet;
use cluster::api::defaults::SYSTEMD_RESOLVED;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout::{KUBELET_CONFIG, TEMP_DIR};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::upload;
use cluster::kube::{ApiError, ObjectPath};
use cluster::release::refuses_gate;
use host::{HostError, Observe};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::error::UpgradeError;
use super::resolve::Upgrade;
use crate::Event;
use crate::config::remembered::{changed_kubelet_fields, former_patches};
use crate::control_plane::artifacts::KubeletArtifacts;
use crate::control_plane::edits::Edits;
use crate::control_plane::kept_patches;
use crate::observed::kubelet_service::KubeletService;
use crate::observed::manifest_notes::{KUBELET, ManifestNotes};

/// A setting in which a node differs from its cluster.
#[derive(Debug, PartialEq)]
struct OwnSetting {
    path: Vec<String>,
    /// `None` if the node has deleted the setting.
    value: Option<Value>,
}

impl OwnSetting {
    fn value_in<'a>(&self, document: &'a Value) -> Option<&'a Value> {
        if_set(self.path.iter().fold(document, |value, name| &value[name]))
    }

    fn is_in(&self, document: &Value) -> bool {
        self.value_in(document) == self.value.as_ref()
    }

    /// What the node lacks may have come with a release, and the resolver is chosen for the host in each run.
    fn is_chosen(&self) -> bool {
        self.value.as_ref().is_some_and(|value| value != SYSTEMD_RESOLVED)
    }

    fn apply_to(&self, document: &mut Value) {
        let Some((last, parents)) = self.path.split_last() else { return };
        let parent = parents.iter().try_fold(document, |value, name| {
            Some(value.as_object_mut()?.entry(name).or_insert_with(|| json!({})))
        });
        let Some(fields) = parent.and_then(Value::as_object_mut) else { return };
        match &self.value {
            Some(value) => fields.insert(last.clone(), value.clone()),
            None => fields.remove(last),
        };
    }

    /// Whether the kubelet of this version would not start with the setting.
    fn is_refused_by(&self, version: &KubernetesVersion) -> bool {
        match (self.path.as_slice(), &self.value) {
            ([field, gate], Some(Value::Bool(is_on))) if field == "featureGates" => {
                refuses_gate(version.minor, gate, *is_on).is_some()
            }
            _ => false,
        }
    }
}

/// kubeadm writes empty values for fields that are not set.
fn if_set(value: &Value) -> Option<&Value> {
    (!value.is_null() && !matches!(value.as_str(), Some("" | "0s"))).then_some(value)
}

/// The settings below `path` in which `found` differs from `base`.
fn differences(path: &[String], base: &Value, found: &Value) -> Vec<OwnSetting> {
    if !base.is_object() && !found.is_object() {
        let setting = OwnSetting { path: path.to_vec(), value: if_set(found).cloned() };
        return Vec::from_iter((if_set(base) != if_set(found)).then_some(setting));
    }
    let mut names =
        Vec::from_iter([base, found].into_iter().filter_map(Value::as_object).flat_map(|it| it.keys()));
    names.sort();
    names.dedup();
    let below =
        |name: &String| differences(&[path, std::slice::from_ref(name)].concat(), &base[name], &found[name]);
    names.into_iter().flat_map(below).collect()
}

/// The names of settings. Their values can be secret.
fn names(settings: &[OwnSetting]) -> String {
    Vec::from_iter(settings.iter().map(|setting| setting.path.join("."))).join(", ")
}

fn parse(text: &str) -> Value {
    yaml::parse(text).map(|document| document.root.to_json()).unwrap_or_default()
}

/// The names of the settings that the kubelet's configuration at `path` has beyond that of its cluster.
pub fn own_kubelet_fields(
    host: &dyn Observe,
    path: &Path,
    of_cluster: &Value,
) -> Result<Vec<String>, HostError> {
    let found = parse(&host.read_lossy(path)?.unwrap_or_default());
    let own = differences(&[], of_cluster, &found).into_iter().filter(OwnSetting::is_chosen);
    // Each node finds its container runtime by itself.
    Ok(own.map(|it| it.path.join(".")).filter(|name| name != "containerRuntimeEndpoint").collect())
}

impl Upgrade<'_> {
    /// Adds the node's own settings to the new configuration. Patches that are given take their place.
    pub(super) async fn inherit_kubelet_settings(
        &self,
        new: &mut KubeletArtifacts,
        edits: Edits,
    ) -> Result<(), UpgradeError> {
        let (context, host) = (self.context, self.context.host);
        if let Err(foreign) = KubeletService::observe(host).require_config() {
            context.tell(Event::warning(format!(
                "{foreign}, so the cluster's KubeletConfiguration has no effect on it"
            )));
            return Ok(());
        }
        let found = parse(&host::text::lossy(&host.read(Path::new(KUBELET_CONFIG))?.unwrap_or_default()));
        if edits == Edits::Drop || !found.is_object() {
            return Ok(());
        }
        if kept_patches::are_from_cluster_file(host, Some("kubelet-config"))? {
            return Ok(());
        }
        let (is_cluster_apply, is_patched) =
            (former_patches(host).is_some(), self.settings.patches.is_some());
        let note = ManifestNotes::load(context)?.0.remove(KUBELET).unwrap_or_default();
        let (base, mut own) = match note.generated {
            Some(generated) => {
                let mut own = differences(&[], &generated, &found);
                // The plan of `cluster apply` has said that it overwrites manual edits.
                own.retain(|it| {
                    !is_cluster_apply || note.edited.as_ref().is_some_and(|edited| it.is_in(edited))
                });
                (generated, own)
            }
            None => self.own_settings_without_note(&found, &new.unpatched).await.map_err(|source| {
                UpgradeError::Versions {
                    phase: Some("kubelet-config"),
                    stage: "cannot read the kubelet's settings",
                    source,
                }
            })?,
        };
        let instance = parse(new.instance.as_deref().unwrap_or_default());
        own.retain(|it| !it.is_in(&new.document) && it.value_in(&instance).is_none());
        let version: KubernetesVersion = self.config.cluster.kubernetes_version.parse()?;
        let (kept, lost): (Vec<_>, Vec<_>) = own.into_iter().partition(|it| {
            !is_patched && it.value_in(&base) == it.value_in(&new.unpatched) && !it.is_refused_by(&version)
        });
        kept.iter().for_each(|setting| setting.apply_to(&mut new.document));
        if !kept.is_empty() {
            context.say(format!(
                "[upgrade] The kubelet keeps these settings of this node: {}. To drop them: kubewright upgrade node --manifest-edits=drop",
                names(&kept)
            ));
        }
        if !lost.is_empty() {
            context.tell(Event::warning(format!(
                "the new KubeletConfiguration overwrites {} in {KUBELET_CONFIG}; the old file is saved below {TEMP_DIR}",
                names(&lost)
            )));
        }
        Ok(())
    }

    /// What the cluster has probably given this node, and the settings that the node has beyond it.
    async fn own_settings_without_note(
        &self,
        found: &Value,
        of_cluster: &Value,
    ) -> Result<(Value, Vec<OwnSetting>), ApiError> {
        let maps = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?;
        let map = self.client.find(&maps.named(upload::KUBELET_CONFIG)).await?.unwrap_or_default();
        let managers = map["metadata"]["managedFields"].as_array().into_iter().flatten();
        let changed =
            managers.filter_map(|manager| manager["time"].as_str()?.parse::<Timestamp>().ok()).max();
        let written =
            self.context.host.modified(Path::new(KUBELET_CONFIG)).and_then(|it| Timestamp::try_from(it).ok());
        let base = if changed
            .zip(written)
            .is_some_and(|(changed, written)| changed.as_second() < written.as_second())
        {
            of_cluster.clone()
        } else {
            let mut defaults = json!({});
            kubelet::set_defaults(&mut defaults, &self.config.cluster.clone().into());
            kubelet::COMPONENT.complete(&defaults)
        };
        let nodes = ObjectPath::collection("v1", "Node", "")?;
        let node =
            self.client.find(&nodes.named(&self.config.node_registration.name)).await?.unwrap_or_default();
        let announced = changed_kubelet_fields(&node);
        let mut own = differences(&[], &base, found);
        own.retain(OwnSetting::is_chosen);
        own.retain(|it| it.path.first().is_some_and(|field| !announced.contains(&field.as_str())));
        Ok((base, own))
    }
}

#[cfg(test)]
mod tests;
