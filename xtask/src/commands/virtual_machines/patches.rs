//! `cluster patch` on a worker that has its own kernel and boot loader.

use std::process::Command;

use lab::vm::Pace;

use super::luggage::Item;
use super::stage::Stage;
use super::{DEFAULT_VERSION, life, worker};
use crate::commands::{answer, expect};
use crate::error::Error;

const GUIDE: &str = include_str!("../../../../docs/guides/patch-hosts.md");
/// The new kernel's package writes the menu of GRUB, so the next boot has cgroup v1.
const OLD_HOST: &str = r#"set -e
cp -r /luggage/updates /srv; rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/srv/updates ./' >/etc/apt/sources.list
sed -i 's/^GRUB_CMDLINE_LINUX_DEFAULT="/&systemd.unified_cgroup_hierarchy=0 /' /etc/default/grub"#;
const SYSTEM: &str = "uname --kernel-release; stat --file-system --format %T /sys/fs/cgroup";
/// Only the stored configuration changes, which the plan reads.
const FORBID_V1: &str = "kubectl -n kube-system get configmap kubelet-config -o yaml | sed 's/failCgroupV1: false/failCgroupV1: true/' | kubectl replace -f -";

pub fn kernel_and_cgroups(stage: &Stage<'_>) -> Result<(), Error> {
    let hardware = stage.hardware(&[Item::Kernel(stage.debian)], Pace::Host)?;
    let mut trial =
        worker::control_plane(stage, stage.luggage.program.to_owned(), Some("flannel"), Vec::new())?;
    trial.add_virtual(worker::WORKER, &hardware)?;
    worker::apply(&trial)?;
    let [_, node] = &trial.machines[..] else { return expect("two machines", false, "") };
    stage.unpack(node)?;
    stage.step(node, "a repository has a new kernel", OLD_HOST)?;
    trial.ask_first(FORBID_V1)?;
    let patch = |command: &str| {
        let script = command.replacen(
            "kubewright cluster patch cluster.yaml",
            r#""$0" cluster patch "$1" --yes --hosts w1"#,
            1,
        );
        stage
            .progress
            .tell(&answer(Command::new("sh").args(["-c", &script]).arg(&trial.program).arg(trial.file()))?);
        stage.step(node, "kernel and cgroups", SYSTEM).inspect(|it| stage.progress.tell(it))
    };
    let plan_names_worker = |is_expected: bool| {
        let plan = trial.ask_first(&format!("kubewright upgrade plan {DEFAULT_VERSION} --ignore-preflight-errors SystemVerification 2>&1 || true"))?;
        let is_named =
            plan.lines().any(|line| line.contains("have cgroup v1") && line.contains(worker::WORKER));
        expect("`upgrade plan` names the worker as long as it has cgroup v1", is_named == is_expected, &plan)
    };

    let (before, after) =
        (stage.step(node, "kernel and cgroups", SYSTEM)?, patch("kubewright cluster patch cluster.yaml")?);
    expect(
        "another kernel runs, with cgroup v1",
        before.lines().next() != after.lines().next() && after.contains("tmpfs"),
        &after,
    )?;
    stage.act("the plan before the move", || plan_names_worker(true));

    let section = GUIDE.lines().skip_while(|line| *line != "## Move a host to cgroup v2");
    let block = section.skip_while(|line| *line != "```sh").skip(1).take_while(|line| *line != "```");
    let moved = patch(&block.collect::<Vec<_>>().join("\n"))?;
    expect("the guide's command brings cgroup v2", moved.contains("cgroup2fs"), &moved)?;
    stage.act("the plan after the move", || plan_names_worker(false));
    worker::move_coredns(&trial)?;
    life::works(stage, &trial.machines)?;
    trial.end()
}
