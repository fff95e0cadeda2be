//! The DaemonSet that takes the place of a component's static Pods.

use cluster::artifacts::node::CONTROL_PLANE_LABEL;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::self_hosted::SHARED_PORT;
use serde_json::{Value, json};

/// The label of control-plane nodes up to release 1.23.
const OLD_LABEL: &str = "node-role.kubernetes.io/master";
pub(super) const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];
/// The environment variable that holds the address of the Pod's node.
pub(super) const NODE_ADDRESS: &str = "HOST_IP";

/// The name of the DaemonSet, which is also the `k8s-app` label of its Pods.
pub(super) fn name(component: Component) -> String {
    format!("self-hosted-{}", component.name())
}

/// The label of nodes on which the DaemonSet runs.
pub(super) fn label(component: Component) -> String {
    format!("kubewright.dev/{}", name(component))
}

/// Makes the DaemonSet from the manifest of a static Pod.
pub(super) fn daemon_set(component: Component, manifest: Manifest) -> Value {
    let is_api_server = component == Component::KubeApiServer;
    let address = format!("$({NODE_ADDRESS})");
    let mut pod = if is_api_server {
        manifest.pod_with_arguments(&[("advertise-address", &address), SHARED_PORT])
    } else {
        manifest.pod_with_arguments(&[SHARED_PORT])
    };
    let mut spec = pod["spec"].take();
    for container in spec["containers"].as_array_mut().into_iter().flatten() {
        settle_ports(container, is_api_server);
        if is_api_server && container["name"] == component.name() {
            let address = json!({ "name": NODE_ADDRESS, "valueFrom": { "fieldRef": { "fieldPath": "status.hostIP" } } });
            match container["env"].as_array_mut() {
                Some(variables) => variables.push(address),
                None => container["env"] = json!([address]),
            }
        }
    }
    if let Some(fields) = spec.as_object_mut() {
        // The API server derives the priority from the priority class.
        fields.remove("priority");
    }
    let exists = |key: &str| json!({ "key": key, "operator": "Exists" });
    let term = |role: &str| json!({ "matchExpressions": [exists(role), exists(&label(component))] });
    spec["affinity"] = json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": {
        "nodeSelectorTerms": [term(CONTROL_PLANE_LABEL), term(OLD_LABEL)],
    } } });
    // Static Pods ignore taints and have no ServiceAccount.
    spec["tolerations"] = json!([{ "operator": "Exists" }]);
    spec["automountServiceAccountToken"] = false.into();
    let own = json!({ "k8s-app": name(component) });
    let labels =
        json!({ "k8s-app": name(component), "component": component.name(), "tier": "control-plane" });
    json!({
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": { "name": name(component), "namespace": KUBE_SYSTEM, "labels": own },
        "spec": {
            "selector": { "matchLabels": own },
            "updateStrategy": { "type": "OnDelete" },
            "template": { "metadata": { "labels": labels }, "spec": spec },
        },
    })
}

/// Removes the declared ports, which would conflict with those of the static Pod. Probes that name a port get
/// its number.
fn settle_ports(container: &mut Value, is_api_server: bool) {
    let ports = container.as_object_mut().and_then(|fields| fields.remove("ports")).unwrap_or_default();
    let number = |name: &Value| {
        let port = ports.as_array()?.iter().find(|port| port["name"] == *name)?;
        port.get("containerPort").cloned()
    };
    for probe in PROBES {
        let Some(request) = container.get_mut(probe).and_then(|probe| probe.get_mut("httpGet")) else {
            continue;
        };
        if let Some(number) = number(&request["port"]) {
            request["port"] = number;
        }
        if is_api_server {
            // The static Pod does not listen on loopback, so the probe reaches this Pod.
            request["host"] = "127.0.0.1".into();
        }
    }
}

/// A short description of how the Pods of two DaemonSets differ; `None` if they are equivalent. `present`
/// also has the defaults that the API server added.
pub(super) fn difference(present: &Value, wanted: &Value) -> Option<String> {
    let pod = |set: &Value| set.pointer("/spec/template/spec").cloned().unwrap_or_default();
    let (present_pod, wanted_pod) = (pod(present), pod(wanted));
    let words = |pod: &Value| -> Vec<String> {
        let container = &pod["containers"][0];
        let command = container["command"].as_array().into_iter().flatten();
        let words = command.filter_map(Value::as_str).map(str::to_owned);
        words.chain(container["image"].as_str().map(str::to_owned)).collect()
    };
    let (present, wanted) = (words(&present_pod), words(&wanted_pod));
    let only = |of: &[String], other: &[String]| of.iter().find(|word| !other.contains(word)).cloned();
    match (only(&wanted, &present), only(&present, &wanted)) {
        (None, None) => differing_field(&present_pod, &wanted_pod, "spec")
            .map(|field| format!("its Pods have another {field}")),
        (Some(here), None) => Some(format!("only this node has {here}")),
        (None, Some(there)) => Some(format!("only the DaemonSet has {there}")),
        (Some(here), Some(there)) => Some(format!("{here} instead of {there}")),
    }
}

