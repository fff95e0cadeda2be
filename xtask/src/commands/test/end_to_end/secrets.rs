//! Searches for the values of secrets in every place where others could read them.

use std::collections::BTreeSet;

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{ClusterError, JoinTicket};
use dev::machine::Machine;
use lab::cluster::{TestCluster as _, add_fields};

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::private_keys;

/// Records the arguments of all processes, which any user of the machine can see.
const WATCH: &str = "while :; do ps -e -o args=; sleep 0.1; done >/run/arguments";
/// Prints what is left for others to read: process arguments, records and logs. Each machine has its own journal.
const READABLE: &str = "sort -u /run/arguments; find /var/lib/kubewright /var/log -type f -exec cat {} + 2>/dev/null; \
                        journalctl --no-pager --output cat";
/// Prints the files that hold private keys.
const KEPT: &str = "find /etc/kubernetes /var/lib/kubelet/pki -type f -exec cat {} +";

/// Tokens, the key of the uploaded certificates and private keys appear in no output, record, log or list of processes.
pub fn stay_secret(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    cluster.reset(worker)?;
    cluster.reset(first)?;
    let token = stage.run(first, &["kubeadm", "token", "generate"])?.trim().to_owned();
    let key = stage.run(first, &["kubeadm", "certs", "certificate-key"])?.trim().to_owned();
    let fields = format!("bootstrapTokens:\n- token: \"{token}\"\ncertificateKey: \"{key}\"\n");
    let config = add_fields(&cluster.init_config()?, "InitConfiguration", &fields);
    first.write_file(PATH, config.as_bytes(), 0o600)?;
    let mut watches = Vec::new();
    for machine in [first, worker] {
        watches.push(machine.command(&["sh", "-c", WATCH]).spawn()?);
    }
    // From `--v=8` on, kubeadm logs request bodies, including the secrets in them.
    let verbosity = if stage.captures.arm == "ours" { "--v=10" } else { "--v=7" };
    let silent = ["--upload-certs", "--skip-token-print", "--skip-certificate-key-print", verbosity];
    let init = [&["kubeadm", "init", "--config", PATH], silent.as_slice()].concat();
    let outputs = say(first, &init).and_then(|made| {
        let ticket = JoinTicket { token: token.clone(), ..cluster.join_ticket(false)? };
        cluster.write_join_config(worker, cluster.discovery_by(&ticket)?, None)?;
        Ok([made, say(worker, &["kubeadm", "join", "--config", PATH, verbosity])?])
    });
    for watch in &mut watches {
        watch.kill().map_err(|source| Error::File { path: "/run/arguments".into(), source })?;
    }
    let (_, token_secret) = token.split_once('.').unwrap_or_default();
    for (machine, output) in [first, worker].into_iter().zip(outputs?) {
        let mut secrets = BTreeSet::from([token_secret.to_owned(), key.clone()]);
        secrets.extend(
            private_keys::find(&stage.run(machine, &["sh", "-c", KEPT])?).iter().map(|key| part(key)),
        );
        let readable = output + &stage.run(machine, &["sh", "-c", READABLE])?;
        expect("there is something to look through", readable.contains("kubeadm"), &readable)?;
        let told = secrets.iter().filter(|secret| readable.contains(secret.as_str())).count();
        let fact = format!("none of {} secrets of {} can be read by others", secrets.len(), machine.name());
        expect(&fact, told == 0, &format!("{told} of them"))?;
    }
    Ok(())
}

/// Runs a command that must succeed, and returns its stdout and stderr.
fn say(machine: &Machine, command: &[&str]) -> Result<String, Error> {
    let output = machine.command(command).timeout(STEP_TIMEOUT).succeed().map_err(ClusterError::from)?;
    Ok(output.both())
}

/// Returns part of the second line of a PEM block, because the first line starts the same in all keys and a log may wrap lines.
fn part(key: &str) -> String {
    key.get(64..104).unwrap_or(key).to_owned()
}
