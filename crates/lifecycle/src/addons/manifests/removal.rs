//! Decides which objects may be deleted, and deletes them.

use std::collections::{BTreeMap, BTreeSet};

use cluster::kube::{ApiError, ObjectPath};
use kubeadm::network;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::claims::{ClaimOrigin, KEPT_FOR};
use super::network_parts::NetworkParts;
use super::occupants::Leaving;
use super::{Cluster, DEFINITION, Inventory, NodeError, ObjectId, Obstacle, failed};

/// The annotation of objects, and the label of releases, that a cluster file has created. Nothing else is ever deleted.
pub const CREATED: (&str, &str) = ("kubewright.dev/created-by", "cluster-file");
/// The annotation that keeps Helm from deleting an object.
const KEEP: (&str, &str) = ("helm.sh/resource-policy", "keep");
/// Kinds whose deletion destroys data.
const HOLDING_DATA: [&str; 4] = ["Namespace", DEFINITION, "PersistentVolume", "PersistentVolumeClaim"];

/// Objects that the cluster file no longer has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalOrder {
    /// The objects to decide about.
    pub objects: Vec<ObjectId>,
    /// The Helm release that has these objects, if they are not the file's own.
    pub release: Option<String>,
    /// Whether their entry says `state: absent`.
    pub is_absent: bool,
    /// Objects of other entries that are deleted before these.
    pub deleted_before: BTreeSet<ObjectId>,
}

/// What becomes of an object that the cluster file no longer has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectFate {
    /// The object does not exist.
    Gone,
    /// Somebody else has created the object, so it stays.
    Foreign,
    /// The object stays unless its entry says `state: absent`. The text says what it is.
    Protected(String),
    /// The object stays, because deleting it would delete this object of somebody else.
    Occupied(ObjectId),
    /// The object is a Secret of a chart, and stays as long as these claims do. Their data may need it.
    NeededBy(Vec<ObjectId>),
    /// The object stays, because this API does not say what would be deleted with it.
    Unknown(String),
    /// The object is deleted.
    Deleted,
}

/// An object with its fate.
pub(super) struct Decision {
    id: ObjectId,
    found: Option<(ObjectPath, Value)>,
    pub fate: ObjectFate,
}

/// Helm leaves the annotation in place when a release takes an object over.
pub(super) fn is_created_by_file(object: &Value) -> bool {
    let annotations = &object["metadata"]["annotations"];
    annotations[CREATED.0] == CREATED.1
        && (annotations[network::HELM_RELEASE].is_null() || annotations[KEEP.0] == KEEP.1)
}

impl RemovalOrder {
    fn owns(&self, object: &Value) -> bool {
        self.release.as_ref().map_or_else(
            || is_created_by_file(object),
            |name| object["metadata"]["annotations"][network::HELM_RELEASE] == **name,
        )
    }
}

impl Cluster {
    /// Decides about each object of the order, in its order.
    pub(super) async fn check_removal(&mut self, order: &RemovalOrder) -> Result<Vec<Decision>, ApiError> {
        let mut decisions = Vec::new();
        for id in &order.objects {
            let found = self.find(id).await?;
            let owned = |(_, object): &(_, Value)| {
                if order.owns(object) { ObjectFate::Deleted } else { ObjectFate::Foreign }
            };
            decisions.push(Decision {
                id: id.clone(),
                fate: found.as_ref().map_or(ObjectFate::Gone, owned),
                found,
            });
        }
        let is_doomed = |decision: &&Decision| decision.fate == ObjectFate::Deleted;
        let doomed: Vec<&Value> =
            decisions.iter().filter(is_doomed).filter_map(|it| Some(&it.found.as_ref()?.1)).collect();
        let network = if order.is_absent || doomed.is_empty() {
            NetworkParts::default()
        } else {
            NetworkParts::observe(&self.client).await?
        };
        let is_network = network.is_run_by(&doomed);
        let has_secret = doomed.iter().copied().any(is_secret_of_chart);
        let mut claims = if has_secret { self.claims_of(&doomed).await? } else { Vec::new() };
        let objects = decisions
            .iter()
            .filter(is_doomed)
            .map(|it| &it.id)
            .chain(&order.deleted_before)
            .cloned()
            .collect();
        let leaving = Leaving { objects, release: order.release.as_deref() };
        if order.is_absent {
            claims.retain(|claim| claim.origin != ClaimOrigin::Other && !leaving.objects.contains(&claim.id));
        }
        let mut built_in = BTreeMap::new();
        for decision in decisions.iter_mut().filter(|decision| decision.fate == ObjectFate::Deleted) {
            let Some((_, object)) = &decision.found else { continue };
            let protected = |what: &str| ObjectFate::Protected(what.into());
            let beside =
                claims.iter().map(|claim| &claim.id).filter(|id| id.namespace == decision.id.namespace);
            let needing: Vec<ObjectId> = beside.filter(|_| is_secret_of_chart(object)).cloned().collect();
            decision.fate = if order.is_absent && object["metadata"]["deletionTimestamp"].is_string() {
                ObjectFate::Deleted
            } else if !needing.is_empty() {
                ObjectFate::NeededBy(needing)
            } else if order.is_absent {
                self.fate_of_absent(object, &leaving).await?
            } else if is_network || network.uses(object) {
                protected("a part of the Pod network")
            } else if holds_data(object) || !self.is_built_in(object, &mut built_in).await? {
                protected("an object that may hold data")
            } else {
                ObjectFate::Deleted
            };
        }
        Ok(decisions)
    }

