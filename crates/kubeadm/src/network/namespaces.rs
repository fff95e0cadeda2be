//! The namespaces whose Pods the Pod network needs.

use std::collections::BTreeSet;

use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use super::agent::Agent;
use super::known::CALICO;

/// The Deployments that Calico has outside the namespace of its agent, if its operator manages it.
const CALICO_DEPLOYMENTS: [&str; 2] = ["tigera-operator", "calico-apiserver"];
/// The namespace of Flannel's manifest. Those of the other known plugins use `kube-system`.
const FLANNEL_NAMESPACE: &str = "kube-flannel";

/// Returns the namespaces of the cluster's plugin. Without a plugin, they are those in which a known one would be installed.
pub(crate) async fn namespaces(client: &Client) -> Result<BTreeSet<String>, ApiError> {
    let of_calico = |deployment: Value| {
        let metadata = &deployment["metadata"];
        let is_of_calico = CALICO_DEPLOYMENTS.iter().any(|name| metadata["name"] == *name);
        metadata["namespace"].as_str().filter(|_| is_of_calico).map(String::from)
    };
    let deployments = ObjectPath::collection("apps/v1", "Deployment", "")?;
    let calico_namespaces = client.summarize(&deployments, None, of_calico).await?;
    Ok(choose(&super::agents(client).await?, calico_namespaces))
}

fn choose(daemon_sets: &[Value], calico_namespaces: Vec<String>) -> BTreeSet<String> {
    let mut agents: Vec<Agent<'_>> = daemon_sets.iter().filter_map(Agent::of).collect();
    // Beside a known plugin, another DaemonSet only looks like one.
    if agents.iter().any(|agent| agent.known().is_some()) {
        agents.retain(|agent| agent.known().is_some());
    }
    let mut found: BTreeSet<String> = agents.iter().map(|agent| agent.namespace().into()).collect();
    if agents.iter().any(|agent| agent.known() == Some(&CALICO) && agent.owner().is_some()) {
        found.extend(calico_namespaces);
    }
    found.extend(agents.is_empty().then(|| FLANNEL_NAMESPACE.to_owned()));
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn agent(namespace: &str, name: &str) -> Value {
        let pod = json!({ "hostNetwork": true, "volumes": [{ "hostPath": { "path": "/etc/cni/net.d" } }] });
        json!({ "metadata": { "namespace": namespace, "name": name }, "spec": { "template": { "spec": pod } } })
    }

    #[test]
    fn only_the_namespaces_of_the_plugin_are_chosen() {
        let chosen = |agents: &[Value]| Vec::from_iter(choose(agents, vec!["tigera-operator".into()]));
        assert_eq!(chosen(&[agent("cilium", "cilium"), agent("monitoring", "scanner")]), ["cilium"]);
        assert_eq!(chosen(&[agent("kube-ovn", "kube-ovn-cni")]), ["kube-ovn"]);
        assert_eq!(chosen(&[agent("kube-system", "calico-node")]), ["kube-system"]);
        assert_eq!(chosen(&[]), ["kube-flannel"]);
        let mut of_operator = agent("calico-system", "calico-node");
        of_operator["metadata"]["ownerReferences"] = json!([{ "kind": "Installation" }]);
        assert_eq!(chosen(&[of_operator]), ["calico-system", "tigera-operator"]);
    }
}
