//! Manages a whole cluster from one file: gathers the state of the hosts, plans the changes, and carries them out.
//!
//! Every change on a host is a command of this program, run there over SSH, so there is only one way to create a node.
//!
//! - `converge` has the order of work. `plan.rs` is a pure function of the hosts' answers. `run.rs` schedules its steps, and decides
//!   what a failure stops. `apply.rs` turns a step into commands on a host.
//! - Each field of the file declares what happens when it changes. Nodes record the settings that they received, and the cluster
//!   records its own in a ConfigMap. `survey.rs` compares them with the file, `plan/changes.rs` turns each difference into a step or
//!   a note, and `changes.rs` runs the steps.
//! - The advice of a host passes through `connection/advice`, which names fields of the file in place of the flags of a node.
//! - No machine is adopted, reset or deleted unless its node name, machine ID and cluster CA all match (`plan/view.rs`,
//!   `belonging.rs`). The file lists a provider's machines from before their creation until they are deleted.
//! - Each host joins with credentials that are revoked afterwards, even if the run was killed (`lifecycle/src/protocol/invitations.rs`).

pub mod connection;
pub mod error;
pub mod file;
pub mod observed;
pub mod operations;
pub mod plan;
pub mod run;

pub use error::FleetError;
