//! The variants of Calico and Cilium: VXLAN instead of BGP, and Cilium in place of kube-proxy.

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::{Value, json};

use super::agent::Agent;
use super::error::{ManifestError, NetworkError};
use super::known::{CALICO, CHOICES, CILIUM, Known, Variant};
use super::manifest::Manifest;
use super::ranges::PodRanges;
use super::source::Source;
use super::status::agents;
use crate::config::object_file::{fields_at, kind};

/// The annotation of workloads that reach the API servers at the control-plane endpoint, and move with it.
const FOLLOWS_ENDPOINT: &str = "kubewright.dev/follows-endpoint";
const WORKLOADS: [&str; 2] = ["DaemonSet", "Deployment"];
/// For each plugin: its variant, and the ConfigMap, key and value that turn the variant on.
const SWITCHES: [(&Known, Variant, [&str; 3]); 2] = [
    (&CALICO, Variant::Vxlan, ["calico-config", "calico_backend", "vxlan"]),
    (&CILIUM, Variant::WithoutKubeProxy, ["cilium-config", "kube-proxy-replacement", "true"]),
];

/// The variant of a running Calico or Cilium; `None` for other plugins.
async fn of_running(client: &Client, agent: Agent<'_>) -> Result<Option<Variant>, ApiError> {
    let Some((_, variant, [map, key, value])) =
        SWITCHES.into_iter().find(|(plugin, ..)| Some(*plugin) == agent.known())
    else {
        return Ok(None);
    };
    let settings =
        client.find(&ObjectPath::collection("v1", "ConfigMap", agent.namespace())?.named(map)).await?;
    Ok(Some(if settings.is_some_and(|found| found["data"][key] == value) { variant } else { Variant::Usual }))
}

/// The name of the cluster's network, such as `calico-vxlan`, if its plugin has a variant that cannot change.
pub async fn running_choice(client: &Client) -> Result<Option<&'static str>, ApiError> {
    let daemon_sets = agents(client).await?;
    let Some(agent) = daemon_sets.iter().find_map(Agent::of) else { return Ok(None) };
    let variant = of_running(client, agent).await?;
    Ok(CHOICES
        .iter()
        .find(|choice| Some(choice.network) == agent.known() && Some(choice.variant) == variant)
        .map(|choice| choice.name))
}

/// Chooses the variant for a plugin that the user has named. A running plugin keeps its variant.
pub(super) async fn choose(
    client: &Client,
    (known, named): (&Known, Variant),
    running: Option<Agent<'_>>,
) -> Result<Variant, NetworkError> {
    let kube_proxy = ObjectPath::collection("apps/v1", "DaemonSet", KUBE_SYSTEM)
        .map_err(ApiError::from)?
        .named("kube-proxy");
    let (possible, refusal) = match running {
        Some(agent) => (
            of_running(client, agent).await?.unwrap_or(named),
            NetworkError::OtherVariant { title: known.title },
        ),
        None if known != &CILIUM => return Ok(named),
        None if client.find(&kube_proxy).await?.is_none() => return Ok(Variant::WithoutKubeProxy),
        None => (Variant::Usual, NetworkError::HasKubeProxy),
    };
    if named == Variant::Usual || named == possible { Ok(possible) } else { Err(refusal) }
}

/// Turns a variant on in the plugin's usual manifest. `endpoint` is the cluster's `host:port`.
pub(super) fn apply(manifest: &mut Manifest, variant: Variant, endpoint: &str) -> Result<(), ManifestError> {
    let Some((_, _, [_, key, value])) = SWITCHES.into_iter().find(|(_, it, _)| *it == variant) else {
        return Ok(());
    };
    manifest
        .entries_with(key)
        .ok_or(ManifestError::NoSettings { entry: key })?
        .insert(key.into(), value.into());
    for workload in manifest.objects.iter_mut().filter(|object| WORKLOADS.contains(&kind(object))) {
        if variant == Variant::WithoutKubeProxy {
            point_to(workload, endpoint);
        } else if Agent::of(workload).is_some() {
            containers(workload)
                .filter(|container| container["name"] == CALICO.daemon_set)
                .for_each(use_vxlan);
        }
    }
    Ok(())
}

impl Source {
    /// Turns on IPv6 in the manifest of a named Cilium, if the cluster has both families.
    pub(super) fn fit_families(&self, manifest: &mut Manifest, ranges: &PodRanges) {
        if self.variant().is_some() && ranges.v4.is_some() && ranges.v6.is_some() {
            manifest
                .entries_with("enable-ipv6")
                .map(|settings| settings.insert("enable-ipv6".into(), "true".into()));
        }
    }
}

