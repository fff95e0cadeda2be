//! The life of a node, driven by a user's commands: prepare, init, join, use, reboot, upgrade, reset and unprepare.

use dev::machine::{Claim, Machine};

use super::luggage::Item;
use super::settled::Settled;
use super::stage::Stage;
use super::{DEFAULT_VERSION, EARLIER_VERSION, firewall, misfortunes, swap};
use crate::commands::distributions::describe;
use crate::commands::installation::find_join;
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::{host, on_each};

/// The bundles on the luggage disk.
pub const CURRENT: &str = "/luggage/node.bundle";
const EARLIER: &str = "/luggage/earlier.bundle";
const CHECK: &str = "/luggage/kubewright node check";
/// Creates the cluster, with the defaults of kubeadm and of the kubelet.
pub const INIT: &str = "kubewright init --pod-network-cidr 10.244.0.0/16";
/// Waits until each node has reported from its current boot, and all nodes and Pods are Ready. After a reboot, the API server is
/// away at first, and then still has the status from before.
const READY: &str = r#"export KUBECONFIG=/etc/kubernetes/admin.conf; end=$(($(date +%s) + 1200))
    until test "$(kubectl get nodes --output 'jsonpath={.items[*].status.nodeInfo.bootID}')" = 'BOOTS' &&
        kubectl wait --for=condition=Ready node --all --timeout=120s &&
        kubectl --namespace kube-system wait --for=condition=Ready pod --all --timeout=120s
    do
        test $(date +%s) -lt $end || exit 1; sleep 20
    done"#;
/// Waits until CoreDNS answers through its Service, whichever node it runs on. kube-proxy may need minutes on an emulated processor.
const SERVICE: &str = "end=$(($(date +%s) + 900))
    until curl --silent --fail --max-time 10 http://10.96.0.10:9153/metrics | grep -q coredns_build_info; do
        test $(date +%s) -lt $end || exit 1; sleep 2
    done";
/// Checks that the machine has cgroup v2, and that the kubelet's configuration does not set `failCgroupV1`.
const USUAL: &str =
    "test \"$(stat -fc %T /sys/fs/cgroup)\" = cgroup2fs && ! grep -ri failCgroupV1 /var/lib/kubelet/*.yaml";
