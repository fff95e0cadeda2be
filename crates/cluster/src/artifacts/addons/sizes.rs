//! The sizes of an add-on, and where its Deployment or DaemonSet has them.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Quantity suffixes, each with its value in thousandths.
const SUFFIXES: [(&str, u128); 10] = [
    ("m", 1),
    ("", 1000),
    ("k", 1000_u128.pow(2)),
    ("M", 1000_u128.pow(3)),
    ("G", 1000_u128.pow(4)),
    ("T", 1000_u128.pow(5)),
    ("Ki", 1000 << 10),
    ("Mi", 1000 << 20),
    ("Gi", 1000 << 30),
    ("Ti", 1000 << 40),
];

/// A value of a Deployment or DaemonSet that has to grow with the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Size {
    Replicas,
    /// How many Pods are replaced at once.
    MaxUnavailable,
    MemoryLimit,
    MemoryRequest,
    CpuLimit,
    CpuRequest,
}

impl Size {
    pub const ALL: [Self; 6] = [
        Self::Replicas,
        Self::MaxUnavailable,
        Self::MemoryLimit,
        Self::MemoryRequest,
        Self::CpuLimit,
        Self::CpuRequest,
    ];
    /// Each request with its limit.
    pub const BOUNDS: [[Self; 2]; 2] =
        [[Self::MemoryRequest, Self::MemoryLimit], [Self::CpuRequest, Self::CpuLimit]];

    /// The name in a cluster file.
    pub fn name(self) -> &'static str {
        match self {
            Self::Replicas => "replicas",
            Self::MaxUnavailable => "maxUnavailable",
            Self::MemoryLimit => "memory",
            Self::MemoryRequest => "memoryRequest",
            Self::CpuLimit => "cpu",
            Self::CpuRequest => "cpuRequest",
        }
    }

    /// Whether each container has its own value, which is a quantity.
    pub fn is_of_container(self) -> bool {
        !matches!(self, Self::Replicas | Self::MaxUnavailable)
    }

    /// The fields that lead to the value, from the container or else from the workload.
    fn path(self, workload: &Value) -> &'static [&'static str] {
        match self {
            Self::Replicas => &["spec", "replicas"],
            Self::MaxUnavailable if is_daemon_set(workload) => {
                &["spec", "updateStrategy", "rollingUpdate", "maxUnavailable"]
            }
            Self::MaxUnavailable => &["spec", "strategy", "rollingUpdate", "maxUnavailable"],
            Self::MemoryLimit => &["resources", "limits", "memory"],
            Self::MemoryRequest => &["resources", "requests", "memory"],
            Self::CpuLimit => &["resources", "limits", "cpu"],
            Self::CpuRequest => &["resources", "requests", "cpu"],
        }
    }

    /// Why a workload cannot have this size; `None` if it can.
    pub fn obstacle(self, workload: &Value, container: &str) -> Option<&'static str> {
        let strategy = &workload["spec"][if is_daemon_set(workload) { "updateStrategy" } else { "strategy" }];
        let surge = &strategy["rollingUpdate"]["maxSurge"];
        let surges = !(surge.is_null() || *surge == 0 || *surge == "0%");
        match self {
            Self::Replicas => is_daemon_set(workload).then_some("a DaemonSet has no replicas"),
            Self::MaxUnavailable if strategy["type"].as_str().is_some_and(|kind| kind != "RollingUpdate") => {
                Some("its update strategy is not RollingUpdate")
            }
            Self::MaxUnavailable => {
                (is_daemon_set(workload) && surges).then_some("the DaemonSet has a maxSurge instead")
            }
            _ => find_container(workload, container).is_none().then_some("it has no such container"),
        }
    }

    /// The value that a workload has.
    pub fn of<'a>(self, workload: &'a Value, container: &str) -> Option<&'a Value> {
        let start = if self.is_of_container() { find_container(workload, container)? } else { workload };
        self.path(workload).iter().try_fold(start, |value, field| value.get(*field))
    }

    /// Sets the value or, for `None`, removes it. Does nothing if the workload cannot have this size.
    pub fn set(self, workload: &mut Value, container: &str, value: Option<Value>) {
        if self.obstacle(workload, container).is_some() || self.of(workload, container) == value.as_ref() {
            return;
        }
        let Some((last, parents)) = self.path(workload).split_last() else { return };
        let start = if self.is_of_container() {
            let all = workload.pointer_mut("/spec/template/spec/containers").and_then(Value::as_array_mut);
            all.into_iter().flatten().find(|found| found["name"] == container)
        } else {
            Some(workload)
        };
        let mut fields = start.and_then(Value::as_object_mut);
        for parent in parents {
            fields =
                fields.and_then(|fields| fields.entry(*parent).or_insert_with(|| json!({})).as_object_mut());
        }
        let Some(fields) = fields else { return };
        match value {
            Some(value) => fields.insert((*last).to_owned(), value),
            None => fields.remove(*last),
        };
    }

    /// Whether an entry of the workload's `managedFields` includes this size.
    pub fn is_managed_by(self, entry: &Value, workload: &Value, container: &str) -> bool {
        let mut start = &entry["fieldsV1"];
        if self.is_of_container() {
            let key = format!("k:{}", json!({ "name": container }));
            start = &start["f:spec"]["f:template"]["f:spec"]["f:containers"][key];
        }
        self.path(workload).iter().try_fold(start, |fields, field| fields.get(format!("f:{field}"))).is_some()
    }
}

