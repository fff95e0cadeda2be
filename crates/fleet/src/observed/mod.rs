//! The observed state: asks the hosts and their cluster how they differ from the cluster file. Changes nothing.

mod diagnosis;
pub mod drift;
pub mod etcd_members;
pub mod manifests;
mod note;
pub mod off_workers;
mod own_nodes;
mod state;
mod survey;
mod verdicts;

pub use note::Note;
pub(crate) use own_nodes::{is_of_cluster, of_other_name, only_own_nodes};
pub use own_nodes::{of_other_cluster, refuse_other_nodes};
pub use state::{Edited, FleetState, lacks_member, member};
