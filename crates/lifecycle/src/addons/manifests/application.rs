//! Applies the objects of an entry, after listing them in the inventory.

use cluster::kube::{ObjectPath, Storage};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::comparison::{MANAGER, Rejection};
use super::{Cluster, Inventory, NodeError, ObjectId, ObjectOutcome, Objects, Obstacle};

/// How far a list of objects has been applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyProgress {
    /// The objects at the start of the list that the cluster has now.
    pub applied: Vec<ObjectId>,
    /// Why the next object was not applied.
    pub obstacle: Option<Obstacle>,
}

impl Cluster {
    pub(super) async fn apply(
        &mut self,
        entry: &str,
        Objects { all, namespace, .. }: Objects,
    ) -> Result<ApplyProgress, NodeError> {
        let (mut located, mut progress) = (Vec::new(), ApplyProgress::default());
        for mut object in all {
            let reason = match self.locate(&mut object, &namespace).await {
                Ok(Some(path)) => {
                    located.push((path, object));
                    continue;
                }
                Ok(None) => not_served(&object),
                Err(error) => error.cause(),
            };
            progress.obstacle = Some(Obstacle { object: ObjectId::of(&object), reason, is_lasting: false });
            break;
        }
        let ids: Vec<ObjectId> = located.iter().map(|(_, object)| ObjectId::of(object)).collect();
        let record = |inventory: &mut Inventory| {
            inventory.assign(entry, &ids);
            inventory.entry(entry).is_finished = false;
        };
        Inventory::change(&self.client, record).await?;
        for ((path, object), id) in located.into_iter().zip(ids) {
            if let Err(Rejection { reason, is_lasting }) = self.apply_one(&path, object, false).await {
                progress.obstacle = Some(Obstacle { object: id, reason, is_lasting });
                break;
            }
            progress.applied.push(id);
        }
        Ok(progress)
    }

    /// Undoes edits and deletions of a release's objects. An upgrade would render the chart again, with new random values, and Helm
    /// patches a custom resource only where two revisions differ.
    pub(super) async fn revert_edits(&mut self, Objects { all, namespace, .. }: Objects) -> Option<Obstacle> {
        for mut object in all {
            let outcome = self.compare_one(&mut object, &namespace, true).await.outcome;
            // The plan has a note for each object that cannot be compared.
            if matches!(outcome, ObjectOutcome::Same | ObjectOutcome::Refused { .. }) {
                continue;
            }
            let revert = async {
                let path = self.locate(&mut object, &namespace).await?;
                let path =
                    path.ok_or_else(|| Rejection { reason: not_served(&object), is_lasting: false })?;
                self.apply_one(&path, object.clone(), true).await
            };
            if let Err(Rejection { reason, is_lasting }) = revert.await {
                return Some(Obstacle { object: ObjectId::of(&object), reason, is_lasting });
            }
        }
        None
    }

    async fn apply_one(
        &self,
        path: &ObjectPath,
        mut object: Value,
        is_of_release: bool,
    ) -> Result<(), Rejection> {
        if let Some(job) = self.spent_job(path, &object).await? {
            self.client.delete_with_dependents(path, &job["metadata"]["uid"]).await?;
            return Err(Rejection { reason: "the earlier Job is being deleted".into(), is_lasting: false });
        }
        if self
            .adapt(path, &mut object, is_of_release)
            .await?
            .is_some_and(|(present, _)| present["metadata"]["deletionTimestamp"].is_string())
        {
            return Err(Rejection {
                reason: "an earlier object of this name is being deleted".into(),
                is_lasting: false,
            });
        }
        self.client.apply_server_side(path, &object, MANAGER, Storage::Stored).await?;
        Ok(())
    }
}

fn not_served(object: &Value) -> String {
    format!("the cluster does not serve this kind in {}", ObjectId::of(object).api_version)
}