/// Nodes in one subnet encapsulate too, because clouds drop packets from addresses that they do not know.
fn use_vxlan(container: &mut Value) {
    set_variables(container, [("CALICO_IPV4POOL_IPIP", "Never"), ("CALICO_IPV4POOL_VXLAN", "Always")]);
    for probe in ["/livenessProbe/exec/command", "/readinessProbe/exec/command"] {
        if let Some(Value::Array(words)) = container.pointer_mut(probe) {
            words.retain(|word| word != "-bird-live" && word != "-bird-ready");
        }
    }
}

/// Without kube-proxy, nothing serves the address of the Service `kubernetes` before the plugin runs.
fn point_to(workload: &mut Value, endpoint: &str) {
    let (host, port) = parse_host_port(endpoint).unwrap_or_default();
    containers(workload).for_each(|container| {
        set_variables(container, [("KUBERNETES_SERVICE_HOST", &host), ("KUBERNETES_SERVICE_PORT", &port)])
    });
    fields_at(workload, &["metadata", "annotations"])
        .map(|annotations| annotations.insert(FOLLOWS_ENDPOINT.into(), "true".into()));
}

/// Gives a new endpoint to the workloads of a Pod network that replaces kube-proxy. Their Pods restart.
pub async fn follow_endpoint(client: &Client, endpoint: &str) -> Result<(), ApiError> {
    for kind in WORKLOADS {
        let follows = |workload: Value| {
            workload["metadata"]["annotations"][FOLLOWS_ENDPOINT].is_string().then_some(workload)
        };
        for mut workload in
            client.summarize(&ObjectPath::collection("apps/v1", kind, "")?, None, follows).await?
        {
            point_to(&mut workload, endpoint);
            let text = |field: &str| workload["metadata"][field].as_str().unwrap_or_default();
            let path = ObjectPath::collection("apps/v1", kind, text("namespace"))?.named(text("name"));
            client
                .patch_merge(&path, &json!({ "spec": { "template": workload["spec"]["template"] } }))
                .await?;
        }
    }
    Ok(())
}

fn containers(workload: &mut Value) -> impl Iterator<Item = &mut Value> {
    let pod =
        workload.pointer_mut("/spec/template/spec").and_then(Value::as_object_mut).into_iter().flatten();
    pod.filter(|(field, _)| ["containers", "initContainers"].contains(&field.as_str()))
        .filter_map(|(_, list)| list.as_array_mut())
        .flatten()
}

fn set_variables(container: &mut Value, variables: [(&str, &str); 2]) {
    let mut all = container["env"].as_array().cloned().unwrap_or_default();
    for (name, value) in variables {
        let wanted = json!({ "name": name, "value": value });
        match all.iter_mut().find(|variable| variable["name"] == name) {
            Some(present) => *present = wanted,
            None => all.push(wanted),
        }
    }
    fields_at(container, &[]).map(|fields| fields.insert("env".into(), all.into()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_container_of_cilium_gets_the_endpoint_once() {
        let mut manifest = Manifest::parse(CILIUM.published().unwrap().text().unwrap()).unwrap();
        apply(&mut manifest, Variant::WithoutKubeProxy, "api.example.org:6443").unwrap();
        apply(&mut manifest, Variant::WithoutKubeProxy, "[fd00::1]:7443").unwrap();
        let text = manifest.to_yaml();
        let count = manifest.objects.iter_mut().flat_map(containers).count();
        assert_eq!(
            [text.matches("value: fd00::1").count(), text.matches("value: \"7443\"").count()],
            [count; 2]
        );
        assert!(
            count > 2 && text.contains("kube-proxy-replacement: \"true\"") && !text.contains("example.org")
        );
    }

    #[test]
    fn calico_with_vxlan_does_not_wait_for_bird() {
        let mut container = json!({ "env": [{ "name": "CALICO_IPV4POOL_IPIP", "value": "Always" }], "readinessProbe": { "exec": { "command": ["/bin/calico-node", "-felix-ready", "-bird-ready"] } } });
        use_vxlan(&mut container);
        assert_eq!(
            container["readinessProbe"]["exec"]["command"],
            json!(["/bin/calico-node", "-felix-ready"])
        );
        assert_eq!(
            container["env"],
            json!([{ "name": "CALICO_IPV4POOL_IPIP", "value": "Never" }, { "name": "CALICO_IPV4POOL_VXLAN", "value": "Always" }])
        );
    }
}
