//! Finds NetworkPolicies that nothing enforces. The API server accepts them whatever the Pod network is.

use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use super::agent::Agent;
use super::known::FLANNEL;

/// Parts of the names and images of policy controllers, which can run beside Flannel or in its Pods.
const CONTROLLERS: [&str; 7] =
    ["network-polic", "networkpolic", "netpol", "kube-router", "calico", "cilium", "antrea"];

/// NetworkPolicies for which the cluster has no controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnenforcedPolicies {
    /// The first ones, as `namespace/name`.
    pub names: Vec<String>,
    /// Whether the Pod network is Flannel. Otherwise it has no DaemonSet, and a service of the hosts may enforce policies.
    pub is_flannel: bool,
}

impl UnenforcedPolicies {
    /// Returns `None` if the cluster has no NetworkPolicy, or if a DaemonSet may enforce them, as that of an unknown plugin may.
    pub async fn observe(client: &Client) -> Result<Option<Self>, ApiError> {
        let policies = ObjectPath::collection("networking.k8s.io/v1", "NetworkPolicy", "")?;
        let policies = client.sample(&policies, None).await?;
        if policies.is_empty() {
            return Ok(None);
        }
        let mut is_flannel = false;
        for daemon_set in client.list(&ObjectPath::collection("apps/v1", "DaemonSet", "")?, None).await? {
            match Agent::of(&daemon_set).map(Agent::known) {
                Some(Some(known)) if *known == FLANNEL => is_flannel = true,
                Some(_) => return Ok(None),
                None => {}
            }
            if may_enforce(client, &daemon_set).await? {
                return Ok(None);
            }
        }
        let name = |policy: &Value| {
            let field = |name: &str| policy["metadata"][name].as_str().unwrap_or_default();
            format!("{}/{}", field("namespace"), field("name"))
        };
        Ok(Some(Self { names: policies.iter().map(name).collect(), is_flannel }))
    }
}

/// A controller with an unknown name still needs the host's network, and the permission to read the policies.
async fn may_enforce(client: &Client, daemon_set: &Value) -> Result<bool, ApiError> {
    let (metadata, pod) = (&daemon_set["metadata"], &daemon_set["spec"]["template"]["spec"]);
    let containers = pod["containers"].as_array().into_iter().flatten();
    let names = containers.flat_map(|it| [&it["name"], &it["image"]]).chain([&metadata["name"]]);
    if names.filter_map(Value::as_str).any(|name| CONTROLLERS.iter().any(|part| name.contains(part))) {
        return Ok(true);
    }
    if pod["hostNetwork"] != true {
        return Ok(false);
    }
    let namespace = metadata["namespace"].as_str().unwrap_or_default();
    let account = pod["serviceAccountName"].as_str().unwrap_or("default");
    let user = format!("system:serviceaccount:{namespace}:{account}");
    client.may_list(&user, "networking.k8s.io", "networkpolicies").await
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::api::Api;
    use crate::testbed::fake_host::FakeHost;

    fn daemon_set(name: &str, containers: &[&str], directory: &str) -> Value {
        let containers: Vec<Value> = containers.iter().map(|name| json!({ "name": name })).collect();
        let volumes = json!([{ "name": "v", "hostPath": { "path": directory } }]);
        let pod = json!({ "hostNetwork": true, "serviceAccountName": name, "containers": containers, "volumes": volumes });
        json!({ "metadata": { "name": name, "namespace": "n" }, "spec": { "template": { "spec": pod } } })
    }

    /// Whether Flannel ignores the policies. Only the service account `reader` may list them.
    fn observe(policies: usize, daemon_sets: &[Value]) -> Option<bool> {
        let policies = vec![json!({ "metadata": { "name": "deny", "namespace": "shop" } }); policies];
        let daemon_sets = daemon_sets.to_vec();
        let api = Api::reading(move |request, body| match request {
            _ if request.contains("networkpolicies") => (200, json!({ "items": policies })),
            _ if request.contains("daemonsets") => (200, json!({ "items": daemon_sets })),
            _ => (
                201,
                json!({ "status": { "allowed": body["spec"]["user"] == "system:serviceaccount:n:reader" } }),
            ),
        });
        let (found, _) = Testbed::new(FakeHost::ready())
            .run(async |_| UnenforcedPolicies::observe(&api.client().await).await.unwrap());
        found.inspect(|it| assert_eq!(it.names, ["shop/deny"])).map(|it| it.is_flannel)
    }

    #[test]
    fn policies_are_unenforced_only_if_no_daemon_set_may_enforce_them() {
        let plugin = |name, containers: &[&str]| daemon_set(name, containers, "/etc/cni/net.d");
        let flannel = || plugin("kube-flannel-ds", &["kube-flannel"]);
        let beside = |name| [flannel(), daemon_set(name, &["main"], "/lib/modules")];
        assert_eq!(observe(1, &beside("kube-proxy")), Some(true));
        assert_eq!(observe(1, &[]), Some(false));
        assert_eq!(observe(0, &[flannel()]), None);
        assert_eq!(observe(1, &beside("kube-router")), None);
        assert_eq!(observe(1, &beside("reader")), None);
        assert_eq!(
            observe(1, &[plugin("kube-flannel-ds", &["kube-flannel", "kube-network-policies"])]),
            None
        );
        assert_eq!(observe(1, &[plugin("unknown", &["main"])]), None);
    }
}
