//! What only tests need beyond the crate `dev`: virtual machines, further components, and checks of machines and clusters.
//!
//! None of this is shipped.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]
#![allow(
    clippy::disallowed_methods,
    reason = "this crate is about files, commands and namespaces of a development machine"
)]

pub mod cluster;
pub mod components;
pub mod machine;
pub mod vm;
