//! An etcd member loses its disk. Other members leave, one during an alarm and one without a reachable API server.

use std::thread;
use std::time::Duration;

use dev::cluster::Cluster;
use dev::machine::Machine;

use super::{PROGRAM, STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;

/// Moves the data of the machine's only etcd away. etcd creates an empty database before it looks for its cluster.
const TAKE_DISK: &str = "systemctl stop kubelet; kill -9 $(pidof etcd); mv /var/lib/etcd/member /var/lib/disk; systemctl start kubelet; \
    until [ -e /var/lib/etcd/member ]; do sleep 1; done";
const GIVE_DISK: &str = "systemctl stop kubelet; kill -9 $(pidof etcd); rm -rf /var/lib/etcd/member; mv /var/lib/disk /var/lib/etcd/member; \
    systemctl start kubelet";
/// Sets the member's quota below the size of its database, so that the next write raises the alarm.
const RAISE_ALARM: &str = "sed -i 's/^    - etcd$/&\\n    - --quota-backend-bytes=1000000/' /etc/kubernetes/manifests/etcd.yaml && \
    until kubewright etcd alarm list | grep NOSPACE; do sleep 1; done";
/// The number of checks, a second apart: enough for the kubelet to start etcd again.
const LOOKS: u8 = 30;
/// Waits for this member and its API server, which restart after the change of the manifest.
const SETTLE: &str = "until timeout 1 bash -c '</dev/tcp/127.0.0.1/2379' && \
    kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes; do sleep 1; done";
const SERVES: &str = "timeout 1 bash -c '</dev/tcp/127.0.0.1/2379'";
/// Writes an administrator's kubeconfig whose server is unreachable.
const CLOSED: &str =
    "sed 's|server: .*|server: https://127.0.0.1:1|' /etc/kubernetes/admin.conf > /root/closed.conf";

pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.cluster(3)?;
    let [first, second, third] = cluster.machines() else { return Ok(()) };
    lose_disk(stand, &cluster, first)?;

    third.command(&["sh", "-c", RAISE_ALARM]).timeout(STEP_TIMEOUT).succeed()?;
    third.command(&["sh", "-c", SETTLE]).timeout(STEP_TIMEOUT).succeed()?;
    stand.step(third, &["reset", "--force"])?;
    let told = stand.step(first, &["etcd", "alarm", "list"])?;
    expect("the alarm is told whose member is gone", told.contains("NOSPACE"), &told)?;
    expect("nothing can be written", cluster.kubectl(&["create", "configmap", "refused"]).is_err(), &told)?;
    stand.step(first, &["etcd", "alarm", "disarm"])?;
    cluster.kubectl(&["create", "configmap", "without-alarm"])?;
    expect_voters(&cluster, 2)?;

    second.command(&["sh", "-c", CLOSED]).succeed()?;
    stand.step(second, &["reset", "--force", "--kubeconfig", "/root/closed.conf"])?;
    expect_voters(&cluster, 1)?;
    cluster.kubectl(&["create", "configmap", "alone"])?;
    stand.progress.tell("members leave under an alarm, and without an API server; the others go on");
    Ok(())
}

/// Checks that the first member founds no new cluster if it loses its disk after an upgrade, when nothing else records its
/// membership.
fn lose_disk(stand: &Stand<'_>, cluster: &Cluster<'_>, machine: &Machine) -> Result<(), Error> {
    let ignored = "--ignore-preflight-errors=SystemVerification";
    stand.step(machine, &["upgrade", "apply", cluster.version(), "--yes", ignored])?;
    machine.command(&["sh", "-c", TAKE_DISK]).timeout(STEP_TIMEOUT).succeed()?;
    for _ in 0..LOOKS {
        let serves = machine.command(&["sh", "-c", SERVES]).run()?.success();
        expect("a member without its disk founds no cluster", !serves, "it serves")?;
        thread::sleep(Duration::from_secs(1));
    }
    machine.command(&["sh", "-c", GIVE_DISK]).succeed()?;
    let status = format!("until {PROGRAM} etcd status; do sleep 1; done");
    machine.command(&["sh", "-c", &status]).timeout(STEP_TIMEOUT).succeed()?;
    Ok(())
}

fn expect_voters(cluster: &Cluster<'_>, expected: usize) -> Result<(), Error> {
    let members = cluster.etcd_members()?;
    let voters = members.iter().filter(|member| member.votes()).count();
    expect(&format!("{expected} members vote"), voters == expected, &format!("{members:?}"))
}
