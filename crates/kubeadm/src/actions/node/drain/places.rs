//! Foresees whether another node can take an evicted Pod. Selectors, affinities and free resources are not considered.

use serde_json::{Value, json};

use super::closed_for;
use super::forecast::PlannedDrains;
use crate::observed::node_object::{is_ready, tolerates};

/// Whether an evicted Pod finds another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// No node will take it.
    Never,
    /// Only if a node returns, is uncordoned or joins.
    NotYet,
    /// A node takes it.
    Open,
}

/// The summaries of all nodes: the name, what it offers, and a Node with only its taints.
#[derive(Default)]
pub(super) struct Places(Vec<(String, Place, Value)>);

impl Places {
    pub(super) fn add(&mut self, name: &str, node: &Value) {
        // A run uncordons what an earlier one has cordoned.
        let is_schedulable = node["spec"]["unschedulable"] != true || closed_for(node).is_some();
        let place = if is_ready(node) && is_schedulable { Place::Open } else { Place::NotYet };
        self.0.push((name.to_owned(), place, json!({ "spec": { "taints": node["spec"]["taints"] } })));
    }

    /// The best place for a Pod that is evicted from `node`.
    pub(super) fn of(&self, pod: &Value, node: &str, planned: &PlannedDrains) -> Place {
        let mut best = if planned.after_joins.contains(node) { Place::NotYet } else { Place::Never };
        for (other, place, tainted) in &self.0 {
            let both_leave = planned.leaving.contains(node) && planned.leaving.contains(other);
            if *place > best && other != node && !both_leave && tolerates(&pod["spec"], tainted) {
                best = *place;
            }
        }
        best
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_needs_another_node_that_takes_it() {
        let place = |spec: Value, pod: Value, planned: &PlannedDrains| {
            let mut places = Places::default();
            let status = json!({ "conditions": [{ "type": "Ready", "status": "True" }] });
            places.add("w1", &json!({ "status": status }));
            places.add("w2", &json!({ "spec": spec, "status": status }));
            places.of(&json!({ "spec": pod }), "w1", planned)
        };
        let tainted = || json!({ "taints": [{ "key": "k", "effect": "NoSchedule" }] });
        let mut planned = PlannedDrains::default();
        assert_eq!(place(json!({}), json!({}), &planned), Place::Open);
        assert_eq!(place(json!({ "unschedulable": true }), json!({}), &planned), Place::NotYet);
        assert_eq!(place(tainted(), json!({}), &planned), Place::Never);
        assert_eq!(place(tainted(), json!({ "tolerations": [{ "key": "k" }] }), &planned), Place::Open);
        let without_agent =
            json!({ "taints": [{ "key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule" }] });
        assert_ne!(place(without_agent, json!({}), &planned), Place::Never);
        planned.leaving = ["w1", "w2"].map(str::to_owned).into();
        assert_eq!(place(json!({}), json!({}), &planned), Place::Never);
        planned.after_joins.insert("w1".into());
        assert_eq!(place(tainted(), json!({}), &planned), Place::NotYet);
    }
}
