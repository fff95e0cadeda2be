use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde_json::json;

use super::*;
use crate::testbed::Testbed;
use crate::testbed::api::{Api, status};
use crate::testbed::fake_host::FakeHost;

const TIMEOUT: Duration = Duration::from_millis(50);
const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

/// A restored cluster. Its webhook refuses every change while it has no match condition.
#[derive(Default)]
struct Cluster {
    /// The Pods and the objects of the hold, by their paths.
    objects: BTreeMap<String, Value>,
    condition: Option<String>,
    ignores_policies: bool,
}

impl Cluster {
    fn answer(&mut self, request: &str, body: &Value) -> (u16, Value) {
        let (method, target) = request.split_once(' ').unwrap();
        let path = target.split('?').next().unwrap();
        let has_policy = self.objects.values().any(|it| it["kind"] == "ValidatingAdmissionPolicyBinding");
        match (method, path) {
            ("GET", WEBHOOKS) => {
                let configuration =
                    json!({ "metadata": { "name": "policy" }, "webhooks": [{ "name": "a" }] });
                (200, json!({ "items": [configuration] }))
            }
            ("GET", "/api/v1/pods") => {
                let pods: Vec<&Value> = self.objects.values().filter(|it| it["kind"] == "Pod").collect();
                (200, json!({ "items": pods }))
            }
            ("GET", _) if path.ends_with("webhookconfigurations") => (200, json!({ "items": [] })),
            ("GET", _) => self.objects.get(path).map_or(status(404, "NotFound"), |it| (200, it.clone())),
            ("PATCH", _) if path.starts_with(WEBHOOKS) => {
                let expression = &body["webhooks"][0]["matchConditions"][0]["expression"];
                self.condition = expression.as_str().map(String::from);
                (200, json!({}))
            }
            _ if self.condition.is_none() => status(500, "failed calling webhook"),
            ("POST", _) if path.ends_with("/binding") && has_policy && !self.ignores_policies => {
                status(403, policy::REFUSAL)
            }
            ("POST", _) if path.ends_with("/binding") => status(404, "NotFound"),
            ("POST", _) if path.contains("/strict/") => status(403, "violates PodSecurity"),
            ("POST", _) => {
                let name = body["metadata"]["name"].as_str().unwrap();
                self.objects.insert(format!("{path}/{name}"), body.clone());
                (201, json!({}))
            }
            ("PATCH", _) => {
                self.objects.insert(path.into(), body.clone());
                (200, json!({}))
            }
            _ => self.objects.remove(path).map_or(status(404, "NotFound"), |it| (200, it)),
        }
    }

    fn with_pods(pods: &[Value]) -> Self {
        let entry = |pod: &Value| (ObjectPath::of(pod).unwrap().path(), pod.clone());
        Self { objects: pods.iter().map(entry).collect(), ..Self::default() }
    }

    fn serve(self) -> (Api, Arc<Mutex<Self>>) {
        let cluster = Arc::new(Mutex::new(self));
        let served = Arc::clone(&cluster);
        (Api::reading(move |request, body| served.lock().unwrap().answer(request, body)), cluster)
    }
}

fn pod(namespace: &str, name: &str, phase: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "namespace": namespace, "name": name },
        "spec": { "nodeName": "cp1" },
        "status": { "phase": phase },
    })
}

fn hold() -> WorkloadHold {
    WorkloadHold {
        exempt_namespaces: vec!["kube-flannel".into(), "kube-system".into()],
        exempt_prefixes: vec!["cilium-".into()],
    }
}

#[test]
fn only_the_pods_of_the_plugin_are_exempt_in_default() {
    let hold = hold();
    assert!(!hold.covers_pod("default", "cilium-x7k2p"));
    assert!(hold.covers_pod("default", "web") && hold.covers_pod("shop", "cilium-x7k2p"));
    assert_eq!(
        hold.held_pods(),
        "all Pods outside kube-flannel, kube-system, except for cilium-* in default"
    );
    let expression = "request.namespace != 'default' || !object.metadata.name.startsWith('cilium-')";
    assert_eq!(
        policy::policy(&hold)["spec"]["matchConditions"][0],
        json!({ "name": "not-cilium", "expression": expression })
    );
}

#[test]
fn the_controllers_of_clouds_are_held_in_kube_system_too() {
    let names = [
        "aws-cloud-controller-manager-x7k2p",
        "ebs-csi-controller-5d9-x7k2p",
        "coredns-5d9-x7k2p",
        "kube-proxy-x7k2p",
    ];
    assert_eq!(names.map(|name| hold().covers_pod("kube-system", name)), [true, true, false, false]);
}

