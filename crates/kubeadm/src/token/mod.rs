//! Creates, lists and deletes the bootstrap tokens of a cluster.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/token.go`.

mod access;
mod create;
mod delete;
mod error;
mod list;
mod secrets;

#[cfg(test)]
mod tests;

pub use access::{Access, Mode, find_kubeconfig};
pub use create::{CreateRequest, Created, TokenOutput, create};
pub use delete::{MalformedTokenId, TokenId, delete};
pub use error::TokenError;
pub use list::{Listed, list};