    /// Whether the API server itself defines the kind of an object. `known` caches the answers.
    async fn is_built_in(
        &self,
        object: &Value,
        known: &mut BTreeMap<String, bool>,
    ) -> Result<bool, ApiError> {
        let api_version = object["apiVersion"].as_str().unwrap_or_default();
        // The group of APIServices has none itself.
        let Some((group, version)) =
            api_version.split_once('/').filter(|(group, _)| *group != "apiregistration.k8s.io")
        else {
            return Ok(true);
        };
        if let Some(answer) = known.get(api_version) {
            return Ok(*answer);
        }
        let path = ObjectPath::collection("apiregistration.k8s.io/v1", "APIService", "")?
            .named(&format!("{version}.{group}"));
        let service = self.client.find(&path).await?.unwrap_or_default();
        let answer = service["metadata"]["labels"]["kube-aggregator.kubernetes.io/automanaged"] == "onstart";
        known.insert(api_version.into(), answer);
        Ok(answer)
    }

    /// Deletes one stage of objects after the other, and stops at a stage that is not gone at once.
    pub(super) async fn remove(
        &mut self,
        entry: &str,
        order: &RemovalOrder,
    ) -> Result<Option<Obstacle>, NodeError> {
        let decisions = self.check_removal(order).await.map_err(failed)?;
        let mut doomed: Vec<&Decision> =
            decisions.iter().filter(|decision| decision.fate == ObjectFate::Deleted).collect();
        doomed.sort_by_key(|decision| decision.id.stage());
        for stage in doomed.chunk_by(|one, next| one.id.stage() == next.id.stage()).rev() {
            let mut obstacle = None;
            for Decision { id, found, .. } in stage {
                let Some((path, object)) = found else { continue };
                self.client.delete_with_dependents(path, &object["metadata"]["uid"]).await.map_err(failed)?;
                if let Some(left) = self.client.find(path).await.map_err(failed)? {
                    let finalizers = left["metadata"]["finalizers"]
                        .as_array()
                        .map(|all| format!("; its finalizers are {}", json!(all)));
                    let reason = format!("it is being deleted{}", finalizers.unwrap_or_default());
                    obstacle = Some(Obstacle { object: id.clone(), reason, is_lasting: false });
                }
            }
            if obstacle.is_some() {
                return Ok(obstacle);
            }
        }
        let settled = decisions
            .iter()
            .filter(|it| matches!(it.fate, ObjectFate::Gone | ObjectFate::Foreign | ObjectFate::Deleted));
        let settled: BTreeSet<&ObjectId> = settled.map(|decision| &decision.id).collect();
        Inventory::change(&self.client, |inventory| {
            inventory.entry(entry).objects.retain(|id| !settled.contains(id))
        })
        .await?;
        Ok(None)
    }

