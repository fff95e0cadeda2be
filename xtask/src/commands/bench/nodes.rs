//! Measures `init` and `join`. Each run starts on a machine that was reset, and must leave the same state.

use std::time::Instant;

use dev::machine::Machine;

use super::BenchError;
use super::pairs::{Arm, Pair, Sample, measure};
use super::stand::Stand;
use super::state::Expected;
use super::timed::Run;
use crate::error::Error;

/// `init` on a machine that has the images.
pub fn init(stand: &Stand<'_>, pairs: usize, tell: &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error> {
    let machine = &stand.control_plane;
    let mut expected = Expected::default();
    measure(pairs, tell, |arm| {
        let run = stand.init(arm)?;
        let sample = with_ready(stand, machine, run)?;
        expected.check(stand.cluster(), machine, arm, "init")?;
        stand.reset(machine, arm)?;
        Ok(sample)
    })
}

/// `join` of a worker immediately after `init` by the same program.
pub fn early_join(stand: &Stand<'_>, pairs: usize, tell: &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error> {
    let mut expected = Expected::default();
    measure(pairs, tell, |arm| {
        stand.write_ticket(&stand.init(arm)?)?;
        let run = stand.join(&stand.worker, arm)?;
        let sample = with_ready(stand, &stand.worker, run)?;
        expected.check(stand.cluster(), &stand.worker, arm, "join")?;
        stand.reset(&stand.worker, arm)?;
        stand.reset(&stand.control_plane, arm)?;
        Ok(sample)
    })
}

/// `join` of a worker to an idle cluster that kubeadm has created.
pub fn join(stand: &Stand<'_>, pairs: usize, tell: &mut dyn FnMut(&str)) -> Result<Vec<Pair>, Error> {
    stand.write_ticket(&stand.init(Arm::Reference)?)?;
    join_at_rest(stand, &stand.worker, pairs, tell)
}

/// `join` of a control-plane node to an idle cluster that kubeadm has created.
pub fn control_plane_join(
    stand: &Stand<'_>,
    pairs: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<Pair>, Error> {
    stand.init(Arm::Reference)?;
    stand.write_control_plane_ticket()?;
    join_at_rest(stand, &stand.further, pairs, tell)
}

fn join_at_rest(
    stand: &Stand<'_>,
    machine: &Machine,
    pairs: usize,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<Pair>, Error> {
    // The first `check` waits until the control plane has settled.
    Expected::default().check(stand.cluster(), &stand.control_plane, Arm::Reference, "init")?;
    let mut expected = Expected::default();
    let measured = measure(pairs, tell, |arm| {
        let run = stand.join(machine, arm)?;
        let sample = with_ready(stand, machine, run)?;
        expected.check(stand.cluster(), machine, arm, "join")?;
        stand.reset(machine, arm)?;
        stand.forget(machine)?;
        Ok(sample)
    })?;
    stand.reset(&stand.control_plane, Arm::Reference)?;
    Ok(measured)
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
