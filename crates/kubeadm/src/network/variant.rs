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
/// The variable that turns on IP in IP in Calico's first pool.
const IP_IN_IP: &str = "CALICO_IPV4POOL_IPIP";
/// The flags with which Calico's probes check its BGP daemons.
const BIRD_CHECKS: [&str; 4] = ["bird-live", "bird-ready", "bird6-live", "bird6-ready"];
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
    if variant == Variant::Usual {
        open_host_ports(manifest);
    }
    let Some((_, _, switch @ [map, key, value])) = SWITCHES.into_iter().find(|(_, it, _)| *it == variant)
    else {
        return Ok(());
    };
    let is_settings = |object: &&mut Value| kind(object) == "ConfigMap" && object["metadata"]["name"] == map;
    let setting =
        manifest.objects.iter_mut().find(is_settings).and_then(|it| it.get_mut("data")?.get_mut(key));
    *setting.ok_or_else(|| unexpected(format!("it has no ConfigMap {map} with {key}")))? = value.into();
    if variant == Variant::Vxlan {
        let node = manifest
            .agent_mut()
            .and_then(|agent| containers(agent).find(|it| it["name"] == CALICO.daemon_set));
        let node = node.ok_or_else(|| unexpected(format!("it has no container {}", CALICO.daemon_set)))?;
        return use_vxlan(node, switch);
    }
    let workloads = manifest.objects.iter_mut().filter(|object| WORKLOADS.contains(&kind(object)));
    workloads.for_each(|workload| point_to(workload, endpoint));
    Ok(())
}

/// Beside kube-proxy, Cilium opens a `hostPort` only through the plugin portmap.
fn open_host_ports(manifest: &mut Manifest) {
    if let Some(settings) = manifest.entries_with("kube-proxy-replacement") {
        settings.entry("cni-chaining-mode").or_insert("portmap".into());
    }
}

fn unexpected(difference: String) -> ManifestError {
    ManifestError::Unexpected { difference }
}

impl Source {
    /// Checks that the manifest of a named network is of that plugin, and can become the named variant. Only the pinned version is
    /// known to be.
    pub(super) fn check_fit(&self, manifest: &Manifest) -> Result<(), ManifestError> {
        let Self::Known(choice, _) = self else { return Ok(()) };
        let (found, expected) = (manifest.agent()?.name(), choice.network.daemon_set);
        if found != expected {
            return Err(unexpected(format!("its DaemonSet is called {found}, not {expected}")));
        }
        apply(&mut manifest.clone(), choice.variant, "")
    }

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
fn use_vxlan(container: &mut Value, [map, key, _]: [&str; 3]) -> Result<(), ManifestError> {
    let name = CALICO.daemon_set;
    let variables = || container["env"].as_array().into_iter().flatten();
    let is_from_switch = |source: &Value| source["name"] == map && source["key"] == key;
    if !variables().any(|it| is_from_switch(&it["valueFrom"]["configMapKeyRef"])) {
        return Err(unexpected(format!("{name} does not read {key} from the ConfigMap {map}")));
    }
    if !variables().any(|it| it["name"] == IP_IN_IP) {
        return Err(unexpected(format!("{name} has no variable {IP_IN_IP}")));
    }
    set_variables(container, [(IP_IN_IP, "Never"), ("CALICO_IPV4POOL_VXLAN", "Always")]);
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        if let Some(Value::Array(words)) = container.pointer_mut(&format!("/{probe}/exec/command")) {
            words.retain(|word| !word.as_str().is_some_and(is_check_of_bird));
        }
        if container[probe].to_string().to_lowercase().contains("bird") {
            return Err(unexpected(format!(
                "the {probe} of {name} checks BIRD, which does not run with VXLAN"
            )));
        }
    }
    Ok(())
}

