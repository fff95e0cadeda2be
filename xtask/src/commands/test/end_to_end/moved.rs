//! Tests a cluster with an intermediate CA, whose endpoint moves to a load balancer.

use dev::cluster::kubeadm_config::API_PORT;
use dev::machine::Machine;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

/// The DNS name of the control-plane endpoint.
const ENDPOINT: &str = "cluster-endpoint";
/// Creates a root CA, and the cluster's CA below it.
const AUTHORITY: &str = "set -e; mkdir --parents /root/root /etc/kubernetes/pki; cd /root/root
openssl req -x509 -newkey rsa:2048 -nodes -keyout root.key -out root.crt -subj /CN=root -days 30 \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
openssl req -newkey rsa:2048 -nodes -keyout /etc/kubernetes/pki/ca.key -subj /CN=kubernetes -out ca.csr
printf 'basicConstraints=critical,CA:TRUE\\nkeyUsage=critical,digitalSignature,keyEncipherment,keyCertSign\\nsubjectAltName=DNS:kubernetes\\n' >extensions
openssl x509 -req -in ca.csr -CA root.crt -CAkey root.key -CAcreateserial -days 20 -extfile extensions -out ca.crt
cp ca.crt /etc/kubernetes/pki/ca.crt";
/// Verifies the certificates' chains up to the root CA.
const VERIFY: &str = "cd /etc/kubernetes/pki && openssl verify -CAfile /root/root/root.crt -untrusted /root/root/ca.crt \
                      apiserver.crt apiserver-kubelet-client.crt /var/lib/kubelet/pki/kubelet-client-current.pem";

/// `init` signs with an intermediate CA, and a worker joins. Both use an endpoint name from `/etc/hosts`.
pub fn below_a_root(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    for machine in [first, worker] {
        lead_to(stage, machine, first)?;
    }
    stage.run(first, &["sh", "-c", AUTHORITY])?;
    let address = format!("controlPlaneEndpoint: \"{}:{API_PORT}\"", first.addresses().v4);
    let named = format!("controlPlaneEndpoint: \"{ENDPOINT}:{API_PORT}\"");
    cluster.init_with(&cluster.init_config()?.replace(&address, &named))?;
    cluster.join(worker, &cluster.join_ticket(false)?)?;
    stage.wait_until_ready()?;
    stage.run(first, &["sh", "-c", VERIFY]).map(drop)
}

/// The name moves to a load balancer. No certificate has to change, and the clients continue through the load balancer.
pub fn to_a_balancer(stage: &mut Stage<'_>) -> Result<(), Error> {
    const CHECKSUMS: [&str; 3] = ["sh", "-c", "sha256sum /etc/kubernetes/pki/*.crt"];
    const CLIENTS: [&str; 3] = ["sh", "-c", "ss --no-header --tcp state established 'sport = :6443'"];
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    let before = stage.run(first, &CHECKSUMS)?;
    let forward = format!("TCP:{}:{API_PORT}", first.addresses().v4);
    let listen = format!("TCP-LISTEN:{API_PORT},fork,reuseaddr");
    stage.run(worker, &["systemd-run", "--unit=balancer", "socat", &listen, &forward])?;
    for machine in [first, worker] {
        lead_to(stage, machine, worker)?;
        stage.run(machine, &["systemctl", "restart", "kubelet"])?;
    }
    let get = ["kubectl", "--kubeconfig", "/etc/kubernetes/admin.conf", "get", "nodes"];
    stage.run(first, &get)?;
    // One client is enough: the kubelet of the control-plane node talks to its local API server.
    eventually(STEP_TIMEOUT, || {
        expect("clients come through the load balancer", !stage.run(worker, &CLIENTS)?.is_empty(), "none")
    })?;
    stage.wait_until_ready()?;
    let after = stage.run(first, &CHECKSUMS)?;
    expect("no certificate has changed", before == after, &after)
}

/// Points the endpoint's name at `target` in a machine's `/etc/hosts`.
fn lead_to(stage: &Stage<'_>, machine: &Machine, target: &Machine) -> Result<(), Error> {
    let write = format!(
        "sed '/{ENDPOINT}/d' /etc/hosts >/tmp/hosts; echo '{} {ENDPOINT}' >>/tmp/hosts; cat /tmp/hosts >/etc/hosts",
        target.addresses().v4
    );
    stage.run(machine, &["sh", "-c", &write]).map(drop)
}
