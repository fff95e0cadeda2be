//! Masks what differs between two equivalent runs: keys, certificates, dates, tokens, and what the API server and
//! controllers add. Has no side effects.

use serde_json::Value;

const HIDDEN: &str = "<hidden>";
/// A base64 word of at least this length is taken to be a key, a certificate or a digest.
const LONG: usize = 60;

/// The fields that the API server, controllers or the clock determine.
const DECIDED_ELSEWHERE: [&str; 15] = [
    "/status",
    "/metadata/uid",
    "/metadata/resourceVersion",
    "/metadata/creationTimestamp",
    "/metadata/managedFields",
    "/metadata/generation",
    "/metadata/annotations/deployment.kubernetes.io~1revision",
    "/metadata/annotations/node.alpha.kubernetes.io~1ttl",
    "/metadata/annotations/volumes.kubernetes.io~1controller-managed-attach-detach",
    "/metadata/ownerReferences/0/uid",
    "/data/expiration",
    "/data/token-id",
    "/data/token-secret",
    "/spec/podCIDR",
    "/spec/podCIDRs",
];

/// Hides keys, certificates and digests in a text.
pub fn text(text: &str) -> String {
    let mut lines = Vec::new();
    let mut inside = false;
    for line in text.lines() {
        inside &= !line.starts_with("-----END ");
        if !inside {
            lines.push(line.split(' ').map(word).collect::<Vec<_>>().join(" "));
        }
        inside |= line.starts_with("-----BEGIN ");
    }
    lines.join("\n")
}

fn word(word: &str) -> String {
    /// etcd lists its members in the order of their random IDs, so they are sorted here.
    const MEMBERS: &str = "--initial-cluster=";
    if let Some(members) = word.strip_prefix(MEMBERS) {
        let mut members: Vec<&str> = members.split(',').collect();
        members.sort_unstable();
        return format!("{MEMBERS}{}", members.join(","));
    }
    let is_data = word.len() >= LONG && word.chars().all(|c| c.is_ascii_alphanumeric() || "+/=".contains(c));
    if is_data { HIDDEN } else { word }.to_owned()
}

/// Hides dates in the name of a file.
pub fn dates(name: &str) -> String {
    let dated = name.contains("kubelet-client-2");
    name.chars().map(|c| if dated && c.is_ascii_digit() { '0' } else { c }).collect()
}

/// Reduces an object to the parts that the run has determined.
pub fn object(mut object: Value) -> Value {
    for pointer in DECIDED_ELSEWHERE {
        remove(&mut object, pointer);
    }
    // A controller fills in the rules of an aggregated ClusterRole.
    if object.get("aggregationRule").is_some() {
        remove(&mut object, "/rules");
    }
    if object.pointer("/metadata/annotations").and_then(Value::as_object).is_some_and(|all| all.is_empty()) {
        remove(&mut object, "/metadata/annotations");
    }
    if let Some(taints) = object.pointer_mut("/spec/taints").and_then(Value::as_array_mut) {
        taints.retain(|taint| !taint["key"].as_str().unwrap_or_default().starts_with("node.kubernetes.io/"));
    }
    hide(&mut object);
    object
}

fn remove(value: &mut Value, pointer: &str) {
    let Some((parent, last)) = pointer.rsplit_once('/') else { return };
    if let Some(Value::Object(fields)) = value.pointer_mut(parent) {
        fields.remove(&last.replace("~1", "/"));
    }
}

/// Masks keys and certificates in all strings, and token IDs in names.
fn hide(value: &mut Value) {
    match value {
        Value::String(content) => *content = token_name(&text(content)),
        Value::Array(items) => items.iter_mut().for_each(hide),
        Value::Object(fields) => {
            let entries = std::mem::take(fields).into_iter();
            *fields = entries
                .map(|(name, mut value)| {
                    hide(&mut value);
                    // The signature depends on the token.
                    let hidden = name.starts_with("jws-kubeconfig-");
                    (token_name(&name), if hidden { HIDDEN.into() } else { value })
                })
                .collect();
        }
        _ => {}
    }
}

fn token_name(name: &str) -> String {
    for prefix in ["bootstrap-token-", "jws-kubeconfig-"] {
        if name.strip_prefix(prefix).is_some_and(|id| id.len() == 6) {
            return format!("{prefix}*");
        }
    }
    name.to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keys_are_hidden_in_texts() {
        let pem = "-----BEGIN EC PRIVATE KEY-----\nAA\nBB\n-----END EC PRIVATE KEY-----\n";
        assert_eq!(text(pem), "-----BEGIN EC PRIVATE KEY-----\n-----END EC PRIVATE KEY-----");
        let config = format!("    client-key-data: {}", "A".repeat(LONG));
        assert_eq!(text(&config), "    client-key-data: <hidden>");
    }

    #[test]
    fn names_keep_what_is_no_date() {
        assert_eq!(dates("/p/kubelet-client-2026-11-20.pem"), "/p/kubelet-client-0000-00-00.pem");
        assert_eq!(dates("/p/.ca.key.kubewright-12-0"), "/p/.ca.key.kubewright-12-0");
    }

    #[test]
    fn objects_keep_what_the_run_decided() {
        let masked = object(json!({
            "kind": "Secret",
            "metadata": { "name": "bootstrap-token-abcdef", "uid": "1" },
            "data": { "token-secret": "x", "description": "y", "jws-kubeconfig-abcdef": "z" },
            "status": {},
        }));
        let expected = json!({
            "kind": "Secret",
            "metadata": { "name": "bootstrap-token-*" },
            "data": { "description": "y", "jws-kubeconfig-*": HIDDEN },
        });
        assert_eq!(masked, expected);
    }

    #[test]
    fn what_controllers_add_late_is_left_out() {
        let check = |object_: Value, expected: Value| assert_eq!(object(object_), expected);
        check(json!({ "aggregationRule": {}, "rules": [1] }), json!({ "aggregationRule": {} }));
        check(json!({ "rules": [1] }), json!({ "rules": [1] }));
        let revision = json!({ "deployment.kubernetes.io/revision": "1" });
        check(json!({ "metadata": { "annotations": revision } }), json!({ "metadata": {} }));
    }

    #[test]
    fn taints_of_the_node_controller_are_not_the_run_s() {
        let node = json!({ "spec": { "taints": [
            { "key": "node.kubernetes.io/not-ready" }, { "key": "node-role.kubernetes.io/control-plane" }
        ] } });
        assert_eq!(object(node)["spec"]["taints"].as_array().map(Vec::len), Some(1));
    }
}
