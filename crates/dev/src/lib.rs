//! Real clusters on one development machine: the components, the machines that they run on, and clusters of these.
//!
//! Nothing of the program under test is linked here; its binary is copied into machines and run there. A Mac has
//! neither machines nor clusters. What only tests need is in the crate `lab`, below `tests`.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]
#![allow(
    clippy::disallowed_methods,
    reason = "this crate is about files, commands and namespaces of a development machine"
)]

pub mod causes;
#[cfg(target_os = "linux")]
pub mod cluster;
pub mod components;
#[cfg(target_os = "linux")]
pub mod machine;
pub mod progress;
