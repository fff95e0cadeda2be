//! Checks of a whole cluster that many end-to-end tests share.

mod network;

pub use network::{NetworkFault, check_network};
