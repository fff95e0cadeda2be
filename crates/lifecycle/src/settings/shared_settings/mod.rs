//! Applies the cluster-wide settings of a cluster file.
//!
//! The settings are stored in kubeadm's ConfigMaps, and a separate ConfigMap records what was last applied from the
//! file. Nodes that still need a change are annotated, so that a later run can resume.

mod cluster_fields;
mod kube_proxy;
mod merge;
mod names;
mod owned;
mod pod_range;
pub mod requests;
mod rollback;

use std::collections::BTreeSet;

use cluster::api::component::COMPONENTS;
use cluster::api::internal::{InitConfiguration, Timeouts};
use cluster::api::{
    StoredComponent, StoredConfiguration, Warning, WarningCode, render_cluster_configuration,
};
use cluster::kube::{ApiError, Client, ObjectPath};
use kubeadm::Context;
use kubeadm::config::load;
use kubeadm::config::load::LoadError;
use kubeadm::config::newer_cluster;
use kubeadm::config::remembered::{OLD_SETTINGS_ANNOTATION, Remembered, changed_kubelet_fields};
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::observed::node_object::{is_control_plane, is_windows};
use kubeadm::secrets::{self, Cover};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::drift::Edit;
use crate::drift::fields::{self, Fields};
use crate::node::NodeError;
use crate::node::administrator;
pub use cluster_fields::{ClusterFields, NETWORK, cluster_fields, remember_fields};
pub use kube_proxy::TrialState;
use merge::merge;
pub use pod_range::PodRange;
pub use rollback::FormerSharedSettings;

const CLUSTER: &str = "ClusterConfiguration";
const KUBELET: &str = "KubeletConfiguration";
const KUBE_PROXY: &str = "KubeProxyConfiguration";
/// Marks nodes that still need a change. On kube-proxy's Pod template, it triggers a restart.
const ANNOTATION: &str = OLD_SETTINGS_ANNOTATION;

/// Settings that cannot change in a running cluster, or that another command changes.
const FIXED: [(&str, &[&str]); 2] = [
    (
        CLUSTER,
        &[
            "caCertificateValidityPeriod",
            "certificatesDir",
            "clusterName",
            "dns.disabled",
            "encryptionAlgorithm",
            "etcd.external",
            "etcd.local.dataDir",
            "etcd.local.peerCertSANs",
            "etcd.local.serverCertSANs",
            "networking",
            "proxy",
        ],
    ),
    (KUBELET, &["cgroupDriver", "staticPodPath"]),
];
/// Fields that the cluster file sets outside its kubeadm documents.
const ELSEWHERE: [&str; 4] = ["apiVersion", "kind", "kubernetesVersion", "controlPlaneEndpoint"];
/// Components whose `extraArgs` are a map in older API versions.
const WITH_ARGUMENTS: [&str; 4] = ["/apiServer", "/controllerManager", "/scheduler", "/etcd/local"];
/// This field moved to InitConfiguration in v1beta4.
const MOVED: &str = "timeoutForControlPlane";

/// How the settings of a cluster differ from a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SettingChanges {
    /// The changes to make. The place of each is the kind of its document.
    pub edits: Vec<Edit>,
    /// Differences that are not applied, because a running cluster cannot change them.
    pub fixed: Vec<Edit>,
    /// The complete new configuration, as kubeadm documents.
    pub documents: String,
    /// The configuration that the cluster has now, in the same form.
    pub present: String,
    /// The new ClusterConfiguration alone.
    #[serde(skip)]
    pub cluster: String,
    /// The new kube-proxy configuration, if it changes.
    pub kube_proxy: Option<String>,
    /// The file's documents differ from those last applied.
    pub is_news: bool,
}

