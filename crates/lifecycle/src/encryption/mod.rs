//! Encryption of Secrets and other resources in etcd: enabled, rotated and disabled while the cluster runs.
//!
//! Each of these is the same change, from the keys that the cluster has to one other key, in the steps of [`Step`]. A step ends when
//! every API server reports the hash of its file. The cluster keeps the plan, so [`resume`] on any control-plane node does what is due
//! there. To change a whole cluster, call [`begin`] on one node, then [`resume`] on the nodes that [`EncryptionOutcome::Awaited`] names, until
//! none is named. In each step, the last of these nodes waits for the API servers of all.

mod abort;
mod begin;
mod earlier_values;
mod error;
mod first_key;
mod former_keys;
mod keyring;
mod plan;
pub mod requests;
mod resources;
pub(crate) mod restore;
mod resume;
mod rewrite;
mod servers;
mod site;
mod status;
mod wiring;

pub use abort::abort;
pub use begin::{ChangeRequest, begin, differs, managed};
pub use error::EncryptionError;

pub use kubeadm::observed::encryption::{Cipher, ProviderChoice};
pub use plan::{EncryptionGoal, Step};
pub use resume::{EncryptionOutcome, Limits, resume};
pub use status::{ResourceStatus, ServerState, ServerStatus, Status, status};
