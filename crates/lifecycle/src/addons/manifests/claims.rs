//! Finds the PersistentVolumeClaims of a chart's workloads. They outlive the release, and their data may need a password that the chart
//! has generated, and that exists only in a Secret.

use std::collections::BTreeSet;

use cluster::kube::{ApiError, ObjectPath};
use kubeadm::network::HELM_RELEASE;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{CREATED, Cluster, Inventory, NodeError, ObjectId, failed};

/// The annotation of a Secret that has outlived its workloads. It has the names of their claims, separated by commas.
pub(super) const KEPT_FOR: &str = "kubewright.dev/kept-for-claims";
const CLAIM: &str = "PersistentVolumeClaim";
const POD_VOLUMES: [&str; 3] =
    ["/spec/volumes", "/spec/template/spec/volumes", "/spec/jobTemplate/spec/template/spec/volumes"];

/// A claim that exists, and is not being deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsedClaim {
    /// The claim.
    pub id: ObjectId,
    /// Who has created the claim.
    pub origin: ClaimOrigin,
}

/// Who has created a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClaimOrigin {
    /// A StatefulSet among the objects, from its `volumeClaimTemplates`.
    StatefulSet,
    /// The release of the objects, or a workload that it no longer has.
    Release,
    /// Somebody else. The objects only mount the claim.
    Other,
}

impl Cluster {
    /// The claims that these objects mount, have created, or were kept for.
    pub(super) async fn claims_of(&self, objects: &[&Value]) -> Result<Vec<UsedClaim>, ApiError> {
        let namespaces: BTreeSet<&str> =
            objects.iter().filter_map(|object| object["metadata"]["namespace"].as_str()).collect();
        let mut claims = Vec::new();
        for namespace in namespaces {
            let used = |claim: Value| {
                let metadata = &claim["metadata"];
                let neighbours = objects.iter().filter(|object| object["metadata"]["namespace"] == namespace);
                let origin =
                    neighbours.filter_map(|object| origin(metadata, object)).min_by_key(|it| *it as u8)?;
                let id = ObjectId { api_version: "v1".into(), kind: CLAIM.into(), ..ObjectId::of(&claim) };
                metadata["deletionTimestamp"].is_null().then_some(UsedClaim { id, origin })
            };
            claims.extend(
                self.client.summarize(&ObjectPath::collection("v1", CLAIM, namespace)?, None, used).await?,
            );
        }
        Ok(claims)
    }

    /// Makes claims objects of an entry, so that they are still found after their StatefulSet was deleted.
    pub(super) async fn adopt_claims(&mut self, entry: &str, claims: &[ObjectId]) -> Result<(), NodeError> {
        Inventory::change(&self.client, |inventory| inventory.assign(entry, claims)).await?;
        let mark = json!({ "metadata": { "annotations": { CREATED.0: CREATED.1 } } });
        for id in claims {
            if let Some((path, _)) = self.find(id).await.map_err(failed)? {
                self.client.patch_merge(&path, &mark).await.map_err(failed)?;
            }
        }
        Ok(())
    }
}

/// Who has created the claim with this metadata, if `object` uses it.
fn origin(claim: &Value, object: &Value) -> Option<ClaimOrigin> {
    let (name, annotations) = (claim["name"].as_str()?, &object["metadata"]["annotations"]);
    let is_of_template = |template: &Value| {
        let prefix =
            format!("{}-{}-", template["metadata"]["name"].as_str()?, object["metadata"]["name"].as_str()?);
        name.strip_prefix(&prefix)?.parse::<u32>().ok()
    };
    let mut templates = object["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten();
    let has_template = object["kind"] == "StatefulSet" && templates.any(|it| is_of_template(it).is_some());
    // The controller gives its claims the labels of the selector. A claim without them was made by hand, perhaps for restored data.
    let selector = object["spec"]["selector"]["matchLabels"].as_object();
    let is_labelled =
        selector.is_some_and(|all| all.iter().all(|(key, value)| claim["labels"][key] == *value));
    let mut volumes = POD_VOLUMES.iter().filter_map(|pointer| object.pointer(pointer)?.as_array()).flatten();
    let is_mounted =
        has_template || volumes.any(|volume| volume["persistentVolumeClaim"]["claimName"] == name);
    let release = &claim["annotations"][HELM_RELEASE];
    if has_template && is_labelled && release.is_null() {
        Some(ClaimOrigin::StatefulSet)
    } else if annotations[KEPT_FOR].as_str().is_some_and(|all| all.split(',').any(|it| it == name))
        || (is_mounted && release.is_string() && *release == annotations[HELM_RELEASE])
    {
        Some(ClaimOrigin::Release)
    } else {
        is_mounted.then_some(ClaimOrigin::Other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_the_stateful_sets_only_by_name_and_labels() {
        let set = json!({
            "kind": "StatefulSet",
            "metadata": { "name": "db", "annotations": { HELM_RELEASE: "shop" } },
            "spec": {
                "selector": { "matchLabels": { "app": "db" } },
                "volumeClaimTemplates": [{ "metadata": { "name": "data" } }],
                "template": { "spec": { "volumes": [{ "persistentVolumeClaim": { "claimName": "media" } }] } },
            },
        });
        let of = |name: &str, app: &str| origin(&json!({ "name": name, "labels": { "app": app } }), &set);
        assert_eq!(of("data-db-12", "db"), Some(ClaimOrigin::StatefulSet));
        assert_eq!([of("data-db-0", "other"), of("media", "db")], [Some(ClaimOrigin::Other); 2]);
        assert_eq!([of("data-db-replica-0", "db"), of("data-db2-0", "db")], [None; 2]);
        let of_release = json!({ "name": "media", "annotations": { HELM_RELEASE: "shop" } });
        assert_eq!(origin(&of_release, &set), Some(ClaimOrigin::Release));
    }
}
