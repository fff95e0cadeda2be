//! Decodes the fields of a stored Pod that say how a static Pod ran. The field numbers are those of `k8s.io/api/core/v1`.

use std::collections::BTreeMap;

use prost::Message;
use serde_json::{Value, json};

use super::stored_probe::Probe;

#[derive(Clone, PartialEq, Eq, Message)]
struct Pod {
    #[prost(message, required, tag = "1")]
    metadata: Metadata,
    #[prost(message, required, tag = "2")]
    spec: Spec,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Metadata {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(btree_map = "string, string", tag = "12")]
    annotations: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Spec {
    #[prost(message, repeated, tag = "1")]
    volumes: Vec<Volume>,
    #[prost(message, repeated, tag = "2")]
    containers: Vec<Container>,
    #[prost(string, tag = "10")]
    node_name: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Volume {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, required, tag = "2")]
    source: VolumeSource,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct VolumeSource {
    #[prost(message, tag = "1")]
    host_path: Option<HostPath>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct HostPath {
    #[prost(string, tag = "1")]
    path: String,
    #[prost(string, tag = "2")]
    kind: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Container {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    image: String,
    #[prost(string, repeated, tag = "3")]
    command: Vec<String>,
    #[prost(string, repeated, tag = "4")]
    args: Vec<String>,
    #[prost(message, repeated, tag = "7")]
    env: Vec<Variable>,
    #[prost(message, required, tag = "8")]
    resources: Resources,
    #[prost(message, repeated, tag = "9")]
    mounts: Vec<Mount>,
    #[prost(message, repeated, tag = "6")]
    ports: Vec<Port>,
    #[prost(message, tag = "10")]
    liveness: Option<Probe>,
    #[prost(message, tag = "11")]
    readiness: Option<Probe>,
    #[prost(message, tag = "22")]
    startup: Option<Probe>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Port {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(int32, tag = "3")]
    container_port: i32,
    #[prost(string, tag = "4")]
    protocol: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Variable {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Resources {
    #[prost(btree_map = "string, message", tag = "1")]
    limits: BTreeMap<String, Quantity>,
    #[prost(btree_map = "string, message", tag = "2")]
    requests: BTreeMap<String, Quantity>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Quantity {
    #[prost(string, tag = "1")]
    text: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Mount {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bool, tag = "2")]
    read_only: bool,
    #[prost(string, tag = "3")]
    mount_path: String,
    #[prost(string, tag = "4")]
    sub_path: String,
}

/// The Pod as the API server would show these fields; `None` if `raw` is no Pod.
pub(super) fn parse(raw: &[u8]) -> Option<Value> {
    let Pod { metadata, spec } = Pod::decode(raw).ok()?;
    let volume = |volume: &Volume| {
        let host_path = volume.source.host_path.as_ref();
        json!({ "name": volume.name, "hostPath": host_path.map(|it| json!({ "path": it.path, "type": it.kind })) })
    };
    Some(without_empty_fields(json!({
        "metadata": { "name": metadata.name, "annotations": metadata.annotations },
        "spec": {
            "nodeName": spec.node_name,
            "containers": Value::from_iter(spec.containers.iter().map(container)),
            "volumes": Value::from_iter(spec.volumes.iter().map(volume)),
        },
    })))
}

fn container(container: &Container) -> Value {
    let quantities = |all: &BTreeMap<String, Quantity>| {
        Value::from_iter(all.iter().map(|(name, quantity)| (name.as_str(), quantity.text.as_str())))
    };
    let mount = |it: &Mount| json!({ "name": it.name, "readOnly": it.read_only, "mountPath": it.mount_path, "subPath": it.sub_path });
    let port =
        |it: &Port| json!({ "name": it.name, "containerPort": it.container_port, "protocol": it.protocol });
    json!({
        "name": container.name,
        "image": container.image,
        "command": container.command,
        "args": container.args,
        "env": Value::from_iter(container.env.iter().map(|it| json!({ "name": it.name, "value": it.value }))),
        "resources": { "limits": quantities(&container.resources.limits), "requests": quantities(&container.resources.requests) },
        "volumeMounts": Value::from_iter(container.mounts.iter().map(mount)),
        "ports": Value::from_iter(container.ports.iter().map(port)),
        "livenessProbe": container.liveness.as_ref().and_then(Probe::to_json),
        "readinessProbe": container.readiness.as_ref().and_then(Probe::to_json),
        "startupProbe": container.startup.as_ref().and_then(Probe::to_json),
    })
}

/// Protobuf does not tell a field that is absent from one that has its zero value.
fn without_empty_fields(value: Value) -> Value {
    let empty = [Value::Null, json!(false), json!(0), json!(""), json!([]), json!({})];
    match value {
        Value::Array(items) => items.into_iter().map(without_empty_fields).collect(),
        Value::Object(fields) => {
            let fields = fields.into_iter().map(|(name, value)| (name, without_empty_fields(value)));
            fields.filter(|(_, value)| !empty.contains(value)).collect()
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_has_only_the_fields_that_were_set() {
        let container =
            Container { name: "etcd".into(), command: vec!["etcd".into()], ..Container::default() };
        let volume = Volume { name: "scratch".into(), ..Volume::default() };
        let spec = Spec { containers: vec![container], volumes: vec![volume], node_name: "cp1".into() };
        let expected = json!({ "spec": {
            "nodeName": "cp1", "containers": [{ "name": "etcd", "command": ["etcd"] }], "volumes": [{ "name": "scratch" }],
        } });
        assert_eq!(parse(&Pod { spec, ..Pod::default() }.encode_to_vec()), Some(expected));
        assert_eq!(parse(b"\xff"), None);
    }
}
