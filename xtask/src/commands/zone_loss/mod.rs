//! `cargo xtask campaign zone-loss`: a cluster in three zones loses each zone for a while, and must survive as `zone status`
//! predicted. A second cluster is created, used and removed zone by zone, with the variables of `kube-up.sh`.

mod walk;

use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

use dev::cluster::{Cluster, ClusterSpec, KUBEWRIGHT, Kubeadm, Role};
use dev::machine::Machine;

use super::proxied;
use super::test::expect;
use super::writer::{Reads, Writer};
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{ensure_bundle, observe_until, prepared_machines};
use crate::story::Story;

const WALK: Flag =
    Flag { name: "--walk", value: None, help: "also make a cluster of new machines zone by zone" };
pub const FLAGS: &[Flag] = &[VERSION, BUILD, WALK, WRITE];

const CLUSTER: &str = "zones";
const ZONES: [&str; 3] = ["a", "b", "c"];
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a zone is cut off.
const CUT: Duration = Duration::from_secs(45);
/// The longest time that a client may go without an acknowledged write.
const MAX_OUTAGE: Duration = Duration::from_secs(10);

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let mut story = Story::begin(&progress);
    let kubeadm = Kubeadm::Program(program.clone());
    let spec = ClusterSpec { control_planes: 3, workers: 3, ..ClusterSpec::new(CLUSTER.parse()?, kubeadm) };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    let endpoint = proxied::bootstrap(&cluster, &program)?;
    cluster.kubectl(&["create", "configmap", "clock"])?;
    let first = cluster.first()?;
    for zone in ZONES {
        let mut command = vec![KUBEWRIGHT, "zone", "label", "--region", "north", "--zone", zone];
        let names: Vec<String> =
            in_zone(&cluster, zone).iter().map(|machine| machine.name().to_string()).collect();
        command.extend(names.iter().map(String::as_str));
        first.command(&command).succeed()?;
    }
    for (place, zone) in ZONES.into_iter().enumerate() {
        let outage = lose(&cluster, &endpoint, zone, ZONES[(place + 1) % ZONES.len()])?;
        let what = format!(
            "zone {zone} is cut off for {} s: longest time without an acknowledged write",
            CUT.as_secs()
        );
        story.tell(&what, &format!("{:.1} s", outage.as_secs_f64()));
        expect("clients soon go on", outage < MAX_OUTAGE, &format!("{outage:?}"))?;
    }
    let body = format!(
        "A cluster of {} has a control-plane node and a worker in each of three zones, and a proxy on every machine. `zone status` says of \
         each zone that the control plane works without it. Then no packet leaves or enters that zone, while a client in another one writes \
         and reads back.\n\n| what happens | result |\n|---|---|\n{}",
        set.version,
        story.rows()
    );
    if arguments.has(WALK.name) {
        drop(cluster);
        walk::walk(&program, &ensure_bundle(&program, &set.version, &[])?, &progress)?;
    }
    publish(&arguments, "zone-loss", &body, true)
}

/// The machines of a zone: a control-plane node and a worker.
fn in_zone<'a>(cluster: &'a Cluster<'_>, zone: &str) -> Vec<&'a Machine> {
    let of =
        |role| cluster.machines_of(role).zip(ZONES).filter(|(_, it)| *it == zone).map(|(machine, _)| machine);
    of(Role::ControlPlane).chain(of(Role::Worker)).collect()
}

/// Cuts a zone off while a client in another zone writes. Returns the longest time without an acknowledged write.
fn lose(cluster: &Cluster<'_>, endpoint: &str, zone: &str, other: &str) -> Result<Duration, Error> {
    let (lost, left) = (in_zone(cluster, zone), in_zone(cluster, other));
    let (Some(witness), Some(client)) = (left.first(), left.last()) else {
        return Err(Error::MissingMachine);
    };
    let path = format!("jsonpath={{.ifLost[?(@.zone==\"{zone}\")].controlPlane}}");
    observe_until(STEP_TIMEOUT, "the control plane will work without it", || {
        let foretold = witness.command(&[KUBEWRIGHT, "zone", "status", "-o", &path]).succeed()?.text();
        Ok((foretold.trim() == "true", foretold))
    })?;
    let mut writer = Writer::begin_on(client, witness, &format!("https://{endpoint}"), Reads::Each)?;
    sleep(Duration::from_secs(5));
    let outside: Vec<String> = cluster
        .machines()
        .iter()
        .filter(|machine| lost.iter().all(|it| it.name() != machine.name()))
        .map(|machine| machine.addresses().v4.to_string())
        .collect();
    let outside = outside.join(", ");
    let wall = format!(
        "table inet zone {{
            chain in {{ type filter hook prerouting priority -300; ip saddr {{ {outside} }} drop; }}
            chain out {{ type filter hook output priority -300; ip daddr {{ {outside} }} drop; }}
        }}"
    );
    for machine in &lost {
        machine.command(&["nft", &wall]).succeed()?;
    }
    sleep(CUT);
    for machine in &lost {
        machine.command(&["nft", "delete table inet zone"]).succeed()?;
    }
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    let writes = writer.stop()?;
    expect("no write is refused for good", writes.refused.is_empty(), &writes.refused.join(" "))?;
    Ok(writes.outage)
}
