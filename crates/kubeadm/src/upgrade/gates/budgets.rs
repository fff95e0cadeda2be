//! Checks for PodDisruptionBudgets that allow no eviction, and so block draining.

use cluster::kube::ObjectPath;
use serde_json::Value;

use super::{GateResult, Scene, UpgradeCheck, warning};
use crate::context::finding::Finding;

pub(super) async fn check(scene: &Scene<'_>) -> GateResult {
    let path = ObjectPath::collection("policy/v1", "PodDisruptionBudget", "")?;
    Ok(scene.client.list(&path, None).await?.iter().filter_map(check_budget).collect())
}

/// Only a warning: the control plane can be upgraded, although nodes with these Pods cannot be drained.
fn check_budget(budget: &Value) -> Option<Finding> {
    let text = |pointer: &str| budget.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let number = |pointer: &str| budget.pointer(pointer).and_then(Value::as_u64).unwrap_or_default();
    if number("/status/expectedPods") == 0 || number("/status/disruptionsAllowed") > 0 {
        return None;
    }
    let (namespace, name) = (text("/metadata/namespace"), text("/metadata/name"));
    let (healthy, desired) = (number("/status/currentHealthy"), number("/status/desiredHealthy"));
    Some(warning(
        UpgradeCheck::Budgets,
        format!(
            "PodDisruptionBudget {namespace}/{name} allows no eviction ({healthy} Pods healthy, {desired} required): \
             nodes that run these Pods cannot be drained"
        ),
        format!("add replicas, or lower the budget: kubectl -n {namespace} edit poddisruptionbudget {name}"),
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_budget_without_room_is_told_of_if_it_has_pods() {
        let check = |expected: u64, allowed: u64, told: bool| {
            let status = json!({ "expectedPods": expected, "disruptionsAllowed": allowed });
            let budget = json!({ "metadata": { "namespace": "a", "name": "b" }, "status": status });
            assert_eq!(check_budget(&budget).is_some(), told, "{budget}");
        };
        check(2, 0, true);
        check(2, 1, false);
        check(0, 0, false);
    }
}
