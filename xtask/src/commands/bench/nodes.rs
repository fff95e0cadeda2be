//! Measures `init`, `join` and `reset`. Each run starts on a machine that was reset, and must leave the same state.

use std::thread::sleep;
use std::time::{Duration, Instant};

use dev::machine::Machine;

use super::pairs::{Arm, Pair, Sample, measure};
use super::stand::Stand;
use super::state::Expected;
use super::timed::Run;
use super::{BenchError, floor};
use crate::error::Error;

const RESET: &str = "reset";
/// etcd refuses to remove a member until it has been connected for this long, which only a slow join would have covered.
const MEMBER_SETTLES: Duration = Duration::from_secs(5);

/// `init` on a machine that has the images.
pub fn init(stand: &Stand<'_>, pairs: usize, tell: &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error> {
    let machine = &stand.control_plane;
    let mut expected = Expected::default();
    measure(pairs, tell, |arm| {
        let run = stand.init(arm)?;
        let mut sample = with_ready(stand, machine, run)?;
        expected.check(stand.cluster(), machine, arm, "init")?;
        sample.insert(RESET.into(), reset(stand, machine, arm)?);
        if arm == Arm::Ours {
            sample.extend(floors(stand, machine, &["control_plane"], &["stop"])?);
        }
        Ok(sample)
    })
}

/// `join` of a worker immediately after `init` by the same program.
pub fn early_join(stand: &Stand<'_>, pairs: usize, tell: &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error> {
    let mut expected = Expected::default();
    measure(pairs, tell, |arm| {
        stand.write_ticket(&stand.init(arm)?)?;
        let run = stand.join(&stand.worker, arm)?;
        let mut sample = with_ready(stand, &stand.worker, run)?;
        expected.check(stand.cluster(), &stand.worker, arm, "join")?;
        reset(stand, &stand.worker, arm)?;
        stand.reset(&stand.control_plane, arm)?;
        if arm == Arm::Ours {
            let ticket = stand.write_ticket(&stand.init(arm)?)?;
            sample.extend(floors(
                stand,
                &stand.worker,
                &["worker", &server(stand), &ticket.token],
                &["stop"],
            )?);
            stand.reset(&stand.control_plane, arm)?;
        }
        Ok(sample)
    })
}

/// `join` of a worker to an idle cluster that kubeadm has created.
pub fn join(stand: &Stand<'_>, pairs: usize, tell: &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error> {
    let ticket = stand.write_ticket(&stand.init(Arm::Reference)?)?;
    join_at_rest(stand, &stand.worker, [&["worker", &server(stand), &ticket.token], &["stop"]], pairs, tell)
}

/// `join` of a control-plane node to an idle cluster that kubeadm has created.
pub fn control_plane_join(
    stand: &Stand<'_>,
    pairs: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<Pair>, Error> {
    stand.init(Arm::Reference)?;
    stand.write_control_plane_ticket()?;
    let etcd = format!("https://{}:2379", stand.control_plane.addresses().v4);
    join_at_rest(stand, &stand.further, [&["further_control_plane", &etcd], &["stop", &etcd]], pairs, tell)
}

/// `start` and `stop` are the calls for the floors.
fn join_at_rest(
    stand: &Stand<'_>,
    machine: &Machine,
    [start, stop]: [&[&str]; 2],
    pairs: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<Pair>, Error> {
    // The first `check` waits until the control plane has settled.
    Expected::default().check(stand.cluster(), &stand.control_plane, Arm::Reference, "init")?;
    let mut expected = Expected::default();
    let measured = measure(pairs, tell, |arm| {
        let run = stand.join(machine, arm)?;
        let mut sample = with_ready(stand, machine, run)?;
        expected.check(stand.cluster(), machine, arm, "join")?;
        sample.insert(RESET.into(), reset(stand, machine, arm)?);
        stand.forget(machine)?;
        if arm == Arm::Ours {
            sample.extend(floors(stand, machine, start, stop)?);
            stand.forget(machine)?;
        }
        Ok(sample)
    })?;
    stand.reset(&stand.control_plane, Arm::Reference)?;
    Ok(measured)
}

fn server(stand: &Stand<'_>) -> String {
    format!("{}:6443", stand.control_plane.addresses().v4)
}

fn settle(stand: &Stand<'_>, machine: &Machine) {
    if machine.name() == stand.further.name() {
        sleep(MEMBER_SETTLES);
    }
}

/// Keeps the node's files for the floors, and returns the seconds of its reset.
fn reset(stand: &Stand<'_>, machine: &Machine, arm: Arm) -> Result<f64, Error> {
    floor::time(machine, &["keep_files"])?;
    settle(stand, machine);
    stand.reset(machine, arm)
}

/// Starts and stops a node from the files that it had before its reset.
fn floors(stand: &Stand<'_>, machine: &Machine, start: &[&str], stop: &[&str]) -> Result<Sample, Error> {
    floor::time(machine, &["restore_files"])?;
    let start = floor::time(machine, start)?;
    settle(stand, machine);
    let stop = floor::time(machine, stop)?;
    stand.reset(machine, Arm::Reference)?;
    Ok([(floor::of("exit"), start), (floor::of(RESET), stop)].into())
}

/// Adds `ready`, the time from the start until the command has ended and kubectl has reported the node as Ready. kubectl
/// starts only after the command, so that it does not disturb the measurement.
fn with_ready(stand: &Stand<'_>, node: &Machine, run: Run) -> Result<Sample, Error> {
    let ready: Instant = stand.wait_until_ready(node)?;
    let mut sample = run.sample;
    let missing = || BenchError::Unexpected { what: "time", found: run.stdout };
    let exit = *sample.get("exit").ok_or_else(missing)?;
    sample.insert("ready".to_owned(), exit + (ready - run.ended).as_secs_f64());
    Ok(sample)
}
