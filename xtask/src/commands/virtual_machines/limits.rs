//! What only a machine with its own kernel shows of containerd's unit, and of a kernel that was installed by hand.

use std::process::Command;

use lab::vm::Pace;

use super::luggage::Item;
use super::stage::Stage;
use super::worker;
use crate::commands::{answer, expect};
use crate::documents::in_tree;
use crate::error::Error;

/// The program of a Pod's sandbox does not change the limit that it inherits.
const LIMITS: &str =
    "cat /proc/$(pidof -s containerd)/oom_score_adj; grep 'open files' /proc/$(pgrep -nx pause)/limits";
const FORMER_UNIT: &str = "crates/kubeadm/src/actions/bundled/released/containerd.service";
const RESTART: &str = "systemctl daemon-reload && systemctl restart containerd && systemctl restart kubelet";
const FOLLOW_ADVICE: &str =
    "kubewright doctor >/root/advice; cat /root/advice; grep -q doctor.runtime-unit /root/advice &&
    grep -o -e 'mkdir -p .*' -e 'printf .*' -e 'systemctl .*' /root/advice | sh -e";
/// Debian's kernels leave no mark that asks for a reboot.
const INSTALL_KERNEL: &str = "set -e
    cp -r /luggage/updates /srv; rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list
    apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get dist-upgrade -qq; test ! -e /run/reboot-required";

pub fn of_containerd_and_kernel(stage: &Stage<'_>) -> Result<(), Error> {
    let hardware = stage.hardware(&[Item::Kernel(stage.debian)], Pace::Host)?;
    let trial = worker::join(stage, &hardware)?;
    let [_, node] = &trial.machines[..] else { return expect("two machines", false, "") };
    stage.unpack(node)?;
    let has_limits = |fact: &str| {
        let found = stage.step(node, "the limits", LIMITS)?;
        stage.progress.tell(&found);
        expect(fact, found.starts_with("-999") && found.matches("1048576").count() == 2, &found)
    };
    worker::move_coredns(&trial)?;
    has_limits("containerd is protected, and a Pod can open enough files")?;

    node.copy_in(&in_tree(FORMER_UNIT), "/usr/lib/systemd/system/containerd.service", 0o644)?;
    stage.step(node, "containerd has the unit of 0.3.0", RESTART)?;
    stage.progress.tell(&stage.step(node, "the advice of `doctor` is followed", FOLLOW_ADVICE)?);

    let release = || stage.step(node, "the kernel", "uname --kernel-release");
    let patch = || {
        answer(
            Command::new(&trial.program).args(["cluster", "patch", "--yes", "--hosts=w1"]).arg(trial.file()),
        )
    };
    let before = release()?;
    stage.step(node, "a kernel is installed by hand", INSTALL_KERNEL)?;
    let printed = patch()?;
    stage.progress.tell(&printed);
    expect(
        "the owed reboot brings the new kernel",
        printed.contains("reboot") && release()? != before,
        &printed,
    )?;
    let again = patch()?;
    expect("no further reboot is owed", again.contains("nothing to do"), &again)?;
    has_limits("the advice has brought both settings")?;
    trial.end()
}
