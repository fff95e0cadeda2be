//! What the proxy gets from systemd: its socket, and the request to stop.

use std::io;
use std::os::fd::AsFd;

use nix::sys::socket::getsockopt;
use nix::sys::socket::sockopt::AcceptConn;
use socket2::{SockFilter, SockRef};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

/// The listening socket on standard input: see `StandardInput=socket` in systemd.exec(5).
pub(super) fn listener() -> io::Result<TcpListener> {
    let socket = io::stdin().as_fd().try_clone_to_owned()?;
    if !getsockopt(&socket, AcceptConn)? {
        return Err(io::ErrorKind::NotConnected.into());
    }
    // The socket outlives a process that is killed while it drains.
    admit_clients();
    let listener = std::net::TcpListener::from(socket);
    listener.set_nonblocking(true)?;
    TcpListener::from_std(listener)
}

/// Drops the first packet of each new connection. The client repeats it after a second, by when the address has moved.
pub(super) fn defer_clients() -> io::Result<()> {
    // Classic BPF, which sees the TCP header: load the flags; if SYN is set, keep nothing; otherwise keep all.
    let filter = [
        SockFilter::new(0x30, 0, 0, 13),
        SockFilter::new(0x45, 0, 1, 2),
        SockFilter::new(0x06, 0, 0, 0),
        SockFilter::new(0x06, 0, 0, u32::MAX),
    ];
    SockRef::from(&io::stdin()).attach_filter(&filter)
}

/// Ends [`defer_clients`], if it is in force.
pub(super) fn admit_clients() {
    let _ = SockRef::from(&io::stdin()).detach_filter();
}

/// Catches SIGTERM from now on. The future ends when it arrives.
pub(super) fn stop_request() -> io::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move { _ = terminate.recv().await })
}
