//! Tests a control plane of three nodes in which one is down, returns as an empty machine, or raises an alarm.

use std::time::Instant;

use dev::cluster::KUBEWRIGHT;
use dev::machine::{ExecError, Machine};

use super::{STEP_TIMEOUT, Stage};
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::eventually;
use crate::story::Story;

/// Fills etcd's database up to its limit, and waits until the API server reads from the restarted etcd.
const RAISE_ALARM: &str = "sed -i 's/^    - etcd$/&\\n    - --quota-backend-bytes=1000000/' /etc/kubernetes/manifests/etcd.yaml && \
    until etcdctl alarm list | grep NOSPACE; do head -c 700000 /dev/zero | tr '\\0' x | etcdctl put x; sleep 1; done >&2 && \
    until kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 5s get deployments -A; do sleep 1; done >&2";
/// Frees the space and disarms the alarm.
const LOWER_ALARM: &str = "sed -i '/quota-backend-bytes/d' /etc/kubernetes/manifests/etcd.yaml && sleep 3; until etcdctl del x && etcdctl alarm disarm; do sleep 1; done; \
         until kubectl get --raw /readyz && [ -z \"$(etcdctl alarm list)\" ]; do sleep 1; done";

pub const NAME: &str = "members are down";

/// The exit status of a refusal that protects the cluster's data or quorum.
const UNSAFE: i32 = 7;
/// The exit status of a failed preflight check.
const CHECK_FAILED: i32 = 2;
const HOST: &str = "cat /etc/kubernetes/manifests/*.yaml /etc/kubernetes/*.conf /var/lib/kubelet/config.yaml | sha256sum; \
    find /etc/kubernetes /var/lib/etcd -maxdepth 2 | sort | sha256sum; systemctl is-active kubelet";

pub fn meet<'a>(
    stage: Stage<'a>,
    up: &dyn Fn() -> Result<Stage<'a>, Error>,
    story: &mut Story<'_>,
) -> Result<(), Error> {
    story.tell("etcd raises an alarm, because its database is full", &raise_alarm(&stage)?);
    for name in ["cp2", "cp3"] {
        let machine = stage.cluster.machine(name)?;
        stage.prepare(&machine)?;
        let output = stage.join(&machine)?;
        expect(&format!("{name} joins"), output.success(), &output.both())?;
    }
    stage.check_members(3)?;
    let second = stage.cluster.machine("cp2")?;
    stage.reached(&second)?;
    stage.cluster.machine("cp3")?.kill().map_err(ExecError::from)?;

    let upgrade = [
        "upgrade",
        "apply",
        stage.cluster.version(),
        "--yes",
        "--ignore-preflight-errors=SystemVerification",
    ];
    let refused = [
        ("reset", ["reset", "--force"].as_slice(), UNSAFE),
        ("etcd defrag", &["etcd", "defrag"], UNSAFE),
        ("upgrade apply", &upgrade, CHECK_FAILED),
    ];
    for (what, arguments, status) in refused {
        let seen = refuse(&second, arguments, status)?;
        story.tell(&format!("cp3 is down, and `{what}` runs on cp2"), &seen);
    }

    // `up` recreates cp3, because the lab has not recorded it as a node.
    drop(stage);
    let stage = up()?;
    let third = stage.cluster.machine("cp3")?;
    stage.prepare(&third)?;
    let begin = Instant::now();
    eventually(STEP_TIMEOUT, || {
        let output = stage.join(&third)?;
        expect("the name is free once its node is NotReady", output.success(), &output.both())
    })?;
    let joined = begin.elapsed().as_secs_f64();
    stage.check_members(3)?;
    story.tell(
        "cp3 comes back as an empty machine, and joins with its earlier name and address",
        &format!("joined after {joined:.1} s, and replaces the earlier member"),
    );
    Ok(())
}

/// Runs a command that must be refused without a change, because cp3 is down.
fn refuse(machine: &Machine, arguments: &[&str], status: i32) -> Result<String, Error> {
    let look = || machine.command(&["sh", "-c", HOST]).run();
    let before = look()?;
    let output = machine.command(&[&[KUBEWRIGHT], arguments].concat()).timeout(STEP_TIMEOUT).run()?;
    let text = output.both();
    expect(
        &format!("it is refused with status {status}"),
        output.status == status,
        &format!("status {}\n{text}", output.status),
    )?;
    expect("the member that is down is named", text.contains("cp3"), &text)?;
    let after = look()?;
    expect("nothing was touched", before == after, &format!("{}\n{}", before.text(), after.text()))?;
    let error = text.lines().find(|line| line.starts_with("error")).unwrap_or_default();
    Ok(format!("`{error}` Nothing was changed"))
}

/// Checks that a snapshot can still be saved while the database exceeds its quota and rejects writes.
fn raise_alarm(stage: &Stage<'_>) -> Result<String, Error> {
    stage.shell(RAISE_ALARM)?;
    let status = stage.shell("kubewright etcd status || true")?.both();
    expect("the alarm is told", status.contains("NOSPACE"), &status)?;
    stage.shell(
        "kubewright etcd snapshot save /root/full.db && kubewright etcd snapshot verify /root/full.db",
    )?;
    stage.shell(LOWER_ALARM)?;
    Ok("`etcd status` reports the alarm, and `etcd snapshot save` still works".into())
}
