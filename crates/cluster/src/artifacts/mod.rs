//! Configuration to bytes and objects: every file on a node and every object in the cluster.
//!
//! Pure: no I/O, no clock, no randomness; what is true of a host is an argument. What comes out is byte for byte what
//! the reference makes of the same configuration. Nothing here decides when something is made.
//!
//! - On a node: [`layout`], [`certificates`], [`kubeconfig`] and [`kubeconfig_files`], [`static_pod`], [`kubelet`];
//!   and [`pki_plan`], a list of what proves identities there.
//! - In the cluster: [`object`], [`upload`], [`upload_certs`], [`bootstrap_token`], [`cluster_info`], [`rbac`],
//!   [`node`], [`addons`].
//! - What these share: [`images`], [`arguments`], [`environment`], [`service_addresses`], [`patches`], [`api_types`].

pub mod addons;
pub mod api_types;
pub mod arguments;
pub mod bootstrap_token;
pub mod ca_rotation;
pub mod certificates;
pub mod cluster_info;
pub mod controllers;
mod conversion_error;
pub mod environment;
pub mod images;
pub mod kubeconfig;
pub mod kubeconfig_files;
pub mod kubelet;
pub mod kubelet_flags;
pub mod layout;
pub mod node;
pub mod node_labels;
pub mod object;
pub mod patches;
pub mod pki_plan;
pub mod rbac;
pub mod service_addresses;
pub mod static_pod;
pub mod upload;
pub mod upload_certs;

#[cfg(test)]
mod golden;
