//! Carries what people and their tools have set in the Pods of CoreDNS and kube-proxy over to the new version. No I/O.
//!
//! The API server records who has set each field, in `managedFields`.

use serde_json::{Value, json};

/// The fields of a stock container that the new version decides, or [`super::kept_sizes`].
const DECIDED_ELSEWHERE: [&str; 2] = ["image", "resources"];

/// Copies the fields of the Pod template that others than the workload's installer manage, except those that a patch has changed.
pub(super) fn carry_over(running: &Value, stock: &Value, rendered: &mut Value) {
    let entries = running["metadata"]["managedFields"].as_array().map(Vec::as_slice).unwrap_or_default();
    let is_installer = |entry: &Value| {
        // Nobody can change the selector later.
        let installs = |other: &Value| other["fieldsV1"]["f:spec"].get("f:selector").is_some();
        entry["manager"].as_str().is_some_and(|name| name == "kubeadm" || name.starts_with("kubewright"))
            || entries.iter().any(|other| installs(other) && other["manager"] == entry["manager"])
    };
    let Some(template) = rendered.pointer_mut("/spec/template") else { return };
    for entry in entries.iter().filter(|entry| !is_installer(entry)) {
        let managed = &entry["fieldsV1"]["f:spec"]["f:template"];
        copy(managed, &running["spec"]["template"], &stock["spec"]["template"], template);
    }
}

/// `managed` names a field as `f:NAME`, and an item of a list as `k:KEYS`.
fn copy(managed: &Value, running: &Value, stock: &Value, rendered: &mut Value) {
    for (part, below) in managed.as_object().into_iter().flatten() {
        match (part.split_once(':'), &mut *rendered) {
            (Some(("f", name)), Value::Object(fields)) => {
                let Some(found) = running.get(name) else { continue };
                if DECIDED_ELSEWHERE.contains(&name) && !stock.is_null() {
                    continue;
                }
                if *below != json!({}) {
                    let empty = if found.is_array() { json!([]) } else { json!({}) };
                    copy(below, found, &stock[name], fields.entry(name).or_insert(empty));
                } else if fields.get(name) == stock.get(name) {
                    fields.insert(name.into(), found.clone());
                }
            }
            (Some(("k", keys)), Value::Array(items)) => {
                let Ok(Value::Object(keys)) = serde_json::from_str(keys) else { continue };
                let has_keys = |item: &Value| keys.iter().all(|(key, value)| item[key] == *value);
                let find = |list: &Value| list.as_array()?.iter().find(|item| has_keys(item)).cloned();
                let Some(found) = find(running) else { continue };
                match items.iter_mut().find(|item| has_keys(item)) {
                    Some(item) => copy(below, &found, &find(stock).unwrap_or_default(), item),
                    // Only an item that this manager has added: the new version may have dropped a stock one.
                    None if below.get(".").is_some() => items.push(found),
                    None => {}
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workload(pod: &Value) -> Value {
        json!({ "spec": { "template": { "spec": pod } } })
    }

    #[test]
    fn what_others_have_set_stays_unless_a_patch_or_the_version_decides() {
        let stock = workload(
            &json!({ "priority": 1, "dnsPolicy": "Default", "containers": [{ "name": "dns", "image": "new" }] }),
        );
        let env = json!([{ "name": "OURS", "value": "1" }]);
        let sidecar = json!({ "name": "sidecar", "image": "own" });
        let containers = json!([{ "name": "dns", "image": "old", "env": env, "tty": true }, sidecar]);
        let mut running = workload(
            &json!({ "priority": 2, "dnsPolicy": "None", "nodeSelector": { "a": "b" }, "containers": containers }),
        );
        let entry = |manager: &str, pod: Value| json!({ "manager": manager, "fieldsV1": { "f:spec": { "f:template": { "f:spec": pod } } } });
        let own_env = json!({ ".": {}, r#"k:{"name":"OURS"}"#: { ".": {}, "f:name": {}, "f:value": {} } });
        let edited = json!({
            r#"k:{"name":"dns"}"#: { "f:image": {}, "f:env": own_env },
            r#"k:{"name":"sidecar"}"#: { ".": {}, "f:image": {} },
        });
        running["metadata"]["managedFields"] = json!([
            entry("kubeadm", json!({ "f:containers": { r#"k:{"name":"dns"}"#: { "f:tty": {} } } })),
            entry(
                "kubectl-edit",
                json!({ "f:priority": {}, "f:dnsPolicy": {}, "f:nodeSelector": {}, "f:containers": edited })
            ),
        ]);
        let mut rendered = stock.clone();
        rendered["spec"]["template"]["spec"]["priority"] = 3.into();
        carry_over(&running, &stock, &mut rendered);
        let containers = json!([{ "name": "dns", "image": "new", "env": env }, sidecar]);
        assert_eq!(
            rendered,
            workload(
                &json!({ "priority": 3, "dnsPolicy": "None", "nodeSelector": { "a": "b" }, "containers": containers })
            )
        );
    }
}
