//! Images, static Pods and their health.

pub mod api_connection;
pub(crate) mod api_service;
pub mod change;
pub(crate) mod crashes;
pub mod disruption;
pub mod former_control_plane;
pub mod health;
pub(crate) mod images;
mod leader_leases;
pub mod neighbours;
pub mod static_pod_host;
pub(crate) mod stopping;
pub mod trial;
pub mod witness;
