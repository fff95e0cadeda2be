//! Rolls back the cluster-wide settings. Afterwards, the nodes that have applied the rejected settings are marked, and the others
//! have the marks that they had before.

use std::collections::BTreeMap;

use cluster::api::internal::Timeouts;
use cluster::kube::{ApiError, Client, ObjectPath};
use kubeadm::Context;
use kubeadm::config::remembered::Remembered;
use kubeadm::config::stored_config::StoredMaps;
use kubeadm::observed::node_object::{is_control_plane, is_windows};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    ANNOTATION, CLUSTER, Edit, differences, documents, failed, is_concerned, kube_proxy, mark_for, set_mark,
};
use crate::node::{NodeError, administrator};
use crate::settings::former_objects::FormerObjects;

/// The cluster-wide settings before a change. They may contain secrets.
#[derive(Default, Serialize, Deserialize)]
pub struct FormerSharedSettings {
    objects: FormerObjects,
    /// The stored documents in their canonical form, by kind.
    stored: BTreeMap<String, Value>,
    /// The marks of the nodes that still needed an earlier change, by node.
    marks: BTreeMap<String, String>,
    /// [`Remembered::documents`].
    documents: Vec<Value>,
    /// [`Remembered::pending`].
    pending: Vec<Value>,
    /// [`Remembered::former`].
    manifests: BTreeMap<String, String>,
}

/// Reads the settings, and the objects that `stubs` name. Returns `None` if a killed run has left a trial of kube-proxy.
pub(super) async fn observe(
    context: Context<'_>,
    stubs: &[Value],
) -> Result<Option<FormerSharedSettings>, NodeError> {
    let client = administrator(context, None).await?;
    if kube_proxy::has_trial(&client).await.map_err(failed)? {
        return Ok(None);
    }
    let Remembered { documents, pending, former: manifests, .. } = Remembered::read(&client).await?;
    let mut marks = BTreeMap::new();
    let visit = |node: Value| marks.extend(mark_of(&node).map(|mark| (name_of(&node), mark)));
    client.scan(&nodes()?, None, visit).await.map_err(failed)?;
    let (stored, _) = observe_stored(context, &client).await?;
    let objects = FormerObjects::observe(&client, stubs).await?;
    Ok(Some(FormerSharedSettings { objects, stored, marks, documents, pending, manifests }))
}

/// Restores the settings, and returns the objects that had changed. Marks are added first and removed last, so that an interruption
/// leaves no node unmarked that differs from the stored settings.
pub(super) async fn roll_back(
    context: Context<'_>,
    former: FormerSharedSettings,
) -> Result<Vec<Value>, NodeError> {
    let client = administrator(context, None).await?;
    if kube_proxy::has_trial(&client).await.map_err(failed)? {
        kube_proxy::end_trial(&client, Value::Null).await.map_err(failed)?;
    }
    let (stored, rejected_cluster) = observe_stored(context, &client).await?;
    let undo =
        |(kind, present): (&String, &Value)| Some(differences(kind, present, former.stored.get(kind)?));
    let edits: Vec<Edit> = stored.iter().filter_map(undo).flatten().collect();
    let mut memory = Remembered::read(&client).await?;
    let (mut changed, mut unchanged) = (Vec::new(), Vec::new());
    let visit = |node: Value| {
        let name = name_of(&node);
        match progress(&node, &edits, memory.former.contains_key(&name)) {
            Progress::Applied { has_new_manifests } => {
                changed.push((name, mark_for(&edits, &node), has_new_manifests));
            }
            Progress::NotApplied => {
                let mark = former.marks.get(&name).cloned();
                unchanged.extend((mark_of(&node) != mark).then_some((name, mark)));
            }
            Progress::Unconcerned => {}
        }
    };
    client.scan(&nodes()?, None, visit).await.map_err(failed)?;
    let mut manifests = former.manifests;
    manifests.retain(|node, _| memory.former.contains_key(node));
    for (name, mark, has_new_manifests) in changed {
        set_mark(&client, &name, Some(&mark)).await?;
        if has_new_manifests {
            memory.former.insert(name.clone(), rejected_cluster.clone());
            manifests.insert(name, rejected_cluster.clone());
        }
    }
    memory.write(&client).await?;
    let restored = former.objects.restore(&client).await?;
    let (documents, pending) = (former.documents, former.pending);
    Remembered { documents, pending, former: manifests, ..memory }.write(&client).await?;
    for (name, mark) in unchanged {
        set_mark(&client, &name, mark.as_deref()).await?;
    }
    Ok(restored)
}

