//! The sizes of add-ons, and what a VerticalPodAutoscaler recommends for them.

use cluster::artifacts::addons::coredns::COREDNS;
use cluster::artifacts::addons::kube_proxy::KUBE_PROXY;
use cluster::artifacts::object::KUBE_SYSTEM;
use serde_json::{Value, json};

use super::settings::{Field, Setting, Target};
use cluster::kube::quantity::thousandths;

/// The replicas and the memory limit with which `init` installs CoreDNS.
const STOCK_DNS: (u64, u64) = (2, 170 << 20);

/// What a container can run short of. Memory is counted in bytes, and CPU in thousandths of a processor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    Memory,
    Cpu,
}

impl Resource {
    /// The amount in a list such as `resources.limits`; 0 if there is none.
    pub fn amount(self, list: &Value) -> u64 {
        match self {
            Self::Memory => thousandths(&list["memory"]) / 1000,
            Self::Cpu => thousandths(&list["cpu"]),
        }
    }

    /// Renders an amount as a quantity, rounded up.
    pub fn render(self, amount: u64) -> String {
        match self {
            Self::Memory => format!("{}Mi", amount.div_ceil(1 << 20)),
            Self::Cpu => format!("{amount}m"),
        }
    }
}

/// A Deployment or a DaemonSet in `kube-system`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addon {
    pub(super) name: String,
    /// `None` for a DaemonSet.
    pub(super) replicas: Option<u64>,
    /// The containers with their `resources`.
    pub(super) containers: Vec<(String, Value)>,
    /// A rolling update replaces one Pod at a time.
    pub(super) updates_one_by_one: bool,
}

impl Addon {
    /// Reads a Deployment or a DaemonSet. Only a Deployment has replicas.
    pub(crate) fn of(workload: &Value) -> Self {
        let (spec, name) =
            (&workload["spec"], |it: &Value| it["name"].as_str().unwrap_or_default().to_owned());
        let containers = spec["template"]["spec"]["containers"].as_array().into_iter().flatten();
        let update = &spec["updateStrategy"];
        Self {
            name: name(&workload["metadata"]),
            replicas: spec["replicas"].as_u64(),
            containers: containers.map(|it| (name(it), it["resources"].clone())).collect(),
            updates_one_by_one: update["type"] == "RollingUpdate"
                && update["rollingUpdate"]["maxUnavailable"] == 1,
        }
    }

    /// CoreDNS and kube-proxy as `init` installs them, given the `ClusterConfiguration` and the field `addons` of a cluster file.
    pub fn planned(configuration: &Value, addons: &Value) -> Vec<Self> {
        let given = |name: &str, field: &str| {
            let all = addons.as_array().into_iter().flatten();
            let is_it = |it: &&Value| {
                it["name"] == name && it["namespace"].as_str().is_none_or(|it| it == KUBE_SYSTEM)
            };
            all.filter(is_it).find_map(|it| it.get(field)).cloned()
        };
        let (replicas, memory) = STOCK_DNS;
        let memory = given(COREDNS, "memory").unwrap_or_else(|| memory.into());
        let dns = Self {
            name: COREDNS.into(),
            replicas: Some(given(COREDNS, "replicas").and_then(|it| it.as_u64()).unwrap_or(replicas)),
            containers: vec![(COREDNS.into(), json!({ "limits": { "memory": memory } }))],
            updates_one_by_one: false,
        };
        let proxy = Self {
            name: KUBE_PROXY.into(),
            replicas: None,
            containers: Vec::new(),
            updates_one_by_one: given(KUBE_PROXY, "maxUnavailable").is_none_or(|it| it == 1),
        };
        let all = [("dns", dns), ("proxy", proxy)].into_iter();
        all.filter(|(field, _)| configuration[*field]["disabled"] != true).map(|(_, addon)| addon).collect()
    }

    /// The limit and the request of a container, each 0 if it has none; `None` if there is no such container.
    pub(super) fn amounts(&self, container: &str, resource: Resource) -> Option<(u64, u64)> {
        let (_, resources) = self.containers.iter().find(|(name, _)| name == container)?;
        Some((resource.amount(&resources["limits"]), resource.amount(&resources["requests"])))
    }

    /// Proposes a value for the add-on, or for one of its containers.
    pub(super) fn set(&self, container: Option<&str>, field: Field, value: u64) -> Setting {
        let first = self.containers.first().map(|(name, _)| name.as_str());
        let container = container.filter(|name| Some(*name) != first).map(str::to_owned);
        Setting::Addon(Target { addon: self.name.clone(), container }, field, value)
    }
}

/// Finds an add-on by its name.
pub(super) fn named<'a>(addons: &'a [Addon], name: &str) -> Option<&'a Addon> {
    addons.iter().find(|addon| addon.name == name)
}

/// The requests that a VerticalPodAutoscaler recommends for one container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recommendation {
    pub(super) addon: String,
    pub(super) container: String,
    /// A list of resources, like `resources.requests`.
    pub(super) target: Value,
}

impl Recommendation {
    /// Reads a VerticalPodAutoscaler in recommender mode. In other modes it applies its numbers itself.
    pub(super) fn all_of(autoscaler: &Value) -> Vec<Self> {
        let spec = &autoscaler["spec"];
        let of = |container: &Value| {
            Some(Self {
                addon: spec["targetRef"]["name"].as_str()?.to_owned(),
                container: container["containerName"].as_str()?.to_owned(),
                target: container["target"].clone(),
            })
        };
        let containers = autoscaler["status"]["recommendation"]["containerRecommendations"].as_array();
        let only_recommends = spec["updatePolicy"]["updateMode"] == "Off";
        containers.filter(|_| only_recommends).into_iter().flatten().filter_map(of).collect()
    }
}
