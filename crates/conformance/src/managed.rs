//! Reads from `managedFields` who has set which fields of an object.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::NAME;

/// The Kubernetes components that add fields to any object.
const COMPONENTS: [&str; 4] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet"];
/// The label that marks test namespaces. Policy engines and service meshes add their own labels to every namespace, so
/// other managers alone do not protect such a namespace.
const RUN: &str = "e2e-run";
/// The prefix of field managers that stand for manual changes. A user who has labelled a namespace may still need it.
const BY_HAND: &str = "kubectl";

fn entries(object: &Value) -> impl Iterator<Item = &Value> {
    object.pointer("/metadata/managedFields").and_then(Value::as_array).into_iter().flatten()
}

/// Whether tests have set a field of an object.
pub fn is_marked(object: &Value) -> bool {
    entries(object).any(|entry| entry["manager"] == NAME)
}

/// Whether tests created an object and nobody else has changed it.
pub fn is_of_tests(object: &Value) -> bool {
    let is_of_run = || set_by_tests(object, "/metadata/labels").contains(RUN);
    let is_changed_by_hand = || managers(object).any(|manager| manager.starts_with(BY_HAND));
    is_marked(object) && (!is_of_others(object) || is_of_run() && !is_changed_by_hand())
}

/// Whether an object has a field manager that is neither the tests nor a Kubernetes component.
pub fn is_of_others(object: &Value) -> bool {
    managers(object).any(|manager| manager != NAME && !COMPONENTS.contains(&manager))
}

fn managers(object: &Value) -> impl Iterator<Item = &str> {
    entries(object).map(|entry| entry["manager"].as_str().unwrap_or_default())
}

/// The keys below the JSON pointer `place` that only the tests have set.
pub fn set_by_tests(object: &Value, place: &str) -> BTreeSet<String> {
    let place = place.replace('/', "/f:");
    let names = |is_of_tests: bool| -> BTreeSet<&String> {
        let entries = entries(object).filter(|entry| (entry["manager"] == NAME) == is_of_tests);
        let fields = entries.filter_map(|entry| entry["fieldsV1"].pointer(&place)?.as_object());
        fields.flatten().map(|(name, _)| name).collect()
    };
    let (own, others) = (names(true), names(false));
    own.difference(&others).filter_map(|name| name.strip_prefix("f:")).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_namespace_of_tests_stays_if_somebody_has_labelled_it() {
        let check = |manager: &str, expected: bool| {
            let labelled = |manager: &str, label: &str| json!({ "manager": manager, "fieldsV1": { "f:metadata": { "f:labels": { label: {} } } } });
            let fields = [labelled(NAME, "f:e2e-run"), labelled(manager, "f:team")];
            let namespace = json!({ "metadata": { "managedFields": fields } });
            assert_eq!(is_of_tests(&namespace), expected, "{manager}");
        };
        check("kube-controller-manager", true);
        check("policy-controller", true);
        check("kubectl-label", false);
        check("kubectl", false);
    }
}