/// How far a node has come with the settings that are rolled back.
#[derive(Debug, PartialEq, Eq)]
enum Progress {
    /// The node has them, or some of them.
    Applied { has_new_manifests: bool },
    /// The node is still marked for them.
    NotApplied,
    /// The node has no mark, and needs none.
    Unconcerned,
}

/// Nodes are marked before settings are stored, so a node that `edits` concern has no mark only if it has applied them.
fn progress(node: &Value, edits: &[Edit], has_older_manifests: bool) -> Progress {
    let (is_control_plane, is_marked) = (is_control_plane(node), mark_of(node).is_some());
    let has_new_manifests =
        is_control_plane && !has_older_manifests && edits.iter().any(|edit| edit.place == CLUSTER);
    if has_new_manifests || (!is_marked && is_concerned(edits, is_control_plane) && !is_windows(node)) {
        Progress::Applied { has_new_manifests }
    } else if is_marked {
        Progress::NotApplied
    } else {
        Progress::Unconcerned
    }
}

/// The stored documents by kind, and the text of the ClusterConfiguration.
async fn observe_stored(
    context: Context<'_>,
    client: &Client,
) -> Result<(BTreeMap<String, Value>, String), NodeError> {
    let timeout = Timeouts::default().kubernetes_api_call;
    let stored =
        StoredMaps::read(client, timeout, &context.reporter, &mut Vec::new()).await?.configuration()?;
    let (by_kind, _) = documents(context, &stored)?;
    Ok((by_kind.into_iter().map(|(kind, document)| (kind.to_owned(), document)).collect(), stored.cluster))
}

fn nodes() -> Result<ObjectPath, NodeError> {
    ObjectPath::collection("v1", "Node", "").map_err(ApiError::from).map_err(failed)
}

fn name_of(node: &Value) -> String {
    node["metadata"]["name"].as_str().unwrap_or_default().to_owned()
}

fn mark_of(node: &Value) -> Option<String> {
    node["metadata"]["annotations"][ANNOTATION].as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::node::CONTROL_PLANE_LABEL;
    use serde_json::json;

    use super::super::{KUBE_PROXY, KUBELET, edit};
    use super::Progress::{Applied, NotApplied, Unconcerned};
    use super::*;

    fn progress_of(label: &str, mark: Option<&str>, kinds: &[&str], has_older_manifests: bool) -> Progress {
        let node = json!({ "metadata": { "labels": { label: "" }, "annotations": { ANNOTATION: mark } } });
        let edits = Vec::from_iter(kinds.iter().map(|kind| edit(kind, "field".into(), None, None)));
        progress(&node, &edits, has_older_manifests)
    }

    #[test]
    fn only_a_worker_that_has_applied_the_settings_needs_a_mark() {
        let of_worker = |mark, kinds| progress_of("worker", mark, kinds, false);
        assert_eq!(of_worker(None, &[KUBELET]), Applied { has_new_manifests: false });
        assert_eq!(of_worker(Some("old resolvConf"), &[KUBELET]), NotApplied);
        assert_eq!(of_worker(None, &[CLUSTER, KUBE_PROXY]), Unconcerned);
        // The step has failed before it stored anything.
        assert_eq!(of_worker(Some("old resolvConf"), &[]), NotApplied);
        assert_eq!(of_worker(None, &[]), Unconcerned);
    }

    #[test]
    fn new_manifests_count_although_the_kubelet_has_rejected_its_settings() {
        let of_node = |mark, kinds, is_older| progress_of(CONTROL_PLANE_LABEL, mark, kinds, is_older);
        assert_eq!(of_node(Some("old"), &[CLUSTER, KUBELET], false), Applied { has_new_manifests: true });
        assert_eq!(of_node(Some("old"), &[CLUSTER, KUBELET], true), NotApplied);
        assert_eq!(of_node(None, &[CLUSTER], false), Applied { has_new_manifests: true });
        assert_eq!(of_node(Some("old"), &[KUBELET], false), NotApplied);
    }
}
