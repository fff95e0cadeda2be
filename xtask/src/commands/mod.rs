//! A module for each command and campaign, and what they share: common flags, the lab, the components.
//!
//! `table.rs` lists the commands, and `campaigns.rs` the campaigns.

mod add_ons;
mod arm_32_bit;
mod bench;
pub mod build;
pub mod campaigns;
mod cloud_modules;
mod cluster_file;
mod components;
mod concurrent_joins;
mod conformance;
mod diagnoses;
pub mod distributions;
mod docs;
pub mod downloads;
mod endpoint_failover;
mod existing_runtimes;
mod fuzz;
pub mod go_tool;
mod installation;
mod killed_commands;
mod killed_restores;
mod large_clusters;
mod mac;
mod machine_cleanup;
mod machine_guarantees;
mod many_hosts;
pub mod network_manifest;
pub mod packages;
mod power_cuts;
mod proxied;
mod proxy_zones;
mod random_lives;
mod release;
mod release_check;
mod rotate_ca;
pub mod scenarios;
pub mod table;
mod test;
mod through;
mod upgrade_faults;
mod upgrade_times;
mod upstream;
mod virtual_machines;
mod whole_clusters;
mod windows;
mod writer;
mod zone_loss;

pub use bench::BenchError;
use dev::components::ComponentSet;
use dev::machine::Lab;
pub use packages::{answer, digest_of};
pub use test::expect;

use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

/// The Kubernetes version of a cluster if `--version` is not given.
pub const DEFAULT_VERSION: &str = ::upstream::NEWEST;
const VERSION: Flag =
    Flag { name: "--version", value: Some("VERSION"), help: "the Kubernetes release (default: the newest)" };
/// Selects the build that a campaign tests.
const BUILD: Flag = Flag {
    name: "--program",
    value: Some("FILE"),
    help: "try this build of the program (default: make one)",
};

const KEEP: Flag = Flag { name: "--keep", value: None, help: "leave the cluster running after a failure" };
const VERBOSE: Flag = Flag { name: "--verbose", value: None, help: "print the output of every step" };

/// Opens the place where test machines live.
pub fn open_lab() -> Result<Lab, Error> {
    Ok(lab::machine::open_lab()?)
}

/// What every campaign on test machines needs before it starts.
struct Ground {
    progress: Progress,
    lab: Lab,
    /// The components of the version that `--version` names, or of the default version.
    set: ComponentSet,
}

impl Ground {
    fn prepare(arguments: &Arguments) -> Result<Self, Error> {
        let (progress, lab) = (Progress::begin(), open_lab()?);
        let version = arguments.text(VERSION.name).unwrap_or(DEFAULT_VERSION);
        let set = dev::components::ensure(&lab.dirs().cache, version, &mut &progress)?;
        Ok(Self { progress, lab, set })
    }
}
