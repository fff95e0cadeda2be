//! What a host does only for the `cluster` commands: it describes itself, takes locks and tests connections.

pub mod facts;
pub mod host_lock;
mod lost;
pub mod reach;
pub mod requests;
