//! Two machines become a cluster from packages, with the distribution's own container runtime, and are upgraded with apt.

use dev::machine::Machine;

use super::life::{CURRENT, EARLIER, init_and_join, prepare, take_back, works};
use super::luggage::Item;
use super::stage::Stage;
use super::{DEFAULT_VERSION, EARLIER_VERSION, misfortunes, objections};
use crate::commands::distributions::describe;
use crate::error::Error;

/// Points apt at the luggage disk, because the machine cannot reach the distribution's mirrors.
const REPOSITORY: &str = "rm --force /etc/apt/sources.list.d/*
    echo 'deb [trusted=yes] file:/luggage/packages/distribution /' >/etc/apt/sources.list";
const PACKAGES: &str = "--packages --repository file:///luggage/packages/kubernetes";
const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf";
/// The commands of the upgrade guide. `MINOR` stands for the next minor version.
const INSTALL: &str = r"set -e
    sed -i -E 's|/v1\.[0-9]+/|/MINOR/|' /etc/apt/sources.list.d/kubernetes.list
    apt-get update && apt-mark unhold kubelet kubectl
    apt-get install -y kubelet kubectl && apt-mark hold kubelet kubectl
    systemctl daemon-reload && systemctl restart kubelet";

pub fn life(stage: &Stage<'_>) -> Result<(), Error> {
    let luggage = [Item::EarlierBundle, Item::Bundle, Item::Packages(stage.debian)];
    let (claim, machines) = stage.boot(&["cp1", "w1"], &luggage)?;
    let [first, worker] = &machines[..] else { return Err(Error::MissingMachine) };
    Stage::on_each(&machines, |machine| stage.step(machine, "apt reaches packages", REPOSITORY).map(drop))?;
    let before = machines.iter().map(describe).collect::<Result<Vec<_>, _>>()?;
    Stage::on_each(&machines, |machine| install(stage, machine))?;
    init_and_join(stage, first, worker)?;
    works(stage, &machines)?;
    stage.reboot(&claim, first)?;
    stage.reboot(&claim, worker)?;
    works(stage, &machines)?;
    stage.step(first, "upgrade apply", &format!("kubewright upgrade apply --yes {DEFAULT_VERSION}"))?;
    for node in &machines {
        upgrade(stage, first, node)?;
    }
    works(stage, &machines)?;
    stage.act("what would stop containerd is refused before", || {
        objections::before_anything_stops(stage, first)
    });
    stage.act("a full disk is named", || misfortunes::fill_the_disk(stage, first));
    take_back(stage, &machines, &before)
}

/// Installs the packages of the earlier version. The images come from bundles, because the machine reaches no registry.
fn install(stage: &Stage<'_>, machine: &Machine) -> Result<(), Error> {
    let pods = machine.identity().pod_ranges().v4;
    prepare(
        stage,
        machine,
        &format!("{PACKAGES} --kubernetes-version {EARLIER_VERSION} --pod-range {pods}"),
    )?;
    stage.step(
        machine,
        "the container runtime is the distribution's",
        "dpkg --search /usr/bin/containerd",
    )?;
    for bundle in [EARLIER, CURRENT] {
        stage.step(machine, "images", &format!("kubewright bundle load {bundle}"))?;
    }
    Ok(())
}

/// Upgrades a node as the guide says. `first` has the control plane, which a new kubelet restarts.
fn upgrade(stage: &Stage<'_>, first: &Machine, node: &Machine) -> Result<(), Error> {
    let name = node.name();
    let minor = DEFAULT_VERSION.rsplit_once('.').map_or(DEFAULT_VERSION, |(minor, _)| minor);
    stage.step(first, "drain", &format!("{KUBECTL} drain {name} --ignore-daemonsets"))?;
    stage.step(node, "upgrade node", "kubewright upgrade node")?;
    let api_server = node.command(&["pidof", "kube-apiserver"]).run()?.text();
    stage.step(node, "the next packages", &INSTALL.replace("MINOR", minor))?;
    for process in api_server.split_whitespace() {
        stage.step(
            node,
            "the new kubelet replaces the API server",
            &until(&format!("! test -e /proc/{process}")),
        )?;
    }
    let version = format!("{KUBECTL} get node {name} --output jsonpath={{.status.nodeInfo.kubeletVersion}}");
    let is_back = format!("{KUBECTL} get --raw /readyz && test \"$({version})\" = {DEFAULT_VERSION}");
    stage.step(first, "the node has the next version", &until(&is_back))?;
    stage.step(first, "uncordon", &format!("{KUBECTL} uncordon {name}")).map(drop)
}

/// A script that waits for a condition, for five minutes of the machine's time.
fn until(condition: &str) -> String {
    format!(
        "end=$(($(date +%s) + 300)); until {condition}; do test $(date +%s) -lt $end || exit 1; sleep 5; done"
    )
}
