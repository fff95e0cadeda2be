//! `cargo xtask components`: builds the programs and images that test clusters need.

use std::process::ExitCode;

use dev::components::ensure;
use lab::components::{default_cache_dir, ensure_oldest_upgrade, ensure_reference};

use super::{DEFAULT_VERSION, VERSION};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[VERSION, REFERENCE, OLDEST];

const REFERENCE: Flag =
    Flag { name: "--reference", value: None, help: "only the reference kubeadm, for comparisons" };
const OLDEST: Flag = Flag {
    name: "--oldest-upgrade",
    value: None,
    help: "those of v1.33.4 and v1.34.3, for the oldest upgrade",
};

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let version = arguments.text(VERSION.name).unwrap_or(DEFAULT_VERSION);
    if arguments.has(REFERENCE.name) {
        println!("{}", ensure_reference(&default_cache_dir(), version, &mut &progress)?.display());
    } else if arguments.has(OLDEST.name) {
        println!("{:#?}", ensure_oldest_upgrade(&default_cache_dir(), &mut &progress)?);
    } else {
        println!("{:#?}", ensure(&default_cache_dir(), version, &mut &progress)?);
    }
    Ok(ExitCode::SUCCESS)
}
