//! Generates every file on a node and every object in the cluster from the configuration.
//!
//! The code is pure: no I/O, no clock, no randomness. Facts about the host are passed in. The output is byte
//! for byte what kubeadm produces from the same configuration. Nothing here decides when something is
//! created.
//!
//! - On a node: [`layout`], [`certificates`], [`kubeconfig`] and [`kubeconfig_files`], [`static_pod`],
//!   [`kubelet`], and [`pki_plan`], which lists all certificates, keys and kubeconfigs.
//! - In the cluster: [`object`], [`upload`], [`upload_certs`], [`bootstrap_token`], [`cluster_info`],
//!   [`rbac`], [`node`], [`addons`].
//! - Shared by these: [`images`], [`arguments`], [`environment`], [`service_addresses`], [`patches`], [`api_types`],
//!   [`etcd_overrides`].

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
pub mod etcd_overrides;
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
