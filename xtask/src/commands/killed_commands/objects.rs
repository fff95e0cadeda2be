//! Describes the objects that a run creates in a cluster, one line for each.

use dev::cluster::{Cluster, ClusterError};
use serde_json::Value;

use super::mask;

/// Kinds of which every object is compared.
const WHOLE_KINDS: &str = "nodes,certificatesigningrequests,roles.rbac.authorization.k8s.io,\
                           rolebindings.rbac.authorization.k8s.io,clusterroles.rbac.authorization.k8s.io,\
                           clusterrolebindings.rbac.authorization.k8s.io,deployments.apps,daemonsets.apps";
/// The kinds of which controllers also create objects, some of them late.
const MIXED_KINDS: &str = "configmaps,secrets,serviceaccounts,services";
/// The name prefixes of the objects of `MIXED_KINDS` that a run creates.
const OWN: [&str; 8] = [
    "kubeadm-config",
    "kubelet-config",
    "kube-proxy",
    "coredns",
    "cluster-info",
    "kube-dns",
    "kubeadm-certs",
    "bootstrap-token-",
];

/// Describes the objects of a cluster, a line each, sorted.
pub fn describe(cluster: &Cluster<'_>) -> Result<Vec<String>, ClusterError> {
    let kinds = format!("{WHOLE_KINDS},{MIXED_KINDS}");
    let listed = cluster.list(&[&kinds, "--all-namespaces"])?;
    let mut lines: Vec<_> = listed.into_iter().filter(is_own).map(describe_object).collect();
    lines.sort();
    Ok(lines)
}

/// The IDs of the bootstrap tokens with which nodes can join.
pub fn joining_tokens(cluster: &Cluster<'_>) -> Result<Vec<String>, ClusterError> {
    let selector = "type=bootstrap.kubernetes.io/token";
    let secrets = cluster.list(&["secrets", "--namespace", "kube-system", "--field-selector", selector])?;
    let signs = |secret: &&Value| secret.pointer("/data/usage-bootstrap-signing").is_some();
    let id = |secret: &Value| Some(name(secret).strip_prefix("bootstrap-token-")?.to_owned());
    Ok(secrets.iter().filter(signs).filter_map(id).collect())
}

fn is_own(object: &Value) -> bool {
    let kind = object["kind"].as_str().unwrap_or_default().to_lowercase();
    if kind == "certificatesigningrequest" {
        // The other CSRs are kubelets' renewals.
        return name(object).starts_with("node-csr-");
    }
    !MIXED_KINDS.contains(&kind) || OWN.iter().any(|own| name(object).starts_with(own))
}

fn describe_object(object: Value) -> String {
    let kind = object["kind"].as_str().unwrap_or_default().to_owned();
    if kind == "CertificateSigningRequest" {
        let text = |pointer| object.pointer(pointer).cloned().unwrap_or_default();
        let conditions = object.pointer("/status/conditions").and_then(Value::as_array);
        let conditions: Vec<_> = conditions.into_iter().flatten().map(|c| c["type"].to_string()).collect();
        let user = text("/spec/username");
        // Drop the token's ID from the user name, because it differs in every run.
        let group = user.as_str().unwrap_or_default().rsplit_once(':').map_or("", |(group, _)| group);
        return format!("{kind} {} {group} {conditions:?}", text("/spec/signerName"));
    }
    let masked = mask::object(object);
    let namespace = masked.pointer("/metadata/namespace").and_then(Value::as_str).unwrap_or_default();
    format!("{kind} {namespace}/{} {masked}", name(&masked))
}

fn name(object: &Value) -> &str {
    object.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_controllers_make_is_left_out() {
        let check = |kind: &str, name: &str, own: bool| {
            assert_eq!(is_own(&json!({ "kind": kind, "metadata": { "name": name } })), own, "{kind} {name}");
        };
        check("ConfigMap", "kubeadm-config", true);
        check("ConfigMap", "kube-root-ca.crt", false);
        check("ServiceAccount", "default", false);
        check("Secret", "bootstrap-token-abcdef", true);
        check("ClusterRole", "admin", true);
        check("CertificateSigningRequest", "node-csr-x", true);
        check("CertificateSigningRequest", "csr-x", false);
    }
}