/// Checks that the runtime's default AppArmor profile applies to containers that request no other.
const CONFINED: &str = "grep cri-containerd.apparmor.d /proc/$(pidof etcd)/attr/current";
/// Drops all addresses and routes of the network interfaces, and configures them again.
const RENEW: &str = "systemctl restart systemd-networkd
    for link in /sys/class/net/e*; do networkctl reconfigure ${link##*/} || exit; done";
const VERSIONS: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes --no-headers --output \
                        custom-columns=V:.status.nodeInfo.kubeletVersion";

/// The shortest way to a working node.
pub fn short(stage: &Stage<'_>) -> Result<(), Error> {
    let (_claim, machines) = stage.boot_prepared(&["cp1"])?;
    let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
    stage.step(machine, "init", INIT)?;
    stage.step(machine, "cgroup v2, with the kubelet's defaults", USUAL)?;
    works(stage, &machines)?;
    stage.step(machine, "reset", "kubewright reset --force").map(drop)
}

/// Two machines become a cluster from bundles.
pub fn from_bundle(stage: &Stage<'_>) -> Result<(), Error> {
    let (claim, machines) = stage.boot(&["cp1", "w1"], &[Item::EarlierBundle, Item::Bundle])?;
    let [first, worker] = &machines[..] else { return Err(Error::MissingMachine) };
    swap::add(stage, first, swap::By::Fstab)?;
    swap::add(stage, worker, swap::By::PartitionType)?;
    firewall::raise(stage, first, firewall::FIREWALLD, CHECK)?;
    stage.step(first, "other nodes may reach its Pods", firewall::ROUTED_PODS)?;
    firewall::raise(stage, worker, firewall::UFW, &format!("{CHECK} --worker"))?;
    let before = machines.iter().map(describe).collect::<Result<Vec<_>, _>>()?;
    let prepared = on_each(&machines, |machine| {
        prepare(stage, machine, &with_pods(machine, EARLIER))?;
        // This takes much longer once a control plane runs.
        stage.step(machine, "the next version's images", &format!("kubewright bundle load {CURRENT}"))
    });
    prepared.into_iter().collect::<Result<Vec<_>, _>>()?;
    init_and_join(stage, first, worker)?;
    works(stage, &machines)?;
    stage.act("AppArmor confines containers", || stage.step(first, "AppArmor", CONFINED).map(drop));
    for machine in &machines {
        stage.step(machine, "addresses are set anew", RENEW)?;
    }
    stage.act("Pods are reached after addresses were set anew", || works(stage, &machines));
    misfortunes::reboot_in_the_past(stage, &claim, first)?;
    stage.reboot(&claim, worker)?;
    works(stage, &machines)?;
    for machine in &machines {
        stage.act("no swap space comes back", || swap::is_off(stage, machine));
    }
    upgrade(stage, &claim, &machines)?;
    works(stage, &machines)?;
    take_back(stage, &machines, &before)?;
    swap::is_on(stage, first)
}

pub fn prepare(stage: &Stage<'_>, machine: &Machine, from: &str) -> Result<(), Error> {
    stage.step(machine, "node check says that it is to be prepared", "kubewright node check; test $? = 9")?;
    stage.step(machine, "node prepare", &format!("kubewright node prepare {from}")).map(drop)
}

/// Makes two prepared machines a cluster, with the command that `init` prints.
fn init_and_join(stage: &Stage<'_>, first: &Machine, worker: &Machine) -> Result<(), Error> {
    let printed = stage.step(first, "init", INIT)?;
    let join = find_join(&printed);
    expect("init prints how to join", !join.is_empty(), &printed)?;
    stage.step(worker, "join", &join)?;
    for machine in [first, worker] {
        stage.step(machine, "cgroup v2, with the kubelet's defaults", USUAL)?;
    }
    Ok(())
}

/// The `node prepare` flags for a node whose Pods are reachable without a network plugin. The machines' virtual switch has routes
/// to these ranges.
pub fn with_pods(machine: &Machine, bundle: &str) -> String {
    format!("--bundle {bundle} --pod-range {}", machine.identity().pod_ranges().v4)
}

/// Checks that all nodes and Pods are Ready, and that each node reaches a Service. The machines are in the order of their names.
pub fn works(stage: &Stage<'_>, machines: &[Machine]) -> Result<(), Error> {
    let mut boots = Vec::new();
    for machine in machines {
        boots.push(
            machine.command(&["cat", "/proc/sys/kernel/random/boot_id"]).succeed()?.text().trim().to_owned(),
        );
    }
    if let Some(first) = machines.first() {
        stage.step(first, "nodes and Pods are ready", &READY.replace("BOOTS", &boots.join(" ")))?;
    }
    for machine in machines {
        stage.step(machine, "a Service answers", SERVICE)?;
    }
    Ok(())
}

fn upgrade(stage: &Stage<'_>, claim: &Claim<'_>, machines: &[Machine]) -> Result<(), Error> {
    let [first, worker] = machines else { return Err(Error::MissingMachine) };
    stage.step(first, "upgrade plan", &format!("kubewright upgrade plan {DEFAULT_VERSION}"))?;
    stage.act("a kernel panics in the middle of an upgrade", || {
        misfortunes::panic_in_upgrade(stage, claim, first)
    });
    stage.step(first, "upgrade apply", &format!("kubewright upgrade apply --yes {DEFAULT_VERSION}"))?;
    // Draining a worker from the worker itself needs the administrator's credentials.
    let admin = first.read_file("/etc/kubernetes/admin.conf")?;
    worker.write_file("/root/.kube/config", &admin, 0o600)?;
    let upgrade_node = format!("kubewright upgrade node --bundle {CURRENT}");
    stage.step(first, "upgrade node", &upgrade_node)?;
    let settled = Settled::observe(first)?;
    stage.step(worker, "upgrade node", &format!("{upgrade_node} --drain"))?;
    stage.act("the control plane did not restart after its upgrade", || settled.check());
    worker.exec(&["rm", "-r", "/root/.kube"])?;
    let versions = stage.step(first, "versions", VERSIONS)?;
    expect("kubelets have the next version", !versions.contains(EARLIER_VERSION), &versions)
}

pub fn take_back(stage: &Stage<'_>, machines: &[Machine], before: &[Vec<String>]) -> Result<(), Error> {
    for (machine, before) in machines.iter().zip(before).rev() {
        stage.step(machine, "reset", "kubewright reset --force --cleanup-tmp-dir")?;
        stage.step(machine, "node unprepare", "kubewright node unprepare")?;
        host::same(before, &describe(machine)?, "the machine is what it was")?;
    }
    Ok(())
}