    /// Marks the objects that Helm must not delete when a chart drops them. Those of the file's own releases become the file's.
    pub(super) async fn protect(&mut self, entry: &str, order: &RemovalOrder) -> Result<(), NodeError> {
        let release = Inventory::load(&self.client)
            .await?
            .find(entry)
            .and_then(|it| it.release.clone())
            .unwrap_or_default();
        let state =
            super::ReleaseState::observe(&self.client, entry, &release.namespace).await.map_err(failed)?;
        for Decision { id, found, fate } in self.check_removal(order).await.map_err(failed)? {
            let Some((path, _)) = found.filter(|_| fate != ObjectFate::Deleted) else { continue };
            let mut annotations = json!({ KEEP.0: KEEP.1 });
            if let ObjectFate::NeededBy(claims) = &fate {
                annotations[KEPT_FOR] =
                    Vec::from_iter(claims.iter().map(|id| id.name.as_str())).join(",").into();
            }
            if fate != ObjectFate::Foreign && state.as_ref().is_some_and(|state| state.is_own) {
                Inventory::change(&self.client, |inventory| inventory.assign(entry, &[id])).await?;
                annotations[CREATED.0] = CREATED.1.into();
            }
            self.client
                .patch_merge(&path, &json!({ "metadata": { "annotations": annotations } }))
                .await
                .map_err(failed)?;
        }
        Ok(())
    }
}

/// A Secret of a manifest can be created again from its file, but a chart may have generated the values.
fn is_secret_of_chart(object: &Value) -> bool {
    object["kind"] == "Secret" && object["metadata"]["annotations"][network::HELM_RELEASE].is_string()
}

