//! Rebuilds a cluster from three files after all its machines are lost.

use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;

use dev::cluster::Cluster;
use dev::cluster::kubeadm_config::PATH;

use super::{PROGRAM, STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::Temporary;

const SNAPSHOT: &str = "/root/etcd.db";
const KEYS: &str = "/root/etcd.db.pki";
const KEY: &str = "/root/key";
/// Lists the UIDs of users' objects and of built-in ones. Only the original cluster can have assigned them.
const UIDS: [&str; 5] = [
    "get",
    "configmaps,secrets,serviceaccounts,namespaces,clusterroles",
    "--all-namespaces",
    "--output",
    "jsonpath={range .items[*]}{.kind}/{.metadata.namespace}/{.metadata.name} {.metadata.uid}{\"\\n\"}{end}",
];

/// A data directory for etcd, as users choose one for a long-lived cluster.
const CHOSEN: &str = "kind: ClusterConfiguration\netcd: {local: {dataDir: /srv/etcd}}\n";

/// Tests a cluster with default settings.
pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    make_again(stand, stand.cluster()?, &[])
}

/// Tests a cluster with `--hardened`, another data directory for etcd, and an encrypted snapshot.
pub fn run_hardened(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.machines()?;
    let config = cluster.init_config()?.replacen("kind: ClusterConfiguration\n", CHOSEN, 1);
    let machine = cluster.first()?;
    machine.write_file(PATH, config.as_bytes(), 0o600)?;
    stand.step(machine, &["init", "--config", PATH, "--hardened"])?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    make_again(stand, cluster, &["--encrypt"])
}

fn make_again(stand: &Stand<'_>, cluster: Temporary<Cluster<'_>>, flags: &[&str]) -> Result<(), Error> {
    let files = [SNAPSHOT, KEYS, KEY].map(|path| (path, stand.lab.dirs().state.join(path.replace('/', "-"))));
    for number in 0..20 {
        cluster.kubectl(&["create", "configmap", &format!("kept-{number}")])?;
    }
    let machine = cluster.first()?;
    let key = stand.step(machine, &["certs", "certificate-key"])?;
    machine.write_file(KEY, key.as_bytes(), 0o600)?;
    let before = uids(&cluster)?;
    let save = ["etcd", "snapshot", "save", SNAPSHOT, "--with-pki", "--key-file", KEY];
    stand.step(machine, &[&save, flags].concat())?;
    for (path, kept) in &files {
        machine.fetch(path, kept)?;
    }
    drop(cluster);

    stand.progress.tell("all machines are gone");

    let begin = Instant::now();
    let cluster = stand.machines()?;
    let machine = cluster.first()?;
    for (path, kept) in &files {
        machine.send(kept, path)?;
        fs::remove_file(kept).map_err(|source| Error::File { path: kept.clone(), source })?;
    }
    let told = stand.step(machine, &["etcd", "restore", SNAPSHOT, "--key-file", KEY])?;
    let next = told.lines().find_map(|line| line.trim().strip_prefix("kubewright ")).unwrap_or_default();
    stand.progress.tell(next);
    // These machines may use cgroup v1.
    let next = format!("{PROGRAM} {next},SystemVerification");
    machine.command(&["sh", "-c", &next]).timeout(STEP_TIMEOUT).succeed()?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
    let seconds = begin.elapsed().as_secs_f64();
    stand.progress.tell(&format!("from no machine to a cluster that is Ready: {seconds:.1} s"));
    let after = uids(&cluster)?;
    let lost: Vec<_> = before.difference(&after).cloned().collect();
    expect("every object is there with its UID", lost.is_empty(), &lost.join("\n"))?;
    stand.progress.tell(&format!("{} objects are there with their UIDs", before.len()));
    Ok(())
}

fn uids(cluster: &Cluster<'_>) -> Result<BTreeSet<String>, Error> {
    Ok(cluster.kubectl(&UIDS)?.text().lines().map(str::to_owned).collect())
}
