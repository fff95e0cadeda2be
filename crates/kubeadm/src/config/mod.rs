//! Configuration: reading files, completing them from the host and the cluster, and selecting phases and a kubeadm release.

pub mod cluster_records;
pub(crate) mod intent;
pub(crate) mod limits;
pub mod load;
pub mod newer_cluster;
pub mod object_file;
pub mod release_choice;
pub mod remembered;
pub(crate) mod selection;
pub mod settings;
pub mod stored_config;
pub mod user_file;
