//! Tests a key algorithm other than the default.

use dev::cluster::kubeadm_config::PATH;
use lab::cluster::add_fields;

use super::patches;
use super::stage::{Stage, expect};
use crate::error::Error;

/// All keys of a cluster use the algorithm in its configuration. The cluster also gets patches, which [`patches::applied`] checks.
pub fn ecdsa_p384(stage: &mut Stage<'_>) -> Result<(), Error> {
    const KINDS: &str = "for key in $(find /etc/kubernetes/pki -name '*.key'); do \
        openssl pkey -in $key -noout -text | grep --count 'ASN1 OID: secp384r1' >/dev/null || echo $key; done";
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    patches::write(first)?;
    patches::write(worker)?;
    let config =
        add_fields(&cluster.init_config()?, "ClusterConfiguration", "encryptionAlgorithm: ECDSA-P384\n");
    cluster.init_with(&patches::refer_to(&config, "InitConfiguration"))?;
    let ticket = cluster.join_ticket(false)?;
    cluster.write_join_config(worker, cluster.discovery_by(&ticket)?, None)?;
    let config = String::from_utf8_lossy(&worker.read_file(PATH)?).into_owned();
    worker.write_file(PATH, patches::refer_to(&config, "JoinConfiguration").as_bytes(), 0o600)?;
    cluster.kubeadm(worker, &["join", "--config", PATH])?;
    stage.wait_until_ready()?;
    let others = stage.run(first, &["sh", "-c", KINDS])?;
    expect("all keys are ECDSA P-384", others.is_empty(), &others)?;
    stage.captures.keep("ecdsa-and-patches-control-plane", first)?;
    stage.captures.keep("ecdsa-and-patches-worker", worker)
}
