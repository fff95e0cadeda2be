//! Suspends the admission webhooks for as long as a ClusterRoleBinding exists.
//!
//! A webhook whose Pods are held would refuse or delay the joins and the Pods of the network. Each webhook gets one more match
//! condition, which asks whether that binding gives an account a permission. Once the binding is deleted, the condition is always
//! met, so nothing has to edit the webhooks again. The account does not exist, and the permission allows nothing.
//!
//! Some clusters allow all ServiceAccounts everything. The condition is therefore also met if the account has a permission that the
//! binding does not give. Such a cluster keeps its webhooks during the hold, and does not lose them for good.

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, ObjectPath};
use serde_json::{Value, json};

use super::PatientClient;
use crate::observed::workload_hold::{ADMISSION_API, NAME, RBAC_API};

const KINDS: [&str; 2] = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];
const GROUP: &str = "kubewright.dev";
const RESOURCE: &str = "webhooks";
const VERB: &str = "suspend";
const UNGRANTED_VERB: &str = "keep";

/// Suspends all webhooks that the cluster has now, without any condition. [`tie_to_binding`] must follow.
pub(super) async fn suspend(api: &PatientClient<'_>) -> Result<(), ApiError> {
    // Webhooks may guard roles too. They are never asked about their own configurations.
    set_condition(api, "false").await?;
    for object in permission() {
        api.apply(&object).await?;
    }
    Ok(())
}

/// Lets the suspension end with the binding.
pub(super) async fn tie_to_binding(api: &PatientClient<'_>) -> Result<(), ApiError> {
    // The cost limit of an expression allows two such checks.
    let [granted, ungranted] = [VERB, UNGRANTED_VERB].map(|verb| {
        format!("authorizer.serviceAccount('{KUBE_SYSTEM}', '{NAME}').group('{GROUP}').resource('{RESOURCE}').check('{verb}').allowed()")
    });
    set_condition(api, &format!("!{granted} || {ungranted}")).await
}

async fn set_condition(api: &PatientClient<'_>, expression: &str) -> Result<(), ApiError> {
    for kind in KINDS {
        let all = ObjectPath::collection(ADMISSION_API, kind, "")?;
        let summary = |configuration: Value| {
            let name = configuration["metadata"]["name"].as_str()?;
            Some((all.clone().named(name), condition_patch(&configuration, expression)?))
        };
        for (path, patch) in api.ask(async || api.client.summarize(&all, None, &summary).await).await? {
            api.ask(async || api.client.patch_strategic(&path, &patch).await).await?;
        }
    }
    Ok(())
}

/// A strategic merge patch, which keeps the other conditions. `None` if the configuration has no webhooks.
fn condition_patch(configuration: &Value, expression: &str) -> Option<Value> {
    let with_condition = |webhook: &Value| json!({ "name": webhook["name"], "matchConditions": [{ "name": NAME, "expression": expression }] });
    let webhooks: Vec<Value> = configuration["webhooks"].as_array()?.iter().map(with_condition).collect();
    Some(json!({ "webhooks": webhooks }))
}

fn permission() -> [Value; 2] {
    [
        json!({
            "apiVersion": RBAC_API,
            "kind": "ClusterRole",
            "metadata": { "name": NAME },
            "rules": [{ "apiGroups": [GROUP], "resources": [RESOURCE], "verbs": [VERB] }],
        }),
        json!({
            "apiVersion": RBAC_API,
            "kind": "ClusterRoleBinding",
            "metadata": { "name": NAME },
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": NAME },
            "subjects": [{ "kind": "ServiceAccount", "namespace": KUBE_SYSTEM, "name": NAME }],
        }),
    ]
}
