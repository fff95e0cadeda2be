//! The client of etcd: its members, what they tell of themselves, and how their values are encrypted.
//!
//! Speaks etcd's own gRPC interface with the few messages it needs, because the JSON gateway can be switched off in
//! a member's arguments. When to ask, and what follows from the answers, is decided elsewhere. Answers to upstream
//! `cmd/kubeadm/app/util/etcd`.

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
pub use error::EtcdError;
pub use messages::{Alarm, AlarmKind, Header, KeyHash, Member, Status};
pub use protection::{Envelope, KeyName, Protection};
pub use quorum::{Quorum, after_removal};
