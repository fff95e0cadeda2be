//! Stands in for `systemd.rs` on a Mac and on Windows, where the proxy never runs.

use std::future::Pending;
use std::io;

use tokio::net::TcpListener;

pub(super) fn listener() -> io::Result<TcpListener> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) fn defer_clients() -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

pub(super) fn admit_clients() {}

pub(super) fn stop_request() -> io::Result<Pending<()>> {
    Err(io::ErrorKind::Unsupported.into())
}
