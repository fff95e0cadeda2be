//! The operations: the order of work of each `cluster` command.

pub mod apply;
pub mod backup;
mod drift;
pub mod identity;
pub mod machines;
pub mod moves;
mod offline;
pub mod patch;
pub mod restore;
pub mod rotation;
