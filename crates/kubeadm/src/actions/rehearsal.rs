//! The API calls that a dry run prints instead of making them: kubeadm's calls, in kubeadm's order.
//!
//! kubeadm also reads from a real cluster if there is one. Here every lookup finds nothing, as on a host that has no
//! control plane yet. Corresponds to upstream's `cmd/kubeadm/app/util/apiclient/dryrun.go`.

use cluster::artifacts::addons::coredns;
use cluster::artifacts::bootstrap_token;
use cluster::artifacts::node::CRI_SOCKET_ANNOTATION;
use cluster::artifacts::object::{KUBE_SYSTEM, Object};
use cluster::release::{Practice, Release};
use serde_json::{Value, json};

use crate::actions::node::mark::{Mark, MarkNode};
use crate::context::event::Notice;

const SECRET_FIELDS: [&str; 2] = ["data", "stringData"];

/// The calls that create an object.
pub(crate) fn object(object: &Object) -> Vec<Notice> {
    let mut notices = Vec::new();
    if object.document.get("type").and_then(Value::as_str) == Some(bootstrap_token::SECRET_TYPE) {
        notices.extend(found_nothing("Secret", "v1", object.name()));
    }
    if object.kind() == "ConfigMap" && object.name() == coredns::COREDNS {
        // kubeadm looks for an installed CoreDNS, to keep its settings.
        notices.extend(found_nothing("ConfigMap", "v1", object.name()));
    }
    notices.push(call("CREATE", &object.document, Some(&object.document)));
    notices
}

/// The lookup of an installed CoreDNS, whose number of replicas would be kept.
pub(crate) fn found_no_deployment() -> Vec<Notice> {
    vec![call("LIST", &named("Deployment", "apps/v1", ""), None), Notice::RealObjectMissing("LIST")]
}

/// The lookup of an object in `kube-system` that does not exist.
pub(super) fn found_nothing(kind: &str, api_version: &str, name: &str) -> [Notice; 2] {
    [call("GET", &named(kind, api_version, name), None), Notice::RealObjectMissing("GET")]
}

/// The lookup of an object that exists.
pub(crate) fn found(object: &Value) -> Notice {
    call("GET", object, Some(object))
}

/// The lookup of a Node that is not registered yet, for which a stand-in is used.
pub(crate) fn found_no_node(name: &str, release: &Release) -> [Notice; 3] {
    let node = node(name, release);
    let text = yaml::to_string(&node);
    [call("GET", &node, None), Notice::RealObjectMissing("GET"), Notice::StandInObject(text)]
}

/// The calls that patch a Node, which is assumed to be registered.
pub(crate) fn mark(mark: &MarkNode, release: &Release) -> Vec<Notice> {
    let node = node(&mark.node, release);
    let mut notices = match mark.mark {
        // In a join, this is the first lookup of the Node.
        Mark::Runtime { kubeconfig: Some(_), .. } => found_no_node(&mark.node, release).into(),
        _ => vec![call("GET", &node, Some(&node))],
    };
    notices.push(call("PATCH", &node, Some(&node)));
    notices
}

fn node(name: &str, release: &Release) -> Value {
    let mut metadata = json!({"labels": {"kubernetes.io/hostname": name}, "name": name});
    if release.does(Practice::RehearsesSocketAnnotation) {
        metadata["annotations"] = json!({ CRI_SOCKET_ANNOTATION: "dry-run-cri-socket" });
    }
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": metadata,
        "spec": {},
        "status": {
            "daemonEndpoints": {"kubeletEndpoint": {"Port": 0}},
            "nodeInfo": {
                "architecture": "",
                "bootID": "",
                "containerRuntimeVersion": "",
                "kernelVersion": "",
                "kubeProxyVersion": "",
                "kubeletVersion": "",
                "machineID": "",
                "operatingSystem": "",
                "osImage": "",
                "systemUUID": "",
            },
        },
    })
}

fn named(kind: &str, api_version: &str, name: &str) -> Value {
    json!({
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {"name": name, "namespace": KUBE_SYSTEM},
    })
}

fn call(verb: &'static str, object: &Value, shown: Option<&Value>) -> Notice {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned();
    let api_version = text("/apiVersion");
    let (group, version) = match api_version.split_once('/') {
        Some((group, version)) => (group.to_owned(), version.to_owned()),
        None => ("core".to_owned(), api_version),
    };
    Notice::WouldCallApi {
        verb,
        resource: Object::new(object.clone()).resource().to_owned(),
        group,
        version,
        name: text("/metadata/name"),
        namespace: text("/metadata/namespace"),
        object: shown.map(|object| yaml::to_string(&without_secrets(object))),
    }
}

/// DIFFERS: the secret half of a token is withheld, and so is all data of other Secrets.
fn without_secrets(object: &Value) -> Value {
    let mut shown = object.clone();
    if shown.get("kind").and_then(Value::as_str) != Some("Secret") {
        return shown;
    }
    let is_token = shown.get("type").and_then(Value::as_str) == Some(bootstrap_token::SECRET_TYPE);
    for field in SECRET_FIELDS {
        let Some(Value::Object(entries)) = shown.get_mut(field) else { continue };
        for (name, value) in entries {
            if !value.is_null() && (!is_token || name == "token-secret") {
                *value = "<value withheld>".into();
            }
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(document: Value, shown: Value) {
        assert_eq!(without_secrets(&document), shown);
    }

    #[test]
    fn secrets_are_not_shown() {
        let token = |secret: &str| json!({"kind": "Secret", "type": bootstrap_token::SECRET_TYPE, "data": {"token-id": "YQ==", "token-secret": secret}});
        check(token("Yg=="), token("<value withheld>"));
        let certs = |sealed: &str| json!({"kind": "Secret", "data": {"ca.key": sealed, "sa.pub": null}});
        check(certs("Yg=="), certs("<value withheld>"));
        let map = json!({"kind": "ConfigMap", "data": {"a": "b"}});
        check(map.clone(), map);
    }

    #[test]
    fn a_token_is_looked_for_before_it_is_made() {
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "type": bootstrap_token::SECRET_TYPE,
            "metadata": {"name": "bootstrap-token-aaaaaa", "namespace": KUBE_SYSTEM},
        });
        let notices = object(&Object::new(secret));
        assert!(
            matches!(&notices[0], Notice::WouldCallApi { verb: "GET", resource, .. } if resource == "secrets")
        );
        assert_eq!(notices[1], Notice::RealObjectMissing("GET"));
        assert!(matches!(&notices[2], Notice::WouldCallApi { verb: "CREATE", .. }));
    }
}
