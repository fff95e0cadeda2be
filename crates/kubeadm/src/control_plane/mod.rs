//! What `init`, `join` and `upgrade` share: the files of a control plane, and the steps that create one.

pub(crate) mod addon_patches;
pub(crate) mod artifacts;
pub mod certificate_timers;
pub mod edits;
pub mod hardened;
pub mod kept_patches;
pub mod list_defaults;
pub mod node_files;
pub mod plan;
pub(crate) mod replaced_files;
