//! A small client for the Kubernetes API.
//!
//! Objects that are written back are JSON documents, because fields that the program does not know must survive. [`Node`] and
//! [`Pod`] are for reading only. Corresponds to upstream `cmd/kubeadm/app/util/apiclient`.

mod access_review;
mod client;
mod config;
mod error;
mod exchange;
mod fetch;
mod follow;
mod forwarding;
pub mod lease;
mod object;
mod pages;
mod patience;
pub mod quantity;
mod reader;
mod retry;
mod served;
mod server_side;
mod tokens;
mod transport;
mod typed;
mod upsert;
mod user;

pub use client::{Client, Connection, Trust};
pub use error::{ApiError, ConnectError};
pub use fetch::{Answer, FetchError, Proxies, Question, WebServer, ask, fetch_at_most, fetch_text};
pub use follow::Changes;
pub use kube::client::Body;
pub use object::{ObjectPath, PathError};
pub use pages::PAGE_SIZE;
pub use patience::{Listener, Patience, Wait};
pub use reader::Reader;
pub use retry::{Deadline, Poll};
pub use served::{Handshake, Unproven, connect_unproven, handshake, served_certificate, unproven};
pub use server_side::{FieldManager, ServedKind, ServedKinds, Storage};
pub use tokio_rustls::TlsConnector;
pub use typed::{Metadata, Node, Pod, PodSpec};
pub use upsert::apply;

pub use crate::tls::Distrust;
