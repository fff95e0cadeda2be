//! `cargo xtask campaign storm`: thousands of simulated nodes join a real control plane, and commands run beside them.
//!
//! The simulator runs in the machine `w1`, which is not a node. Simulated nodes claim no address.

mod joins;
mod sizes;
mod stand;

use std::process::ExitCode;

use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::story::Story;
use stand::Stand;

const NODES: Flag = Flag {
    name: "--nodes",
    value: Some("N"),
    help: "how many nodes join at once (default: 1000); `sizes` goes up to three times as many",
};
const ROUNDS: Flag =
    Flag { name: "--rounds", value: Some("N"), help: "how often each sequence joins (default: 5)" };
pub const FLAGS: &[Flag] = &[NODES, ROUNDS, VERSION, WRITE, BUILD];

/// The parts, in the order in which they run: `defaults` and `tuned` are storms of joins.
const PARTS: [&str; 3] = ["defaults", "tuned", "sizes"];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let parts = arguments.parts(PARTS, |it| it)?;
    let is_selected = |part: &str| parts.contains(&part);
    let (nodes, rounds) = (arguments.count(NODES.name, 1000)?, arguments.count(ROUNDS.name, 5)?);
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let mut stand = Stand::up(&lab, &set, &build::chosen(&arguments)?, Story::begin(&progress))?;
    if is_selected("defaults") {
        joins::compare(&mut stand, &joins::DEFAULTS, nodes, rounds)?;
    }
    stand.tune()?;
    if is_selected("tuned") {
        joins::compare(&mut stand, &joins::TUNED, nodes, rounds)?;
    }
    if is_selected("sizes") {
        sizes::run(&mut stand, [nodes / 10, nodes * 3 / 10, nodes, nodes * 3])?;
    }
    let Stand { story, has_failed, .. } = stand;
    let body = format!("| what happens | result |\n|---|---|\n{}", story.rows());
    publish(&arguments, "storm", "Large clusters", &body)?;
    Ok(if has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
