//! Tests that a machine can be used again after `reset`, also if `reset` needs a second attempt.

use dev::cluster::CONFLIST;
use lab::cluster::TestCluster as _;

use super::ordinary::CONTROL_PLANE;
use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

/// After each of three resets, `init` succeeds again. At the end the files are the same as after the first `init`.
pub fn reset_and_init(stage: &mut Stage<'_>) -> Result<(), Error> {
    const KEPT: &str = "init-after-reset";
    let cluster = stage.cluster;
    let first = cluster.first()?;
    for round in 1..=3 {
        cluster.reset(first)?;
        let left = stage.run(first, &["ctr", "--namespace", "k8s.io", "containers", "list", "--quiet"])?;
        expect("reset leaves no container", left.trim().is_empty(), &left)?;
        if round == 1 {
            init_before_the_network(stage)?;
        } else {
            cluster.init()?;
        }
        stage.progress.tell(&format!("{}: round {round} of reset and init done", first.name()));
    }
    stage.captures.keep(KEPT, first)?;
    stage.captures.compare(CONTROL_PLANE, KEPT)
}

/// CoreDNS is not scheduled until the node has a Pod network, and runs then.
fn init_before_the_network(stage: &Stage<'_>) -> Result<(), Error> {
    const UNSCHEDULED: &str = "until kubectl --kubeconfig /etc/kubernetes/admin.conf --namespace kube-system wait pods \
        --selector k8s-app=kube-dns --for condition=PodScheduled=False; do sleep 1; done";
    let (cluster, first) = (stage.cluster, stage.cluster.first()?);
    stage.run(first, &["mv", CONFLIST, "/root/network"])?;
    cluster.init()?;
    stage.run(first, &["sh", "-c", UNSCHEDULED])?;
    stage.run(first, &["cp", "/root/network", CONFLIST])?;
    Ok(cluster.wait_for_pods(&["--namespace=kube-system", "--selector=k8s-app=kube-dns"], STEP_TIMEOUT)?)
}

/// A worker is reset and joins again, three times. Without the static Pod directory, which a worker does not need, its
/// kubelet logs "does not exist", and these words then appear in the output of `systemctl status`.
pub fn leave_and_join(stage: &mut Stage<'_>) -> Result<(), Error> {
    const LOGGED: &str =
        "until systemctl status --no-pager kubelet | grep --quiet 'does not exist'; do sleep 0.2; done";
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    let ticket = cluster.join_ticket(false)?;
    for round in 1..=3 {
        cluster.reset(worker)?;
        stage.run(worker, &["rm", "--recursive", "--force", "/etc/kubernetes/manifests"])?;
        cluster.join(worker, &ticket)?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        stage.run(worker, &["sh", "-c", LOGGED])?;
        stage.progress.tell(&format!("{}: round {round} of reset and join done", worker.name()));
    }
    // Restore the directory that the kubelet's package creates, for the next scenario.
    stage.run(worker, &["mkdir", "/etc/kubernetes/manifests"]).map(drop)
}

/// If the container runtime is stopped, `reset` names its socket. Once the runtime is running, a second `reset` completes the work.
pub fn reset_without_runtime(stage: &mut Stage<'_>) -> Result<(), Error> {
    const SOCKET: &str = "containerd.sock";
    let worker = stage.worker()?;
    stage.run(worker, &["systemctl", "stop", "containerd"])?;
    let output = worker.command(&["kubeadm", "reset", "--force"]).timeout(STEP_TIMEOUT).run()?;
    expect("reset names the socket of the runtime", output.both().contains(SOCKET), &output.both())?;
    stage.run(worker, &["systemctl", "start", "containerd"])?;
    stage.cluster.reset(worker)?;
    let left = stage.run(worker, &["ctr", "--namespace", "k8s.io", "containers", "list", "--quiet"])?;
    expect("no container is left", left.trim().is_empty(), &left)
}
