//! Tests the expiry of tokens and kubelet certificates.

use dev::cluster::JoinTicket;
use dev::cluster::kubeadm_config::PATH;
use lab::cluster::{TestCluster as _, add_fields};

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

const SIGNED: &str = "could not find a JWS signature in the cluster-info ConfigMap for token ID";

/// An expired token is deleted, and no node can join with it. A token with a TTL of 0 has no expiration date.
pub fn token(stage: &mut Stage<'_>) -> Result<(), Error> {
    const SECRETS: [&str; 4] = ["--namespace", "kube-system", "get", "secret"];
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    let create = |ttl: &str| {
        let printed = cluster.kubeadm(first, &["token", "create", "--ttl", ttl, "--print-join-command"])?;
        let ticket = JoinTicket::parse(&printed.text());
        ticket.ok_or_else(|| Error::Scenario { fact: "a token is made".into(), found: printed.both() })
    };
    let secret = |ticket: &JoinTicket| {
        format!("bootstrap-token-{}", ticket.token.split('.').next().unwrap_or_default())
    };
    let (brief, endless) = (create("5s")?, create("0")?);
    let date = "jsonpath={.data.expiration}";
    let found = cluster.kubectl(&[&SECRETS[..], &[&secret(&endless), "--output", date]].concat())?.text();
    expect("a token without an end has no date", found.is_empty(), &found)?;
    let limit = format!("--timeout={}s", STEP_TIMEOUT.as_secs());
    let name = format!("secret/{}", secret(&brief));
    cluster.kubectl(&["--namespace", "kube-system", "wait", "--for=delete", &name, &limit])?;
    cluster.reset(worker)?;
    cluster.write_join_config(worker, cluster.discovery_by(&brief)?, None)?;
    let config = String::from_utf8_lossy(&worker.read_file(PATH)?).into_owned();
    let impatient = add_fields(&config, "JoinConfiguration", "timeouts: {discovery: 5s}\n");
    worker.write_file(PATH, impatient.as_bytes(), 0o600)?;
    let join = ["kubeadm", "join", "--config", PATH];
    stage.refused(worker, &join, SIGNED)?;
    if !stage.is_reference() {
        stage.refused(worker, &join, "kubeadm token create")?;
    }
    cluster.join(worker, &endless)?;
    cluster.kubeadm(first, &["token", "delete", &endless.token])?;
    Ok(cluster.wait_for_nodes(STEP_TIMEOUT)?)
}

/// If the controller manager signs certificates for two minutes, the kubelet rotates its certificate in time.
pub fn kubelet_certificate(stage: &mut Stage<'_>) -> Result<(), Error> {
    const SHORT: &str =
        "controllerManager:\n  extraArgs:\n  - name: cluster-signing-duration\n    value: 120s\n";
    const CURRENT: [&str; 2] = ["readlink", "/var/lib/kubelet/pki/kubelet-client-current.pem"];
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    cluster.init_with(&add_fields(&cluster.init_config()?, "ClusterConfiguration", SHORT))?;
    cluster.join(worker, &cluster.join_ticket(false)?)?;
    let before = stage.run(worker, &CURRENT)?;
    eventually(STEP_TIMEOUT, || {
        expect("the kubelet has a new certificate", stage.run(worker, &CURRENT)? != before, &before)
    })?;
    stage.wait_until_ready()
}
