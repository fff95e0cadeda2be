//! Additional control-plane nodes join, leave, and join again phase by phase.

use std::thread;

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{ControlPlaneJoins, Role};
use dev::machine::Machine;
use lab::cluster::TestCluster as _;

use super::phase_tree::leaf_phases;
use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

const JOINED: &str = "second-control-plane";

/// Two further control-plane nodes join with uploaded certificates, then two workers; all members of etcd vote.
pub fn join(stage: &mut Stage<'_>) -> Result<(), Error> {
    stage.cluster.bootstrap(ControlPlaneJoins::OneByOne, stage.progress)?;
    stage.wait_until_ready()?;
    expect_voters(stage, 3)?;
    for (name, machine) in [JOINED, "third-control-plane"].into_iter().zip(further(stage)) {
        stage.captures.keep(name, machine)?;
    }
    Ok(())
}

/// The additional nodes leave etcd with `reset`, one at a time, and the remaining cluster keeps working.
pub fn leave(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let mut left = cluster.machines_of(Role::ControlPlane).count();
    for machine in further(stage) {
        cluster.reset(machine)?;
        left -= 1;
        expect_voters(stage, left)?;
    }
    let remaining = format!("spec.nodeName={}", cluster.first()?.name());
    Ok(cluster.wait_for_pods(&["--all-namespaces", "--field-selector", &remaining], STEP_TIMEOUT)?)
}

/// A dry run shows how another control-plane node would join, and changes neither host nor cluster.
pub fn dry_run(stage: &mut Stage<'_>) -> Result<(), Error> {
    /// Checksums the node's files, except below `/etc/kubernetes/tmp`, where a dry run may write.
    const FILES: &str = "find /etc/kubernetes /var/lib/kubelet /var/lib/etcd -type f -not -path '/etc/kubernetes/tmp/*' | \
        xargs --no-run-if-empty sha256sum";
    /// Removes the dry run's files, so that later comparisons of the node do not see them.
    const TIDY: &str = "cd /etc/kubernetes && rm -rf tmp/kubeadm-join-dryrun* && \
        if [ -d tmp ]; then rmdir --ignore-fail-on-non-empty tmp; fi";
    let cluster = stage.cluster;
    let second = second(stage)?;
    let ticket = cluster.join_ticket(true)?;
    cluster.write_join_config(second, cluster.discovery_by(&ticket)?, ticket.certificate_key.as_deref())?;
    let before = stage.run(second, &["sh", "-c", FILES])?;
    let said = stage.run(second, &["kubeadm", "join", "--config", PATH, "--dry-run"])?;
    expect("the dry-run tells of etcd's further member", said.contains("etcd"), &said)?;
    let after = stage.run(second, &["sh", "-c", FILES])?;
    expect("a dry-run writes no files but its own", before == after, &after)?;
    let nodes = cluster.kubectl(&["get", "nodes", "--output", "name"])?.text();
    stage.run(second, &["sh", "-c", TIDY])?;
    expect("nobody has joined", !nodes.contains(&second.name().to_string()), &nodes)?;
    expect_voters(stage, 1)
}

/// Running all phases of `join` in order gives the same control-plane node as one `join`.
pub fn join_phase_by_phase(stage: &mut Stage<'_>) -> Result<(), Error> {
    const KEPT: &str = "second-control-plane-phase-by-phase";
    let cluster = stage.cluster;
    let second = second(stage)?;
    let ticket = cluster.join_ticket(true)?;
    let key = ticket.certificate_key.as_deref();
    cluster.write_join_config(second, cluster.discovery_by(&ticket)?, key)?;
    let help = stage.run(second, &["kubeadm", "join", "--help"])?;
    for phase in leaf_phases(&help) {
        let command = [&["kubeadm", "join", "phase"], phase.as_slice()].concat();
        let takes_config =
            stage.run(second, &[command.as_slice(), &["--help"]].concat())?.contains("--config ");
        let config: &[&str] = if takes_config { &["--config", PATH] } else { &[] };
        stage.run(second, &[command.as_slice(), config].concat())?;
    }
    for machine in further(stage).skip(1) {
        cluster.join(machine, &ticket)?;
    }
    stage.wait_until_ready()?;
    expect_voters(stage, 3)?;
    stage.captures.keep(KEPT, second)?;
    stage.captures.compare(JOINED, KEPT)
}