/// Whether a container requests more than its limit, which an API server refuses. `bounds` is one of [`Size::BOUNDS`].
pub fn exceeds_limit(workload: &Value, container: &str, bounds: [Size; 2]) -> bool {
    let [request, limit] = bounds.map(|size| thousandths(size.of(workload, container)?.as_str()?));
    request.zip(limit).is_some_and(|(request, limit)| request > limit)
}

/// Parses a quantity such as `1.5Gi` or `250m`. Returns `None` for an exponent, and for an amount that an API server would
/// round.
pub fn thousandths(quantity: &str) -> Option<u128> {
    let number = quantity.trim_end_matches(|letter: char| letter.is_ascii_alphabetic());
    let (_, factor) = SUFFIXES.iter().find(|(suffix, _)| quantity.strip_prefix(number) == Some(*suffix))?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = format!("{whole}{fraction}");
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let scaled = digits.parse::<u128>().ok()?.checked_mul(*factor)?;
    let scale = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    scaled.is_multiple_of(scale).then_some(scaled / scale)
}

fn is_daemon_set(workload: &Value) -> bool {
    workload["kind"] == "DaemonSet"
}

fn find_container<'a>(workload: &'a Value, name: &str) -> Option<&'a Value> {
    workload["spec"]["template"]["spec"]["containers"].as_array()?.iter().find(|found| found["name"] == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_compared_by_their_amount() {
        let amounts = ["250m", "0.25", "2", "1.5Gi", "1536Mi", "1k"].map(thousandths);
        assert_eq!(amounts, [250, 250, 2000, 1_536_000 << 20, 1_536_000 << 20, 1_000_000].map(Some));
        for other in ["", "Mi", "-1", "+1", "1e3", "1MB", "1.2.3", "0.0001", "1 Gi", "9".repeat(50).as_str()]
        {
            assert_eq!(thousandths(other), None, "{other}");
        }
    }

    #[test]
    fn a_size_is_set_only_where_the_workload_can_have_it() {
        let daemon_set = |strategy: Value, resources: Value| {
            let containers = json!([{ "name": "a" }, { "name": "b", "resources": resources }]);
            json!({ "kind": "DaemonSet", "spec": { "updateStrategy": strategy, "template": { "spec": { "containers": containers } } } })
        };
        let set = |mut workload: Value| {
            for (size, container) in [
                (Size::Replicas, "b"),
                (Size::MaxUnavailable, "b"),
                (Size::CpuLimit, "b"),
                (Size::CpuRequest, "c"),
            ] {
                size.set(&mut workload, container, Some(3.into()));
            }
            Size::MemoryLimit.set(&mut workload, "b", None);
            workload
        };
        let (before, after) = (json!({ "limits": { "memory": "1Gi" } }), json!({ "limits": { "cpu": 3 } }));
        let rolling = json!({ "rollingUpdate": { "maxUnavailable": 3 } });
        assert_eq!(set(daemon_set(json!({}), before.clone())), daemon_set(rolling, after.clone()));
        for other in [
            json!({ "type": "OnDelete" }),
            json!({ "rollingUpdate": { "maxSurge": 1, "maxUnavailable": 0 } }),
        ] {
            assert_eq!(set(daemon_set(other.clone(), before.clone())), daemon_set(other, after.clone()));
        }
    }
}
