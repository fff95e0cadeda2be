//! Carries what people and their tools have set in the Pods of CoreDNS and kube-proxy over to the new version. No I/O.
//!
//! The API server records who has set each field, in `managedFields`.

use serde_json::{Value, json};

/// The fields of a stock container that the new version decides, or [`super::kept_sizes`].
const DECIDED_ELSEWHERE: [&str; 2] = ["image", "resources"];

/// Copies the parts of the Pod template that others than the workload's installer manage, except those that a patch has changed.
pub(super) fn carry_over(running: &Value, stock: &Value, rendered: &mut Value) {
    let entries = running["metadata"]["managedFields"].as_array().into_iter().flatten();
    // Kubewright writes under the same name.
    let of_others = entries.filter(|entry| entry["manager"] != "kubeadm");
    let (running, stock) = (&running["spec"]["template"], &stock["spec"]["template"]);
    let Some(template) = rendered.pointer_mut("/spec/template") else { return };
    for managed in of_others.map(|entry| &entry["fieldsV1"]["f:spec"]["f:template"]) {
        for part in ["metadata", "spec"] {
            let (managed, skipped) = (&managed[format!("f:{part}")], &["containers"]);
            keep_fields(managed, skipped, &running[part], &stock[part], &mut template[part]);
        }
        let Some(containers) = template["spec"]["containers"].as_array_mut() else { return };
        for found in running["spec"]["containers"].as_array().into_iter().flatten() {
            let managed =
                &managed["f:spec"]["f:containers"][format!("k:{}", json!({ "name": found["name"] }))];
            let of_stock = namesake(&stock["spec"]["containers"], found).unwrap_or(&Value::Null);
            match containers.iter_mut().find(|container| container["name"] == found["name"]) {
                Some(container) => keep_fields(managed, &DECIDED_ELSEWHERE, found, of_stock, container),
                None => containers.extend(managed.get(".").map(|_| found.clone())),
            }
        }
    }
}

/// Takes each field whole in which `managed` has anything. Half of a probe or a volume would not be valid.
fn keep_fields(managed: &Value, skipped: &[&str], running: &Value, stock: &Value, rendered: &mut Value) {
    let Value::Object(fields) = rendered else { return };
    let names = managed.as_object().into_iter().flatten().filter_map(|(key, _)| key.strip_prefix("f:"));
    for name in names.filter(|name| !skipped.contains(name)) {
        let Some(found) = running.get(name) else { continue };
        let kept = match (found, fields.get(name)) {
            (Value::Array(items), Some(new)) if items.iter().all(|item| item["name"].is_string()) => {
                merge_named(items, &stock[name], new)
            }
            (_, new) if new == stock.get(name) => found.clone(),
            _ => continue,
        };
        fields.insert(name.into(), kept);
    }
}

/// The running items in their order, with those that a patch has changed, and those that the new version adds.
fn merge_named(running: &[Value], stock: &Value, rendered: &Value) -> Value {
    let patched = |item| namesake(rendered, item).filter(|new| Some(*new) != namesake(stock, item));
    let is_new = |new: &&Value| running.iter().all(|item| item["name"] != new["name"]);
    let kept = running.iter().map(|item| patched(item).unwrap_or(item));
    kept.chain(rendered.as_array().into_iter().flatten().filter(is_new)).cloned().collect()
}

fn namesake<'a>(list: &'a Value, item: &Value) -> Option<&'a Value> {
    list.as_array()?.iter().find(|other| other["name"] == item["name"])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workload(pod: &Value) -> Value {
        json!({ "spec": { "template": { "metadata": {}, "spec": pod } } })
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

    #[test]
    fn a_volume_or_a_probe_that_was_replaced_stays_whole_and_in_its_place() {
        let pod = |volumes: Value, probe: Value| {
            workload(
                &json!({ "volumes": volumes, "containers": [{ "name": "dns", "readinessProbe": probe }] }),
            )
        };
        let (own, replaced, added) = (
            json!({ "name": "z" }),
            json!({ "name": "config", "projected": {} }),
            json!({ "name": "added" }),
        );
        let stock = pod(json!([{ "name": "config", "configMap": {} }, added]), json!({ "httpGet": {} }));
        let mut running = pod(json!([own, replaced]), json!({ "tcpSocket": {} }));
        let managed = json!({ "f:volumes": {}, "f:containers": { r#"k:{"name":"dns"}"#: { "f:readinessProbe": { "f:tcpSocket": {} } } } });
        // A server-side apply shares the selector with the installer.
        let fields = json!({ "f:spec": { "f:selector": {}, "f:template": { "f:spec": managed } } });
        running["metadata"]["managedFields"] = json!([{ "manager": "kubectl", "fieldsV1": fields }]);
        let mut rendered = stock.clone();
        carry_over(&running, &stock, &mut rendered);
        assert_eq!(rendered, pod(json!([own, replaced, added]), json!({ "tcpSocket": {} })));
    }
}
