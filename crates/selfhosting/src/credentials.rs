//! `--store-certs-in-secrets`: certificates and kubeconfigs of a component come from a Secret instead of from the node.

use std::collections::BTreeMap;
use std::path::Path;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use host::{HostError, Observe};
use serde_json::{Value, json};

use super::twin;

/// Builds a Secret from the files that a component's arguments name, and makes its DaemonSet mount them from there.
pub(super) fn store(
    host: &dyn Observe,
    component: Component,
    certificates: &Path,
    daemon_set: &mut Value,
) -> Result<Value, HostError> {
    let name = twin::name(component);
    let spec = &mut daemon_set["spec"]["template"]["spec"];
    let command =
        spec.pointer("/containers/0/command").and_then(Value::as_array).cloned().unwrap_or_default();
    let named: Vec<String> = command
        .iter()
        .filter_map(|word| Some(word.as_str()?.split_once('=')?.1.to_owned()))
        .filter(|value| value.starts_with('/'))
        .collect();
    let mut contents = BTreeMap::new();
    let mut files = Vec::new();
    for volume in spec["volumes"].as_array_mut().into_iter().flatten() {
        let Some(place) = volume.pointer("/hostPath/path").and_then(Value::as_str).map(str::to_owned) else {
            continue;
        };
        let place = Path::new(&place);
        let mut items = BTreeMap::new();
        for path in named.iter().map(Path::new) {
            // A file that is mounted on its own is stored under its file name.
            let below = match path.strip_prefix(place) {
                Ok(below) if below.as_os_str().is_empty() => path.file_name().map(Path::new),
                Ok(below) if place.starts_with(certificates) => Some(below),
                _ => None,
            };
            let Some(below) = below.and_then(Path::to_str) else { continue };
            let Some(content) = host.read_text(path)? else { continue };
            let key = below.replace('/', "_");
            items.insert(key.clone(), below.to_owned());
            contents.insert(key, content);
        }
        if items.is_empty() {
            continue;
        }
        if named.iter().any(|path| Path::new(path) == place) {
            files.push((volume["name"].clone(), items.values().next().cloned().unwrap_or_default()));
        }
        let items: Vec<Value> = items.iter().map(|(key, path)| json!({ "key": key, "path": path })).collect();
        *volume = json!({
            "name": volume["name"],
            "secret": { "secretName": name, "items": items, "defaultMode": 0o400 },
        });
    }
    let containers = spec["containers"].as_array_mut().into_iter().flatten();
    for mount in containers.filter_map(|container| container["volumeMounts"].as_array_mut()).flatten() {
        if let Some((_, file)) = files.iter().find(|(volume, _)| *volume == mount["name"]) {
            mount["subPath"] = file.as_str().into();
        }
    }
    Ok(json!({
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": { "name": name, "namespace": KUBE_SYSTEM },
        "stringData": contents,
    }))
}

#[cfg(test)]
mod tests {
    use kubeadm::observed::manifest::Manifest;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn only_what_a_component_names_leaves_the_node() {
        let component = Component::KubeControllerManager;
        let manifest = "
spec:
  containers:
  - name: kube-controller-manager
    command: [kube-controller-manager, --kubeconfig=/etc/kubernetes/cm.conf, --root-ca-file=/etc/kubernetes/pki/etcd/ca.crt]
    volumeMounts:
    - {name: pki, mountPath: /etc/kubernetes/pki}
    - {name: conf, mountPath: /etc/kubernetes/cm.conf}
    - {name: ssl, mountPath: /etc/ssl/certs}
  volumes:
  - {name: pki, hostPath: {path: /etc/kubernetes/pki}}
  - {name: conf, hostPath: {path: /etc/kubernetes/cm.conf}}
  - {name: ssl, hostPath: {path: /etc/ssl/certs}}
";
        let mut host = FakeHost::ready();
        host.file("/etc/kubernetes/pki/etcd/ca.crt", "CA")
            .file("/etc/kubernetes/pki/ca.key", "KEY")
            .file("/etc/kubernetes/cm.conf", "CONF");
        let mut set = twin::daemon_set(component, Manifest::parse(manifest, component).unwrap());
        let secret = store(&host, component, Path::new("/etc/kubernetes/pki"), &mut set).unwrap();
        assert_eq!(secret["stringData"], json!({ "cm.conf": "CONF", "etcd_ca.crt": "CA" }));
        let spec = &set["spec"]["template"]["spec"];
        assert_eq!(
            spec["volumes"][0]["secret"]["items"],
            json!([{ "key": "etcd_ca.crt", "path": "etcd/ca.crt" }])
        );
        assert_eq!(spec["containers"][0]["volumeMounts"][1]["subPath"], "cm.conf");
        assert_eq!(spec["volumes"][2]["hostPath"]["path"], "/etc/ssl/certs");
    }
}
