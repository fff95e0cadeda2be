//! Test machines: each has its own root file system, init system and network addresses, in Linux namespaces
//! of one host. Any number can run at once, in clusters that are isolated from each other.
//!
//! This module knows nothing about Kubernetes; [`crate::cluster`] does. Machines are not a security boundary:
//! root inside one can do anything that root on the host can.
//!
//! How a machine is created, such that a killed run can be cleaned up:
//!
//! - a *slot*, reserved host-wide, numbers the cluster; all names and addresses derive from it (`slot`, `reservation`);
//! - the *record* announces each machine before any part of it is created (`record`);
//! - the *network* is one namespace for the cluster's switch and one for each machine (`network`);
//! - *control groups* hold every process of a machine from its first instruction on (`cgroup`);
//! - all *mounts* are made inside the machine's namespace and disappear with its last process (`enter`);
//! - a *driver* starts the machine and runs commands in it (`driver`);
//! - *down* removes everything that has a name of the slot, then the files, then the reservation (`teardown`).

mod base_files;
pub mod boot;
mod bridge_filter;
mod cgroup;
mod claim;
mod driver;
mod enter;
mod exec;
mod files;
pub mod host_command;
mod identity;
mod lab;
mod lock;
#[allow(clippy::module_inception, reason = "the type Machine is the module's main concept")]
mod machine;
mod name;
pub mod netns;
pub mod network;
mod oddities;
mod plan;
mod record;
pub mod reservation;
mod slot;
mod spec;
mod teardown;
mod watches;

pub use boot::{Boot, BootError};
pub use bridge_filter::ensure_bridge_filter;
pub use cgroup::CgroupError;
pub use claim::{Claim, ClaimError};
pub use driver::{Driver, DriverOf, Namespaces};
pub use enter::{PROGRAM as THIS_PROGRAM, run_hidden_helper_if_asked};
pub use exec::{CONTAINER, ExecError, MachineCommand, Output, Running, Stream, Streams};
pub use identity::Identity;
pub use lab::{Lab, LabDirs, LabError, default_state_dir, record_path};
pub use lock::LockError;
pub use machine::{Machine, root_of};
pub use name::{ClusterName, MachineName, NameError};
pub use network::NetworkError;
pub use oddities::{Finding, Oddities, OdditiesError};
pub use record::{ClusterState, MachineRecord, RecordError, Stage};
pub use reservation::ReservationError;
pub use slot::{Addresses, MachineIndex, Ranges, Slot, V4_PREFIX, V6_PREFIX, all_pod_ranges};
pub use spec::{Content, DataDirectory, LayOutError, MachineSpec, SeedFile, Template};
pub use teardown::{Down, DownError};
pub use watches::ensure_watch_limit;
