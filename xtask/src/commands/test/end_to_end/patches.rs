//! Tests `--patches`.

use dev::machine::Machine;
use lab::cluster::add_fields;
use serde_json::Value;

use super::stage::{Stage, expect};
use crate::error::Error;

const DIRECTORY: &str = "/root/patches";

/// One patch of each kind, in both formats, and what kubeadm can patch as API objects.
const PATCHES: [(&str, &str); 6] = [
    ("kube-apiserver0+strategic.yaml", "metadata:\n  annotations:\n    patched: strategic\n"),
    ("kube-controller-manager+merge.yaml", "metadata:\n  annotations:\n    patched: merge\n"),
    ("etcd+json.json", r#"[{"op": "add", "path": "/metadata/annotations/patched", "value": "json"}]"#),
    ("kubeletconfiguration+merge.json", r#"{"maxPods": 77}"#),
    ("corednsdeployment+strategic.yaml", "spec:\n  replicas: 1\n"),
    ("kubeproxydaemonset+json.yaml", "- op: add\n  path: /metadata/labels/patched\n  value: json\n"),
];

/// The effect of each patch: kubectl's arguments, a JSON pointer, and the expected value.
const EFFECTS: [(&[&str], &str, &str); 6] = [
    (&["pod/kube-apiserver-cp1"], "/metadata/annotations/patched", "strategic"),
    (&["pod/kube-controller-manager-cp1"], "/metadata/annotations/patched", "merge"),
    (&["pod/etcd-cp1"], "/metadata/annotations/patched", "json"),
    (&["nodes", "--selector", "kubernetes.io/os=linux"], "/status/capacity/pods", "77"),
    (&["deployment/coredns"], "/spec/replicas", "1"),
    (&["daemonset/kube-proxy"], "/metadata/labels/patched", "json"),
];

/// Writes the patches to where [`refer_to`] says they are.
pub fn write(machine: &Machine) -> Result<(), Error> {
    for (name, content) in PATCHES {
        machine.write_file(&format!("{DIRECTORY}/{name}"), content.as_bytes(), 0o644)?;
    }
    Ok(())
}

/// Names the patches in a configuration.
pub fn refer_to(config: &str, kind: &str) -> String {
    add_fields(config, kind, &format!("patches:\n  directory: {DIRECTORY}\n"))
}

/// Checks that every patch has taken effect in the cluster.
pub fn applied(stage: &mut Stage<'_>) -> Result<(), Error> {
    for (what, field, expected) in EFFECTS {
        for object in stage.cluster.list(&[&["--namespace", "kube-system"], what].concat())? {
            let found = match object.pointer(field) {
                Some(Value::String(text)) => text.clone(),
                other => other.map(Value::to_string).unwrap_or_default(),
            };
            expect(&format!("{field} of {} is {expected}", what.join(" ")), found == expected, &found)?;
        }
    }
    Ok(())
}