/// Compares the documents of a cluster file with the settings of this machine's cluster.
pub async fn compare_settings(context: Context<'_>, wanted: &[Value]) -> Result<SettingChanges, NodeError> {
    let client = administrator(context, None).await?;
    let Remembered { documents: earlier, pending, .. } = Remembered::read(&client).await?;
    let pending: Vec<Edit> =
        pending.into_iter().filter_map(|edit| serde_json::from_value(edit).ok()).collect();
    let is_news = earlier != wanted;
    let has_trial = kube_proxy::has_trial(&client).await.map_err(failed)?;
    if wanted.is_empty() && earlier.is_empty() && !has_trial {
        return Ok(SettingChanges::default());
    }
    let limit = Timeouts::default().kubernetes_api_call;
    let maps = StoredMaps::read(&client, limit, &context.reporter, &mut Vec::new()).await?;
    let stored = maps.configuration()?;
    let (present, _) = documents(context, &stored)?;
    let of = |kind: &str, all: &[Value]| -> Value {
        let found = all.iter().find(|document| document["kind"] == kind).cloned();
        found.map_or_else(|| json!({}), |document| own_part(kind, document))
    };
    let (mut merged, mut fixed) = (stored.clone(), Vec::new());
    for (kind, present) in &present {
        let (mut wanted, mut earlier) = (of(kind, wanted), of(kind, &earlier));
        fixed.extend(take_fixed(kind, present, &mut wanted));
        take_fixed(kind, present, &mut earlier);
        if *kind == CLUSTER {
            names::keep(present, &earlier, &mut wanted);
            fixed.extend(owned::take(context, present, &mut wanted));
            owned::take(context, present, &mut earlier);
        }
        let text = yaml::to_string(&merge(present, &earlier, &wanted));
        match *kind {
            CLUSTER => merged.cluster = text,
            KUBELET => change(&mut merged.kubelet, text),
            _ => change(&mut merged.kube_proxy, text),
        }
    }
    let mut edits = Vec::new();
    let (after, warnings) = documents(context, &merged)?;
    // Reject unknown settings, as `init` does.
    let is_mistake = |warning: &&Warning| {
        matches!(warning.code, WarningCode::StrictCluster | WarningCode::StrictComponent)
    };
    if let Some(mistake) = warnings.iter().find(is_mistake) {
        return Err(NodeError::UnknownSetting { reason: mistake.to_string() });
    }
    for ((kind, before), (_, after)) in present.iter().zip(&after) {
        let mut found = differences(kind, before, after);
        found.extend(left_over(&pending, &found, kind, before));
        edits.extend(found);
    }
    if let Some(version) = stored.version().filter(|_| !edits.is_empty()) {
        newer_cluster::refuse(context, &version.to_string()).map_err(LoadError::from)?;
    }
    if has_trial && !edits.iter().any(|edit| edit.place == KUBE_PROXY) {
        edits.push(edit(KUBE_PROXY, "trial".into(), Some("interrupted".into()), None));
    }
    let changes_kube_proxy = edits.iter().any(|edit: &Edit| edit.place == KUBE_PROXY);
    let kube_proxy = after.iter().find(|(kind, _)| *kind == KUBE_PROXY && changes_kube_proxy);
    let kube_proxy = kube_proxy.map(|(_, document)| yaml::to_string(document));
    let [documents, present] = [&after, &present]
        .map(|all| all.iter().map(|(_, document)| format!("---\n{}", yaml::to_string(document))).collect());
    Ok(SettingChanges { edits, fixed, documents, present, cluster: merged.cluster, kube_proxy, is_news })
}

/// Marks the nodes that need these changes, and records the file's documents.
pub async fn announce_settings(
    context: Context<'_>,
    wanted: &[Value],
    edits: &[Edit],
) -> Result<(), NodeError> {
    let client = administrator(context, None).await?;
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    let limit = Timeouts::default().kubernetes_api_call;
    let present =
        StoredMaps::read(&client, limit, &context.reporter, &mut Vec::new()).await?.configuration()?;
    let mut memory = Remembered::read(&client).await?;
    let mut concerned = Vec::new();
    let visit = |node: Value| {
        let name = node["metadata"]["name"].as_str().unwrap_or_default().to_owned();
        if is_control_plane(&node) && edits.iter().any(|edit| edit.place == CLUSTER) {
            if !has_old_settings(&node) {
                memory.former.remove(&name);
            }
            // Keep an existing entry: a node that missed earlier changes has older manifests.
            memory.former.entry(name.clone()).or_insert_with(|| present.cluster.clone());
        }
        // No run visits a Windows node, so its mark would stay forever.
        if is_concerned(edits, is_control_plane(&node)) && !is_windows(&node) {
            concerned.push((name, mark_for(edits, &node)));
        }
    };
    client.scan(&path, None, visit).await.map_err(failed)?;
    // Record the additions now, so that after an interruption they are not mistaken for changes by others.
    for document in wanted {
        match memory.documents.iter_mut().find(|known| known["kind"] == document["kind"]) {
            Some(known) => *known = merge(known, &Value::Null, document),
            None => memory.documents.push(document.clone()),
        }
    }
    memory.pending = edits.iter().filter(|edit| edit.place == KUBE_PROXY).map(|edit| json!(edit)).collect();
    memory.write(&client).await?;
    for (name, mark) in concerned {
        set_mark(&client, &name, Some(&mark)).await?;
    }
    Ok(())
}

