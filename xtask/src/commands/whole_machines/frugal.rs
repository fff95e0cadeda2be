//! A control plane that an emulated processor can carry. The kubelet keeps its default settings.
//!
//! With kubeadm's defaults, an idle control plane needs more than two such processors: probes open TLS connections every second,
//! and the controller manager and the scheduler lose their Leases, exit, and start again.

use dev::machine::Machine;

use super::stage::Stage;
use crate::error::Error;

/// Creates the cluster on a machine that [`configure`] has set up.
pub const INIT: &str = "kubewright init --config /root/init.yaml";
/// The flag with which the commands of `upgrade` keep the probes, and wait long enough.
pub const UPGRADE_FLAG: &str = "--config /root/upgrade.yaml";

/// Ends with the `ClusterConfiguration`, so that fields can be appended to it.
const INIT_CONFIG: &str = "apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
patches: {directory: /root/patches}
timeouts: {controlPlaneComponentHealthCheck: 20m}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
encryptionAlgorithm: ECDSA-P256
networking: {podSubnet: 10.244.0.0/16}
controllerManager: {extraArgs: [{name: leader-elect, value: 'false'}]}
scheduler: {extraArgs: [{name: leader-elect, value: 'false'}]}
";
const UPGRADE_CONFIG: &str = "apiVersion: kubeadm.k8s.io/v1beta4
kind: UpgradeConfiguration
apply: {patches: {directory: /root/patches}}
node: {patches: {directory: /root/patches}}
timeouts: {controlPlaneComponentHealthCheck: 20m, upgradeManifests: 20m, kubernetesAPICall: 5m}
";
/// Each component, and whether it has a readiness probe.
const COMPONENTS: [(&str, bool); 4] =
    [("etcd", true), ("kube-apiserver", true), ("kube-controller-manager", false), ("kube-scheduler", true)];
/// Gives Pods more processor time than the kubelet and the container runtime. An API server exits if its start takes too long.
const PODS_FIRST: &str = "systemctl set-property system.slice CPUWeight=25";

/// Writes the files for a control plane with ECDSA keys, without leader election, and with fewer probes. `further` has more fields
/// of the `ClusterConfiguration`.
pub fn configure(stage: &Stage<'_>, machine: &Machine, further: &str) -> Result<(), Error> {
    for (name, has_readiness) in COMPONENTS {
        let readiness = if has_readiness { ", readinessProbe: {periodSeconds: 15}" } else { "" };
        let probes = format!(
            "livenessProbe: {{periodSeconds: 120}}, startupProbe: {{failureThreshold: 120}}{readiness}"
        );
        let patch = format!("spec: {{containers: [{{name: {name}, {probes}}}]}}\n");
        machine.write_file(&format!("/root/patches/{name}.yaml"), patch.as_bytes(), 0o600)?;
    }
    machine.write_file("/root/init.yaml", format!("{INIT_CONFIG}{further}").as_bytes(), 0o600)?;
    machine.write_file("/root/upgrade.yaml", UPGRADE_CONFIG.as_bytes(), 0o600)?;
    stage.step(machine, "Pods get most of the processors", PODS_FIRST).map(drop)
}
