//! Checks that a node's credentials cannot obtain a certificate with which the node could impersonate an API server.

use std::time::Duration;

use dev::cluster::Cluster;
use dev::machine::Machine;

use super::super::test::expect;
use crate::error::Error;
use crate::fixture::eventually;

/// The timer approves every 20 seconds.
const APPROVAL_TIMEOUT: Duration = Duration::from_secs(90);

/// Adds the address `$1` and the name `kubernetes` to the node's own Node object. Then requests a certificate for them, and
/// an ordinary one. The kubelet is stopped meanwhile, because it would correct its Node.
const ASK: &str = r#"set -e
export KUBECONFIG=/etc/kubernetes/kubelet.conf
node=$(hostname)
systemctl stop kubelet
server=$(kubectl config view --output 'jsonpath={.clusters[0].cluster.server}')
curl --silent --show-error --fail --output /dev/null --cacert /etc/kubernetes/pki/ca.crt --cert /var/lib/kubelet/pki/kubelet-client-current.pem \
    --request PATCH --header 'Content-Type: application/strategic-merge-patch+json' $server/api/v1/nodes/$node/status \
    --data '{"status": {"addresses": [{"type": "ExternalIP", "address": "'$1'"}, {"type": "ExternalDNS", "address": "kubernetes"}]}}'
ask() {
    openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout /dev/null -subj "/O=system:nodes/CN=system:node:$node" \
        -addext "subjectAltName=$2" -out /root/$1.csr 2>/dev/null
    printf '{apiVersion: certificates.k8s.io/v1, kind: CertificateSigningRequest, metadata: {name: %s}, spec: {
        signerName: kubernetes.io/kubelet-serving, usages: [digital signature, server auth], request: %s}}' \
        $1 $(base64 --wrap 0 /root/$1.csr) | kubectl create --filename -
    rm /root/$1.csr
}
ask foreign DNS:$node,DNS:kubernetes,IP:$1
ask ordinary DNS:$node,IP:$2
"#;

/// Checks that a worker's request for an API server's names is not approved, and that the one for its own name is.
pub fn wait(cluster: &Cluster<'_>, worker: &Machine) -> Result<(), Error> {
    let first = cluster.first()?;
    let address = |machine: &Machine| machine.identity().addresses().v4.to_string();
    let ask = ["sh", "-c", ASK, "ask", &address(first), &address(worker)];
    worker.command(&ask).succeed()?;
    let conditions = |name: &str| -> Result<String, Error> {
        let state = ["get", "csr", name, "--output", "jsonpath={.status.conditions[*].type}"];
        Ok(cluster.kubectl(&state)?.text())
    };
    eventually(APPROVAL_TIMEOUT, || {
        let approved = conditions("ordinary")?;
        expect("a node gets a certificate for its own name by itself", approved == "Approved", &approved)
    })?;
    let foreign = conditions("foreign")?;
    expect("a node gets no certificate for the names of an API server", foreign.is_empty(), &foreign)?;
    let confirm = first.command(&["kubewright", "certs", "kubelet-serving", "approve", "foreign"]).run()?;
    expect("nor does a person confirm them", !confirm.success(), &confirm.both())?;
    cluster.kubectl(&["delete", "csr", "foreign", "ordinary"])?;
    worker.command(&["systemctl", "start", "kubelet"]).succeed()?;
    Ok(())
}
