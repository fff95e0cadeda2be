//! `cargo xtask campaign cluster-three-hosts`: three plain hosts become a highly available cluster by `cluster init` and one
//! `cluster apply`, with nothing but a bundle. Then each host loses power while a client on another one writes.

use std::process::{Command, ExitCode};
use std::thread::sleep;
use std::time::{Duration, Instant};

use dev::cluster::ClusterError;
use dev::machine::Machine;

use super::READY;
use super::trial::{ClusterSpec, SETTINGS, Trial, as_administrator};
use crate::arguments::{Arguments, Flag};
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::commands::writer::{Reads, Writer};
use crate::commands::{BUILD, Ground, build};
use crate::documents::{read, write};
use crate::error::Error;

pub const FLAGS: &[Flag] = &[BUILD];

const NAME: &str = "cluster-three-hosts";
const LONGEST_APPLY: Duration = Duration::from_secs(184);
/// The longest allowed time without an acknowledged write.
const LONGEST_OUTAGE: Duration = Duration::from_secs(5);
const POWER_LOSS: Duration = Duration::from_secs(20);
const PODS_READY: &str = "kubectl wait --for=condition=Ready pod --all --all-namespaces --timeout=300s";
/// Waits until the API server of this host is ready. That includes its etcd member.
const SERVES: &str = "until kubectl --server https://$(hostname):6443 get --raw /readyz; do sleep 1; done";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let spec = ClusterSpec { network: Some("flannel"), ..ClusterSpec::default() };
    let trial = Trial::begin(&lab, &set.rootfs, &progress, (build::chosen(&arguments)?, spec), (NAME, 3, 0))?;
    let kubewright =
        |line: &str| answer(Command::new(&trial.program).current_dir(&trial.place).args(line.split(' ')));
    kubewright("bundle create --source modules --network flannel")?;
    let addresses: Vec<String> = trial.machines.iter().map(|it| it.addresses().v4.to_string()).collect();
    let (addresses, place) = (addresses.join(","), trial.place.display());
    kubewright(&format!(
        "cluster init --control-plane {addresses} --user root --key {place}/key --ssh-option UserKnownHostsFile={place}/known"
    ))?;
    write(&trial.file(), &(read(&trial.file())? + SETTINGS))?;

    let begin = Instant::now();
    trial.apply("three hosts become a cluster", "create the cluster")?;
    let took = begin.elapsed();
    trial.on_first("all nodes are Ready", READY)?;
    trial.on_first("all Pods are Ready", PODS_READY)?;
    trial.ask_first("kubectl create configmap clock")?;
    let mut longest = Duration::ZERO;
    for (lost, client) in trial.machines.iter().zip(trial.machines.iter().cycle().skip(1)) {
        longest = longest.max(lose(&trial, lost, client)?);
    }
    trial.on_first("all nodes are Ready again", READY)?;
    trial.nothing_to_do()?;
    trial.end()?;
    expect("`apply` takes at most 184 s", took <= LONGEST_APPLY, &format!("{took:.1?}"))?;
    expect("no outage is longer than 5 s", longest <= LONGEST_OUTAGE, &format!("{longest:.1?}"))?;
    Ok(ExitCode::SUCCESS)
}

/// Cuts the power of a host for a while, and returns the longest time without an acknowledged write.
fn lose(trial: &Trial<'_>, lost: &Machine, client: &Machine) -> Result<Duration, Error> {
    let mut writer = Writer::begin_on(client, client, "", Reads::Each)?;
    sleep(Duration::from_secs(2));
    lost.kill().map_err(dev::machine::ExecError::from)?;
    sleep(POWER_LOSS);
    trial.claim.start(lost).map_err(ClusterError::from)?;
    as_administrator(lost, SERVES)?;
    let writes = writer.stop()?;
    expect("every failed write could be repeated", writes.refused.is_empty(), &writes.refused.join(" "))?;
    trial.progress.tell(&format!("{} loses power: outage {:.1?}", lost.name(), writes.outage));
    Ok(writes.outage)
}
