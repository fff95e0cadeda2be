//! The user that a manifest runs its component as.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::manifest::Manifest;

/// The IDs of a component's process. 0 is root.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PodUser {
    pub user: u32,
    pub group: u32,
    pub supplemental_groups: Vec<u32>,
}

impl PodUser {
    /// Returns `None` if the component runs as root alone. As in Kubernetes, the container's settings win over the Pod's.
    pub fn of(manifest: &Manifest) -> Option<Self> {
        let (of_container, of_pod) =
            (&manifest.container()["securityContext"], &manifest.pod()["spec"]["securityContext"]);
        let id = |value: &Value| u32::try_from(value.as_u64()?).ok();
        let setting = |name: &str| id(&of_container[name]).or(id(&of_pod[name])).unwrap_or_default();
        let groups = of_pod["supplementalGroups"].as_array().into_iter().flatten();
        let found = Self {
            user: setting("runAsUser"),
            group: setting("runAsGroup"),
            supplemental_groups: groups.filter_map(id).collect(),
        };
        (found != Self::default()).then_some(found)
    }

    /// Whether a file with this owner belongs to the user or to one of its groups. What belongs to root does not count.
    pub fn shares(&self, user: u32, group: u32) -> bool {
        let is_member = group == self.group || self.supplemental_groups.contains(&group);
        user != 0 && user == self.user || group != 0 && is_member
    }
}