/// Two control-plane nodes join at the same time. With kubeadm they join one after the other, because concurrent joins block
/// each other until they time out.
pub fn join_at_once(stage: &mut Stage<'_>) -> Result<(), Error> {
    leave(stage)?;
    let cluster = stage.cluster;
    let ticket = cluster.join_ticket(true)?;
    if stage.is_reference() {
        further(stage).try_for_each(|machine| cluster.join(machine, &ticket).map(drop))?;
    } else {
        thread::scope(|scope| {
            let join = |machine| cluster.join(machine, &ticket).map(drop);
            let joining: Vec<_> = further(stage).map(|machine| scope.spawn(move || join(machine))).collect();
            let joined = joining
                .into_iter()
                .map(|joining| joining.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            joined.collect::<Result<Vec<_>, _>>()
        })?;
    }
    stage.wait_until_ready()?;
    expect_voters(stage, 3)
}

/// A control-plane node that is gone for good is removed from the cluster. Removing a running one is refused.
pub fn lose_one(stage: &mut Stage<'_>) -> Result<(), Error> {
    const DIE: &str = "systemctl stop kubelet containerd; pkill -KILL 'containerd-shim|etcd|kube-'; true";
    const REMOVE_MEMBER: &str = "cd /etc/kubernetes/pki/etcd && export ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=server.crt ETCDCTL_KEY=server.key && \
        etcdctl member remove $(etcdctl member list | sed -n \"s/, started, $0, .*//p\")";
    let (first, lost) = (stage.cluster.first()?, second(stage)?);
    let name = lost.name().to_owned();
    if !stage.is_reference() {
        stage.call_by_own_name(first)?;
        stage.refused(first, &["kubewright", "node", "remove", &name], "node.alive")?;
    }
    stage.run(lost, &["sh", "-c", DIE])?;
    let node = format!("node/{name}");
    stage.cluster.kubectl(&["wait", "--for=condition=Ready=Unknown", &node, "--timeout=180s"])?;
    if stage.is_reference() {
        stage.run(first, &["sh", "-c", REMOVE_MEMBER, &name])?;
        stage.cluster.kubectl(&["delete", &node])?;
    } else {
        // While one member is down, no second one is stopped.
        stage.refused(first, &["kubewright", "node", "cgroup-driver", "migrate", "cgroupfs"], "member")?;
        stage.run(first, &["kubewright", "node", "remove", &name])?;
    }
    expect_voters(stage, 2)?;
    let nodes = stage.cluster.kubectl(&["get", "nodes", "--output", "name"])?.text();
    expect("its Node is gone", !nodes.contains(&name), &nodes)?;
    // Later scenarios treat the machine as a new one, which has a running container runtime.
    stage.run(lost, &["systemctl", "start", "containerd"]).map(drop)
}

/// All control-plane machines except the first.
fn further<'a>(stage: &Stage<'a>) -> impl Iterator<Item = &'a Machine> + use<'a> {
    stage.cluster.machines_of(Role::ControlPlane).skip(1)
}

fn second<'a>(stage: &Stage<'a>) -> Result<&'a Machine, Error> {
    let missing = || Error::Scenario { fact: "a second control plane".into(), found: "there is none".into() };
    further(stage).next().ok_or_else(missing)
}

fn expect_voters(stage: &Stage<'_>, expected: usize) -> Result<(), Error> {
    let members = stage.cluster.etcd_members()?;
    let voters = members.iter().filter(|member| member.votes()).count();
    let fact = format!("etcd has {expected} members, and all vote");
    expect(&fact, voters == expected && members.len() == expected, &format!("{members:?}"))
}
