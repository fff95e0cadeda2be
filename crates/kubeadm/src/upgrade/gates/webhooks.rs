//! Checks for admission webhooks that must approve an upgrade's changes but have no ready Pod.

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use super::{GateResult, Scene, UpgradeCheck, error, warning};
use crate::observed::label_selector::selects;

const KINDS: [&str; 2] = ["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"];

/// The API groups and resources that an upgrade creates or changes in `kube-system`.
const CHANGED: [(&str, &str); 9] = [
    ("", "configmaps"),
    ("", "pods"),
    ("", "secrets"),
    ("", "serviceaccounts"),
    ("", "services"),
    ("apps", "daemonsets"),
    ("apps", "deployments"),
    ("batch", "jobs"),
    ("rbac.authorization.k8s.io", "roles"),
];

/// A webhook with a Service, without which an upgrade cannot make its changes.
pub(in crate::upgrade) struct NeededWebhook {
    /// The kind and the name of its configuration.
    configuration: (&'static str, String),
    definition: Value,
    service: Service,
}

/// Lists the webhooks that an upgrade needs.
pub(in crate::upgrade) async fn needed(client: &Client) -> Result<Vec<NeededWebhook>, ApiError> {
    let namespace = client.get(&ObjectPath::collection("v1", "Namespace", "")?.named(KUBE_SYSTEM)).await?;
    let labels = namespace.pointer("/metadata/labels").cloned().unwrap_or_default();
    let mut found = Vec::new();
    for kind in KINDS {
        let configurations =
            client.list(&ObjectPath::collection("admissionregistration.k8s.io/v1", kind, "")?, None).await?;
        for configuration in &configurations {
            let name = configuration.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
            let webhooks = configuration.get("webhooks").and_then(Value::as_array);
            for webhook in webhooks.into_iter().flatten().filter(|webhook| is_needed(webhook, &labels)) {
                found.extend(Service::of(webhook).map(|service| NeededWebhook {
                    configuration: (kind, name.into()),
                    definition: webhook.clone(),
                    service,
                }));
            }
        }
    }
    Ok(found)
}

pub(super) async fn check(scene: &Scene<'_>) -> GateResult {
    let mut findings = Vec::new();
    for NeededWebhook { configuration: (kind, name), definition, service } in needed(scene.client).await? {
        if service.answers(scene.client).await? {
            continue;
        }
        let hook = definition.get("name").and_then(Value::as_str).unwrap_or_default();
        let Service { namespace, name: service } = service;
        // Whether such a webhook applies depends on the individual request, so it gets only a warning.
        let is_choosy =
            ["objectSelector", "matchConditions"].iter().any(|field| demands(&definition[*field]));
        let found = if is_choosy { warning } else { error };
        findings.push(found(
            UpgradeCheck::Webhooks,
            format!(
                "webhook {hook} of {kind} {name} must approve changes in {KUBE_SYSTEM}, but its Service \
                 {namespace}/{service} has no ready Pod"
            ),
            format!(
                "start its Pods, or exclude {KUBE_SYSTEM} in its namespaceSelector: kubectl edit {} {name}",
                kind.to_lowercase()
            ),
        ));
    }
    Ok(findings)
}

/// Whether the webhook would block an upgrade's changes in `kube-system` while it is down.
fn is_needed(webhook: &Value, labels: &Value) -> bool {
    let selector = webhook.get("namespaceSelector").unwrap_or(&Value::Null);
    let rules = webhook.get("rules").and_then(Value::as_array);
    webhook["failurePolicy"] != "Ignore"
        && selects(selector, labels)
        && rules.into_iter().flatten().any(|rule| CHANGED.iter().any(|changed| concerns(rule, *changed)))
}

/// Whether a selector or a list of conditions restricts anything.
fn demands(value: &Value) -> bool {
    match value {
        Value::Object(fields) => !fields.is_empty(),
        Value::Array(conditions) => !conditions.is_empty(),
        _ => false,
    }
}

fn concerns(rule: &Value, (group, resource): (&str, &str)) -> bool {
    let has = |field: &str, wanted: &str| {
        let values = rule.get(field).and_then(Value::as_array);
        values.into_iter().flatten().any(|value| value == "*" || value == "*/*" || value == wanted)
    };
    has("apiGroups", group)
        && has("resources", resource)
        && (has("operations", "CREATE") || has("operations", "UPDATE"))
}

/// The Service behind a webhook.
#[derive(Debug, PartialEq, Eq)]
struct Service {
    namespace: String,
    name: String,
}

impl Service {
    /// Returns `None` for a webhook with a URL, whose backend cannot be checked.
    fn of(webhook: &Value) -> Option<Self> {
        let service = webhook.pointer("/clientConfig/service")?;
        let text = |field: &str| Some(service.get(field)?.as_str()?.to_owned());
        Some(Self { namespace: text("namespace")?, name: text("name")? })
    }

    async fn answers(&self, client: &Client) -> Result<bool, ApiError> {
        let slices = ObjectPath::collection("discovery.k8s.io/v1", "EndpointSlice", &self.namespace)?;
        let selector = format!("labelSelector=kubernetes.io/service-name={}", self.name);
        let slices = client.list(&slices, Some(&selector)).await?;
        let endpoints = slices.iter().filter_map(|slice| slice.get("endpoints")?.as_array()).flatten();
        // A missing `ready` condition means ready.
        Ok(endpoints
            .into_iter()
            .any(|endpoint| endpoint.pointer("/conditions/ready") != Some(&Value::Bool(false))))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(change: Value, expected: bool) {
        let mut webhook = json!({
            "failurePolicy": "Fail",
            "rules": [{ "apiGroups": [""], "resources": ["configmaps"], "operations": ["*"] }],
        });
        webhook.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        assert_eq!(
            is_needed(&webhook, &json!({ "kubernetes.io/metadata.name": KUBE_SYSTEM })),
            expected,
            "{webhook}"
        );
    }

    #[test]
    fn only_what_an_upgrade_changes_is_of_concern() {
        check(json!({}), true);
        check(json!({ "failurePolicy": "Ignore" }), false);
        check(
            json!({ "rules": [{ "apiGroups": ["*"], "resources": ["*/*"], "operations": ["UPDATE"] }] }),
            true,
        );
        check(json!({ "rules": [{ "apiGroups": ["x"], "resources": ["*"], "operations": ["*"] }] }), false);
        check(
            json!({ "rules": [{ "apiGroups": [""], "resources": ["pods"], "operations": ["DELETE"] }] }),
            false,
        );
        let elsewhere =
            json!([{ "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [KUBE_SYSTEM] }]);
        check(json!({ "namespaceSelector": { "matchExpressions": elsewhere } }), false);
    }
}
