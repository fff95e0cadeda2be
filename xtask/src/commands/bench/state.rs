//! Checks that a run leaves the same state as kubeadm's first run.
//!
//! A time counts only if the work was done. This compares the names of files and objects, file modes, and the contents that
//! have no key and no date. The differential tests compare everything.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::Cluster;
use dev::machine::Machine;
use lab::cluster::TestCluster as _;

use super::pairs::Arm;
use crate::commands::expect;
use crate::error::Error;
use crate::fixture::eventually;

/// The time that controllers and the kubelet get to complete what kubeadm has begun.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(500);

const FILES: &str = r#"
find /etc/kubernetes /var/lib/kubelet -maxdepth 3 \
    -not -path '/var/lib/kubelet/*/*' -printf '%y %m %p\n'
find /var/lib/kubelet/pki -printf '%y %m %p\n' | sed -E 's/[0-9]{4}(-[0-9]{2}){5}/DATE/'
# Members of etcd are in the order of their identities, which are random.
for file in $(find /etc/kubernetes/manifests /var/lib/kubelet -maxdepth 1 -name '*.yaml' -o -maxdepth 1 -name '*.env'); do
    echo "$(sed '/--initial-cluster=/d' "$file" | sha256sum) $file"
done
"#;

const OBJECTS: &[&str] = &[
    "get",
    "nodes,configmaps,secrets,serviceaccounts,services,deployments,daemonsets,\
     roles,rolebindings,clusterroles,clusterrolebindings",
    "--all-namespaces",
    "--no-headers",
    "--output",
    "custom-columns=KIND:.kind,NAMESPACE:.metadata.namespace,NAME:.metadata.name",
];

/// The state that every run has to leave: that of the first one.
#[derive(Default)]
pub struct Expected(Option<BTreeSet<String>>);

impl Expected {
    /// Waits until the state equals that after the first run. The first call waits for the state to settle, and records it.
    pub fn check(
        &mut self,
        cluster: &Cluster<'_>,
        machine: &Machine,
        arm: Arm,
        command: &'static str,
    ) -> Result<(), Error> {
        let Some(expected) = &self.0 else {
            cluster.wait_for_pods(&["--namespace", "kube-system"], SETTLE_TIMEOUT)?;
            self.0 = Some(settled(cluster, machine)?);
            return Ok(());
        };
        eventually(SETTLE_TIMEOUT, || {
            let found = observe(cluster, machine)?;
            let fact = format!("`{command}` of {arm} leaves what the first run has left");
            expect(&fact, found == *expected, &describe_differences(expected, &found))
        })
    }
}

/// The state once it has stayed the same for a while.
fn settled(cluster: &Cluster<'_>, machine: &Machine) -> Result<BTreeSet<String>, Error> {
    const QUIET: Duration = Duration::from_secs(8);
    let mut found = observe(cluster, machine)?;
    let mut since = Instant::now();
    while since.elapsed() < QUIET {
        thread::sleep(STATE_POLL_INTERVAL);
        let now = observe(cluster, machine)?;
        if now != found {
            (found, since) = (now, Instant::now());
        }
    }
    Ok(found)
}

fn observe(cluster: &Cluster<'_>, machine: &Machine) -> Result<BTreeSet<String>, Error> {
    let files = machine.command(&["bash", "-c", FILES]).succeed()?.text();
    let objects = cluster.kubectl(OBJECTS)?.text();
    Ok(files.lines().map(str::to_owned).chain(objects.lines().map(mask_object)).collect())
}

/// Masks the random part of a bootstrap token's name.
fn mask_object(line: &str) -> String {
    let words = line.split_ascii_whitespace().map(|word| match word.strip_prefix("bootstrap-token-") {
        Some(_) => "bootstrap-token-ID",
        None => word,
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Lists the missing lines with `-` and the surplus ones with `+`.
pub fn describe_differences(expected: &BTreeSet<String>, found: &BTreeSet<String>) -> String {
    let missing = expected.difference(found).map(|line| format!("- {line}"));
    let further = found.difference(expected).map(|line| format!("+ {line}"));
    missing.chain(further).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_names_are_masked_and_columns_joined() {
        let check = |line: &str, expected: &str| assert_eq!(mask_object(line), expected);
        check("Secret   kube-system   bootstrap-token-x2k9zq", "Secret kube-system bootstrap-token-ID");
        check("Node     <none>        cp1", "Node <none> cp1");
    }

    #[test]
    fn differences_have_their_sign() {
        let set = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect::<BTreeSet<_>>();
        assert_eq!(describe_differences(&set(&["a", "b"]), &set(&["b", "c"])), "- a\n+ c");
        assert_eq!(describe_differences(&set(&["a"]), &set(&["a"])), "");
    }
}