/// The mark of a node that needs these changes, in addition to those that its present mark names.
fn mark_for(edits: &[Edit], node: &Value) -> String {
    let of_kubelet = edits.iter().filter(|edit| edit.place == KUBELET);
    let fields = of_kubelet.filter_map(|edit| edit.field.as_deref()?.split(['.', '[']).next());
    let fields: BTreeSet<&str> = fields.chain(changed_kubelet_fields(node)).collect();
    Vec::from_iter(["old"].into_iter().chain(fields)).join(" ")
}

/// Sets the mark of a node or, for `None`, removes it.
async fn set_mark(client: &Client, node: &str, mark: Option<&str>) -> Result<(), NodeError> {
    let path = ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)?;
    let patch = json!({ "metadata": { "annotations": { ANNOTATION: mark } } });
    client.patch_strategic(&path.named(node), &patch).await.map(drop).map_err(failed)
}

/// Records the file's documents as applied. Call this once the cluster has the settings.
pub async fn remember_settings(context: Context<'_>, wanted: &[Value]) -> Result<(), NodeError> {
    let client = administrator(context, None).await?;
    let earlier = Remembered::read(&client).await?;
    let memory = Remembered { documents: wanted.to_vec(), pending: Vec::new(), ..earlier.clone() };
    if memory == earlier { Ok(()) } else { Ok(memory.write(&client).await?) }
}

/// Whether a control-plane node's manifests were generated from settings that have since changed.
pub async fn has_older_manifests(context: Context<'_>, node: &str) -> Result<bool, NodeError> {
    let client = administrator(context, None).await?;
    Ok(Remembered::read(&client).await?.former.contains_key(node))
}

/// Removes the mark from a node that has applied the changes.
pub async fn settings_followed(context: Context<'_>, node: &str) -> Result<(), NodeError> {
    set_mark(&administrator(context, None).await?, node, None).await
}

/// Whether the changes require work on a node. kube-proxy's DaemonSet rolls out its own changes.
pub fn is_concerned(edits: &[Edit], is_control_plane: bool) -> bool {
    edits.iter().any(|edit| edit.place == KUBELET || (edit.place == CLUSTER && is_control_plane))
}

/// Whether a node is marked as still needing a change.
pub(crate) fn has_old_settings(node: &Value) -> bool {
    node["metadata"]["annotations"][ANNOTATION].is_string()
}

fn failed(source: ApiError) -> NodeError {
    NodeError::Api { context: "cannot update the cluster configuration".into(), source }
}

fn edit(kind: &str, field: String, from: Option<String>, to: Option<String>) -> Edit {
    Edit { place: kind.into(), field: Some(field), from, to }
}

fn change(stored: &mut Option<StoredComponent>, text: String) {
    if let Some(stored) = stored {
        *stored = StoredComponent { text, generated: false };
    }
}

/// What differs between two documents, setting by setting.
fn differences(kind: &str, before: &Value, after: &Value) -> Vec<Edit> {
    let (before, after) = (settings(kind, before), settings(kind, after));
    let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
    let value = |all: &Fields, name: &String| all.get(name).map(|value| secrets::for_readers(value));
    let changed = names.into_iter().filter(|name| before.get(*name) != after.get(*name));
    changed.map(|name| edit(kind, name.clone(), value(&before, name), value(&after, name))).collect()
}

/// Returns the changes that an interrupted run stored, but that the running kube-proxy Pods have not loaded yet.
fn left_over(pending: &[Edit], found: &[Edit], kind: &str, present: &Value) -> Vec<Edit> {
    let present = settings(kind, present);
    let is_there = |edit: &&Edit| {
        let value = edit.field.as_ref().and_then(|name| Some(secrets::for_readers(present.get(name)?)));
        edit.place == kind && value == edit.to && found.iter().all(|other| other.field != edit.field)
    };
    pending.iter().filter(is_there).cloned().collect()
}

