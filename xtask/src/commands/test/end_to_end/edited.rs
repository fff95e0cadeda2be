//! Tests `init` with manifests that were edited by hand beforehand.

use dev::cluster::kubeadm_config::PATH;
use lab::cluster::add_fields;

use super::stage::{Stage, expect};
use crate::error::Error;

const MANIFESTS: [&str; 3] = ["sh", "-c", "sha256sum /etc/kubernetes/manifests/*"];
/// `init` skips these phases, and uses the existing manifests.
const SKIPPED: &str = "skipPhases: [control-plane, etcd]\n";
/// The manifests whose existence the preflight checks must ignore.
const PRESENT: [&str; 4] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"];

/// `init` creates a cluster from manifests that its phases wrote and that were then edited, and leaves them unchanged.
pub fn manifests(stage: &mut Stage<'_>) -> Result<(), Error> {
    const EDIT: &str = "sed --in-place 's/^    - kube-apiserver$/&\\n    - --max-requests-inflight=321/' \
                        /etc/kubernetes/manifests/kube-apiserver.yaml";
    const RUNNING: [&str; 3] = ["pgrep", "--full", "kube-apiserver.*--max-requests-inflight=321"];
    let cluster = stage.cluster;
    let first = cluster.first()?;
    let config = cluster.init_config()?;
    first.write_file(PATH, config.as_bytes(), 0o600)?;
    for phase in [["control-plane", "all"], ["etcd", "local"]] {
        cluster.kubeadm(first, &[&["init", "phase"], &phase[..], &["--config", PATH]].concat())?;
    }
    stage.run(first, &["sh", "-c", EDIT])?;
    let edited = stage.run(first, &MANIFESTS)?;
    first.write_file(PATH, add_fields(&config, "InitConfiguration", SKIPPED).as_bytes(), 0o600)?;
    let ignored =
        PRESENT.map(|name| format!("FileAvailable--etc-kubernetes-manifests-{name}.yaml")).join(",");
    cluster.kubeadm(first, &["init", "--config", PATH, "--ignore-preflight-errors", &ignored])?;
    let found = stage.run(first, &MANIFESTS)?;
    expect("the manifests are those that were edited", found == edited, &found)?;
    stage.run(first, &RUNNING)?;
    cluster.join(stage.worker()?, &cluster.join_ticket(false)?)?;
    stage.wait_until_ready()
}
