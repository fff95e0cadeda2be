//! Decides which of the variables that did not go into the new file deserve a note.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use host::diagnostic::Fault;
use serde_json::{Value, json};

use super::features::FOR_ALL_HOSTS;
use super::inventory::{Layer, Variable};
use super::targets::{BY_HOST, GATES, OIDC, TARGETS, TLS};
use super::variables::{Known, Variables};
use crate::draft::foreign::text;
use crate::draft::notes;

/// The defaults of Kubespray, one variable per line. `*` means that the value never matters here.
const DEFAULTS: &str = include_str!("defaults.tsv");
/// The prefixes of variables that describe the cluster. Other variables are the user's own, or configure Kubespray
/// itself.
const CONCERNS: [&str; 39] = [
    "additional_",
    "ansible_become_pass",
    "ansible_pass",
    "ansible_ssh_pass",
    "ansible_sudo_pass",
    "audit_",
    "auto_renew_",
    "calico_",
    "cilium_",
    "cloud_provider",
    "containerd_",
    "coredns_",
    "dns_",
    "enable_",
    "etcd_",
    "external_cloud_provider",
    "flannel_",
    "http_proxy",
    "https_proxy",
    "kube_",
    "kubeadm_",
    "kubelet_",
    "kubernetes_audit",
    "loadbalancer_apiserver",
    "manual_dns_server",
    "multus_",
    "nameservers",
    "nat_outgoing",
    "no_proxy",
    "nodelocaldns_",
    "ntp_",
    "remove_anonymous_access",
    "resolvconf_",
    "searchdomains",
    "storage_classes",
    "system_",
    "tls_",
    "typha_",
    "upstream_dns_servers",
];
/// Stands for the networks that the new cluster never has, whatever the inventory selects.
const OTHERS: &str = "";
/// Variables with these prefixes matter only if the named network or container runtime is selected.
const OPTIONAL: [(&str, &str); 7] = [
    ("kube_ovn_", OTHERS),
    ("kube_router_", OTHERS),
    ("calico_", "calico"),
    ("typha_", "calico"),
    ("cilium_", "cilium"),
    ("flannel_", "flannel"),
    ("containerd_", "containerd"),
];
/// The switches that are not named `NAME_enabled`, each after the prefix of the variables that it controls.
const SWITCHES: [(&str, &str); 10] = [
    ("auto_renew_certificates_", "auto_renew_certificates"),
    ("audit_", "kubernetes_audit"),
    ("kube_encrypt", "kube_encrypt_secret_data"),
    ("kube_oidc_", "kube_oidc_auth"),
    ("kube_webhook_token_auth_", "kube_webhook_token_auth"),
    ("kube_webhook_authorization_", "kube_webhook_authorization"),
    ("kube_pod_security_", "kube_pod_security_use_default"),
    ("kubelet_tracing_", "kubelet_tracing"),
    ("kube_apiserver_tracing_", "kube_apiserver_tracing"),
    ("external_", "external_cloud_provider"),
];
/// The switches for which Kubespray writes a file for the API server, each with the argument that names the file.
const API_SERVER_FILES: [(&str, &str); 6] = [
    ("kubernetes_audit_webhook", "audit-webhook-config-file"),
    ("kube_webhook_token_auth", "authentication-token-webhook-config-file"),
    ("kube_webhook_authorization", "authorization-webhook-config-file"),
    ("kube_apiserver_admission_control_config_file", "admission-control-config-file"),
    ("kube_pod_security_use_default", "admission-control-config-file"),
    ("kube_apiserver_tracing", "tracing-config-file"),
];
/// Kubespray ignores the first variable of a pair if the second is set.
const REPLACED: [(&str, &str); 1] = [("etcd_metrics_port", "etcd_listen_metrics_urls")];
/// The suffixes of variables that say where Kubespray downloads programs and images. Here, those come from the bundle.
const ORIGINS: [&str; 8] = [
    "_download_url",
    "_checksum",
    "_checksums",
    "_image_repo",
    "_image_name",
    "_image_tag",
    "_repo_url",
    "_repo_key_url",
];

/// Returns the variables that every host has: Kubespray's plain default values, and the location of the inventory.
pub fn defaults(path: &Path) -> Layer {
    let variable = |name: &str, value| (name.to_owned(), Arc::new(Variable { value, place: None }));
    let rows = DEFAULTS.lines().filter_map(|line| line.split_once('\t')).filter(|(_, value)| *value != "*");
    let own = rows.map(|(name, value)| variable(name, super::literal::value(value)));
    let file = std::path::absolute(path).unwrap_or_else(|_| path.into());
    let directory = file.parent().unwrap_or(&file).display().to_string();
    let places = [("inventory_dir", directory), ("inventory_file", file.display().to_string())];
    own.chain(places.map(|(name, value)| variable(name, value.into()))).collect()
}

