//! The namespaces whose Pods the Pod network needs.

use std::collections::BTreeSet;

use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use super::agent::Agent;
use super::known::CALICO;
use crate::observed::workload_hold::DEFAULT_NAMESPACE;

/// The Deployments that Calico has outside the namespace of its agent, if its operator manages it.
const CALICO_DEPLOYMENTS: [&str; 2] = ["tigera-operator", "calico-apiserver"];
/// The namespace of Flannel's manifest. Those of the other known plugins use `kube-system`.
const FLANNEL_NAMESPACE: &str = "kube-flannel";

/// Where the Pods of a network plugin are.
#[derive(Debug, Default)]
pub(crate) struct PluginNamespaces {
    /// Its namespaces, without `default`.
    pub(crate) own: BTreeSet<String>,
    /// How the names of its Pods in `default` begin. `helm install` puts them there if it is given no namespace.
    pub(crate) prefixes_in_default: BTreeSet<String>,
}

impl PluginNamespaces {
    fn add(&mut self, namespace: &str, workload: &str) {
        if namespace == DEFAULT_NAMESPACE {
            self.prefixes_in_default.insert(format!("{workload}-"));
        } else {
            self.own.insert(namespace.into());
        }
    }
}

/// Returns the namespaces of the cluster's plugin. Without a plugin, they are those in which a known one would be installed.
pub(crate) async fn namespaces(client: &Client) -> Result<PluginNamespaces, ApiError> {
    let of_calico = |deployment: Value| {
        let metadata = &deployment["metadata"];
        let name = CALICO_DEPLOYMENTS.into_iter().find(|name| metadata["name"] == *name)?;
        Some((metadata["namespace"].as_str()?.to_owned(), name))
    };
    let deployments = ObjectPath::collection("apps/v1", "Deployment", "")?;
    let calico_deployments = client.summarize(&deployments, None, of_calico).await?;
    Ok(choose(&super::agents(client).await?, &calico_deployments))
}

/// Each of Calico's Deployments is given as its namespace and its name.
fn choose(daemon_sets: &[Value], calico_deployments: &[(String, &str)]) -> PluginNamespaces {
    let mut agents: Vec<Agent<'_>> = daemon_sets.iter().filter_map(Agent::of).collect();
    // Beside a known plugin, another DaemonSet only looks like one.
    if agents.iter().any(|agent| agent.known().is_some()) {
        agents.retain(|agent| agent.known().is_some());
    }
    let mut found = PluginNamespaces::default();
    for agent in &agents {
        // Calico's controllers and Typha are not named after its DaemonSet, as Cilium's operator is.
        found.add(agent.namespace(), if agent.known() == Some(&CALICO) { CALICO.name } else { agent.name() });
    }
    if agents.iter().any(|agent| agent.known() == Some(&CALICO) && agent.owner().is_some()) {
        calico_deployments.iter().for_each(|(namespace, name)| found.add(namespace, name));
    }
    found.own.extend(agents.is_empty().then(|| FLANNEL_NAMESPACE.to_owned()));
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
    fn a_plugin_in_default_is_known_by_the_names_of_its_pods() {
        for (name, prefix) in [("cilium", "cilium-"), ("calico-node", "calico-")] {
            let found = choose(&[agent("default", name)], &[]);
            assert!(found.own.is_empty());
            assert_eq!(Vec::from_iter(found.prefixes_in_default), [prefix]);
        }
    }

    #[test]
    fn only_the_namespaces_of_the_plugin_are_chosen() {
        let chosen = |agents: &[Value]| {
            Vec::from_iter(choose(agents, &[("tigera-operator".into(), "tigera-operator")]).own)
        };
        assert_eq!(chosen(&[agent("cilium", "cilium"), agent("monitoring", "scanner")]), ["cilium"]);
        assert_eq!(chosen(&[agent("kube-ovn", "kube-ovn-cni")]), ["kube-ovn"]);
        assert_eq!(chosen(&[agent("kube-system", "calico-node")]), ["kube-system"]);
        assert_eq!(chosen(&[]), ["kube-flannel"]);
        let mut of_operator = agent("calico-system", "calico-node");
        of_operator["metadata"]["ownerReferences"] = json!([{ "kind": "Installation" }]);
        assert_eq!(chosen(&[of_operator]), ["calico-system", "tigera-operator"]);
    }
}
