//! Switches the kubelets of a running cluster to signed serving certificates.

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

/// The manual steps from the documentation: this one runs on a control-plane node, then `ON_A_NODE` runs on each node.
const IN_THE_CLUSTER: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; kubectl --namespace kube-system get configmap kubelet-config --output yaml | \
    sed 's/^    kind: KubeletConfiguration$/&\\n    serverTLSBootstrap: true/' | kubectl replace --filename -";
const ON_A_NODE: &str =
    "echo 'serverTLSBootstrap: true' >>/var/lib/kubelet/config.yaml && systemctl restart kubelet";

/// After a running cluster is switched to signed serving certificates, each kubelet requests one.
pub fn switched_on(stage: &mut Stage<'_>) -> Result<(), Error> {
    const REQUESTS: [&str; 6] = [
        "get",
        "csr",
        "--field-selector",
        "spec.signerName=kubernetes.io/kubelet-serving",
        "--output",
        "jsonpath={.items[*].spec.username}",
    ];
    let cluster = stage.cluster;
    let first = cluster.first()?;
    if stage.is_reference() {
        stage.run(first, &["sh", "-c", IN_THE_CLUSTER])?;
        for machine in cluster.machines() {
            stage.run(machine, &["sh", "-c", ON_A_NODE])?;
        }
    } else {
        stage.call_by_own_name(first)?;
        cluster.let_in(first)?;
        let host = format!("root@{}", stage.worker()?.addresses().v4);
        stage.run(first, &["kubewright", "certs", "kubelet-serving", "enable", &host])?;
    }
    eventually(STEP_TIMEOUT, || {
        let asked = cluster.kubectl(&REQUESTS)?.text();
        let all = cluster.machines().iter().all(|it| asked.contains(&format!("system:node:{}", it.name())));
        expect("every node has asked for a certificate", all, &asked)
    })?;
    Ok(cluster.wait_for_nodes(STEP_TIMEOUT)?)
}
