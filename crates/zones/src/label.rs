//! `zone label`: sets the zone and region labels of nodes and volumes, and updates the deprecated labels
//! where they exist.

use std::path::Path;

use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use kubeadm::Context;
use serde_json::{Map, Value, json};

use super::ZoneError;
use super::observe::{REGION, ZONE};

/// The objects to label, and the values.
#[derive(Clone, Debug, Default)]
pub struct LabelRequest {
    pub nodes: Vec<String>,
    pub volumes: Vec<String>,
    /// `None` takes the zone from the object's existing labels.
    pub zone: Option<String>,
    pub region: Option<String>,
}

/// The result for one node or volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Labelled {
    pub kind: &'static str,
    pub name: String,
    /// The labels that were set, with their values.
    pub changes: Vec<(String, String)>,
}

/// Labels nodes and volumes.
pub async fn label(
    context: Context<'_>,
    kubeconfig: &Path,
    request: &LabelRequest,
) -> Result<Vec<Labelled>, ZoneError> {
    let client = Client::open(context.host, kubeconfig, &Connection::default()).await?;
    let nodes = request.nodes.iter().map(|name| ("Node", name));
    let volumes = request.volumes.iter().map(|name| ("PersistentVolume", name));
    let mut planned = Vec::new();
    // Plan all patches first, so that an impossible one is found before anything changes.
    for (kind, name) in nodes.chain(volumes) {
        let path = ObjectPath::collection("v1", kind, "").map_err(ApiError::from)?.named(name);
        let object = client.get(&path).await?;
        let labels = wanted(&object, request)
            .map_err(|reason| ZoneError::Label { object: format!("{kind} {name}"), reason })?;
        let mut patch = json!({ "metadata": { "labels": labels } });
        if kind == "PersistentVolume" {
            let affinity =
                affinity(&object, &labels).map_err(|zone| ZoneError::Moved { volume: name.clone(), zone })?;
            if let Some(affinity) = affinity {
                patch["spec"]["nodeAffinity"] = affinity;
            }
        }
        planned.push((path, kind, name, labels, patch));
    }
    let mut done = Vec::new();
    for (path, kind, name, labels, patch) in planned {
        if !labels.is_empty() || !patch["spec"].is_null() {
            client.patch_strategic(&path, &patch).await?;
        }
        let changes =
            labels.into_iter().map(|(label, value)| (label, value.as_str().unwrap_or_default().to_owned()));
        done.push(Labelled { kind, name: name.clone(), changes: changes.collect() });
    }
    Ok(done)
}

/// The labels that an object lacks, or has with another value.
fn wanted(object: &Value, request: &LabelRequest) -> Result<Map<String, Value>, String> {
    let mut labels = Map::new();
    let mut is_placed = false;
    for ([new, old], given) in [(ZONE, &request.zone), (REGION, &request.region)] {
        let present = |label: &str| object["metadata"]["labels"][label].as_str();
        let value = match (given.as_deref(), present(new), present(old)) {
            (Some(given), ..) => given,
            (None, Some(new), Some(old)) if new != old => {
                return Err(format!("its labels disagree: one says {new}, the older one says {old}"));
            }
            (None, Some(value), _) | (None, None, Some(value)) => value,
            (None, None, None) => continue,
        };
        is_placed = true;
        let differs = |label: &str| present(label) != Some(value);
        if differs(new) {
            labels.insert(new.into(), value.into());
        }
        // Keep a deprecated label in sync for tools that still read it.
        if present(old).is_some() && differs(old) {
            labels.insert(old.into(), value.into());
        }
    }
    if is_placed { Ok(labels) } else { Err("it has no zone label".into()) }
}

/// The node affinity that keeps Pods with this volume in its zone. `None` if the volume already has it or has
/// no zone. The error is the other zone that the volume is bound to.
fn affinity(volume: &Value, labels: &Map<String, Value>) -> Result<Option<Value>, String> {
    let [zone, _] = ZONE;
    let present = volume["metadata"]["labels"][zone].as_str();
    let Some(wanted) = labels.get(zone).and_then(Value::as_str).or(present) else { return Ok(None) };
    let required = &volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"];
    let Some(terms) = required.as_array() else {
        let term = json!({ "matchExpressions": [{ "key": zone, "operator": "In", "values": [wanted] }] });
        return Ok(Some(json!({ "required": { "nodeSelectorTerms": [term] } })));
    };
    let rules = terms.iter().filter_map(|term| term["matchExpressions"].as_array()).flatten();
    let mut zones = rules.filter(|rule| ZONE.iter().any(|label| rule["key"] == *label));
    match zones.find(|rule| !rule["values"].as_array().is_some_and(|all| all.iter().any(|it| it == wanted))) {
        Some(rule) => Err(rule["values"][0].as_str().unwrap_or_default().to_owned()),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(labels: Value, zone: Option<&str>, expected: Result<Value, &str>) {
        let request = LabelRequest { zone: zone.map(str::to_owned), ..LabelRequest::default() };
        let found = wanted(&json!({ "metadata": { "labels": labels } }), &request);
        assert_eq!(found.map(Value::Object), expected.map_err(str::to_owned));
    }

    #[test]
    fn both_generations_of_labels_say_the_same() {
        let ([zone, old], [region, _]) = (ZONE, REGION);
        check(json!({}), Some("a"), Ok(json!({ zone: "a" })));
        check(json!({ old: "a" }), None, Ok(json!({ zone: "a" })));
        check(json!({ zone: "b", old: "a" }), Some("c"), Ok(json!({ zone: "c", old: "c" })));
        check(json!({ zone: "a", region: "n" }), None, Ok(json!({})));
        check(json!({}), None, Err("it has no zone label"));
        let disagree = "its labels disagree: one says b, the older one says a";
        check(json!({ zone: "b", old: "a" }), None, Err(disagree));
    }

    #[test]
    fn a_volume_keeps_its_pods_in_its_zone() {
        let [zone, _] = ZONE;
        let labels = Map::from_iter([(zone.to_owned(), json!("a"))]);
        let made = affinity(&json!({}), &labels).unwrap().unwrap();
        let of = |affinity: &Value| json!({ "spec": { "nodeAffinity": affinity } });
        assert_eq!(affinity(&of(&made), &labels), Ok(None));
        let other = Map::from_iter([(zone.to_owned(), json!("b"))]);
        assert_eq!(affinity(&of(&made), &other), Err("a".into()));
        assert_eq!(affinity(&json!({}), &Map::new()), Ok(None));
    }
}
