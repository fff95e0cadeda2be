//! Decides which nodes a DaemonSet runs on, by its node selector and its required node affinity.
//!
//! Corresponds to `GetRequiredNodeAffinity` of k8s.io/component-helpers.

use serde_json::Value;

use crate::observed::node_object::tolerates;

const ARCHITECTURE: &str = "kubernetes.io/arch";
/// The architectures for which Kubernetes is published.
const ARCHITECTURES: [&str; 6] = ["amd64", "arm", "arm64", "ppc64le", "riscv64", "s390x"];

/// Whether a DaemonSet selects a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    Meant,
    /// The node is excluded only because of its architecture.
    OtherArchitecture,
    NotMeant,
}

/// What the controller of a DaemonSet does on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DaemonPlacement {
    /// It starts a Pod.
    Starts,
    /// A taint keeps new Pods away, but one that runs may stay.
    MayStay,
    /// The DaemonSet does not select the node.
    Elsewhere,
}

impl DaemonPlacement {
    /// For a DaemonSet whose Pods have this spec.
    pub fn of(pod: &Value, node: &Value) -> Self {
        let is_for_another = pod.get("nodeName").is_some_and(|name| *name != node["metadata"]["name"]);
        if is_for_another || placement(pod, node) != Placement::Meant {
            Self::Elsewhere
        } else if tolerates(pod, node) {
            Self::Starts
        } else {
            Self::MayStay
        }
    }
}

/// Whether Pods with this spec run on the node.
pub(crate) fn placement(pod: &Value, node: &Value) -> Placement {
    let label = |name: &str| node["metadata"]["labels"][name].as_str();
    if selects(pod, node, &label) {
        return Placement::Meant;
    }
    let elsewhere = ARCHITECTURES.iter().any(|architecture| {
        let other = |name: &str| if name == ARCHITECTURE { Some(*architecture) } else { label(name) };
        selects(pod, node, &other)
    });
    if elsewhere { Placement::OtherArchitecture } else { Placement::NotMeant }
}

fn selects<'a>(pod: &Value, node: &Value, label: &dyn Fn(&str) -> Option<&'a str>) -> bool {
    let selector = pod["nodeSelector"].as_object().into_iter().flatten();
    let is_selected = selector.into_iter().all(|(name, value)| label(name) == value.as_str());
    let required = "requiredDuringSchedulingIgnoredDuringExecution";
    let terms = &pod["affinity"]["nodeAffinity"][required]["nodeSelectorTerms"];
    let holds = |term: &Value| {
        let all = |list: &Value, value: &dyn Fn(&str) -> Option<&'a str>| {
            list.as_array()
                .into_iter()
                .flatten()
                .all(|expression| fits(expression, value(expression["key"].as_str().unwrap_or_default())))
        };
        let name = node["metadata"]["name"].as_str();
        all(&term["matchExpressions"], label)
            && term["matchFields"].as_array().into_iter().flatten().all(|expression| fits(expression, name))
    };
    is_selected && terms.as_array().is_none_or(|terms| terms.iter().any(holds))
}

fn fits(expression: &Value, found: Option<&str>) -> bool {
    let values = expression["values"].as_array().map(Vec::as_slice).unwrap_or_default();
    let is_in = || found.is_some_and(|found| values.iter().any(|value| value == found));
    let compare = |holds: fn(&i64, &i64) -> bool| {
        let limit = values.first().and_then(|value| value.as_str()?.parse().ok());
        found
            .and_then(|found| found.parse().ok())
            .zip(limit)
            .is_some_and(|(found, limit)| holds(&found, &limit))
    };
    match expression["operator"].as_str() {
        Some("In") => is_in(),
        Some("NotIn") => !is_in(),
        Some("Exists") => found.is_some(),
        Some("DoesNotExist") => found.is_none(),
        Some("Gt") => compare(i64::gt),
        Some("Lt") => compare(i64::lt),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_architecture_is_named_only_where_it_is_the_reason() {
        let node = json!({
            "metadata": { "name": "n", "labels": { "kubernetes.io/arch": "s390x", "kubernetes.io/os": "linux" } }
        });
        let affinity = |expressions: Value| {
            let terms = json!({ "nodeSelectorTerms": [{ "matchExpressions": expressions }] });
            json!({ "affinity": { "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": terms } } })
        };
        let expression = |key: &str, operator: &str, values: &[&str]| json!([{ "key": key, "operator": operator, "values": values }]);
        let check = |pod: Value, expected: Placement| assert_eq!(placement(&pod, &node), expected, "{pod}");
        check(json!({}), Placement::Meant);
        check(json!({ "nodeSelector": { "kubernetes.io/os": "linux" } }), Placement::Meant);
        check(json!({ "nodeSelector": { "kubernetes.io/arch": "amd64" } }), Placement::OtherArchitecture);
        check(json!({ "nodeSelector": { "kubernetes.io/os": "windows" } }), Placement::NotMeant);
        check(
            affinity(expression("kubernetes.io/arch", "In", &["amd64", "arm64"])),
            Placement::OtherArchitecture,
        );
        check(affinity(expression("kubernetes.io/arch", "NotIn", &["arm"])), Placement::Meant);
        check(affinity(expression("edge", "Exists", &[])), Placement::NotMeant);
        check(affinity(expression("edge", "DoesNotExist", &[])), Placement::Meant);
    }
}