/// Flattens a document, with secrets masked. Component arguments are keyed by name.
fn settings(kind: &str, document: &Value) -> Fields {
    let mut document = secrets::object(kind, document, Cover::Fingerprint);
    for component in WITH_ARGUMENTS {
        let Some(arguments) = document.pointer_mut(&format!("{component}/extraArgs")) else { continue };
        let mut by_name = serde_json::Map::new();
        for argument in arguments.as_array().into_iter().flatten() {
            let name = argument["name"].as_str().unwrap_or_default().to_owned();
            let value = argument["value"].as_str().unwrap_or_default();
            let earlier =
                by_name.get(&name).and_then(Value::as_str).map(|earlier| format!("{earlier} {value}"));
            by_name.insert(name, earlier.unwrap_or_else(|| value.to_owned()).into());
        }
        *arguments = Value::Object(by_name);
    }
    fields::of_value(&document)
}

/// Documents by their kinds.
type ByKind = Vec<(&'static str, Value)>;

/// Returns the stored documents in kubeadm's canonical form, and warnings about anything that was not understood.
fn documents(
    context: Context<'_>,
    stored: &StoredConfiguration,
) -> Result<(ByKind, Vec<Warning>), NodeError> {
    let mut warnings = Vec::new();
    let InitConfiguration { cluster, .. } = load::stored(context, stored, &mut warnings)?;
    let text = render_cluster_configuration(&cluster);
    let document = yaml::parse(&text).map(|document| document.root.to_json()).unwrap_or_default();
    let mut all = vec![(CLUSTER, document)];
    let configs = &cluster.component_configs;
    for component in COMPONENTS {
        let (kind, config, is_stored) = match component.kind.name() {
            KUBELET => (KUBELET, &configs.kubelet, stored.kubelet.is_some()),
            _ => (KUBE_PROXY, &configs.kube_proxy, stored.kube_proxy.is_some()),
        };
        if is_stored {
            all.push((kind, component.complete(&config.document)));
        }
    }
    Ok((all, warnings))
}

/// Converts a document from the cluster file to the newest format, and removes the fields in [`ELSEWHERE`].
fn own_part(kind: &str, mut document: Value) -> Value {
    if let Value::Object(fields) = &mut document {
        fields.retain(|name, _| !ELSEWHERE.contains(&name.as_str()));
    }
    drop_empty(&mut document);
    for component in WITH_ARGUMENTS.iter().filter(|_| kind == CLUSTER) {
        let Some(component) = document.pointer_mut(component) else { continue };
        if let Value::Object(fields) = &mut *component {
            fields.remove(MOVED);
        }
        if let Value::Object(arguments) = &component["extraArgs"] {
            let list = arguments.iter().map(|(name, value)| json!({ "name": name, "value": value }));
            component["extraArgs"] = list.collect();
        }
    }
    document
}

/// Removes null fields. A key is null, for example, if the lines below it are commented out.
fn drop_empty(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.retain(|_, value| !value.is_null());
        fields.values_mut().for_each(drop_empty);
    }
}

