//! Unattended setup: the machines start in any order, with a token and a CA that were created before the cluster.

use std::thread;
use std::time::Duration;

use dev::cluster::JoinTicket;
use dev::cluster::kubeadm_config::PATH;
use lab::cluster::{TestCluster as _, add_fields};

use super::ordinary::WORKER;
use super::stage::{STEP_TIMEOUT, Stage};
use crate::error::Error;

/// How long the worker's `join` runs before `init` starts.
const HEAD_START: Duration = Duration::from_secs(8);
/// The documented command that computes the public key pin of the CA.
pub const PIN: &str = "openssl x509 -pubkey -noout -in /etc/kubernetes/pki/ca.crt | openssl pkey -pubin -outform DER | \
                   openssl dgst -sha256 -hex | sed 's/^.* //'";

/// A worker whose `join` starts before `init` finds the cluster and verifies it with the CA pin.
pub fn join_before_init(stage: &mut Stage<'_>) -> Result<(), Error> {
    const KEPT: &str = "join-before-init";
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    cluster.reset(worker)?;
    cluster.reset(first)?;
    let token = stage.run(first, &["kubeadm", "token", "generate"])?.trim().to_owned();
    let tokens = format!("bootstrapTokens:\n- token: \"{token}\"\n");
    let config = add_fields(&cluster.init_config()?, "InitConfiguration", &tokens);
    first.write_file(PATH, config.as_bytes(), 0o600)?;
    stage.run(first, &["kubeadm", "init", "phase", "certs", "ca", "--config", PATH])?;
    let pin = stage.run(first, &["sh", "-c", PIN])?;
    let ticket = JoinTicket { token, ca_hash: format!("sha256:{}", pin.trim()), certificate_key: None };
    thread::scope(|scope| {
        let joining = scope.spawn(|| cluster.join(worker, &ticket));
        thread::sleep(HEAD_START);
        let made = cluster.init_with(&config);
        let joined = joining.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        made.and(joined)
    })?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    stage.captures.keep(KEPT, worker)?;
    stage.captures.compare(WORKER, KEPT)
}
