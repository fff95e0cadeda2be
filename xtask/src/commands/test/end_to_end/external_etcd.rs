//! Tests a control plane with external etcd.

use dev::machine::Machine;
use lab::cluster::add_fields;

use super::stage::{Stage, expect};
use crate::error::Error;

/// Where the machine that runs etcd has its certificates.
const PKI: &str = "/etc/etcd/pki";

/// The files that the control plane needs, each with its path there.
const CLIENT_FILES: [(&str, &str); 3] = [
    ("etcd/ca.crt", "/etc/kubernetes/pki/etcd/ca.crt"),
    ("apiserver-etcd-client.crt", "/etc/kubernetes/pki/apiserver-etcd-client.crt"),
    ("apiserver-etcd-client.key", "/etc/kubernetes/pki/apiserver-etcd-client.key"),
];

/// `init` works with an etcd that runs on the worker, not managed by a kubelet. The worker joins as usual.
pub fn on_another_machine(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    let endpoint = start_etcd(stage, worker)?;
    for (from, to) in CLIENT_FILES {
        first.write_file(to, &worker.read_file(&format!("{PKI}/{from}"))?, 0o600)?;
    }
    let [ca, certificate, key] = CLIENT_FILES.map(|(_, path)| path);
    let fields = format!(
        "etcd:\n  external:\n    endpoints: [\"{endpoint}\"]\n    caFile: {ca}\n    certFile: {certificate}\n    \
         keyFile: {key}\n"
    );
    cluster.init_with(&add_fields(&cluster.init_config()?, "ClusterConfiguration", &fields))?;
    cluster.join(worker, &cluster.join_ticket(false)?)?;
    stage.wait_until_ready()?;
    let manifests = stage.run(first, &["ls", "/etc/kubernetes/manifests"])?;
    expect("there is no etcd of the control plane's own", !manifests.contains("etcd"), &manifests)?;
    stage.captures.keep("dual-stack-external-etcd", first)
}

/// Creates etcd's certificates as kubeadm's documentation describes, starts etcd, and returns its endpoint.
fn start_etcd(stage: &Stage<'_>, machine: &Machine) -> Result<String, Error> {
    const CONFIG: &str = "/etc/etcd/kubeadm.yaml";
    const PROGRAM: &str = "/usr/local/bin/etcd";
    let address = machine.addresses().v4;
    let config = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint:\n  advertiseAddress: {address}\n\
         ---\napiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: {}\n\
         certificatesDir: {PKI}\n",
        stage.cluster.version()
    );
    machine.write_file(CONFIG, config.as_bytes(), 0o600)?;
    for certificate in ["etcd-ca", "etcd-server", "apiserver-etcd-client"] {
        let phase = ["init", "phase", "certs", certificate, "--config", CONFIG];
        stage.cluster.kubeadm(machine, &phase)?;
    }
    machine.copy_in(&stage.set.etcd, PROGRAM, 0o755)?;
    let endpoint = format!("https://{address}:2379");
    let etcd = [
        PROGRAM,
        "--name=external",
        "--data-dir=/var/lib/etcd-external",
        &format!("--listen-client-urls={endpoint}"),
        &format!("--advertise-client-urls={endpoint}"),
        &format!("--cert-file={PKI}/etcd/server.crt"),
        &format!("--key-file={PKI}/etcd/server.key"),
        "--client-cert-auth",
        &format!("--trusted-ca-file={PKI}/etcd/ca.crt"),
    ];
    // etcd notifies systemd when it is ready.
    let run = ["systemd-run", "--unit=etcd", "--service-type=notify"];
    stage.run(machine, &[&run[..], &etcd].concat())?;
    Ok(endpoint)
}
