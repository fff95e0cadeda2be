//! Creates certificates, keys and kubeconfigs.

pub mod change;
pub(crate) mod existing_kubeconfig;
pub mod issuer;
pub(crate) mod kept_pairs;
pub mod key_forge;
pub(crate) mod kubeconfig;
pub(crate) mod pki_files;
pub mod signing_request;
