//! Certificates and keys as they are on disk.

pub(crate) mod authority;
pub mod files;
pub(crate) mod period;
pub mod rotation;
