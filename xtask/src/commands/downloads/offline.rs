//! A plain Debian machine becomes a node from one bundle, without a network, and is then restored.

use std::path::Path;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::PATH;
use dev::components::ComponentSet;
use dev::machine::Lab;

use crate::commands::expect;
use crate::error::Error;
use crate::fixture::{host, init_config, plain_machines};
use crate::progress::Progress;

const BUNDLE: &str = "/root/node.bundle";
/// Extracts the program from the bundle. `node prepare` later installs it in `PATH`.
const UNPACK: &str = "cd /root && tar --extract --file node.bundle root/usr/bin/kubewright";
const UNPACKED: &str = "/root/root/usr/bin/kubewright";
const PROGRAM: &str = "kubewright";
const STEP_TIMEOUT: Duration = Duration::from_secs(400);
/// Counts the DNS queries of the machine itself, not those of its Pods.
const WATCH: &str = "nft add table inet watch && nft add chain inet watch out '{ type filter hook output priority 0; }' && \
    nft add rule inet watch out udp dport 53 counter && nft add rule inet watch out tcp dport 53 counter";
const ASKED: &str = "nft list table inet watch | sed -n 's/.*counter packets \\([0-9]*\\).*/\\1/p'; nft delete table inet watch";
const READY: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; kubectl wait --for=condition=Ready node --all --timeout=300s && \
    kubectl --namespace kube-system wait --for=condition=Ready pod --all --timeout=300s";

/// Turns a plain machine into a node from a bundle, and restores it.
pub fn become_node(lab: &Lab, set: &ComponentSet, bundle: &Path, progress: &Progress) -> Result<(), Error> {
    let tell = |line: &str| progress.tell(line);
    let name = "offline".parse()?;
    let (_claim, machines) = plain_machines(lab, &set.rootfs, &name, &["plain"])?;
    let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
    let step = |what: &str, command: &[&str]| -> Result<String, Error> {
        let begin = Instant::now();
        let output = machine.command(command).timeout(STEP_TIMEOUT).succeed()?.text();
        tell(&format!("{what}: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(output)
    };
    machine.copy_in(bundle, BUNDLE, 0o600)?;
    step("the program is taken out of the bundle", &["sh", "-c", UNPACK])?;
    let before = host::describe(machine)?;
    step("the machine's questions to name servers are counted", &["sh", "-c", WATCH])?;
    let prepare = [UNPACKED, "node", "prepare", "--bundle", BUNDLE, "--pod-range", "10.244.0.0/24"];
    step("node prepare", &prepare)?;
    let again = step("node prepare, once more", &prepare)?;
    expect("the second time nothing is changed", again.contains("nothing was changed"), &again)?;
    let config = init_config(lab, machine, &set.version)?;
    machine.write_file(PATH, config.as_bytes(), 0o600)?;
    step("init", &[PROGRAM, "init", "--config", PATH])?;
    step("the node and all Pods are Ready", &["sh", "-c", READY])?;
    let asked = step("counted", &["sh", "-c", ASKED])?;
    expect("no name server was asked", asked.lines().all(|line| line == "0"), &asked)?;
    step("undo", &[PROGRAM, "undo", "--force"])?;
    step("node unprepare", &[PROGRAM, "node", "unprepare"])?;
    host::same(&before, &host::describe(machine)?, "the machine is what it was")?;
    tell("the machine was a node, and is what it was before");
    Ok(())
}