/// Removes the settings in [`FIXED`] from `wanted`, and returns those that differ from the cluster's.
fn take_fixed(kind: &str, present: &Value, wanted: &mut Value) -> Vec<Edit> {
    let all = FIXED.iter().filter(|(of, _)| *of == kind).flat_map(|(_, places)| *places);
    let mut told = Vec::new();
    let [shown, shown_wanted] =
        [present, &*wanted].map(|document| secrets::object(kind, document, Cover::Fingerprint));
    for place in all {
        let pointer = format!("/{}", place.replace('.', "/"));
        let Some(value) = shown_wanted.pointer(&pointer) else { continue };
        let fields = |value: &Value| -> Fields { fields::of_value(&json!({ *place: value })) };
        let there = fields(shown.pointer(&pointer).unwrap_or(&Value::Null));
        let differing = fields(value).into_iter().filter(|(name, value)| there.get(name) != Some(value));
        told.extend(differing.map(|(name, value)| {
            let from = there.get(&name).map(|from| secrets::for_readers(from));
            edit(kind, name, from, Some(secrets::for_readers(&value)))
        }));
        let (parent, name) = pointer.rsplit_once('/').unwrap_or_default();
        if let Some(Value::Object(fields)) = wanted.pointer_mut(parent) {
            fields.remove(name);
        }
    }
    told
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::planted_secrets::{assert_hidden, planted};

    use super::*;

    #[test]
    fn what_no_running_cluster_changes_is_told_and_left_alone() {
        let present = json!({ "networking": { "podSubnet": "a", "serviceSubnet": "b" }, "apiServer": {} });
        let mut wanted = json!({
            "networking": { "podSubnet": "c", "serviceSubnet": "b" },
            "apiServer": { "extraArgs": [] },
        });
        let told: Vec<String> =
            take_fixed(CLUSTER, &present, &mut wanted).iter().map(ToString::to_string).collect();
        assert_eq!(told, ["ClusterConfiguration: networking.podSubnet is c, was a"]);
        assert_eq!(wanted, json!({ "apiServer": { "extraArgs": [] } }));
    }

    #[test]
    fn changes_are_told_setting_by_setting() {
        let arguments = |value: &str| {
            let argument = |name: &str, value: &str| json!({ "name": name, "value": value });
            json!({ "apiServer": { "extraArgs": [argument("v", "2"), argument("audit", value), argument("audit", "b")] } })
        };
        let told = |before: &Value, after: &Value| -> Vec<String> {
            differences(CLUSTER, before, after).iter().map(ToString::to_string).collect()
        };
        let audit = "ClusterConfiguration: apiServer.extraArgs.audit is c b, was a b";
        assert_eq!(told(&arguments("a"), &arguments("c")), [audit]);
        let [audit, v] = ["audit is a b, was not there", "v is 2, was not there"]
            .map(|text| format!("ClusterConfiguration: apiServer.extraArgs.{text}"));
        assert_eq!(told(&json!({}), &arguments("a")), [audit, v]);
    }

    #[test]
    fn no_plan_shows_a_secret() {
        // Skip the texts that begin with the secret, because no setting holds a table.
        for (text, secret) in planted().into_iter().filter(|(text, secret)| !text.starts_with(secret)) {
            let component = json!({
                "extraArgs": [{ "name": "v", "value": text }, { "name": "password", "value": secret }],
                "extraEnvs": [{ "name": "A", "value": secret }],
            });
            let cluster = json!({ "apiServer": component, "networking": { "podSubnet": text } });
            let kubelet = json!({ "staticPodURL": text, "staticPodURLHeader": { "A": [secret] } });
            let mut edits = differences(CLUSTER, &json!({}), &cluster);
            edits.extend(differences(KUBELET, &kubelet, &json!({})));
            edits.extend(take_fixed(CLUSTER, &json!({}), &mut cluster.clone()));
            assert_eq!(edits.len(), 8, "{edits:?}");
            assert_hidden(&serde_json::to_string(&edits).unwrap(), &text, &secret);
        }
    }

    #[test]
    fn a_name_without_a_value_says_nothing() {
        let document = json!({ "apiServer": { "certSANs": null, "extraArgs": [] }, "scheduler": null });
        assert_eq!(own_part(CLUSTER, document), json!({ "apiServer": { "extraArgs": [] } }));
    }

    #[test]
    fn arguments_of_older_files_are_lists_too() {
        let document = json!({
            "apiVersion": "kubeadm.k8s.io/v1beta3", "kind": CLUSTER, "kubernetesVersion": "v1.36.0",
            "scheduler": { "extraArgs": { "v": "2" } },
        });
        let expected = json!({ "scheduler": { "extraArgs": [{ "name": "v", "value": "2" }] } });
        assert_eq!(own_part(CLUSTER, document), expected);
    }

    #[test]
    fn what_kube_proxy_has_not_been_told_is_told_again() {
        let pending = [edit(KUBE_PROXY, "mode".into(), Some("".into()), Some("nftables".into()))];
        let present = |mode: &str| json!({ "mode": mode });
        let left = |present: &Value, found: &[Edit]| left_over(&pending, found, KUBE_PROXY, present);
        assert_eq!(left(&present("nftables"), &[]), pending);
        assert_eq!(left(&present(""), &[]), [], "the settings are as they were");
        let other = [edit(KUBE_PROXY, "mode".into(), Some("nftables".into()), Some("ipvs".into()))];
        assert_eq!(left(&present("nftables"), &other), [], "the file wants something else");
        assert_eq!(left_over(&pending, &[], KUBELET, &present("nftables")), []);
    }
}
