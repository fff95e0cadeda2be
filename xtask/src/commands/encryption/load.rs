//! One control-plane node with many Secrets, while a client writes: killed runs, a rotation, and a snapshot from before it.

use std::time::{Duration, Instant};

use dev::cluster::Cluster;
use dev::machine::Machine;

use super::{Load, SNAPSHOT, WITNESS, expect_readable, expect_stored, kill_after, refused, shell, succeed};
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

/// After which words a run is killed.
const KILLS: [&str; 10] = [
    "step 1 of 3",
    "Restarting",
    "step 2 of 3",
    "Rewriting",
    "Rewriting",
    "Rewriting",
    "Rewriting",
    "Rewriting",
    "Rewrote",
    "step 3 of 3",
];
const PROCESSES: &str = "pgrep -x 'etcd|kube-apiserver|kubelet'";

pub fn run(cluster: &Cluster<'_>, secrets: usize, story: &mut Story<'_>) -> Result<(), Error> {
    let node = cluster.first()?;
    cluster.init()?;
    shell(node, &format!("{WITNESS} fill {secrets}"))?;
    expect_stored(node, "secrets", "")?;
    refused(node, "encryption rotate --yes", "encryption.usage")?;
    refused(node, "encryption enable --yes --resources secret", "encryption.usage")?;
    refused(node, "encryption enable", "encryption.not-confirmed")?;
    let first = killed(node, secrets, story)?;

    shell(node, "kubewright certs certificate-key >/root/key")?;
    succeed(node, &format!("etcd snapshot save {SNAPSHOT} --with-pki --key-file /root/key"))?;
    let (load, begin) = (Load::begin(node, secrets)?, Instant::now());
    let printed = succeed(node, "encryption rotate --yes")?;
    let (took, seen) = (begin.elapsed().as_secs(), load.end()?);
    let (_, second) = expect_stored(node, "secrets", "secretbox")?;
    expect("the key is another one", first != second, &second)?;
    story.tell("`rotate`", &format!("{took} s. {} Meanwhile {seen}", rewriting(&printed)));
    restored(node, secrets, &second, story)
}

/// Returns the prefix of the new key.
fn killed(node: &Machine, secrets: usize, story: &mut Story<'_>) -> Result<String, Error> {
    let (load, begin) = (Load::begin(node, secrets)?, Instant::now());
    for (sign, line) in KILLS.iter().zip(["encryption enable --yes", "encryption continue"].iter().cycle()) {
        let delay = match *sign {
            "Rewriting" => secrets as u64 / 4,
            "Restarting" | "step 2 of 3" => 500,
            _ => 0,
        };
        kill_after(node, line, sign, Duration::from_millis(delay))?;
    }
    succeed(node, "encryption continue")?;
    let (took, seen) = (begin.elapsed().as_secs(), load.end()?);
    let (count, prefix) = expect_stored(node, "secrets", "secretbox")?;
    expect_readable(node, secrets)?;
    let again = succeed(node, "encryption enable")?;
    expect("a further run has nothing to do", again.contains("Nothing to do"), &again)?;
    succeed(node, "encryption status")?;
    let result = format!("{took} s; all {count} Secrets are under the new key, and readable; {seen}");
    story.tell(&format!("`enable`, killed {} times", KILLS.len()), &result);
    Ok(prefix)
}

/// The snapshot needs the key that the rotation has dropped.
fn restored(node: &Machine, secrets: usize, prefix: &str, story: &mut Story<'_>) -> Result<(), Error> {
    const FILE: &str = "sha256sum /etc/kubernetes/pki/kubewright-encryption.yaml";
    let (processes, file) = (shell(node, PROCESSES)?, shell(node, FILE)?);
    refused(node, &format!("etcd restore {SNAPSHOT} --yes --force"), "encryption.snapshot-unreadable")?;
    let after = shell(node, PROCESSES)?;
    expect("nothing was stopped", after == processes, &after)?;
    story.tell("`etcd restore` of a snapshot from before, without its keys", "refused; nothing stops");

    let printed = succeed(node, &format!("etcd restore {SNAPSHOT} --yes --key-file /root/key"))?;
    expect_stored(node, "secrets", prefix)?;
    expect("the borrowed key is dropped again", shell(node, FILE)? == file, &printed)?;
    expect_readable(node, secrets)?;
    story.tell(
        "the same with `--key-file`",
        &format!("all are under the current key. {}", rewriting(&printed)),
    );
    Ok(())
}

/// What a run has said about its rewriting.
fn rewriting(printed: &str) -> &str {
    printed.lines().find(|line| line.starts_with("Rewrote")).unwrap_or(printed)
}
