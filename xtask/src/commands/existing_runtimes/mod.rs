//! `cargo xtask campaign existing-runtimes`: machines that already have a container runtime become nodes that use it, and are then restored.

mod cases;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use dev::cluster::kubeadm_config::PATH;
use dev::components::{self, ComponentSet, Debian};
use dev::machine::{Lab, Machine};

use cases::{CASES, Case};

use super::distributions::describe;
use super::test::expect;
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::{ensure_bundle, host, init_config, plain_machines, step};
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[BUILD];

/// The socket of the second runtime, at CRI-O's usual path.
const SECOND: &str = "unix:///var/run/crio/crio.sock";
const BEGIN_SECOND: &str = "set -e; cd /root
    printf '[Service]\\nDelegate=yes\\nKillMode=process\\nExecStart=/usr/bin/containerd --address /run/crio/crio.sock \
        --root /var/lib/containerd/second --state /run/second\\n' >/etc/systemd/system/second.service
    systemctl daemon-reload; systemctl start second; until test -S /run/crio/crio.sock; do sleep 0.1; done
    tar --extract --file node.bundle images
    find images -name '*.tar' | xargs -n 1 ctr --address /run/crio/crio.sock --namespace k8s.io images import";
const END_SECOND: &str =
    "systemctl stop second && rm -r /etc/systemd/system/second.service /run/crio && systemctl daemon-reload";
const PROGRAM: &str = "/root/kubewright";
const BUNDLE: &str = "/root/node.bundle";
const READY: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; \
    kubectl wait --for=condition=Ready node --all --timeout=300s && \
    kubectl --namespace kube-system wait --for=condition=Ready pod --all --timeout=300s";
/// Succeeds if the runtime is the one that was there before.
const IS_KEPT: &str = "test \"$(readlink /proc/$(systemctl show --property MainPID --value containerd)/exe)\" = \
                          /usr/bin/containerd";
/// Reads a Pod's log, and executes a command in it.
const TALK: &str = "set -e; export KUBECONFIG=/etc/kubernetes/admin.conf
    kubectl --namespace kube-system logs etcd-node | grep --quiet 'ready to serve client requests'
    kubectl --namespace kube-system exec etcd-node -- etcdctl version";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let cases = arguments.parts(&CASES, |it| it.name)?;
    let lab = open_lab()?;
    let set = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let program = build::chosen(&arguments)?;

    let bundle = ensure_bundle(&program, &set.version, &[])?;
    for case in cases {
        let bundle = &bundle;
        Trial { lab: &lab, set: &set, case, program: &program, bundle, progress: &progress }.run()?;
    }

    Ok(ExitCode::SUCCESS)
}

/// The test of one case.
struct Trial<'a> {
    lab: &'a Lab,
    set: &'a ComponentSet,
    case: &'a Case,
    program: &'a Path,
    bundle: &'a PathBuf,
    progress: &'a Progress,
}

impl Trial<'_> {
    fn run(&self) -> Result<(), Error> {
        let Self { lab, case, .. } = *self;
        let mut progress = self.progress;
        let debian = Debian { further: case.packages, ..Debian::USUAL };
        let rootfs = components::ensure_debian(&lab.dirs().cache, debian, &mut progress)?;
        let name = "runtimes".parse()?;
        let (_claim, machines) = plain_machines(lab, &rootfs, &name, &["node"])?;
        let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
        machine.copy_in(self.program, PROGRAM, 0o755)?;
        machine.copy_in(self.bundle, BUNDLE, 0o600)?;
        self.step(machine, "there is a runtime", case.base)?;
        let before = describe(machine)?;
        let prepare = format!("{PROGRAM} node prepare --bundle {BUNDLE} --pod-range 10.244.0.0/24");
        self.step(machine, "node prepare", &prepare)?;
        self.step(machine, "the runtime is the one that was there", IS_KEPT)?;
        let again = self.step(machine, "node prepare, once more", &prepare)?;
        expect("the second time nothing is changed", again.contains("nothing was changed"), &again)?;
        let mut config = init_config(lab, machine, &self.set.version)?;
        if case.has_second {
            self.step(machine, "there is a second runtime", BEGIN_SECOND)?;
            self.compare_refusals(machine, &config)?;
            config = with_socket(&config, Some(SECOND));
        }
        machine.write_file(PATH, config.as_bytes(), 0o600)?;
        self.step(machine, "init", &format!("{PROGRAM} init --config {PATH}"))?;
        self.step(machine, "the node and all Pods are Ready", READY)?;
        self.step(machine, "its Pods talk", TALK)?;
        self.step(machine, "reset", &format!("{PROGRAM} reset --force"))?;
        if case.has_second {
            self.step(machine, "the second runtime goes", END_SECOND)?;
        }
        self.step(machine, "node unprepare", &format!("{PROGRAM} node unprepare"))?;
        self.step(machine, "the runtime is still there", IS_KEPT)?;
        host::same(&before, &describe(machine)?, "the machine is what it was")?;
        self.progress.tell(&format!("{}: the machine was a node, and is what it was", case.name));
        Ok(())
    }

    /// Checks that both programs refuse to choose between two runtimes, with the same message.
    fn compare_refusals(&self, machine: &Machine, config: &str) -> Result<(), Error> {
        machine.write_file(PATH, with_socket(config, None).as_bytes(), 0o600)?;
        machine.copy_in(&self.set.kubeadm_reference, "/root/reference", 0o755)?;
        machine.copy_in(self.program, "/root/kubeadm", 0o755)?;
        let mut said = Vec::new();
        for program in ["/root/reference", "/root/kubeadm"] {
            let script = format!("{program} init --config {PATH} 2>&1; test $? = 1");
            said.push(self.step(machine, &format!("{program} asks which runtime is meant"), &script)?);
        }
        // Compare only the first line, because Kubewright also prints the field's location.
        let is_same = said[0].lines().next() == said[1].lines().next();
        expect("both say the same", is_same, &said.join("\n"))
    }

    fn step(&self, machine: &Machine, what: &str, script: &str) -> Result<String, Error> {
        step(self.progress, machine, &format!("{}: {what}", self.case.name), script)
    }
}

/// A configuration that names this runtime, or none.
fn with_socket(config: &str, socket: Option<&str>) -> String {
    let line = |line: &str| match (line.starts_with("  criSocket:"), socket) {
        (true, Some(socket)) => format!("  criSocket: {socket}\n"),
        (true, None) => String::new(),
        (false, _) => format!("{line}\n"),
    };
    config.lines().map(line).collect()
}
