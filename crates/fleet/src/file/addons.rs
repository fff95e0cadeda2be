//! The sizes of add-ons in the cluster file.

use cluster::api::dns_name::is_valid_subdomain;
use cluster::artifacts::addons::sizes::{Size, thousandths};
use cluster::artifacts::object::KUBE_SYSTEM;
use lifecycle::addons::addon_sizes::AddonSizes;
use serde::Deserialize;
use serde_json::{Value, json};

use super::ClusterFile;
use super::described::{Described, described};

/// The least memory, in thousandths of a byte. A smaller amount is a mistake in the unit, such as `340m`.
const LEAST_MEMORY: u128 = 1_000_000_000;

described! {
    /// The sizes of a Deployment or DaemonSet that runs in the cluster.
    pub struct Addon {
        /// The name of the Deployment or DaemonSet, such as coredns or kube-proxy. If both exist, the Deployment is meant.
        #[changes(Rolling)]
        pub name: String,
        /// The namespace of the add-on. By default, kube-system.
        #[changes(Rolling)]
        #[serde(default)]
        pub namespace: Option<String>,
        /// The container that gets the limits and requests. By default, the first one.
        #[changes(Rolling)]
        #[serde(default)]
        pub container: Option<String>,
        /// The number of Pods of a Deployment.
        #[changes(Rolling, "Pods are added or removed.")]
        #[serde(default)]
        pub replicas: Option<u16>,
        /// The memory limit, for example 340Mi.
        #[changes(Rolling, "The Pods are replaced.")]
        #[serde(default)]
        pub memory: Option<Amount>,
        /// The CPU limit, for example 500m or 2.
        #[changes(Rolling, "The Pods are replaced.")]
        #[serde(default)]
        pub cpu: Option<Amount>,
        /// The memory that is reserved for each Pod.
        #[changes(Rolling, "The Pods are replaced.")]
        #[serde(default)]
        pub memory_request: Option<Amount>,
        /// The CPU time that is reserved for each Pod.
        #[changes(Rolling, "The Pods are replaced.")]
        #[serde(default)]
        pub cpu_request: Option<Amount>,
        /// How many Pods are replaced at once, for example 5 or 10%.
        #[changes(Rolling, "Nothing restarts.")]
        #[serde(default)]
        pub max_unavailable: Option<Amount>,
    }
}

/// A quantity, a number or a percentage, with or without quotes.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Value")]
pub struct Amount(String);

impl From<Value> for Amount {
    fn from(value: Value) -> Self {
        Self(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }
}

impl Described for Amount {
    fn schema() -> Value {
        json!({ "anyOf": [String::schema(), { "type": "number" }] })
    }
}

impl Addon {
    fn value(&self, size: Size) -> Option<String> {
        let amount = match size {
            Size::Replicas => return self.replicas.map(|replicas| replicas.to_string()),
            Size::MaxUnavailable => &self.max_unavailable,
            Size::MemoryLimit => &self.memory,
            Size::MemoryRequest => &self.memory_request,
            Size::CpuLimit => &self.cpu,
            Size::CpuRequest => &self.cpu_request,
        };
        amount.as_ref().map(|amount| amount.0.clone())
    }

    fn sizes(&self) -> AddonSizes {
        AddonSizes {
            namespace: self.namespace.as_deref().unwrap_or(KUBE_SYSTEM).to_owned(),
            name: self.name.clone(),
            container: self.container.clone(),
            sizes: Size::ALL.into_iter().filter_map(|size| Some((size, self.value(size)?))).collect(),
        }
    }

    /// Returns the faults of this entry, each with the name of its field. `earlier` are the entries before it.
    pub(super) fn faults(&self, earlier: &[Self]) -> Vec<(&'static str, String)> {
        let mut faults = Vec::new();
        let names = [
            ("name", Some(&self.name)),
            ("namespace", self.namespace.as_ref()),
            ("container", self.container.as_ref()),
        ];
        for (field, name) in names {
            if let Some(name) = name.filter(|name| !is_valid_subdomain(name)) {
                faults.push((
                    field,
                    format!("{name:?} is not a valid Kubernetes name: use lowercase letters, digits and -"),
                ));
            }
        }
        let own = self.sizes();
        if own.sizes.is_empty() {
            faults.push(("name", format!("{} has no size; add one, such as replicas or memory", self.name)));
        }
        for (size, value) in &own.sizes {
            if let Some(example) = example_for(*size, value) {
                faults.push((
                    size.name(),
                    format!("{} cannot be {value:?}; write it like {example}", size.name()),
                ));
            }
            if earlier.iter().any(|other| may_overlap(&own, &other.sizes(), *size)) {
                let help = "use one entry for each container, and name the containers";
                faults.push((
                    size.name(),
                    format!("an earlier entry has {} of {} too; {help}", size.name(), self.name),
                ));
            }
        }
        for [request, limit] in Size::BOUNDS {
            let amount = |size: Size| thousandths(&self.value(size)?);
            if amount(request).zip(amount(limit)).is_some_and(|(request, limit)| request > limit) {
                faults
                    .push((request.name(), format!("{} must not be above {}", request.name(), limit.name())));
            }
        }
        faults
    }
}

/// Returns an example of a valid value, if `value` is not valid.
fn example_for(size: Size, value: &str) -> Option<&'static str> {
    let is_up_to = |number: &str, most: u16| {
        !number.starts_with('+') && number.parse::<u16>().is_ok_and(|number| (1..=most).contains(&number))
    };
    let is_at_least = |least: u128| thousandths(value).is_some_and(|amount| amount >= least);
    let (is_valid, example) = match size {
        Size::Replicas => return None,
        Size::MaxUnavailable => (
            is_up_to(value, u16::MAX) || value.strip_suffix('%').is_some_and(|share| is_up_to(share, 100)),
            "5 or 10%",
        ),
        Size::MemoryLimit | Size::MemoryRequest => (is_at_least(LEAST_MEMORY), "340Mi"),
        Size::CpuLimit | Size::CpuRequest => (is_at_least(1), "500m or 2"),
    };
    (!is_valid).then_some(example)
}

/// Whether `other` may set the same value as a size of `own`. An entry without a container may mean any container.
fn may_overlap(own: &AddonSizes, other: &AddonSizes, size: Size) -> bool {
    let containers = own.container.as_ref().zip(other.container.as_ref());
    let is_apart = size.is_of_container() && containers.is_some_and(|(own, other)| own != other);
    own.namespace == other.namespace
        && own.name == other.name
        && !is_apart
        && other.sizes.iter().any(|(it, _)| *it == size)
}

impl ClusterFile {
    /// Returns the sizes of the add-ons, as a control-plane node takes them.
    pub(crate) fn addon_sizes(&self) -> Vec<AddonSizes> {
        self.addons.iter().map(Addon::sizes).collect()
    }
}