#[test]
fn a_hold_takes_pods_off_their_nodes_behind_a_webhook_and_can_be_repeated_and_released() {
    let pods = [
        pod("kube-flannel", "agent", "Running"),
        pod("shop", "done", "Succeeded"),
        pod("shop", "web", "Running"),
        pod("strict", "old", "Running"),
    ];
    let (api, cluster) = Cluster::with_pods(&pods).serve();
    let testbed = Testbed::new(FakeHost::ready());
    testbed.run(async |context| {
        let client = api.client().await;
        for _ in 0..2 {
            place(context, &client, &hold(), TIMEOUT).await.unwrap();
            assert_eq!(WorkloadHold::observe(&client).await.unwrap(), Some(hold()));
        }
        release(context, &client, TIMEOUT).await.unwrap();
        assert_eq!(WorkloadHold::observe(&client).await.unwrap(), None);
    });
    let cluster = cluster.lock().unwrap();
    let nodes = cluster.objects.values().filter(|it| it["kind"] == "Pod");
    let nodes: Vec<_> = nodes.map(|it| json!([it["metadata"]["name"], it["spec"]["nodeName"]])).collect();
    assert_eq!(json!(nodes), json!([["agent", "cp1"], ["done", "cp1"], ["web", null]]));
    assert!(cluster.objects.values().all(|it| it["kind"] != "ClusterRoleBinding"));
    let (released, permissive) = cluster.condition.as_ref().unwrap().split_once(" || ").unwrap();
    assert!(released.starts_with("!authorizer.") && released.ends_with(".check('suspend').allowed()"));
    assert!(permissive.starts_with("authorizer.") && permissive.ends_with(".check('keep').allowed()"));
    let warnings = testbed.warnings();
    assert!(warnings.len() == 1 && warnings[0].contains("strict/old"), "{warnings:?}");
}

#[test]
fn refused_pods_with_a_controller_get_one_warning() {
    let pods = ["a", "b"].map(|name| {
        let mut owned = pod("strict", name, "Running");
        owned["metadata"]["ownerReferences"] = json!([{ "controller": true }]);
        owned
    });
    let (api, _) = Cluster::with_pods(&pods).serve();
    let testbed = Testbed::new(FakeHost::ready());
    testbed.run(async |context| place(context, &api.client().await, &hold(), TIMEOUT).await.unwrap());
    let warnings = testbed.warnings();
    assert!(warnings.len() == 1 && warnings[0].contains("2 of the restored Pods"), "{warnings:?}");
    assert!(warnings[0].contains("`kubectl rollout restart` for those in: strict"), "{warnings:?}");
}

#[test]
fn a_policy_that_is_not_enforced_is_no_hold() {
    let (api, _) = Cluster { ignores_policies: true, ..Cluster::default() }.serve();
    let testbed = Testbed::new(FakeHost::ready());
    let (placed, _) =
        testbed.run(async |context| place(context, &api.client().await, &hold(), TIMEOUT).await);
    assert!(placed.unwrap_err().to_string().contains("does not enforce"));
}

#[test]
fn a_cluster_without_a_hold_is_only_read() {
    let (api, _) = Cluster::default().serve();
    Testbed::new(FakeHost::ready())
        .run(async |context| release(context, &api.client().await, TIMEOUT).await.unwrap());
    assert!(api.requests().iter().all(|request| request.starts_with("GET ")));
}

#[test]
fn a_recreated_pod_keeps_its_owner_and_only_a_node_that_its_author_has_named() {
    let mut former = pod("shop", "web", "Running");
    former["metadata"]["uid"] = "1".into();
    former["metadata"]["ownerReferences"] = json!([{ "kind": "ReplicaSet" }]);
    former["spec"]["priority"] = 7.into();
    let metadata =
        json!({ "namespace": "shop", "name": "web", "ownerReferences": [{ "kind": "ReplicaSet" }] });
    assert_eq!(
        pods::without_node(&former),
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {} })
    );

    former["metadata"]["managedFields"] = json!([{ "fieldsV1": { "f:spec": { "f:nodeName": {} } } }]);
    let spec = &pods::without_node(&former)["spec"];
    let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    assert_eq!(required["nodeSelectorTerms"][0]["matchFields"][0]["values"], json!(["cp1"]));
    assert_eq!(spec["tolerations"], json!([{ "operator": "Exists", "effect": "NoSchedule" }]));
    assert!(spec["nodeName"].is_null());
}
