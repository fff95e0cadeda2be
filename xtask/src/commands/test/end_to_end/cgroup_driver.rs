//! Tests switching the cgroup driver of running nodes.

use dev::machine::Machine;
use lab::cluster::TestCluster as _;
use serde_json::json;

use super::stage::{Stage, expect};
use crate::error::Error;

/// The manual steps on a drained node, from the Kubernetes documentation.
const BY_HAND: &str = "systemctl stop kubelet && crictl --runtime-endpoint unix:///run/containerd/containerd.sock rmp --all --force; \
    systemctl stop containerd && \
    sed -i 's/SystemdCgroup = true/SystemdCgroup = false/' /etc/containerd/config.toml && \
    sed -i 's/cgroupDriver: systemd/cgroupDriver: cgroupfs/' /var/lib/kubelet/config.yaml && \
    systemctl start containerd kubelet";
/// The manual change of the cluster's kubelet configuration.
const FOR_ALL: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; \
    kubectl --namespace kube-system get configmap kubelet-config --output yaml | \
    sed 's/cgroupDriver: systemd/cgroupDriver: cgroupfs/' | kubectl replace --filename -";
/// Prints the cgroup of kube-proxy, which runs on every node.
const CGROUP: &str =
    "until process=$(pgrep --oldest kube-proxy); do sleep 0.2; done; cat /proc/$process/cgroup";

/// Checks the host against the first configuration, which has the driver systemd.
const PREFLIGHT: &str = "kubewright init phase preflight --config /root/kubeadm.yaml 2>&1 || true";

/// A wrapper for a network plugin. Like some real plugins, it cannot release an address without the API server.
const NEEDY_PLUGIN: &[u8] = br#"#!/bin/bash
if [ "$CNI_COMMAND" = DEL ] && ! (: > /dev/tcp/127.0.0.1/6443) 2> /dev/null; then
    echo '{"cniVersion": "1.0.0", "code": 11, "msg": "the API server does not answer"}'
    exit 1
fi
exec "$0-itself"
"#;
const PLUGIN: &str = "/opt/cni/bin/ptp";

/// Node by node, runtime and kubelet change from systemd to cgroupfs; Pods run as before.
pub fn migrated(stage: &mut Stage<'_>) -> Result<(), Error> {
    let first = stage.cluster.first()?;
    if !stage.is_reference() {
        // Only the program is tested for this, because in the manual procedure the administrator chooses the order of stopping Pods.
        need_the_api_server(stage, first)?;
    }
    let stored = || {
        stage.cluster.kubectl(&[
            "--namespace=kube-system",
            "get",
            "configmap/kubelet-config",
            "--output=jsonpath={.data.kubelet}",
        ])
    };
    let expected = stored()?.text().replace("cgroupDriver: systemd", "cgroupDriver: cgroupfs");
    for machine in [first, stage.worker()?] {
        if stage.is_reference() {
            by_hand(stage, first, machine)?;
        } else {
            stage.call_by_own_name(machine)?;
            stage.run(machine, &["kubewright", "node", "cgroup-driver", "migrate", "cgroupfs"])?;
        }
    }
    stage.wait_until_ready()?;
    for machine in [first, stage.worker()?] {
        let cgroup = stage.run(machine, &["sh", "-c", CGROUP])?;
        let fact = format!("the runtime makes the cgroups of {}", machine.name());
        expect(&fact, cgroup.contains("/kubepods/") && !cgroup.contains(".slice"), &cgroup)?;
    }
    let found = stored()?.text();
    expect("only the driver has changed in kubelet-config", found == expected, &found)?;
    if !stage.is_reference() {
        let said = stage.run(first, &["sh", "-c", PREFLIGHT])?;
        expect("a kubelet with the other driver gets advice", said.contains("SystemdCgroup"), &said)?;
    }
    let taking =
        stage.cluster.kubectl(&["get", "nodes", "--output", "jsonpath={.items[*].spec.unschedulable}"])?;
    expect("all nodes take Pods", taking.text().is_empty(), &taking.text())
}

/// Runs a DaemonSet whose Pods have their own addresses. They stay on the drained control-plane node, and cannot be stopped
/// without the API server.
fn need_the_api_server(stage: &Stage<'_>, first: &Machine) -> Result<(), Error> {
    stage.run(first, &["mv", PLUGIN, &format!("{PLUGIN}-itself")])?;
    first.write_file(PLUGIN, NEEDY_PLUGIN, 0o755)?;
    let labels = json!({ "app": "addressed" });
    let image = stage.cluster.images().iter().find(|image| image.reference.contains("/agnhost:"));
    let container = json!({
        "name": "pause",
        "image": image.map(|image| &image.reference),
        "args": ["pause"],
    });
    let pod = json!({ "tolerations": [{ "operator": "Exists" }], "containers": [container] });
    let daemons = json!({
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": { "name": "addressed" },
        "spec": {
            "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": pod },
        },
    });
    stage.cluster.apply(&daemons.to_string())?;
    stage.wait_until_ready()
}

fn by_hand(stage: &Stage<'_>, first: &Machine, machine: &Machine) -> Result<(), Error> {
    let name = machine.name().to_string();
    if machine.name() == first.name() {
        stage.run(first, &["sh", "-c", FOR_ALL])?;
    }
    stage.cluster.kubectl(&["drain", &name, "--ignore-daemonsets"])?;
    stage.run(machine, &["sh", "-c", BY_HAND])?;
    stage.cluster.wait_for_nodes(super::STEP_TIMEOUT)?;
    stage.cluster.kubectl(&["uncordon", &name]).map(drop)?;
    Ok(())
}
