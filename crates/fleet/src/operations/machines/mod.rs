//! `cluster up`, `scale` and `down`: a provider creates the machines of a cluster, which become hosts in its file.
//!
//! A provider finds machines by a name that anyone can assign. So a new cluster gets a unique name, the file lists
//! machines from before they are created until they are deleted, and any other machine that the provider lists has to
//! prove that it belongs to the cluster. `up.rs`, `scale.rs` and `down.rs` have the order of work.

mod batches;
mod belonging;
mod down;
mod file_text;
mod joining;
mod listed;
mod operator;
pub mod provider;
mod refusal;
mod scale;
pub mod still_needed;
mod target;
mod up;

pub use down::DownRequest;
pub use operator::{MachineChange, MachineOperator, MachineOutcome, MachineProposal};
pub use refusal::ForeignMachines;
pub use target::ProvidedCluster;
pub use up::UpRequest;
