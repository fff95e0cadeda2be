//! Compares the number of hosts with what Kubernetes supports, and with the cluster's Pod range.

use std::path::Path;

use host::diagnostic::Fault;
use kubeadm::observed::node_limit::MAX_NODES;
use lifecycle::settings::shared_settings::{ClusterFields, PodRange};
use serde_json::Value;

use kubeadm::context::finding::CheckName;
use kubeadm::preflight::IgnoredChecks;

use super::{ClusterFile, State};
use crate::FleetError;

/// The name of the check for `ignorePreflightErrors`.
const POD_RANGE_CHECK: &str = "PodRange";
/// The first range that `init --network` tries if none is given. The others have the same size.
const CHOSEN_RANGE: &str = "10.244.0.0/16";

impl ClusterFile {
    /// Whether `ignorePreflightErrors` covers the check of this name.
    pub(crate) fn ignores(&self, check: &str) -> bool {
        IgnoredChecks::new(&self.ignore_preflight_errors).covers(&CheckName(check.into()))
    }

    /// Fails if the Pod range of a new cluster is too small for the hosts and `further` nodes.
    pub fn check_pod_range(&self, path: &Path, further: usize) -> Result<(), FleetError> {
        let nodes = self.nodes(further);
        let Some(range) = self.pod_range().filter(|range| range.nodes < nodes) else { return Ok(()) };
        if self.ignores(POD_RANGE_CHECK) {
            return Ok(());
        }
        let prefix = u32::from(range.node_mask).saturating_sub(nodes.next_power_of_two().ilog2());
        let message = format!(
            "{}, and a running cluster cannot change it; under kubeadm, give the ClusterConfiguration a networking.podSubnet of \
             /{prefix} or larger; if the Pod network assigns addresses by itself, add {POD_RANGE_CHECK} to ignorePreflightErrors",
            shortage(&range, nodes)
        );
        let fault = Fault { place: Some(path.display().to_string()), message, suggestion: None };
        Err(FleetError::File { path: path.into(), faults: vec![fault] })
    }

    /// Returns a warning for each limit that the hosts and `further` nodes exceed. The Pod range of a `running` cluster
    /// counts, whatever the file says.
    pub fn size_warnings(&self, running: Option<&ClusterFields>, further: usize) -> Vec<String> {
        let nodes = self.nodes(further);
        let unsupported = (nodes as u64 > MAX_NODES).then(|| {
            format!("the cluster is to have {nodes} nodes, and Kubernetes supports at most {MAX_NODES}")
        });
        let range = running.map_or_else(|| self.pod_range(), |cluster| cluster.pod_range.clone());
        let short = range.filter(|range| range.nodes < nodes).map(|range| {
            let consequence =
                "the others get no addresses for Pods, unless the Pod network assigns them by itself";
            format!("{}; {consequence}", shortage(&range, nodes))
        });
        unsupported.into_iter().chain(short).collect()
    }

    fn nodes(&self, further: usize) -> usize {
        self.hosts.iter().filter(|host| host.state == State::Present).count() + further
    }

    /// Whether Pods or Services get IPv6 addresses, so that hosts must forward IPv6.
    pub(crate) fn has_ipv6_range(&self) -> bool {
        let mut ranges = self
            .kubeadm
            .iter()
            .flat_map(|document| ["podSubnet", "serviceSubnet"].map(|field| &document["networking"][field]));
        ranges.any(|range| range.as_str().is_some_and(|range| range.contains(':')))
    }

    /// The Pod range that a new cluster gets.
    fn pod_range(&self) -> Option<PodRange> {
        let configuration = self.kubeadm.iter().find(|document| document["kind"] == "ClusterConfiguration");
        let configuration = configuration.unwrap_or(&Value::Null);
        let given = configuration["networking"]["podSubnet"].as_str().filter(|ranges| !ranges.is_empty());
        PodRange::tightest(given.or(self.network.as_ref().map(|_| CHOSEN_RANGE))?, configuration)
    }
}

fn shortage(range: &PodRange, wanted: usize) -> String {
    let PodRange { range, node_mask, nodes } = range;
    format!("the Pod range {range} has a /{node_mask} for only {nodes} of {wanted} nodes")
}

#[cfg(test)]
mod tests {
    use host::Explain;

    use super::*;

    /// Returns a file with one host that counts.
    fn file(fields: &str) -> ClusterFile {
        let text = format!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n{fields}\n\
             hosts: [{{name: a, role: control-plane}}, {{name: b, state: absent}}]\n"
        );
        ClusterFile::parse(Path::new("c"), &text).unwrap()
    }

    fn with_range(ranges: &str, argument: &str) -> ClusterFile {
        file(&format!(
            "kubeadm: [{{kind: ClusterConfiguration, networking: {{podSubnet: '{ranges}'}}, controllerManager: {{extraArgs: [{argument}]}}}}]"
        ))
    }

    #[test]
    fn a_new_cluster_needs_a_part_of_its_pod_range_for_each_node() {
        let refusal = |file: &ClusterFile, nodes: usize| {
            file.check_pod_range(Path::new("c"), nodes - 1)
                .err()
                .map(|error| error.faults().remove(0).message)
        };
        assert_eq!(refusal(&file("network: flannel"), 256), None);
        let message = refusal(&file("network: flannel"), 257).unwrap();
        assert!(
            message.starts_with("the Pod range 10.244.0.0/16 has a /24 for only 256 of 257 nodes"),
            "{message}"
        );
        assert!(message.contains("podSubnet of /15 or larger"), "{message}");
        let both = with_range("10.0.0.0/12,fd00::/56", "{name: node-cidr-mask-size-ipv6, value: '66'}");
        assert_eq!(refusal(&both, 1024), None);
        assert!(refusal(&both, 3000).unwrap().contains("fd00::/56 has a /66 for only 1024 of 3000 nodes"));
        let undivided = with_range("10.0.0.0/16", "{name: allocate-node-cidrs, value: 'false'}");
        for file in [undivided, file(""), file("network: calico\nignorePreflightErrors: [PodRange]")] {
            assert_eq!(refusal(&file, 5000), None);
        }
    }

    #[test]
    fn a_running_cluster_gets_warnings_by_its_own_range() {
        let large = with_range("10.0.0.0/10", "");
        assert!(large.size_warnings(None, 4999).is_empty());
        assert_eq!(
            large.size_warnings(None, 5000),
            ["the cluster is to have 5001 nodes, and Kubernetes supports at most 5000"]
        );
        let running = ClusterFields {
            pod_range: PodRange::tightest("10.1.0.0/22", &Value::Null),
            ..Default::default()
        };
        assert!(large.size_warnings(Some(&running), 3).is_empty());
        let warnings = large.size_warnings(Some(&running), 4);
        assert!(
            warnings[0].starts_with("the Pod range 10.1.0.0/22 has a /24 for only 4 of 5 nodes; "),
            "{warnings:?}"
        );
    }
}
