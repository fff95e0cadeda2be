//! The facts that a cluster file gives without a cluster.

use std::collections::BTreeSet;
use std::path::Path;

use fleet::FleetError;
use fleet::file::{ClusterFile, HostSpec, State, document};
use lifecycle::capacity::{Addon, Configuration, Facts, MAX_PODS_PER_NODE};
use serde_json::Value;

use super::usage;
use crate::commands::{Command, Failure};

/// The first Pod range that `init` tries for a Pod network. The others have the same size.
const CHOSEN_POD_RANGE: &str = "10.244.0.0/16";

/// Reads a cluster file. Its bundles and patches need not exist yet.
pub(super) fn facts(command: &Command<'_>, path: &Path) -> Result<Facts, Failure> {
    let (host, failed) = (command.context.host, |e: FleetError| Failure::of(&e));
    let missing =
        || usage(format!("{} does not exist", path.display()), "for an example: kubewright cluster example");
    let text = document::load(host, path).map_err(failed)?.ok_or_else(missing)?;
    let mut file = ClusterFile::parse(path, &text).map_err(failed)?;
    let release = command.context.release_for(&file.kubernetes_version);
    file.read_documents(path, &text, host, release).map_err(failed)?;
    file.check_new_settings(path).map_err(failed)?;
    Ok(of_file(&file, &text))
}

fn of_file(file: &ClusterFile, text: &str) -> Facts {
    let document = |kind: &str| file.kubeadm.iter().find(|it| it["kind"] == kind).unwrap_or(&Value::Null);
    let mut configuration = Configuration::from(document("ClusterConfiguration"));
    if let Some(endpoint) = file.endpoint_address() {
        configuration.endpoint = endpoint;
    }
    if configuration.pod_subnet.is_empty() && file.network_name().is_some() {
        configuration.pod_subnet = CHOSEN_POD_RANGE.into();
    }
    let shared = document("KubeletConfiguration")["maxPods"].as_u64().filter(|pods| *pods > 0);
    let max_pods = |host: &HostSpec| {
        let own = host.kubelet_extra_args.iter().rfind(|argument| argument.name == "max-pods");
        own.and_then(|argument| argument.value.parse::<u64>().ok()).or(shared).unwrap_or(MAX_PODS_PER_NODE)
    };
    let hosts = || file.hosts.iter().filter(|host| host.state == State::Present);
    let zones: BTreeSet<&str> = hosts().filter_map(|host| host.zone.as_deref()).collect();
    let fields = yaml::parse(text).map(|document| document.root.to_json()).unwrap_or_default();
    Facts {
        nodes: hosts().count() as u64,
        zones: zones.len() as u64,
        max_pods: hosts().map(max_pods).max(),
        configuration: Some(configuration),
        addons: Some(Addon::planned(document("ClusterConfiguration"), &fields["addons"])),
        unseen: vec!["machines, Pods and etcd: a cluster file does not describe them".into()],
        ..Facts::default()
    }
}

#[cfg(test)]
mod tests {
    use lifecycle::capacity::assess;

    use super::*;

    #[test]
    fn a_file_gives_hosts_ranges_and_the_highest_max_pods() {
        let text = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
endpoint: proxy
network: flannel
kubeadm: [{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, maxPods: 50}]
hosts:
- {name: cp1, role: control-plane, zone: a}
- {name: w1, zone: b, kubeletExtraArgs: [{name: max-pods, value: '250'}]}
- {name: w2, zone: c, state: absent}
";
        let facts = of_file(&ClusterFile::parse(Path::new("cluster.yaml"), text).unwrap(), text);
        assert_eq!((facts.nodes, facts.zones, facts.max_pods), (2, 2, Some(250)));
        let found = assess(&facts, 3000);
        let row = found.exceeded().unwrap();
        assert_eq!((row.rule, row.usage.unwrap().limit), ("pod-range", 256));
        assert!(found.rows.iter().any(|row| row.rule == "proxy"));
        assert_eq!(found.unchecked[..3], ["Pods", "containers", "etcd database"]);
    }
}
