//! Runs the commands that `init` prints at the end, and checks the final message of `join`.

use std::fmt::Write as _;

use lab::cluster::TestCluster as _;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

/// The printed lines that start with these prefixes are run as printed, minus `sudo`: the test is already root, and the
/// machines have no sudo.
const FOR_USERS: [&str; 3] = ["mkdir -p $HOME/.kube", "sudo cp -i ", "sudo chown "];
/// Machines on a cgroup v1 host fail this check. The configuration files ignore it, but a printed command needs the flag.
pub const ODDITY: &str = " --ignore-preflight-errors=SystemVerification";

/// The commands that `init` prints give a user access and join a worker. `join` reports what it did, and neither command
/// leaves a process behind.
pub fn commands(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let (first, worker) = (cluster.first()?, stage.worker()?);
    cluster.reset(worker)?;
    cluster.reset(first)?;
    let printed = cluster.init()?.text();
    let mut script = "set -e; rm -rf $HOME/.kube\n".to_owned();
    for beginning in FOR_USERS {
        let line = printed.lines().map(str::trim).find(|line| line.starts_with(beginning));
        let line = line.ok_or_else(|| Error::Scenario {
            fact: format!("init prints a command that begins with {beginning:?}"),
            found: printed.clone(),
        })?;
        // Writing to a string can't fail.
        let _ = writeln!(script, "{}", line.trim_start_matches("sudo "));
    }
    // Remove the kubeconfig, or later commands would use it after this cluster is gone.
    script.push_str("kubectl get nodes; rm -r $HOME/.kube");
    let nodes = stage.run(first, &["sh", "-c", &script])?;
    expect("a user sees the node", nodes.contains(first.name()), &nodes)?;
    let said = stage.run(worker, &["sh", "-c", &(join_commands(&printed).1 + ODDITY)])?;
    expect("join says what it did", said.contains("This node has joined the cluster:"), &said)?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    for machine in [first, worker] {
        let left =
            stage.run(machine, &["sh", "-c", "ps -e -o comm= | grep -E '^kube(adm|wright)' || true"])?;
        expect("no process is left", left.is_empty(), &left)?;
    }
    Ok(())
}

/// Returns the first join command (for control-plane nodes, if one was printed) and the last (for workers), with
/// continuation lines joined.
pub fn join_commands(printed: &str) -> (String, String) {
    let command = |place: Option<usize>| {
        let text = place.and_then(|place| printed.get(place..)).unwrap_or_default();
        text.replace("\\\n", " ").lines().next().unwrap_or_default().trim_end().to_owned()
    };
    (command(printed.find("kubeadm join ")), command(printed.rfind("kubeadm join ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_of_workers_is_the_last_one() {
        let printed = "x\n  kubeadm join a --control-plane \\\n\t--token b\n\nthen\n\nkubeadm join a --token b \\\n\t--discovery c \n";
        let (control_plane, worker) = join_commands(printed);
        assert_eq!(control_plane, "kubeadm join a --control-plane  \t--token b");
        assert_eq!(worker, "kubeadm join a --token b  \t--discovery c");
    }
}
