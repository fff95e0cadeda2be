//! The steps for the field `manifests`. Each entry is one step.

mod apply;
mod deploy;
mod initialization;
