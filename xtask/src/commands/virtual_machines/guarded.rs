//! A worker with a firewall, AppArmor and a swap partition joins a cluster with Flannel, and reboots with another firewall
//! and SELinux.

use lab::vm::Pace;

use super::firewall::{self, FIREWALLD, UFW};
use super::life::{self, CHECK, works};
use super::luggage::Item;
use super::stage::Stage;
use super::{selinux, swap, worker};
use crate::error::Error;

const CONFINED: &str =
    "grep cri-containerd.apparmor.d /proc/$(pidof coredns | cut --delimiter ' ' --fields 1)/attr/current";
const PROXIED: &str =
    "curl --silent --insecure --fail --retry 10 --retry-all-errors https://127.0.0.1:7443/livez";
/// Sets the label that `node check` advises. The machine lacks `semanage`, which would make it last.
const UNCONFINE: &str = "chcon --type bin_t /usr/bin/kubelet";
const NO_FIREWALLD: &str = "systemctl disable --quiet --now firewalld";
/// Checks that CoreDNS has started again since the boot, so that the Service is not answered from elsewhere.
const RESTARTED: &str = "until pidof coredns; do sleep 2; done";

pub fn joins(stage: &Stage<'_>) -> Result<(), Error> {
    let hardware = stage.hardware(&[Item::BundleWithNetwork], Pace::Host)?;
    let mut trial =
        worker::control_plane(stage, stage.luggage.program.to_owned(), Some("flannel"), Vec::new())?;
    worker::apply(&trial)?;
    trial.add_virtual(worker::WORKER, &hardware)?;
    let [first, node] = &trial.machines[..] else { return Err(Error::MissingMachine) };
    stage.unpack(node)?;
    swap::add(stage, node, swap::By::PartitionType)?;
    let check = format!("{CHECK} --worker");
    firewall::raise(stage, node, FIREWALLD, &check)?;
    life::prepare(stage, node, "--bundle /luggage/node.bundle")?;
    stage.step(node, "join", &trial.ask_first("kubewright token create --print-join-command")?)?;
    worker::move_coredns(&trial)?;
    works(stage, &trial.machines)?;
    stage.act("AppArmor confines containers", || stage.step(node, "AppArmor", CONFINED).map(drop));
    stage.act("the proxy of an endpoint runs under AppArmor", || {
        let start = format!("kubewright endpoint proxy start {}", first.addresses().v4);
        stage
            .step(node, "the API server answers through the proxy", &format!("{start} && {PROXIED}"))
            .map(drop)
    });

    stage.step(node, "firewalld is off", NO_FIREWALLD)?;
    firewall::raise(stage, node, UFW, &check)?;
    stage.step(node, "SELinux is switched on", selinux::ENFORCE)?;
    stage.step(node, "the kubelet stays out of its domain", UNCONFINE)?;
    stage.reboot(&trial.claim, node)?;
    stage.step(node, "SELinux enforces its policy", selinux::IS_ENFORCING)?;
    stage.act("the proxy runs under SELinux", || {
        stage.step(node, "the API server answers through the proxy", PROXIED).map(drop)
    });
    stage.act("no swap space comes back", || swap::is_off(stage, node));
    stage.step(node, "CoreDNS runs again", RESTARTED)?;
    works(stage, &trial.machines)?;
    trial.end()
}
