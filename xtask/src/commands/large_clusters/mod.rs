//! `cargo xtask campaign large-clusters`: a thousand simulated nodes join a real control plane, and commands run beside them.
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
    help: "how many nodes join at once (default: 1000); `sizes` goes up to as many",
};
const ROUNDS: Flag =
    Flag { name: "--rounds", value: Some("N"), help: "how often each sequence joins (default: 3)" };
pub const FLAGS: &[Flag] = &[NODES, ROUNDS, VERSION, WRITE, BUILD];

/// The parts, in the order in which they run: `defaults` and `tuned` are storms of joins.
const PARTS: [&str; 3] = ["defaults", "tuned", "sizes"];

/// Precedes the figures. The two sides are in `crates/simulated-nodes`.
const OMISSIONS: &str = "\
| side | what the simulator runs | what it leaves out |
|---|---|---|
| Kubewright | the code of `join`, on a machine in memory | preflight checks, the disk, and the kubelet's start |
| kubeadm | the requests of `kubeadm join` and of the kubelet's bootstrap, with their retry intervals | the same, and kubeadm's own work: it verifies no signature of `cluster-info`, decodes no configuration, and writes no file |

Both sides then register a Node. No kubelet or container runs, and Leases are renewed less often than by kubelets. The simulator shares
the host's processors with one control-plane node, so the times say little about real machines. Only the ratio has a target.";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let parts = arguments.parts(PARTS, |it| it)?;
    let is_selected = |part: &str| parts.contains(&part);
    let (nodes, rounds) = (arguments.count(NODES.name, 1000)?, arguments.count(ROUNDS.name, 3)?);
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let mut stand = Stand::up(&lab, &set, &build::chosen(&arguments)?, Story::begin(&progress))?;
    if is_selected("defaults") {
        joins::compare(&mut stand, "default settings", nodes, rounds)?;
    }
    stand.tune()?;
    if is_selected("tuned") {
        joins::compare(&mut stand, "proposed settings", nodes, rounds)?;
    }
    if is_selected("sizes") {
        sizes::run(&mut stand, [nodes / 10, nodes * 3 / 10, nodes])?;
    }
    let Stand { story, has_failed, .. } = stand;
    let body = format!("{OMISSIONS}\n\n| what happens | result |\n|---|---|\n{}", story.rows());
    publish(&arguments, "large-clusters", &body, !has_failed)
}