/// The first field that differs from `wanted`. Extra fields in `present` may be defaults, and empty fields
/// may be absent.
fn differing_field(present: &Value, wanted: &Value, name: &str) -> Option<String> {
    match (present, wanted) {
        (Value::Object(present), Value::Object(wanted)) => wanted.iter().find_map(|(field, wanted)| {
            differing_field(present.get(field).unwrap_or(&Value::Null), wanted, &format!("{name}.{field}"))
        }),
        (Value::Array(present), Value::Array(wanted)) if present.len() == wanted.len() => {
            let mut pairs = present.iter().zip(wanted).enumerate();
            pairs.find_map(|(at, (present, wanted))| {
                differing_field(present, wanted, &format!("{name}[{at}]"))
            })
        }
        (Value::Null, wanted) if is_empty(wanted) => None,
        _ => (present != wanted).then(|| name.to_owned()),
    }
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(is_set) => !is_set,
        Value::Number(number) => number.as_f64() == Some(0.0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const API_SERVER: &str = "
apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver, namespace: kube-system}
spec:
  hostNetwork: true
  priority: 2000001000
  priorityClassName: system-node-critical
  containers:
  - name: kube-apiserver
    image: registry.k8s.io/kube-apiserver:v1.37.0
    command: [kube-apiserver, --advertise-address=10.0.0.1, --secure-port=6443]
    ports: [{name: probe-port, containerPort: 6443}]
    livenessProbe: {httpGet: {host: 10.0.0.1, path: /livez, port: probe-port, scheme: HTTPS}}
";

    fn set(text: &str) -> Value {
        let component = Component::KubeApiServer;
        daemon_set(component, Manifest::parse(text, component).unwrap())
    }

    #[test]
    fn its_pods_run_beside_static_ones() {
        let set = set(API_SERVER);
        let spec = &set["spec"]["template"]["spec"];
        let container = &spec["containers"][0];
        assert_eq!(container["ports"], Value::Null);
        assert_eq!(
            container["command"],
            json!([
                "kube-apiserver",
                "--advertise-address=$(HOST_IP)",
                "--permit-port-sharing=true",
                "--secure-port=6443"
            ])
        );
        assert_eq!(
            container["livenessProbe"]["httpGet"],
            json!({ "host": "127.0.0.1", "path": "/livez", "port": 6443, "scheme": "HTTPS" })
        );
        assert_eq!((&spec["priority"], &spec["hostNetwork"]), (&Value::Null, &json!(true)));
        let terms = spec.pointer(
            "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms",
        );
        assert_eq!(terms.and_then(Value::as_array).map(Vec::len), Some(2));
    }

    #[test]
    fn nodes_with_other_arguments_or_images_are_told_apart() {
        let same = set(&API_SERVER.replace("10.0.0.1", "10.0.0.2"));
        assert_eq!(difference(&set(API_SERVER), &same), None);
        let other = set(&API_SERVER.replace("v1.37.0", "v1.36.0"));
        let expected =
            "registry.k8s.io/kube-apiserver:v1.36.0 instead of registry.k8s.io/kube-apiserver:v1.37.0";
        assert_eq!(difference(&set(API_SERVER), &other).as_deref(), Some(expected));
        let more = set(&API_SERVER.replace("--secure-port=6443", "--secure-port=6443, --v=4"));
        assert_eq!(difference(&set(API_SERVER), &more).as_deref(), Some("only this node has --v=4"));
        let mounts = set(&API_SERVER
            .replace("  containers:", "  volumes: [{name: a, hostPath: {path: /a}}]\n  containers:"));
        let expected = "its Pods have another spec.volumes";
        assert_eq!(difference(&set(API_SERVER), &mounts).as_deref(), Some(expected));
        let mut with_defaults = set(API_SERVER);
        with_defaults["spec"]["template"]["spec"]["dnsPolicy"] = "ClusterFirst".into();
        assert_eq!(difference(&with_defaults, &set(API_SERVER)), None);
    }
}
