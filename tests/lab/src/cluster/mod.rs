//! What only tests do with clusters.

mod etcd;
mod network;

use std::path::Path;
use std::time::Duration;

use dev::cluster::kubectl::{Look, is_ready, name, wait_for};
use dev::cluster::{Cluster, ClusterError, ClusterSpec, ControlPlaneJoins, add_plain};
use dev::components::ComponentSet;
use dev::machine::{Claim, ClusterName, Lab, Machine, Output};
use dev::progress::Progress;
pub use etcd::{EtcdMember, etcd_members};
pub use network::{NetworkFault, check_network};
use serde_json::Value;

/// What tests do with a cluster beyond what `kubewright dev` does.
pub trait TestCluster<'lab>: Sized {
    /// Like [`Cluster::up`], but removes any existing cluster first.
    fn up_anew(
        lab: &'lab Lab,
        set: &ComponentSet,
        spec: &ClusterSpec,
        progress: &mut dyn Progress,
    ) -> Result<Self, ClusterError>;

    /// Like [`Cluster::bootstrap_with`], with the default configuration.
    fn bootstrap(
        &self,
        control_planes: ControlPlaneJoins,
        progress: &mut dyn Progress,
    ) -> Result<(), ClusterError>;

    /// Runs `init` on the first machine.
    fn init(&self) -> Result<Output, ClusterError>;

    /// Resets a machine and, unless it is the first, deletes its Node from the cluster.
    fn reset(&self, machine: &Machine) -> Result<(), ClusterError>;

    /// Applies objects that are given as JSON or YAML.
    fn apply(&self, manifest: &str) -> Result<Output, ClusterError>;

    /// Waits until there is at least one Pod that the arguments (as of `kubectl get pods`) select, and all are ready.
    fn wait_for_pods(&self, arguments: &[&str], patience: Duration) -> Result<(), ClusterError>;

    /// The etcd members, according to the member on the first machine.
    fn etcd_members(&self) -> Result<Vec<EtcdMember>, ClusterError>;
}

impl<'lab> TestCluster<'lab> for Cluster<'lab> {
    fn up_anew(
        lab: &'lab Lab,
        set: &ComponentSet,
        spec: &ClusterSpec,
        progress: &mut dyn Progress,
    ) -> Result<Self, ClusterError> {
        lab.down(&spec.name)?;
        Cluster::up(lab, set, spec, progress)
    }

    fn bootstrap(
        &self,
        control_planes: ControlPlaneJoins,
        progress: &mut dyn Progress,
    ) -> Result<(), ClusterError> {
        self.bootstrap_with(&self.init_config()?, control_planes, progress)
    }

    fn init(&self) -> Result<Output, ClusterError> {
        self.init_with(&self.init_config()?)
    }

    fn reset(&self, machine: &Machine) -> Result<(), ClusterError> {
        self.kubeadm(machine, &["reset", "--force"])?;
        if machine.name() != self.first()?.name() {
            self.kubectl(&["delete", "node", "--ignore-not-found", machine.name()])?;
        }
        Ok(())
    }

    fn apply(&self, manifest: &str) -> Result<Output, ClusterError> {
        self.kubectl_with(&["apply", "--filename", "-"], manifest.into())
    }

    fn wait_for_pods(&self, arguments: &[&str], patience: Duration) -> Result<(), ClusterError> {
        wait_for(&format!("Pods to be Ready ({})", arguments.join(" ")), patience, || {
            let pods = match self.list(&[&["pods"], arguments].concat()) {
                Ok(pods) => pods,
                Err(error) => return Ok(Look::NotYet(error.to_string())),
            };
            if pods.is_empty() {
                return Ok(Look::NotYet("there is none".to_owned()));
            }
            let missing: Vec<_> = pods.iter().filter(|pod| !is_ready(pod)).map(describe_pod).collect();
            Ok(Look::unless_missing(&missing))
        })
    }

    fn etcd_members(&self) -> Result<Vec<EtcdMember>, ClusterError> {
        etcd_members(self.first()?)
    }
}

/// A Pod's name, with what is known about why it isn't ready.
fn describe_pod(pod: &Value) -> String {
    let text = |path: &str| pod.pointer(path).and_then(Value::as_str);
    let containers = pod.pointer("/status/containerStatuses").and_then(Value::as_array);
    let waiting = containers
        .into_iter()
        .flatten()
        .filter_map(|container| container.pointer("/state/waiting/reason").and_then(Value::as_str));
    let known = [text("/status/phase"), text("/status/reason"), text("/status/message")];
    let known: Vec<_> = known.into_iter().flatten().chain(waiting).collect();
    format!("{} ({})", name(pod).unwrap_or_default(), known.join(", "))
}

/// Boots machines with these names from the tree of a distribution. They can resolve each other and nothing else.
pub fn boot_plain<'lab>(
    lab: &'lab Lab,
    rootfs: &Path,
    cluster: &ClusterName,
    names: &[&str],
) -> Result<(Claim<'lab>, Vec<Machine>), ClusterError> {
    lab.down(cluster)?;
    let claim = lab.claim(cluster)?;
    let machines = add_plain(&claim, &[rootfs.to_owned()], names)?;
    Ok((claim, machines))
}

/// Adds fields to the document of a kind, which must not have them yet.
pub fn add_fields(config: &str, kind: &str, fields: &str) -> String {
    let line = format!("kind: {kind}\n");
    config.replacen(&line, &format!("{line}{fields}"), 1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_that_isn_t_ready_says_why() {
        let check = |status: Value, expected: &str| {
            assert_eq!(describe_pod(&json!({ "metadata": { "name": "p" }, "status": status })), expected);
        };
        check(json!({ "phase": "Pending" }), "p (Pending)");
        check(
            json!({ "phase": "Failed", "reason": "Evicted", "message": "disk" }),
            "p (Failed, Evicted, disk)",
        );
        let waiting = json!([{ "state": { "waiting": { "reason": "ErrImageNeverPull" } } }]);
        check(json!({ "phase": "Pending", "containerStatuses": waiting }), "p (Pending, ErrImageNeverPull)");
    }

    #[test]
    fn fields_are_added_to_the_document_of_a_kind() {
        let added = add_fields("kind: A\n---\nkind: B\nold: 1\n", "B", "new: 2\n");
        assert_eq!(added, "kind: A\n---\nkind: B\nnew: 2\nold: 1\n");
    }
}
