//! Manages a whole cluster from one file: gathers the state of the hosts, plans the changes, and carries them out.
//!
//! Every change on a host is made by this program, which runs there over SSH, so there is only one way to create a node.
//!
//! - `operations/apply` has the order of work. `plan` is a pure function of the hosts' answers, and `plan/action.rs` is the table of
//!   what a step can do. `run` executes the steps, each through `run/gate.rs`.
//! - Each field of the file declares what happens when it changes. Nodes record the settings that they received, and the cluster
//!   records its own in a ConfigMap. `observed/survey.rs` compares them with the file, and `plan/changes.rs` turns each difference into
//!   a step or a note.
//! - The advice of a host passes through `connection/advice`, which names fields of the file in place of the flags of a node.
//! - No machine is adopted, reset or deleted unless its node name, machine ID and cluster CA all match (`plan/view.rs`,
//!   `operations/machines/belonging.rs`). The file lists a provider's machines from before their creation until they are deleted.
//! - Each host joins with credentials that are revoked afterwards, even if the run was killed (`lifecycle/src/protocol/invitations.rs`).

pub mod connection;
pub mod error;
pub mod file;
pub mod observed;
pub mod operations;
pub mod plan;
pub mod run;

pub use error::FleetError;
