//! The requests and limits of the Pod of a check: as little as the LimitRanges of its namespace allow.

use cluster::kube::quantity::thousandths;
use serde_json::{Value, json};

/// The usual limit of each resource, in thousandths.
const LIMITS: [(&str, u64); 3] =
    [("cpu", 1000), ("memory", 64_000 << 20), ("ephemeral-storage", 64_000 << 20)];

/// The field `resources` of a container that these LimitRanges admit.
pub(super) fn admitted_by(ranges: &[Value]) -> Value {
    let rules = ranges.iter().filter_map(|range| range["spec"]["limits"].as_array()).flatten();
    let rules: Vec<&Value> = rules.filter(|rule| rule["type"] != "PersistentVolumeClaim").collect();
    let mut resources =
        json!({ "requests": { "cpu": "0", "memory": "0" }, "limits": { "cpu": "1", "memory": "64Mi" } });
    for (name, usual) in LIMITS {
        let bounds =
            |kind: &'static str| rules.iter().filter_map(move |rule| rule[kind].get(name)).map(thousandths);
        let (least, most) = (bounds("min").max(), bounds("max").min());
        let has_ratio = bounds("maxLimitRequestRatio").next().is_some();
        if least.is_none() && most.is_none() && !has_ratio {
            continue;
        }
        // With a ratio, the request equals the limit, and a whole processor may not be free.
        let wanted = if has_ratio && name == "cpu" { usual / 20 } else { usual };
        let limit = wanted.max(least.unwrap_or_default()).min(most.unwrap_or(u64::MAX));
        let request = if has_ratio { limit } else { least.unwrap_or_default() };
        resources["requests"][name] = format!("{request}m").into();
        resources["limits"][name] = format!("{limit}m").into();
    }
    resources
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pod_asks_for_the_least_that_is_admitted() {
        let processor = |rule: Value| {
            let resources = admitted_by(&[json!({ "spec": { "limits": [rule] } })]);
            ["requests", "limits"].map(|kind| thousandths(&resources[kind]["cpu"]))
        };
        assert_eq!(processor(json!({ "min": { "memory": "128Mi" } })), [0, 1000]);
        assert_eq!(processor(json!({ "min": { "cpu": "10m" }, "max": { "cpu": "500m" } })), [10, 500]);
        assert_eq!(processor(json!({ "min": { "cpu": "2" } })), [2000, 2000]);
        assert_eq!(processor(json!({ "maxLimitRequestRatio": { "cpu": "2" } })), [50, 50]);
    }
}
