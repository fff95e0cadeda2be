//! `cargo xtask campaign rotate-ca`: the CAs and the service account key of running clusters are replaced.

mod aborts;
mod clients;
mod kills;
mod rotation;
mod stage;
mod traces;

use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

use dev::cluster::{ClusterSpec, Kubeadm};

use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::prepared_machines;
use crate::story::Story;
use stage::Stage;

const CONTROL_PLANES: Flag =
    Flag { name: "--control-planes", value: Some("N"), help: "how many control-plane nodes (default: 3)" };
const HARDENED: Flag = Flag { name: "--hardened", value: None, help: "create the nodes with --hardened" };
pub const FLAGS: &[Flag] = &[CONTROL_PLANES, HARDENED, VERSION, BUILD];

type Scenario = fn(&Stage<'_>, &mut Story<'_>) -> Result<(), Error>;

/// They run one after the other on one cluster. The first also lets the last worker join.
const SCENARIOS: [(&str, Scenario); 3] =
    [("rotation", rotation::run), ("aborts", aborts::run), ("kills", kills::run)];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let selected = arguments.parts(SCENARIOS, |it| it.0)?;
    let is_selected = |name: &str| selected.iter().any(|it| it.0 == name);
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = match arguments.text(BUILD.name) {
        None if is_selected("kills") => build::for_this_machine(&["failpoints"])?,
        _ => build::chosen(&arguments)?,
    };
    let (control_planes, is_hardened) =
        (arguments.number(CONTROL_PLANES.name, 3)?, arguments.has(HARDENED.name));
    let spec = ClusterSpec {
        control_planes,
        workers: if is_selected("rotation") { 2 } else { 1 },
        ..ClusterSpec::new(format!("rotate-ca-{control_planes}").parse()?, Kubeadm::Program(program.clone()))
    };
    let cluster = prepared_machines(&lab, &set, &spec)?;
    let stage = Stage { cluster, is_hardened, missed: Mutex::default() };
    stage.make_nodes(&program)?;
    let mut story = Story::begin(&progress);
    for (name, scenario) in &selected {
        progress.tell(name);
        scenario(&stage, &mut story)?;
    }
    let missed = stage.missed.into_inner().unwrap_or_else(PoisonError::into_inner);
    missed.iter().for_each(|aim| story.tell("missed", aim));
    Ok(if missed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
