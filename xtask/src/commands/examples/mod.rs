//! `cargo xtask campaign examples`: checks that the files in `examples/` create clusters from plain machines, and change
//! nothing in a second run.
//!
//! The files run unchanged, except for the values that users have to set and the flags that only the test machines need.

pub mod ansible;
mod cloud_init;
mod stage;
mod terraform;

use std::process::ExitCode;

use dev::components::ensure_flannel;

use super::{BUILD, Ground, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use stage::Stage;

const ONLY: Flag =
    Flag { name: "--only", value: Some("NAME"), help: "terraform, cloud-init or ansible (default: all)" };
pub const FLAGS: &[Flag] = &[ONLY, BUILD];

/// An example's name and its test.
type Example = (&'static str, fn(&Stage<'_>) -> Result<(), Error>);
const EXAMPLES: [Example; 3] =
    [("terraform", terraform::run), ("cloud-init", cloud_init::run), ("ansible", ansible::run)];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let only = arguments.text(ONLY.name);
    let examples: Vec<&Example> =
        EXAMPLES.iter().filter(|(name, _)| only.is_none_or(|only| only == *name)).collect();
    if examples.is_empty() {
        let value = only.unwrap_or_default().to_owned();
        return Err(Error::NoChoice { flag: ONLY.name, allowed: "terraform, cloud-init, ansible", value });
    }
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let images = ensure_flannel(&lab.dirs().cache, &set.version, &mut &progress)?;
    let program = build::chosen(&arguments)?;
    let stage = Stage::set(&lab, &set, &images, &program, &progress)?;
    for (_, run) in examples {
        run(&stage)?;
    }
    stage.clear()?;
    Ok(ExitCode::SUCCESS)
}
