//! Decides what a drain does with a Pod. The drain and its forecast both ask here.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::observed::node_object::{controller, is_mirror};

/// What the user allows a drain to destroy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// The data in `emptyDir` volumes.
    pub local_data: bool,
    /// Pods without a controller that would recreate them.
    pub unmanaged: bool,
}

impl Losses {
    pub(super) fn allow(self, loss: &Loss) -> bool {
        match loss {
            Loss::Unmanaged => self.unmanaged,
            Loss::EmptyDir(_) => self.local_data,
        }
    }
}

/// What the eviction of a Pod destroys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    /// The Pod itself.
    Unmanaged,
    /// The data in the volumes of these names.
    EmptyDir(Vec<String>),
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unmanaged => f.write_str("has no controller that would recreate it"),
            Self::EmptyDir(names) => write!(f, "keeps data in the emptyDir volume {}", names.join(", ")),
        }
    }
}

/// What a drain does with a Pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// The Pod stays, because it is a static Pod or belongs to a DaemonSet.
    Stays,
    /// The Pod is evicted.
    Goes,
    /// Evicting the Pod would destroy something that the user has not allowed.
    Loses(Vec<Loss>),
}

pub(super) fn is_ending(pod: &Value) -> bool {
    pod.pointer("/metadata/deletionTimestamp").is_some()
}

/// Whether the Pod is being deleted, or has run to its end.
pub(super) fn is_over(pod: &Value) -> bool {
    is_ending(pod) || has_ended(pod)
}

/// Whether all containers of the Pod have ended for good. Such a Pod blocks no drain, whatever keeps its object.
pub(super) fn has_ended(pod: &Value) -> bool {
    matches!(pod["status"]["phase"].as_str(), Some("Succeeded" | "Failed"))
}

pub(super) fn fate(pod: &Value, losses: Losses) -> Fate {
    if is_mirror(pod) || controller(pod).is_some_and(|owner| owner["kind"] == "DaemonSet") {
        return Fate::Stays;
    }
    let unaccepted: Vec<Loss> = losses_of(pod).into_iter().filter(|loss| !losses.allow(loss)).collect();
    if unaccepted.is_empty() { Fate::Goes } else { Fate::Loses(unaccepted) }
}

/// All that is lost if the Pod is evicted.
pub(super) fn losses_of(pod: &Value) -> Vec<Loss> {
    if is_over(pod) {
        return Vec::new();
    }
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let local = volumes.filter(|volume| volume.get("emptyDir").is_some());
    let names: Vec<String> = local.filter_map(|volume| volume["name"].as_str().map(str::to_owned)).collect();
    let data = (!names.is_empty()).then_some(Loss::EmptyDir(names));
    controller(pod).is_none().then_some(Loss::Unmanaged).into_iter().chain(data).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_pods_that_can_run_elsewhere_go_without_a_question() {
        let owner = |kind: &str| json!({ "ownerReferences": [{ "kind": kind, "controller": true }] });
        let local = json!({ "volumes": [{ "name": "cache", "emptyDir": {} }] });
        let check = |metadata: Value, spec: Value, phase: &str, expected: [Fate; 2]| {
            let pod = json!({ "metadata": metadata, "spec": spec, "status": { "phase": phase } });
            let all = Losses { local_data: true, unmanaged: true };
            assert_eq!([fate(&pod, Losses::default()), fate(&pod, all)], expected, "{pod}");
        };
        let both = |fate: Fate| [fate.clone(), fate];
        let loses = |lost: &[Loss]| [Fate::Loses(lost.to_vec()), Fate::Goes];
        let cache = || Loss::EmptyDir(vec!["cache".into()]);
        check(owner("ReplicaSet"), json!({}), "Running", both(Fate::Goes));
        check(owner("DaemonSet"), local.clone(), "Running", both(Fate::Stays));
        check(
            json!({ "annotations": { "kubernetes.io/config.mirror": "x" } }),
            json!({}),
            "Running",
            both(Fate::Stays),
        );
        check(owner("ReplicaSet"), local.clone(), "Running", loses(&[cache()]));
        check(json!({}), json!({}), "Running", loses(&[Loss::Unmanaged]));
        check(json!({}), local.clone(), "Running", loses(&[Loss::Unmanaged, cache()]));
        check(json!({}), local, "Succeeded", both(Fate::Goes));
        check(json!({ "deletionTimestamp": "now" }), json!({}), "Running", both(Fate::Goes));
    }
}
