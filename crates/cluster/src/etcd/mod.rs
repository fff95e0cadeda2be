//! The etcd client: membership, status, and how stored values are encrypted.
//!
//! It uses etcd's gRPC API with only the messages that it needs, because a member's JSON gateway can be disabled.
//! Callers decide when to ask and what to do with the results. Corresponds to upstream `cmd/kubeadm/app/util/etcd`.

mod client;
mod connection;
mod error;
pub mod kms;
mod maintenance;
mod messages;
pub mod metrics;
mod protection;
mod quorum;
mod scan;
pub mod snapshot;

pub use client::{Client, Identity};
pub use connection::handshake;
pub use error::EtcdError;
pub use messages::{Alarm, AlarmKind, Header, KeyHash, Member, Status};
pub use protection::{Envelope, KeyName, NeededKeys, Protection};
pub use quorum::{Quorum, after_removal};
