//! Machines on which SELinux enforces the distribution's policy.

use dev::machine::{Claim, Machine};

use super::life::{self, CURRENT, INIT, take_back, works};
use super::luggage::Item;
use super::stage::Stage;
use super::{DEFAULT_VERSION, certificates, objections, sites};
use crate::commands::distributions::describe;
use crate::commands::test::expect;
use crate::error::Error;

/// Enables SELinux as a Debian administrator would. The files are labeled before the policy is enforced.
const ENFORCE: &str = r#"set -e
    sed --in-place 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
    sed --in-place 's/^GRUB_CMDLINE_LINUX_DEFAULT="/&security=selinux selinux=1 /' /etc/default/grub
    update-grub 2>&1
    setfiles -F -e /proc -e /sys -e /dev -e /run -e /luggage /etc/selinux/default/contexts/files/file_contexts /"#;
const IS_ENFORCING: &str = r#"test "$(getenforce)" = Enforcing"#;
const IS_PERMISSIVE: &str = r#"test "$(getenforce)" = Permissive"#;
const START: &str =
    "kubewright endpoint proxy start $(hostname --all-ip-addresses | cut --delimiter ' ' --fields 1)";
const ANSWERS: &str = "end=$(($(date +%s) + 900))
    until curl --silent --insecure --fail --max-time 10 https://127.0.0.1:7443/livez; do
        test $(date +%s) -lt $end || exit 1; sleep 2
    done";

/// The machine becomes a node, and runs the proxy of a control-plane endpoint.
pub fn enforced(stage: &Stage<'_>) -> Result<(), Error> {
    let (claim, machines) = stage.boot(&["cp1"], &[Item::Bundle])?;
    let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
    enforce(stage, &claim, machine)?;
    let before = describe(machine)?;
    life::prepare(stage, machine, &life::with_pods(machine, CURRENT))?;
    stage.step(machine, "endpoint proxy start", START)?;
    stage.step(machine, "init", &format!("{INIT} --control-plane-endpoint 127.0.0.1:7443"))?;
    works(stage, &machines)?;
    stage.step(machine, "the API server answers through the proxy", ANSWERS)?;
    stage.act("what would stop containerd is refused before", || {
        objections::before_anything_stops(stage, machine)
    });
    stage.reboot(&claim, machine)?;
    works(stage, &machines)?;
    stage.act("certificates are renewed", || certificates::renew(stage, machine));
    stage.act("the CAs are replaced", || certificates::rotate(stage, machine));
    works(stage, &machines)?;
    stage.step(machine, "SELinux still enforces its policy", IS_ENFORCING)?;
    stage.step(machine, "reset", "kubewright reset --force")?;
    stage.step(machine, "endpoint proxy stop", "kubewright endpoint proxy stop")?;
    take_back(stage, &machines, &[before])
}

/// The advice of `node check` on a prepared machine makes SELinux permissive, and keeps the version of Kubernetes.
pub fn permissive(stage: &Stage<'_>) -> Result<(), Error> {
    let (claim, machines) = stage.boot(&["cp1"], &[Item::Sites])?;
    let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
    enforce(stage, &claim, machine)?;
    let url = sites::serve(stage, machine)?;
    stage.step(machine, "node prepare", &sites::with_mirror("kubewright node prepare", &url))?;
    stage.step(machine, "SELinux still enforces its policy", IS_ENFORCING)?;
    let advice =
        format!("kubewright node prepare --kubernetes-version {DEFAULT_VERSION} --selinux permissive");
    let printed = stage.step(machine, "node check", "kubewright node check 2>&1")?;
    expect("its advice names the installed version", printed.contains(&advice), &printed)?;
    stage.step(machine, "the advice is followed", &sites::with_mirror(&advice, &url))?;
    stage.step(machine, "SELinux is permissive", IS_PERMISSIVE)?;
    stage.reboot(&claim, machine)?;
    stage.step(machine, "SELinux is still permissive", IS_PERMISSIVE)?;
    stage.step(machine, "node unprepare", "kubewright node unprepare")?;
    stage.step(machine, "SELinux enforces its policy again", IS_ENFORCING)?;
    stage
        .step(machine, "it will after a reboot too", "grep -x SELINUX=enforcing /etc/selinux/config")
        .map(drop)
}

fn enforce(stage: &Stage<'_>, claim: &Claim<'_>, machine: &Machine) -> Result<(), Error> {
    stage.step(machine, "SELinux is switched on", ENFORCE)?;
    stage.reboot(claim, machine)?;
    stage.step(machine, "SELinux enforces its policy", IS_ENFORCING).map(drop)
}