/// Returns notes, in file order, for the variables that only some hosts have or that have no equivalent.
pub fn of(known: &Arc<Known>, cluster: &Variables, hosts: &[String]) -> Vec<Fault> {
    let chosen = ["kube_network_plugin", "container_manager"].map(|name| cluster.text(name));
    let is_without_effect = |name: &str| {
        let owner = OPTIONAL.iter().find(|(start, _)| name.starts_with(start));
        owner.is_some_and(|(_, owner)| !chosen.iter().flatten().any(|it| it == owner))
    };
    let mut findings = BTreeSet::new();
    for (host, name, variable) in known.rest(hosts) {
        let value = &variable.value;
        let is_known = is_known(name);
        // If the cluster has a different value, even a default or a disabled switch matters.
        let common = cluster.own(name).filter(|_| is_known).map(|common| common.value);
        let differs = common.is_some() && known.variables_of(host).own(name).map(|own| own.value) != common;
        let is_silent = (is_nothing(value) || is_default(name, value)) && !differs
            || is_detail(name, cluster)
            || is_without_effect(name);
        if is_silent || !(is_known || concerns(name)) {
            continue;
        }
        // The note does not show the value, which may be a secret.
        let reason = match is_known {
            true if common.is_some() && !differs => continue,
            true => "counts only for some hosts, and is not in the new file".into(),
            false => match API_SERVER_FILES.iter().find(|(switch, _)| *switch == name) {
                Some((_, flag)) => format!("is left out; give the field files a file with the flag {flag}"),
                None if FOR_ALL_HOSTS.contains(&name) => {
                    "counts only for some hosts, and is not in the new file".into()
                }
                None => "has no equivalent".to_owned(),
            },
        };
        let place = variable.place.clone();
        findings.insert((
            notes::position(place.as_deref().unwrap_or_default()),
            place,
            format!("{name} {reason}"),
        ));
    }
    findings.into_iter().map(|(_, place, message)| Fault { place, message, suggestion: None }).collect()
}

fn concerns(name: &str) -> bool {
    let is_feature =
        || name.ends_with("_enabled") && DEFAULTS.lines().any(|line| line.split('\t').next() == Some(name));
    CONCERNS.iter().any(|start| name.starts_with(start)) || is_feature()
}

/// Whether the value of a variable ends up in the new file if all hosts have it.
fn is_known(name: &str) -> bool {
    let mut names = TARGETS.iter().map(|(known, ..)| *known);
    let others = OIDC.iter().chain(BY_HOST).map(|(known, _)| *known);
    let others =
        others.chain(TLS.iter().map(|(known, ..)| *known)).chain(GATES.iter().map(|(known, _)| *known));
    names.any(|known| known == name) || others.into_iter().any(|known| known == name)
}

/// Whether a value is empty or disables something. The new cluster has no such features to turn off.
fn is_nothing(value: &Value) -> bool {
    let is_empty = matches!(value, Value::Null)
        || *value == json!([])
        || *value == json!({})
        || value["enabled"] == json!(false);
    is_empty
        || text(value)
            .is_some_and(|text| ["", "false", "no", "off", "none"].contains(&text.to_lowercase().as_str()))
}

/// Whether a value is Kubespray's default, or does not matter for the new cluster.
fn is_default(name: &str, value: &Value) -> bool {
    let mut rows = DEFAULTS.lines().filter_map(|line| line.split_once('\t'));
    let is_usual = |default: &str| {
        default == "*" || text(value).as_deref() == Some(default) || super::literal::value(default) == *value
    };
    ORIGINS.iter().any(|end| name.ends_with(end))
        || rows.any(|(known, default)| known == name && is_usual(default))
}

/// Whether a variable is only a detail of a feature with a switch, which gets its own note if it is on. Also true if
/// another variable overrides this one.
fn is_detail(name: &str, cluster: &Variables) -> bool {
    let has_switch = |start: &str| {
        let switch = format!("{start}_enabled");
        switch != name && cluster.find(&switch).is_some()
    };
    let is_replaced = |(old, new): &(&str, &str)| name == *old && cluster.find(new).is_some();
    REPLACED.iter().any(is_replaced)
        || SWITCHES.iter().any(|(start, switch)| name.starts_with(start) && name != *switch)
        || name.match_indices('_').any(|(end, _)| name.get(..end).is_some_and(has_switch))
}
