//! Add-ons that run into their limits, and the sizes that should end that.

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use kubeadm::observed::node_object::is_ready;
use serde_json::Value;

use super::addon::{Resource, named};
use super::settings::{Field, Setting};
use super::{Addon, scaled};

/// A container counts as killed again and again after this many restarts.
const RESTARTS: u64 = 3;
/// An earlier kill is no longer reported.
const KILL_MEMORY: SignedDuration = SignedDuration::from_hours(24);
/// The lowest limits that are proposed, because a little more than far too little is still too little. They are those of the example
/// in Kubernetes' guide.
const MIN_MEMORY: u64 = 200 << 20;
const MIN_CPU: u64 = 100;

/// A container of an add-on's Pod that was killed at its memory limit, or that may be throttled at its CPU limit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LimitedContainer {
    /// The name of the Deployment or DaemonSet.
    pub(super) addon: String,
    pub(super) name: String,
    pub(super) pod: String,
    pub(super) node: String,
    /// The CPU limit; 0 if there is none, or the Pod is not ready.
    pub(super) cpu: u64,
    memory: u64,
    /// The number of restarts, and the time of the last kill.
    killed: Option<(u64, Timestamp)>,
}

impl LimitedContainer {
    /// The containers of a Pod in `kube-system` that need a closer look. Most Pods have none.
    pub(crate) fn all_of(pod: &Value) -> Box<[Self]> {
        let Some(addon) = addon_of(pod).filter(|_| pod["metadata"]["deletionTimestamp"].is_null()) else {
            return Box::default();
        };
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let of = |container: &Value| {
            let limits = &container["resources"]["limits"];
            let memory = Resource::Memory.amount(limits);
            let cpu = if is_ready(pod) { Resource::Cpu.amount(limits) } else { 0 };
            let mut statuses = pod["status"]["containerStatuses"].as_array().into_iter().flatten();
            let status = statuses.find(|status| status["name"] == container["name"]);
            // A container without a limit is killed because its node is short of memory.
            let killed = status.filter(|_| memory > 0).and_then(last_kill);
            (cpu > 0 || killed.is_some()).then(|| Self {
                addon: addon.to_owned(),
                name: text(&container["name"]),
                pod: text(&pod["metadata"]["name"]),
                node: text(&pod["spec"]["nodeName"]),
                cpu,
                memory,
                killed,
            })
        };
        pod["spec"]["containers"].as_array().into_iter().flatten().filter_map(of).collect()
    }

    pub(super) fn strain(&self, symptom: Symptom) -> Strain {
        let limit = if symptom.resource() == Resource::Memory { self.memory } else { self.cpu };
        Strain {
            addon: self.addon.clone(),
            container: self.name.clone(),
            node: Some(self.node.clone()),
            limit,
            symptom,
        }
    }

    /// Whether both are the same container of one add-on, in any of its Pods.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.addon == other.addon && self.name == other.name
    }
}

/// The name of the Deployment or DaemonSet that a Pod belongs to.
fn addon_of(pod: &Value) -> Option<&str> {
    let metadata = &pod["metadata"];
    let owner = metadata["ownerReferences"].as_array()?.iter().find(|owner| owner["controller"] == true)?;
    let name = owner["name"].as_str()?;
    match owner["kind"].as_str()? {
        "DaemonSet" => Some(name),
        "ReplicaSet" => {
            name.strip_suffix(metadata["labels"]["pod-template-hash"].as_str()?)?.strip_suffix('-')
        }
        _ => None,
    }
}

fn last_kill(status: &Value) -> Option<(u64, Timestamp)> {
    let restarts = status["restartCount"].as_u64().filter(|restarts| *restarts >= RESTARTS)?;
    let ended = status["state"].get("terminated").or(status["lastState"].get("terminated"))?;
    let time = ended["finishedAt"].as_str().filter(|_| ended["reason"] == "OOMKilled")?;
    Some((restarts, time.parse().ok()?))
}

/// A container of an add-on whose limit is too low.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Strain {
    pub(crate) addon: String,
    container: String,
    /// `None` if Pods on several nodes are affected.
    pub(crate) node: Option<String>,
    limit: u64,
    pub(crate) symptom: Symptom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Symptom {
    Killed {
        restarts: u64,
        last: Timestamp,
    },
    /// The share of the periods with work in which the container had to wait.
    Throttled {
        percent: u64,
    },
}

impl Symptom {
    fn resource(self) -> Resource {
        match self {
            Self::Killed { .. } => Resource::Memory,
            Self::Throttled { .. } => Resource::Cpu,
        }
    }
}

impl Strain {
    /// The containers that were killed lately. The latest kill stands for all Pods of an add-on.
    pub(crate) fn killed(containers: &[&LimitedContainer], now: Timestamp) -> Vec<Self> {
        let mut found: Vec<(&LimitedContainer, Timestamp, Self)> = Vec::new();
        for &container in containers {
            let recent = container.killed.filter(|(_, last)| now.duration_since(*last) < KILL_MEMORY);
            let Some((restarts, last)) = recent else { continue };
            let strain = container.strain(Symptom::Killed { restarts, last });
            match found.iter_mut().find(|(first, ..)| first.is_like(container)) {
                None => found.push((container, last, strain)),
                Some((_, latest, known)) => {
                    let node = known.node.take().filter(|node| *node == container.node);
                    if last > *latest {
                        (*latest, *known) = (last, strain);
                    }
                    known.node = node;
                }
            }
        }
        found.into_iter().map(|(.., strain)| strain).collect()
    }

    /// What to change, in words and as settings, by the way in which the add-on scales. `None` if the add-on does not define the
    /// container.
    pub(crate) fn remedy(&self, addons: &[Addon]) -> Option<(&'static str, Vec<Setting>)> {
        let (addon, resource) = (named(addons, &self.addon)?, self.symptom.resource());
        let (limit, request) = addon.amounts(&self.container, resource)?;
        let set = |field, value| addon.set(Some(self.container.as_str()), field, value);
        let least = if resource == Resource::Memory { MIN_MEMORY } else { MIN_CPU };
        let raised =
            |percent| set(Field::Limit(resource), scaled(limit.max(self.limit), percent, 100).max(least));
        Some(match addon.replicas {
            None => ("it runs on each node, so give each Pod a little more", vec![raised(125)]),
            Some(0 | 1) => {
                let request = (request > 0).then(|| set(Field::Request(resource), request.saturating_mul(2)));
                let settings = [raised(200)].into_iter().chain(request).collect();
                ("one Pod does all its work, so raise its limit and its request", settings)
            }
            Some(replicas) => {
                let more = addon.set(None, Field::Replicas, replicas.saturating_add(replicas.div_ceil(2)));
                (
                    "its Pods share the work, so add replicas and give each a little more",
                    vec![more, raised(125)],
                )
            }
        })
    }
}

impl fmt::Display for Strain {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let limit = self.symptom.resource().render(self.limit);
        write!(out, "container {} of {} ", self.container, self.addon)?;
        match self.symptom {
            Symptom::Killed { restarts, .. } => {
                write!(out, "was killed at its memory limit of {limit}, and has restarted {restarts} times")
            }
            Symptom::Throttled { percent } => {
                write!(out, "is throttled at its CPU limit of {limit} in {percent} % of its busy time")
            }
        }
    }
}
