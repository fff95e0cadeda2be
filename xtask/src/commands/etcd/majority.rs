//! Recovers an etcd cluster after two of its three members have lost their data.

use std::time::Instant;

use super::{STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;

/// Deletes the data of the machine's only etcd.
const WIPE: &str =
    "systemctl stop kubelet; kill -9 $(pidof etcd); rm -r /var/lib/etcd/member; systemctl start kubelet";

pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.cluster(3)?;
    cluster.kubectl(&["create", "configmap", "kept"])?;
    let [first, others @ ..] = cluster.machines() else { return Ok(()) };
    for machine in others {
        machine.command(&["sh", "-c", WIPE]).succeed()?;
    }
    let begin = Instant::now();
    let told = stand.step(first, &["etcd", "recover", "--yes"])?;
    let endpoint = told.split_whitespace().last().unwrap_or_default();
    for machine in others {
        stand.step(machine, &["etcd", "rejoin", endpoint, "--yes"])?;
    }
    let seconds = begin.elapsed().as_secs_f64();
    let members = cluster.etcd_members()?;
    let voters = members.iter().filter(|member| member.votes()).count();
    expect("three members vote", voters == 3, &format!("{members:?}"))?;
    stand.step(first, &["etcd", "status"])?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    cluster.kubectl(&["get", "configmap", "kept"])?;
    stand.progress.tell(&format!("from one member to three healthy voters: {seconds:.1} s"));
    Ok(())
}
