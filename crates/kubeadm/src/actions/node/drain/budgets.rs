//! Foresees whether PodDisruptionBudgets let the API server evict a Pod.

use std::collections::BTreeMap;

use serde_json::Value;

use super::fate::is_over;
use super::forecast::Concern;
use super::places::Place;
use crate::observed::label_selector::selects;
use crate::observed::node_object::{controller, is_ready};

/// The controllers that do nothing when a node is cordoned. An operator may move its Pod then, or lift its budget.
const PASSIVE_CONTROLLERS: [&str; 3] = ["ReplicaSet", "ReplicationController", "StatefulSet"];

/// The summary of a PodDisruptionBudget.
struct Budget {
    name: String,
    selector: Value,
    /// An operator owns the budget.
    has_owner: bool,
    has_minimum: bool,
    /// How many evictions the budget allows now.
    allowed: u64,
    /// How many it allows at best. `None` if it requires no Pod, or if its status is outdated.
    allowed_at_best: Option<u64>,
    /// The ready Pods that no other node takes, by their node.
    stranded: BTreeMap<String, Vec<Place>>,
    /// The budget requires all of its Pods.
    is_unmeetable: bool,
    allows_unready: bool,
    /// How many Pods the budget selects, by the UID of their controller.
    selected: BTreeMap<String, usize>,
}

impl Budget {
    /// Whether the drain of `node` needs more evictions than the budget allows, because no successor can start; and whether that is certain.
    fn lacks_place(&self, node: &str) -> Option<bool> {
        let (stranded, at_best) = (self.stranded.get(node)?, self.allowed_at_best?);
        let for_good = stranded.iter().filter(|place| **place == Place::Never).count();
        let exceeds = |pods: usize, limit: u64| u64::try_from(pods).is_ok_and(|pods| pods > limit);
        // A budget that requires all of its Pods blocks wherever they could go.
        let is_certain = exceeds(for_good, at_best) || self.is_unmeetable;
        exceeds(stranded.len(), self.allowed).then_some(is_certain)
    }
}

/// The budgets of a cluster.
#[derive(Default)]
pub(super) struct Budgets {
    by_namespace: BTreeMap<String, Vec<Budget>>,
    /// How many Pods each controller has, by its UID.
    pods: BTreeMap<String, usize>,
}

/// The summary of a Pod that budgets select.
pub(super) struct GuardedPod {
    namespace: String,
    budgets: Vec<String>,
    controller: String,
    has_operator: bool,
    pub(super) is_ready: bool,
}

impl Budgets {
    pub(super) fn add(&mut self, budget: &Value) {
        let (metadata, status) = (&budget["metadata"], &budget["status"]);
        let number = |value: &Value| value.as_u64().unwrap_or_default();
        let is_current = number(&status["observedGeneration"]) >= number(&metadata["generation"]);
        let expected = number(&status["expectedPods"]);
        let (desired, allowed) = (number(&status["desiredHealthy"]), number(&status["disruptionsAllowed"]));
        self.by_namespace.entry(text(&metadata["namespace"])).or_default().push(Budget {
            name: text(&metadata["name"]),
            selector: budget["spec"]["selector"].clone(),
            has_owner: metadata["ownerReferences"].as_array().is_some_and(|owners| !owners.is_empty()),
            has_minimum: !budget["spec"]["minAvailable"].is_null(),
            allowed,
            allowed_at_best: (is_current && desired > 0)
                .then(|| expected.saturating_sub(desired).max(allowed)),
            stranded: BTreeMap::new(),
            is_unmeetable: is_current && expected > 0 && desired >= expected,
            allows_unready: budget["spec"]["unhealthyPodEvictionPolicy"] == "AlwaysAllow",
            selected: BTreeMap::new(),
        });
    }

    /// Counts a Pod, and returns its summary if budgets decide on its eviction. Call it for all Pods before [`Self::obstacle`].
    pub(super) fn count(&mut self, pod: &Value) -> Option<GuardedPod> {
        if is_over(pod) || pod["status"]["phase"] == "Pending" {
            return None;
        }
        let namespace = text(&pod["metadata"]["namespace"]);
        let candidates = self.by_namespace.get_mut(&namespace)?;
        let owner = controller(pod);
        let uid = text(&owner.unwrap_or(&pod["metadata"])["uid"]);
        *self.pods.entry(uid.clone()).or_default() += 1;
        let mut budgets = Vec::new();
        for budget in candidates {
            // A budget without a selector selects nothing, and one with an empty selector everything.
            if !budget.selector.is_null() && selects(&budget.selector, &pod["metadata"]["labels"]) {
                *budget.selected.entry(uid.clone()).or_default() += 1;
                budgets.push(budget.name.clone());
            }
        }
        let has_operator =
            owner.is_some_and(|owner| !PASSIVE_CONTROLLERS.iter().any(|kind| owner["kind"] == *kind));
        (!budgets.is_empty()).then(|| GuardedPod {
            namespace,
            budgets,
            controller: uid,
            has_operator,
            is_ready: is_ready(pod),
        })
    }

    /// Notes that no other node takes a ready Pod of `node`. Call it for all such Pods before [`Self::obstacle`].
    pub(super) fn strand(&mut self, pod: &GuardedPod, node: &str, place: Place) {
        let of_namespace = self.by_namespace.get_mut(&pod.namespace).into_iter().flatten();
        for budget in of_namespace.filter(|budget| pod.budgets.contains(&budget.name)) {
            budget.stranded.entry(node.to_owned()).or_default().push(place);
        }
    }

    /// Returns what refuses the Pod's eviction from `node`, and whether that is certain to last.
    pub(super) fn obstacle(&self, pod: &GuardedPod, node: &str) -> Option<(Concern, bool)> {
        let of_namespace = self.by_namespace.get(&pod.namespace)?;
        let budgets: Vec<&Budget> = of_namespace.iter().filter(|it| pod.budgets.contains(&it.name)).collect();
        // A budget for only some Pods of a controller selects a role, such as a database's primary, which another Pod can take.
        let may_yield = |budget: &&Budget| {
            budget.has_owner || budget.selected.get(&pod.controller) < self.pods.get(&pod.controller)
        };
        let is_lasting = !pod.has_operator && !budgets.iter().any(may_yield);
        let namespace = pod.namespace.clone();
        if let [only] = budgets.as_slice()
            && let Some(is_certain) = only.lacks_place(node).filter(|_| pod.is_ready)
        {
            let concern = Concern::BudgetWithoutPlace {
                namespace,
                name: only.name.clone(),
                has_minimum: only.has_minimum,
            };
            return Some((concern, is_certain && is_lasting));
        }
        match budgets.as_slice() {
            [] => None,
            [only] if only.allowed > 0 || (only.allows_unready && !pod.is_ready) => None,
            [only] if only.is_unmeetable && is_lasting => Some((
                Concern::UnmeetableBudget {
                    namespace,
                    name: only.name.clone(),
                    has_minimum: only.has_minimum,
                },
                true,
            )),
            [only] => Some((Concern::ExhaustedBudget { namespace, name: only.name.clone() }, false)),
            _ => Some((Concern::SeveralBudgets { namespace, names: pod.budgets.clone() }, is_lasting)),
        }
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
