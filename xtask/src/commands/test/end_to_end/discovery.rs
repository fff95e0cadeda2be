//! Tests each discovery method of `join`.

use std::time::Duration;

use dev::cluster::kubeadm_config::{Discovery, PATH};
use dev::machine::Machine;
use lab::cluster::TestCluster as _;

use super::ordinary::WORKER;
use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

/// Where a worker finds a kubeconfig for discovery.
const FILE: &str = "/root/discovery.conf";
/// The path of the discovery file that the control-plane machine serves.
const SERVED: &str = "/srv/discovery/discovery.conf";
const SERVED_PORT: u16 = 8443;

/// A machine doesn't join under the name of a node that is Ready.
pub fn name_taken(stage: &mut Stage<'_>) -> Result<(), Error> {
    let worker = stage.worker()?;
    stage.cluster.kubeadm(worker, &["reset", "--force"])?;
    let ticket = stage.cluster.join_ticket(false)?;
    stage.cluster.write_join_config(worker, stage.cluster.discovery_by(&ticket)?, None)?;
    let reason = format!("a Node with name {:?} and status \"Ready\" already exists", worker.name());
    stage.refused(worker, &["kubeadm", "join", "--config", PATH], &reason)
}

/// Joins with the exact command that `token create --print-join-command` prints, with a proxy set for other destinations.
/// Unlike the other scenarios, it lets the runtime's socket be detected, so its files are compared only with those of the
/// other program.
pub fn token(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    cluster.reset(worker)?;
    let printed = cluster.kubeadm(cluster.first()?, &["token", "create", "--print-join-command"])?.text();
    expect("a join command is printed", printed.starts_with("kubeadm join "), &printed)?;
    let mut command = vec!["env", "HTTPS_PROXY=http://127.0.0.1:9", "NO_PROXY=10.0.0.0/8"];
    command.extend(printed.split_ascii_whitespace());
    if cluster.oddities().cgroup_v1.is_odd() {
        command.extend(["--ignore-preflight-errors", "SystemVerification"]);
    }
    stage.run(worker, &command)?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    stage.captures.keep("discovery-token", worker)
}

/// Joins with a token but no CA hash. This verifies the cluster information, but not the API server's identity.
pub fn token_unpinned(stage: &mut Stage<'_>) -> Result<(), Error> {
    join(stage, "discovery-token-unpinned", |token, pinned| match pinned {
        Discovery::Token { endpoint, .. } => Discovery::Token { endpoint, token, pin: None },
        other => other,
    })
}

/// Joins with a discovery file that has credentials.
pub fn file(stage: &mut Stage<'_>) -> Result<(), Error> {
    let (worker, ticket) = (stage.worker()?, stage.cluster.join_ticket(false)?);
    let content = with_credentials(stage, &ticket.token)?;
    worker.write_file(FILE, content.as_bytes(), 0o600)?;
    join(stage, "discovery-file", |_, _| Discovery::File { location: FILE, token: None })
}

/// Joins with a discovery file without credentials, and a token.
pub fn file_without_credentials(stage: &mut Stage<'_>) -> Result<(), Error> {
    let worker = stage.worker()?;
    worker.write_file(FILE, cluster_info(stage)?.as_bytes(), 0o644)?;
    join(stage, "discovery-file-without-credentials", |token, _| Discovery::File {
        location: FILE,
        token: Some(token),
    })
}

/// Joins with a discovery file from an HTTPS server. This works only if the system trusts the server's CA.
pub fn https(stage: &mut Stage<'_>) -> Result<(), Error> {
    const TRUST: &str = "/usr/local/share/ca-certificates/cluster.crt";
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    first.write_file(SERVED, cluster_info(stage)?.as_bytes(), 0o644)?;
    let url = format!("https://{}:{SERVED_PORT}/discovery.conf", first.addresses().v4);
    let serve = format!(
        "cd /srv/discovery && exec openssl s_server -WWW -quiet -accept {SERVED_PORT} \
         -cert /etc/kubernetes/pki/apiserver.crt -key /etc/kubernetes/pki/apiserver.key"
    );
    let mut server = first.command(&["sh", "-c", &serve]).spawn()?;
    let tried = (|| {
        wait_until_served(worker, &url)?;
        let ticket = cluster.join_ticket(false)?;
        cluster.reset(worker)?;
        let discovery = || Discovery::File { location: &url, token: Some(&ticket.token) };
        cluster.write_join_config(worker, discovery(), None)?;
        let join = ["kubeadm", "join", "--config", PATH];
        stage.refused(worker, &join, "couldn't validate the identity of the API Server")?;
        worker.write_file(TRUST, &first.read_file("/etc/kubernetes/pki/ca.crt")?, 0o644)?;
        stage.run(worker, &["update-ca-certificates"])?;
        stage.run(worker, &join)?;
        joined(stage, worker, "discovery-https")
    })();
    server.kill().map_err(|source| Error::File { path: SERVED.into(), source })?;
    tried
}

/// Resets the worker and joins it again. `discovery` gets a new token and the default discovery for it.
fn join(
    stage: &mut Stage<'_>,
    name: &'static str,
    discovery: impl for<'t> Fn(&'t str, Discovery<'t>) -> Discovery<'t>,
) -> Result<(), Error> {
    let cluster = stage.cluster;
    let worker = stage.worker()?;
    cluster.reset(worker)?;
    let ticket = cluster.join_ticket(false)?;
    let discovery = discovery(&ticket.token, cluster.discovery_by(&ticket)?);
    cluster.write_join_config(worker, discovery, None)?;
    cluster.kubeadm(worker, &["join", "--config", PATH])?;
    joined(stage, worker, name)
}

/// Checks that the worker has the same files as after an ordinary `join`.
fn joined(stage: &mut Stage<'_>, worker: &Machine, name: &'static str) -> Result<(), Error> {
    stage.cluster.wait_for_nodes(STEP_TIMEOUT)?;
    stage.captures.keep(name, worker)?;
    stage.captures.compare(WORKER, name)
}

/// The kubeconfig that the cluster publishes.
fn cluster_info(stage: &Stage<'_>) -> Result<String, Error> {
    let query = ["get", "configmap", "cluster-info", "--namespace", "kube-public", "--output"];
    Ok(stage.cluster.kubectl(&[&query[..], &["jsonpath={.data.kubeconfig}"]].concat())?.text())
}

/// A kubeconfig with a token, as an administrator makes it.
fn with_credentials(stage: &Stage<'_>, token: &str) -> Result<String, Error> {
    const MAKE: &str = "set -e; export KUBECONFIG=$(mktemp); \
        kubectl config set-cluster it --server \"$1\" --embed-certs --certificate-authority \
        /etc/kubernetes/pki/ca.crt >&2; kubectl config set-credentials joiner --token \"$2\" >&2; \
        kubectl config set-context joining --cluster it --user joiner >&2; \
        kubectl config use-context joining >&2; cat \"$KUBECONFIG\"; rm \"$KUBECONFIG\"";
    let first = stage.cluster.first()?;
    let server = format!("https://{}:6443", first.addresses().v4);
    stage.run(first, &["sh", "-c", MAKE, "make", &server, token])
}

fn wait_until_served(machine: &Machine, url: &str) -> Result<(), Error> {
    eventually(Duration::from_secs(20), || {
        let answer = machine.exec(&["curl", "--silent", "--show-error", "--insecure", "--fail", url])?;
        expect("the web server answers", answer.success(), &answer.error_text())
    })
}
