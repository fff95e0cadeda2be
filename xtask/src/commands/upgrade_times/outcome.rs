//! Compares what upgrades leave behind: the files of each machine, the objects, and which certificates are new. Both
//! programs must leave the same state.

use std::collections::BTreeSet;
use std::time::Duration;

use dev::cluster::Cluster;
use lab::machine::TestMachine as _;

use crate::commands::bench::state::describe_differences;
use crate::commands::killed_commands::{files, objects};
use crate::error::Error;
use crate::fixture::eventually;

/// The directories in which each program keeps its backups, each in its own format.
const KEPT: [&str; 2] = ["/etc/kubernetes/tmp", "/var/lib/kubewright"];
/// Lists the certificates and kubeconfigs that are newer than the cluster.
const RENEWED: &str = "cd /etc/kubernetes; for file in $(find . -name '*.crt' -newer /root/certificate-authority); do echo \"$file is new\"; done; \
    find . -maxdepth 1 -name '*.conf' -newer /root/certificate-authority -printf '%p is new\\n'";

const API_SERVER_TIMEOUT: Duration = Duration::from_secs(120);

/// The state that the first upgrade left.
#[derive(Default)]
pub struct Outcome(Option<BTreeSet<String>>);

impl Outcome {
    /// Records the state on the first call, and compares with that record on later calls.
    pub fn check(&mut self, cluster: &Cluster<'_>) -> Result<(), Error> {
        // The new kubelet may restart the API server.
        let found = eventually(API_SERVER_TIMEOUT, || observe(cluster))?;
        let Some(expected) = &self.0 else {
            self.0 = Some(found);
            return Ok(());
        };
        let differences = describe_differences(expected, &found);
        if differences.is_empty() {
            return Ok(());
        }
        Err(Error::Scenario { fact: "both programs leave the same".into(), found: differences })
    }
}

fn observe(cluster: &Cluster<'_>) -> Result<BTreeSet<String>, Error> {
    let mut lines = objects::describe(cluster)?;
    for machine in cluster.machines() {
        let root = machine.root()?;
        let described = files::describe(&root).map_err(|source| Error::File { path: root, source })?;
        let is_common = |line: &String| !KEPT.iter().any(|kept| line.starts_with(kept));
        lines.extend(
            described.into_iter().filter(is_common).map(|line| format!("{}: {line}", machine.name())),
        );
    }
    let renewed = cluster.first()?.command(&["sh", "-c", RENEWED]).succeed()?.text();
    // Replace addresses with machine names, because each cluster gets whichever network is free.
    let named = |line: String| {
        let machines = cluster.machines().iter();
        machines.fold(line, |line, it| line.replace(&it.addresses().v4.to_string(), it.name()))
    };
    Ok(lines.into_iter().chain(renewed.lines().map(str::to_owned)).map(named).collect())
}
