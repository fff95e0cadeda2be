//! The kubelet: its service, its credentials and its registration.

pub mod change;
pub mod fields;
pub mod former_kubelet;
pub(crate) mod kubelet_credential;
pub mod kubelet_pair;
pub mod new_settings;
pub(crate) mod registration;
pub mod service;
pub mod tls_bootstrap;
pub mod unregistered;
pub mod windows;
