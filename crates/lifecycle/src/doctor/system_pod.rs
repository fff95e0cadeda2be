//! What rules need to know of a Pod in `kube-system`. A large cluster has thousands, so the objects are not kept.

use jiff::Timestamp;
use kubeadm::network::{has_failed, trouble};
use kubeadm::observed::node_object::{created, is_ready};
use serde_json::Value;

use crate::capacity::LimitedContainer;

/// The summary of a Pod in `kube-system`.
pub(super) struct SystemPod {
    pub name: String,
    /// The label `k8s-app`.
    pub app: String,
    pub is_of_control_plane: bool,
    /// The component takes part in a leader election, with the Lease that has its name.
    pub uses_lease: bool,
    pub node: Option<String>,
    pub created: Option<Timestamp>,
    /// Why the Pod is not ready; `None` if it is.
    pub trouble: Option<String>,
    /// A container has restarted or cannot start.
    pub has_failed: bool,
    /// All containers run.
    pub is_running: bool,
    /// The Pod is no longer expected to run: it has succeeded, is being deleted, or has failed and has a controller that replaces it.
    pub is_over: bool,
    /// The containers that were killed at their memory limit, or have a CPU limit.
    pub limited: Box<[LimitedContainer]>,
}

impl From<&Value> for SystemPod {
    fn from(pod: &Value) -> Self {
        let (metadata, status) = (&pod["metadata"], &pod["status"]);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let mut owners = metadata["ownerReferences"].as_array().into_iter().flatten();
        let has_controller = owners.any(|owner| owner["controller"] == true);
        let containers = status["containerStatuses"].as_array();
        Self {
            name: text(&metadata["name"]).unwrap_or_default(),
            app: text(&metadata["labels"]["k8s-app"]).unwrap_or_default(),
            is_of_control_plane: metadata["labels"]["tier"] == "control-plane",
            uses_lease: uses_lease(pod),
            node: text(&pod["spec"]["nodeName"]),
            created: created(pod),
            trouble: (!is_ready(pod)).then(|| trouble(pod)),
            has_failed: has_failed(pod),
            is_running: containers.is_some_and(|all| all.iter().all(|it| it["state"]["running"].is_object())),
            is_over: metadata["deletionTimestamp"].is_string()
                || status["phase"] == "Succeeded"
                || (status["phase"] == "Failed" && has_controller),
            limited: LimitedContainer::all_of(pod),
        }
    }
}

fn uses_lease(pod: &Value) -> bool {
    let container = &pod["spec"]["containers"][0];
    let words = ["command", "args"].into_iter().filter_map(|field| container[field].as_array()).flatten();
    // A configuration file or a further flag may name another Lease.
    let is_relevant = |word: &&str| {
        *word == "--leader-elect"
            || ["--leader-elect=", "--leader-elect-resource", "--config="]
                .iter()
                .any(|it| word.starts_with(it))
    };
    let words: Vec<&str> = words.filter_map(Value::as_str).filter(is_relevant).collect();
    words == ["--leader-elect=true"]
}
