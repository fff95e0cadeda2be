//! Converts a DaemonSet back to a static Pod. Users edit the DaemonSets, but each boot starts with static Pods.

use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::self_hosted::SHARED_PORT;
use serde_json::Value;

use super::twin::{self, NODE_ADDRESS, PROBES};

/// The saved manifest, updated to match a DaemonSet; `None` if it already matches.
pub(super) fn of(component: Component, kept: &Manifest, set: &Value) -> Option<String> {
    let mut pod = kept.clone().pod_with_arguments(&[]);
    let mut spec = set.pointer("/spec/template/spec")?.clone();
    take_files_from_node(&mut spec, &pod["spec"], &twin::name(component));
    for container in spec.get_mut("containers")?.as_array_mut()? {
        stand_alone(container, kept.argument("advertise-address"));
    }
    for field in ["containers", "volumes"] {
        pod["spec"][field] = spec[field].take();
    }
    let text = yaml::to_string(&pod);
    let made = twin::daemon_set(component, Manifest::parse(&text, component)?);
    twin::difference(&made, &twin::daemon_set(component, kept.clone())).map(|_| text)
}

/// Undoes the changes that let a container run on any node and next to a static Pod.
fn stand_alone(container: &mut Value, address: Option<&str>) {
    if let Some(Value::Array(variables)) = container.get_mut("env") {
        variables.retain(|variable| variable["name"] != NODE_ADDRESS);
    }
    let Some(Value::Array(command)) = container.get_mut("command") else { return };
    let (name, value) = SHARED_PORT;
    command.retain(|word| *word != format!("--{name}={value}"));
    let Some(address) = address else { return };
    for word in command {
        if let Value::String(word) = word {
            *word = word.replace(&format!("$({NODE_ADDRESS})"), address);
        }
    }
    for probe in PROBES {
        if let Some(request) = container.get_mut(probe).and_then(|probe| probe.get_mut("httpGet")) {
            request["host"] = address.into();
        }
    }
}

/// Replaces the Secret volumes with the host paths that the Secret was built from, because a static Pod
/// cannot use Secrets.
fn take_files_from_node(spec: &mut Value, kept: &Value, secret: &str) {
    let own =
        |name: &Value| kept["volumes"].as_array()?.iter().find(|volume| volume["name"] == *name).cloned();
    let mut replaced = Vec::new();
    for volume in spec.get_mut("volumes").and_then(Value::as_array_mut).into_iter().flatten() {
        if volume["secret"]["secretName"] == secret
            && let Some(own) = own(&volume["name"])
        {
            replaced.push(own["name"].clone());
            *volume = own;
        }
    }
    let containers = spec.get_mut("containers").and_then(Value::as_array_mut).into_iter().flatten();
    let mounts =
        containers.filter_map(|container| container.get_mut("volumeMounts")?.as_array_mut()).flatten();
    for mount in mounts.filter_map(Value::as_object_mut) {
        if mount.get("name").is_some_and(|name| replaced.contains(name)) {
            mount.remove("subPath");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::super::credentials;
    use super::*;

    const KEPT: &str = "
metadata: {name: kube-apiserver, namespace: kube-system}
spec:
  hostNetwork: true
  containers:
  - name: kube-apiserver
    image: registry.k8s.io/kube-apiserver:v1.37.0
    command: [kube-apiserver, --advertise-address=10.0.0.1, --client-ca-file=/pki/ca.crt, --secure-port=6443]
    livenessProbe: {httpGet: {host: 10.0.0.1, path: /livez, port: 6443, scheme: HTTPS}}
    volumeMounts: [{name: ca, mountPath: /pki/ca.crt}]
  volumes: [{name: ca, hostPath: {path: /pki/ca.crt}}]
";

    fn parse(text: &str) -> Manifest {
        Manifest::parse(text, Component::KubeApiServer).unwrap()
    }

    #[test]
    fn a_boot_begins_with_what_people_have_made_of_the_daemon_set() {
        let component = Component::KubeApiServer;
        let mut host = FakeHost::ready();
        host.file("/pki/ca.crt", "CA");
        for in_secrets in [false, true] {
            let mut set = twin::daemon_set(component, parse(KEPT));
            if in_secrets {
                credentials::store(&host, component, Path::new("/pki"), &mut set).unwrap();
            }
            assert_eq!(of(component, &parse(KEPT), &set), None);
            let container = &mut set["spec"]["template"]["spec"]["containers"][0];
            container["image"] = "registry.k8s.io/kube-apiserver:v1.37.1".into();
            container["command"].as_array_mut().unwrap().push("--v=4".into());
            let made = of(component, &parse(KEPT), &set).unwrap();
            let expected = KEPT.replace("v1.37.0", "v1.37.1").replace("6443]", "6443, --v=4]");
            let mut expected = yaml::parse(&expected).unwrap().root.to_json();
            expected["spec"]["containers"][0]["env"] = json!([]);
            assert_eq!(yaml::parse(&made).unwrap().root.to_json(), expected);
        }
    }
}
