//! Decides when the Jobs of a manifest must run. The plan and the run both decide here.

use lifecycle::addons::manifests::{InventoryEntry, JobProgress, ObjectComparison, ObjectId};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::FleetError;
use crate::connection::Connection;

/// The digest of a Job that deletes itself when it has run.
pub(crate) fn digest_of_job(object: &Value) -> Option<String> {
    let deletes_itself = object["kind"] == "Job" && object["spec"]["ttlSecondsAfterFinished"].is_number();
    deletes_itself.then(|| hex::encode(&Sha256::digest(object.to_string())[..8]))
}

/// Makes such a Job stay. Other objects are returned as they are.
pub(crate) fn without_expiry(mut object: Value) -> Value {
    if digest_of_job(&object).is_some() {
        object["spec"].as_object_mut().map(|spec| spec.remove("ttlSecondsAfterFinished"));
    }
    object
}

/// Whether an object is such a Job, and has run as it is now.
pub(crate) fn has_run(record: &InventoryEntry, object: &Value) -> bool {
    digest_of_job(object).is_some_and(|digest| record.jobs.contains(&digest))
}

/// Whether the Jobs that have deleted themselves must run again, because objects that they may have set up are created once more.
pub(crate) fn must_run_again(
    record: &InventoryEntry,
    compared: &[ObjectComparison],
    objects: &[Value],
) -> bool {
    let jobs: Vec<&ObjectId> = compared
        .iter()
        .zip(objects)
        .filter(|(_, object)| has_run(record, object))
        .map(|(found, _)| &found.id)
        .collect();
    // The record of a removed entry lists only the objects that have stayed.
    let was_removed = jobs.iter().any(|job| !record.objects.contains(job));
    let mut missing = compared.iter().filter(|found| found.outcome.is_missing() && !found.id.is_job());
    let namespaces = namespaces_of_new_webhooks(compared, objects);
    missing.any(|found| was_removed || record.objects.contains(&found.id))
        || jobs.iter().any(|job| namespaces.contains(&job.namespace.as_str()))
}

/// The complete Jobs that are replaced. kubectl would never repeat them, so they may not be safe to repeat for any object. But a new
/// webhook rejects all requests until a Job beside its Service has written its CA.
pub(crate) fn repeated_jobs(
    member: &Connection,
    compared: &[ObjectComparison],
    objects: &[Value],
) -> Result<Vec<ObjectId>, FleetError> {
    let namespaces = namespaces_of_new_webhooks(compared, objects);
    let beside =
        compared.iter().map(|found| &found.id).filter(|id| namespaces.contains(&id.namespace.as_str()));
    member.find_jobs(beside, JobProgress::Complete)
}

/// The namespaces of the Services behind the webhook configurations and APIServices that are missing.
fn namespaces_of_new_webhooks<'a>(compared: &[ObjectComparison], objects: &'a [Value]) -> Vec<&'a str> {
    let is_new =
        |(found, _): &(&ObjectComparison, _)| found.outcome.is_missing() && found.id.calls_workload();
    let clients = compared.iter().zip(objects).filter(is_new).flat_map(|(_, object)| {
        let webhooks = object["webhooks"].as_array().into_iter().flatten();
        webhooks.map(|webhook| &webhook["clientConfig"]).chain([&object["spec"]])
    });
    clients.filter_map(|client| client["service"]["namespace"].as_str()).collect()
}

#[cfg(test)]
mod tests {
    use lifecycle::addons::manifests::ObjectOutcome;
    use serde_json::json;

    use super::*;

    const WEBHOOK: &str = "ValidatingWebhookConfiguration";

    /// Decides for an entry with a Job that has run, when the record lists these kinds and the cluster lacks those.
    fn runs_again(listed: &[&str], missing: &[&str]) -> bool {
        let spec = json!({ "ttlSecondsAfterFinished": 0, "service": { "namespace": "" } });
        let object = |kind| json!({ "apiVersion": "batch/v1", "kind": kind, "spec": spec });
        let objects = ["Job", "Namespace", "ConfigMap", WEBHOOK].map(object);
        let record = InventoryEntry {
            objects: objects
                .iter()
                .map(ObjectId::of)
                .filter(|id| listed.contains(&id.kind.as_str()))
                .collect(),
            jobs: objects.iter().filter_map(digest_of_job).collect(),
            ..InventoryEntry::default()
        };
        let compare = |id: ObjectId| {
            let is_missing = id.is_job() || missing.contains(&id.kind.as_str());
            let outcome = if is_missing { ObjectOutcome::Missing } else { ObjectOutcome::Same };
            ObjectComparison { id, outcome, kubectl_fields: None }
        };
        must_run_again(&record, &Vec::from_iter(objects.iter().map(ObjectId::of).map(compare)), &objects)
    }

    #[test]
    fn jobs_run_again_after_a_removal_or_a_deletion() {
        assert!(runs_again(&["Namespace"], &["ConfigMap"]));
        assert!(runs_again(&["Job", "Namespace", "ConfigMap", WEBHOOK], &["Namespace", "ConfigMap"]));
        assert!(runs_again(&["Job", "Namespace", "ConfigMap"], &[WEBHOOK]));
    }

    #[test]
    fn jobs_do_not_run_again_for_an_entry_that_returns_or_grows() {
        assert!(!runs_again(&["Namespace"], &[]));
        assert!(!runs_again(&["Job", "Namespace", WEBHOOK], &["ConfigMap"]));
    }
}
