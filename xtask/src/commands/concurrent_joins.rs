//! `cargo xtask campaign concurrent-joins`: four control-plane nodes join at the same time, in many rounds. One `join` is killed while
//! its etcd member is still a learner.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{Cluster, ClusterSpec, JoinTicket, Kubeadm};
use dev::machine::Machine;
use lab::cluster::{EtcdMember, TestCluster as _};

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::{on_each, prepared_machines};
use crate::progress::Progress;

pub const FLAGS: &[Flag] =
    &[VERSION, Flag { name: "--rounds", value: Some("N"), help: "how often (default: 20)" }, BUILD];

const CLUSTER: &str = "joins";
const CONTROL_PLANES: u8 = 5;
const STEP_TIMEOUT: Duration = Duration::from_secs(600);

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        control_planes: CONTROL_PLANES,
        workers: 0,
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program))
    };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    cluster.init()?;
    for number in 1..=arguments.count("--rounds", 20_usize)? {
        play(&cluster, number, &progress)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The others finish without help, and the same command then succeeds on the killed node. All four leave again.
fn play(cluster: &Cluster<'_>, number: usize, progress: &Progress) -> Result<(), Error> {
    let ticket = cluster.join_ticket(true)?;
    let joining = cluster.machines().get(1..).unwrap_or_default();
    let victim = joining.get(number % joining.len().max(1)).unwrap_or(cluster.first()?);
    let begin = Instant::now();
    let ended = on_each(joining, |machine| {
        if machine.name() == victim.name() {
            join_and_die(cluster, machine, &ticket)
        } else {
            Ok(cluster.join(machine, &ticket).map(drop)?)
        }
    });
    ended.into_iter().collect::<Result<(), _>>()?;
    progress.tell(&format!("{number}: {victim} was killed; the others joined in {:.1?}", begin.elapsed()));
    let members = cluster.etcd_members()?;
    let voters = members.iter().filter(|member| member.votes()).count();
    expect("all others vote", voters == usize::from(CONTROL_PLANES) - 1, &format!("{members:?}"))?;
    cluster.join(victim, &ticket)?;
    let members = cluster.etcd_members()?;
    let all_vote = members.iter().all(EtcdMember::votes) && members.len() == usize::from(CONTROL_PLANES);
    expect("five members vote", all_vote, &format!("{members:?}"))?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    for machine in joining {
        cluster.reset(machine)?;
    }
    Ok(())
}

/// Starts `join`, and kills it when the etcd manifest appears, which is right after the member was added.
fn join_and_die(cluster: &Cluster<'_>, machine: &Machine, ticket: &JoinTicket) -> Result<(), Error> {
    let discovery = cluster.discovery_by(ticket)?;
    cluster.write_join_config(machine, discovery, ticket.certificate_key.as_deref())?;
    let script = format!(
        "kubeadm join --config {PATH} & \
         until [ -e /etc/kubernetes/manifests/etcd.yaml ]; do kill -0 $! || exit 1; sleep 0.05; done; kill -9 $!"
    );
    machine.command(&["sh", "-c", &script]).timeout(STEP_TIMEOUT).succeed()?;
    Ok(())
}