fn holds_data(object: &Value) -> bool {
    HOLDING_DATA.iter().any(|kind| object["kind"] == *kind)
        || object["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete"
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, channel};

    use cluster::kube::{Client, Connection, ServedKinds};
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::api::{Api, status};
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    /// A Deployment and a custom resource with these annotations, and a Deployment of somebody else.
    fn objects(annotations: &Value) -> [Value; 3] {
        let object = |api_version: &str, kind: &str, name: &str, annotations: &Value| {
            let metadata = json!({ "name": name, "namespace": "shop", "annotations": annotations });
            json!({ "apiVersion": api_version, "kind": kind, "metadata": metadata })
        };
        [
            object("apps/v1", "Deployment", "web", annotations),
            object("example.com/v1", "Database", "orders", annotations),
            object("apps/v1", "Deployment", "theirs", &Value::Null),
        ]
    }

    /// Serves objects, and a Helm release with these labels. The receiver gets the name and annotations of each patch.
    fn serve(objects: &[Value], release_labels: Value) -> (Api, Receiver<Value>) {
        let kinds = |name: &str, kind: &str| json!({ "resources": [{ "name": name, "kind": kind, "namespaced": true }] });
        let labeled = |labels: &Value| json!({ "metadata": { "labels": labels } });
        let mut stored: BTreeMap<String, Value> =
            objects.iter().map(|it| (ObjectId::of(it).name, it.clone())).collect();
        let built_in = json!({ "kube-aggregator.kubernetes.io/automanaged": "onstart" });
        stored.insert("v1.apps".into(), labeled(&built_in));
        let (sender, patches) = channel();
        let api = Api::reading(move |request, body| {
            let (method, path) = request.split_once(' ').unwrap();
            let found = match (method, path.rsplit('/').next().unwrap()) {
                ("DELETE", name) => stored.remove(name),
                ("PATCH", name) => {
                    sender.send(json!([name, body["metadata"]["annotations"]])).unwrap();
                    stored.get(name).cloned()
                }
                ("POST", _) => Some(body.clone()),
                _ if path == "/api/v1" => Some(kinds("secrets", "Secret")),
                _ if path.contains("persistentvolumeclaims") => {
                    Some(json!({ "items": Vec::from_iter(stored.get("data")) }))
                }
                _ if path == "/apis/apps/v1" => Some(kinds("deployments", "Deployment")),
                _ if path == "/apis/example.com/v1" => Some(kinds("databases", "Database")),
                _ if path.contains("secrets?") => Some(json!({ "items": [labeled(&release_labels)] })),
                (_, "daemonsets" | "clusterrolebindings" | "rolebindings") => Some(json!({ "items": [] })),
                (_, name) => stored.get(name).cloned(),
            };
            found.map_or_else(|| status(404, "NotFound"), |object| (200, object))
        });
        (api, patches)
    }

    async fn connect(api: &Api) -> Cluster {
        let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
        Cluster { client, kinds: ServedKinds::default() }
    }

    fn order_of(objects: &[Value]) -> RemovalOrder {
        RemovalOrder { objects: objects.iter().map(ObjectId::of).collect(), ..RemovalOrder::default() }
    }

    #[test]
    fn only_the_files_own_objects_of_built_in_kinds_are_deleted() {
        let all = objects(&json!({ CREATED.0: CREATED.1 }));
        let (api, _patches) = serve(&all, Value::Null);
        Testbed::new(FakeHost::ready()).run(async |_| {
            let (mut cluster, order) = (connect(&api).await, order_of(&all));
            assert!(cluster.remove("shop", &order).await.unwrap().is_none());
            let decisions = cluster.check_removal(&order).await.unwrap();
            let fates: Vec<ObjectFate> = decisions.into_iter().map(|it| it.fate).collect();
            let protected = ObjectFate::Protected("an object that may hold data".into());
            assert_eq!(fates, [ObjectFate::Gone, protected, ObjectFate::Foreign]);
        });
    }

    #[test]
    fn a_kept_object_becomes_the_files_only_if_it_is_of_the_files_own_release() {
        let all = objects(&json!({ (network::HELM_RELEASE): "shop" }));
        let order = RemovalOrder { release: Some("shop".into()), ..order_of(&all) };
        let (kept, adopted) = (json!({ KEEP.0: KEEP.1 }), json!({ KEEP.0: KEEP.1, CREATED.0: CREATED.1 }));
        for (labels, expected) in [(json!({ CREATED.0: CREATED.1 }), &adopted), (json!({}), &kept)] {
            let (api, patches) = serve(&all, labels);
            Testbed::new(FakeHost::ready())
                .run(async |_| connect(&api).await.protect("shop", &order).await.unwrap());
            let sent: Vec<Value> = patches.try_iter().collect();
            assert_eq!(sent, [json!(["orders", expected]), json!(["theirs", kept])]);
        }
    }

    #[test]
    fn the_secret_of_a_chart_stays_as_long_as_the_claim_of_its_workload() {
        let [mut web, ..] = objects(&json!({ (network::HELM_RELEASE): "shop" }));
        web["spec"] = json!({ "template": { "spec": { "volumes": [{ "persistentVolumeClaim": { "claimName": "data" } }] } } });
        let core = |kind: &str, name: &str| {
            let mut object = json!({ "apiVersion": "v1", "kind": kind, "metadata": web["metadata"] });
            object["metadata"]["name"] = name.into();
            object
        };
        let (secret, claim) = (core("Secret", "password"), core("PersistentVolumeClaim", "data"));
        let fate = |stored: &[Value], dropped: &[Value], is_absent| {
            let (api, _patches) = serve(stored, Value::Null);
            let order = RemovalOrder { release: Some("shop".into()), is_absent, ..order_of(dropped) };
            let check =
                async |_: kubeadm::Context<'_>| connect(&api).await.check_removal(&order).await.unwrap();
            Testbed::new(FakeHost::ready()).run(check).0.remove(0).fate
        };
        let (needed, all) = (ObjectFate::NeededBy(vec![ObjectId::of(&claim)]), [secret, web, claim]);
        assert_eq!(fate(&all, &all[..2], false), needed);
        assert_eq!(fate(&all, &all[..2], true), needed);
        assert_eq!(fate(&all[..2], &all[..2], false), ObjectFate::Deleted);
        // The Secret alone is dropped, as when a chart renames it.
        assert_eq!(fate(&all, &all[..1], false), ObjectFate::Deleted);
        let [mut secret, _, claim] = all;
        secret["metadata"]["annotations"][KEPT_FOR] = "other,data".into();
        let left = [secret, claim];
        assert_eq!(fate(&left, &left[..1], false), needed);
    }

    #[test]
    fn an_object_that_a_release_has_taken_over_is_the_files_only_if_helm_keeps_it() {
        let is_own =
            |annotations: &Value| is_created_by_file(&json!({ "metadata": { "annotations": annotations } }));
        let mut annotations = json!({ CREATED.0: CREATED.1 });
        assert!(is_own(&annotations));
        annotations[network::HELM_RELEASE] = "shop".into();
        assert!(!is_own(&annotations));
        annotations[KEEP.0] = KEEP.1.into();
        assert!(is_own(&annotations));
    }

    #[test]
    fn a_stateful_set_that_takes_its_claims_along_holds_data() {
        let set = |policy: &str| json!({ "kind": "StatefulSet", "spec": { "persistentVolumeClaimRetentionPolicy": { "whenDeleted": policy } } });
        assert_eq!([set("Delete"), set("Retain")].map(|object| holds_data(&object)), [true, false]);
    }
}
