//! Finds the cloud controller manager among the entries of `manifests`, and the entries that it may need.
//!
//! Until that controller has initialized a node, only Pods that tolerate the node's taint run there. So an earlier entry with other Pods
//! would never become ready, and its hooks and webhooks would not respond.

use std::collections::BTreeSet;

use cluster::artifacts::node::UNINITIALIZED_TAINT;
use cluster::artifacts::object::KUBE_SYSTEM;
use kubeadm::network::is_plugin;
use kubeadm::observed::node_object::tolerates_uninitialized;
use lifecycle::addons::manifests::{DEFINITION, ObjectId};
use serde_json::Value;

use crate::file::ManifestEntry;

/// Every controller that is built on upstream's library needs this argument.
const PROVIDER_ARGUMENT: &str = "--cloud-provider";

/// The cloud controller manager of a cluster file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CloudController {
    /// The name of its entry.
    pub(crate) entry: String,
    /// Its DaemonSet or Deployment.
    pub(crate) workload: ObjectId,
    /// The entries that are applied while the nodes wait, in order. The last one is its own.
    pub(crate) early_entries: Vec<String>,
}

/// What the entries so far have shown.
#[derive(Default)]
pub(super) struct ControllerSearch {
    early_entries: Vec<String>,
    /// The namespaces and API groups of the entries that need initialized nodes.
    withheld: BTreeSet<String>,
    pub found: Option<CloudController>,
}

impl ControllerSearch {
    /// Looks at the next entry.
    pub fn add(&mut self, entry: &ManifestEntry, objects: &[Value]) {
        let has_plugin = objects.iter().any(is_plugin);
        let controllers = || objects.iter().filter(|it| pod_of(it).is_some_and(tolerates_uninitialized));
        // The operator of a network plugin may name the taint too, and so may an add-on after the controller.
        let may_be_other = has_plugin || self.found.is_some();
        let controller = controllers()
            .find(|it| pod_of(it).is_some_and(has_provider_argument))
            .or_else(|| controllers().find(|it| !may_be_other && pod_of(it).is_some_and(names_taint)));
        let can_run = |object: &Value| {
            let id = entry.assumed_id(object);
            pod_of(object).is_none_or(tolerates_uninitialized)
                && !self.withheld.contains(id.group())
                && !self.withheld.contains(&id.namespace)
        };
        if controller.is_some() || has_plugin || objects.iter().all(can_run) {
            self.early_entries.push(entry.name.clone());
        } else {
            let of_chart = Some(entry.namespace())
                .filter(|namespace| entry.chart.is_some() && !["default", KUBE_SYSTEM].contains(namespace));
            self.withheld.extend(objects.iter().filter_map(provided_by).chain(of_chart.map(str::to_owned)));
        }
        if let Some(workload) = controller.map(|object| entry.assumed_id(object)) {
            let (entry, early_entries) = (entry.name.clone(), self.early_entries.clone());
            self.found = Some(CloudController { entry, workload, early_entries });
        }
    }
}

/// The namespace or the API group that an object adds to the cluster.
pub(super) fn provided_by(object: &Value) -> Option<String> {
    match object["kind"].as_str()? {
        "Namespace" => object["metadata"]["name"].as_str().map(str::to_owned),
        DEFINITION | "APIService" => object["spec"]["group"].as_str().map(str::to_owned),
        _ => None,
    }
}

/// The spec of a Pod, or of the Pods of a workload.
fn pod_of(object: &Value) -> Option<&Value> {
    [&object["spec"]["template"]["spec"], &object["spec"]]
        .into_iter()
        .find(|spec| spec["containers"].is_array())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn has_provider_argument(pod: &Value) -> bool {
    let words = items(&pod["containers"]).flat_map(|it| items(&it["command"]).chain(items(&it["args"])));
    words.filter_map(Value::as_str).any(|word| word.starts_with(PROVIDER_ARGUMENT))
}

fn names_taint(pod: &Value) -> bool {
    items(&pod["tolerations"]).any(|toleration| toleration["key"] == UNINITIALIZED_TAINT)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn workload(toleration: Value, arguments: &[&str]) -> Value {
        let pod = json!({ "tolerations": [toleration], "containers": [{ "args": arguments }] });
        json!({ "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": { "name": "it" }, "spec": { "template": { "spec": pod } } })
    }

    /// The objects of the entry with this name.
    fn objects(name: &str) -> Vec<Value> {
        let (all, named) =
            (json!({ "operator": "Exists" }), json!({ "key": UNINITIALIZED_TAINT, "operator": "Exists" }));
        let ordinary = workload(json!({ "key": "other" }), &[]);
        match name {
            "credentials" => vec![
                json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "namespace": KUBE_SYSTEM } }),
            ],
            "cert-manager" => vec![
                json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "certs" } }),
                json!({ "kind": "CustomResourceDefinition", "spec": { "group": "cert-manager.io" } }),
                ordinary,
            ],
            "issuer" => vec![json!({ "apiVersion": "cert-manager.io/v1", "kind": "ClusterIssuer" })],
            "key" => {
                vec![json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "namespace": "certs" } })]
            }
            "monitoring" => vec![workload(all, &[]), ordinary],
            "autoscaler" => vec![workload(json!({ "key": "other" }), &["--cloud-provider=aws"])],
            "cilium" => {
                let mut agent = workload(all, &[]);
                let pod = &mut agent["spec"]["template"]["spec"];
                pod["hostNetwork"] = true.into();
                pod["volumes"] = json!([{ "hostPath": { "path": "/etc/cni/net.d" } }]);
                vec![agent, workload(named, &[]), ordinary]
            }
            "by-taint" => vec![ordinary, workload(named, &[])],
            _ => vec![workload(all, &["--cloud-provider=aws"])],
        }
    }

    fn search(names: &str) -> Option<CloudController> {
        let mut search = ControllerSearch::default();
        for name in names.split(' ') {
            let entry = serde_json::from_value(json!({ "name": name, "namespace": KUBE_SYSTEM })).unwrap();
            search.add(&entry, &objects(name));
        }
        search.found
    }

    #[test]
    fn the_controller_comes_with_the_earlier_entries_that_work_without_it() {
        let early = |names| search(names).map(|found| found.early_entries.join(" "));
        assert_eq!(
            early("cert-manager issuer key monitoring credentials cilium aws credentials").unwrap(),
            "credentials cilium aws"
        );
        assert_eq!(early("issuer by-taint cilium").unwrap(), "issuer by-taint");
        assert_eq!(early("cilium monitoring autoscaler"), None);
        let CloudController { entry, workload, .. } = search("aws monitoring by-taint").unwrap();
        assert_eq!((entry.as_str(), workload.namespace.as_str()), ("aws", KUBE_SYSTEM));
    }
}
