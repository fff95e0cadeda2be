//! kube-proxy.
//!
//! Corresponds to upstream `cmd/kubeadm/app/phases/addons/proxy`.

use serde_json::{Value, json};

use super::{Addon, AddonError, PrintedAddon, Workload, fill, read};
use crate::api::Warning;
use crate::api::endpoint;
use crate::api::internal::{ApiEndpoint, ClusterConfiguration};
use crate::artifacts::environment::{is_proxy_variable, merge_variables};
use crate::artifacts::images::kubernetes_image;
use crate::artifacts::object::{KUBE_SYSTEM, Object};
use crate::artifacts::patches::{PatchTarget, Patches};
use crate::artifacts::rbac::{BOOTSTRAP_TOKEN_GROUP, Subject, cluster_role_binding, may_get};
use crate::artifacts::upload::sign_unless_user_supplied;

/// The name of the kube-proxy ConfigMap, DaemonSet and ServiceAccount.
pub const KUBE_PROXY: &str = "kube-proxy";

const CONFIG_MAP: &str = include_str!("kube_proxy/config_map.yaml");
const DAEMON_SET: &str = include_str!("kube_proxy/daemon_set.yaml");

const WORKLOAD: Workload = Workload {
    name: "kube-proxy DaemonSet",
    type_name: "DaemonSet",
    target: PatchTarget::KubeProxyDaemonSet,
};

/// Builds the kube-proxy objects, with these proxy variables.
pub fn addon(
    cluster: &ClusterConfiguration,
    local: &ApiEndpoint,
    proxy_environment: &[(String, String)],
    patches: Option<&Patches>,
) -> Result<Addon, AddonError> {
    let (config_map, warnings) = config_map(cluster, local)?;
    let mut config_map = read("kube-proxy configmap", &config_map)?;
    sign_unless_user_supplied(&mut config_map, &cluster.component_configs.kube_proxy);
    let daemon_set = WORKLOAD.patch(daemon_set(cluster), patches)?;
    let mut document = WORKLOAD.decode(cluster.release, &daemon_set.document)?;
    add_variables(&mut document, merge_variables(proxy_environment, &[]));
    let mut objects = vec![Object::new(config_map), Object::new(document)];
    objects.extend(access());
    Ok(Addon { objects, log: daemon_set.log, warnings })
}

/// The manifests of kube-proxy, as `init phase addon kube-proxy --print-manifest` shows them.
pub fn print(
    cluster: &ClusterConfiguration,
    local: &ApiEndpoint,
    patches: Option<&Patches>,
) -> Result<PrintedAddon, AddonError> {
    let (config_map, warnings) = config_map(cluster, local)?;
    let daemon_set = WORKLOAD.patch(daemon_set(cluster), patches)?;
    let mut text = String::new();
    for object in access() {
        text.push_str("---\n");
        text.push_str(&yaml::to_string(&object.document));
    }
    text.push_str("---\n");
    text.push_str(&config_map);
    text.push_str("---");
    text.push_str(&daemon_set.text);
    Ok(PrintedAddon { text, log: daemon_set.log, warnings })
}

fn config_map(
    cluster: &ClusterConfiguration,
    local: &ApiEndpoint,
) -> Result<(String, Vec<Warning>), AddonError> {
    let endpoint = &cluster.control_plane_endpoint;
    let (server, warning) = endpoint::control_plane_url(endpoint, local)
        .map_err(|reason| AddonError::Endpoint { endpoint: endpoint.clone(), reason })?;
    let config = yaml::to_string(&cluster.component_configs.kube_proxy.document);
    let indented: String = config.lines().map(|line| format!("    {line}\n")).collect();
    Ok((fill(CONFIG_MAP, &[("${SERVER}", &server), ("${CONFIG}", &indented)]), warning.into_iter().collect()))
}

fn daemon_set(cluster: &ClusterConfiguration) -> String {
    fill(DAEMON_SET, &[("${IMAGE}", &kubernetes_image(KUBE_PROXY, cluster))])
}

/// Gives a new DaemonSet the proxy variables of the running one, except those that a patch has set.
pub fn keep_proxy_variables(running: &Value, daemon_set: &mut Value) {
    let variables = |of: &Value| of["spec"]["template"]["spec"]["containers"][0]["env"].as_array().cloned();
    let (mut kept, own) = (variables(running).unwrap_or_default(), variables(daemon_set).unwrap_or_default());
    kept.retain(|variable| {
        variable["name"].as_str().is_some_and(is_proxy_variable)
            && own.iter().all(|other| other["name"] != variable["name"])
    });
    add_variables(daemon_set, kept);
}

/// Appends environment variables to the first container.
fn add_variables(daemon_set: &mut Value, variables: Vec<Value>) {
    let container = daemon_set.pointer_mut("/spec/template/spec/containers/0");
    if let Some(Value::Object(container)) = container.filter(|_| !variables.is_empty()) {
        let present = container.entry("env").or_insert_with(|| json!([]));
        if let Value::Array(present) = present {
            present.extend(variables);
        }
    }
}

/// The ServiceAccount and RBAC objects for kube-proxy and for readers of its configuration.
fn access() -> Vec<Object> {
    let account = json!({
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": { "name": KUBE_PROXY, "namespace": KUBE_SYSTEM },
    });
    let subject = Subject::ServiceAccount(KUBE_PROXY);
    let mut objects = vec![
        Object::new(account),
        Object::new(cluster_role_binding("kubeadm:node-proxier", "system:node-proxier", subject)),
    ];
    let readers = [Subject::Group(BOOTSTRAP_TOKEN_GROUP)];
    objects.extend(may_get(KUBE_SYSTEM, KUBE_PROXY, "configmaps", KUBE_PROXY, &readers));
    objects
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_proxy_variables_that_the_new_daemon_set_lacks_are_kept() {
        let with = |variables: &[(&str, &str)]| {
            let env =
                Vec::from_iter(variables.iter().map(|(name, value)| json!({ "name": name, "value": value })));
            json!({ "spec": { "template": { "spec": { "containers": [{ "env": env }] } } } })
        };
        let mut new = with(&[("NO_PROXY", "patched")]);
        keep_proxy_variables(&with(&[("OTHER", "a"), ("NO_PROXY", "b"), ("https_proxy", "c")]), &mut new);
        assert_eq!(new, with(&[("NO_PROXY", "patched"), ("https_proxy", "c")]));
    }
}