/// Calico writes these flags with one dash before v3.33, and with two since then.
fn is_check_of_bird(word: &str) -> bool {
    word.strip_prefix('-').is_some_and(|flag| BIRD_CHECKS.contains(&flag.trim_start_matches('-')))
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
    fn cilium_beside_kube_proxy_opens_host_ports() {
        for (variant, expected) in [(Variant::Usual, true), (Variant::WithoutKubeProxy, false)] {
            let mut manifest = Manifest::parse(CILIUM.published().unwrap().text().unwrap()).unwrap();
            apply(&mut manifest, variant, "api.example.org:6443").unwrap();
            assert_eq!(manifest.to_yaml().contains("cni-chaining-mode: portmap"), expected);
        }
    }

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

    const CALICO_MANIFEST: &str = "\
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: calico-config}, data: {calico_backend: bird}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: calico-node}
spec:
  template:
    spec:
      hostNetwork: true
      volumes: [{hostPath: {path: /etc/cni/net.d}}]
      containers:
      - name: calico-node
        env:
        - {name: CALICO_NETWORKING_BACKEND, valueFrom: {configMapKeyRef: {key: calico_backend, name: calico-config}}}
        - {name: CALICO_IPV4POOL_IPIP, value: Always}
        livenessProbe: {exec: {command: [check, -felix-live, -bird-live]}}
        readinessProbe: {exec: {command: [check, -felix-ready, -bird-ready]}}
";

    #[test]
    fn calico_with_vxlan_does_not_wait_for_bird() {
        for spelling in ["-bird", "--bird", "--bird6"] {
            let mut manifest = Manifest::parse(&CALICO_MANIFEST.replace("-bird", spelling)).unwrap();
            apply(&mut manifest, Variant::Vxlan, "").unwrap();
            assert_eq!(manifest.objects[0]["data"]["calico_backend"], "vxlan");
            let container = &manifest.agent().unwrap().pod()["containers"][0];
            assert_eq!(container["livenessProbe"]["exec"]["command"], json!(["check", "-felix-live"]));
            assert_eq!(container["readinessProbe"]["exec"]["command"], json!(["check", "-felix-ready"]));
            assert_eq!(container["env"][1], json!({ "name": IP_IN_IP, "value": "Never" }));
            assert_eq!(container["env"][2], json!({ "name": "CALICO_IPV4POOL_VXLAN", "value": "Always" }));
        }
    }

    #[test]
    fn a_named_network_whose_manifest_lacks_what_is_edited_is_refused() {
        let built_in = |known: &Known| known.published().unwrap().text().unwrap();
        let (calico, cilium) =
            (("calico-vxlan", CALICO_MANIFEST), ("cilium-without-kube-proxy", built_in(&CILIUM)));
        let flannel = ("flannel-host-gw", built_in(&super::super::known::FLANNEL));
        for ((name, text), [usual, changed], expected) in [
            (calico, ["-bird-live", "--checks=BIRD"], "the livenessProbe of calico-node checks BIRD"),
            (calico, ["{calico_backend:", "{backend:"], "no ConfigMap calico-config with calico_backend"),
            (calico, ["{name: calico-config}", "{name: other}"], "no ConfigMap calico-config"),
            (calico, ["key: calico_backend", "key: other"], "does not read calico_backend"),
            (calico, ["POOL_IPIP", "POOL_TUNNEL"], "has no variable CALICO_IPV4POOL_IPIP"),
            (calico, ["- name: calico-node", "- name: node"], "no container calico-node"),
            (calico, ["{name: calico-node}", "{name: node}"], "is called node, not calico-node"),
            (cilium, ["kube-proxy-replacement:", "other:"], "cilium-config with kube-proxy-replacement"),
            (flannel, ["kube-flannel-ds", "flannel"], "is called flannel, not kube-flannel-ds"),
        ] {
            let check = |text: &str| Source::parse(name).check_fit(&Manifest::parse(text).unwrap());
            check(text).unwrap();
            let message = check(&text.replace(usual, changed)).unwrap_err().to_string();
            assert!(message.contains(expected), "{message}");
        }
    }
}
