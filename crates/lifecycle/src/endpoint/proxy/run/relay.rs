//! Forwards TCP connections to API servers unchanged, so clients verify the API server's certificate themselves.

use std::cell::RefCell;
use std::fmt;
use std::io::{self, ErrorKind};
use std::rc::Rc;
use std::time::Duration;

use rustix::net::{Shutdown, shutdown, sockopt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::task::{coop, spawn_local};
use tokio::time::{sleep, timeout};

use super::traffic::{Side, Traffic};
use crate::endpoint::proxy::server::Server;

/// The size of the copy buffer.
const CHUNK: usize = 32 * 1024;
/// Timeout for a connection attempt before the next server is tried. The kernel retransmits its SYN after one second.
const BACKEND_CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
/// The idle time before a TCP keepalive probe, and the interval between probes. A connection ends after two
/// unanswered probes.
///
/// There is no timeout for unread data: with `TCP_USER_TIMEOUT`, the kernel would also end the connections of
/// slow readers, such as `kubectl logs` in a pager.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// Before a drain, the newest connections get this long for their TLS handshake, which looks like a response.
const HANDSHAKE_TIME: Duration = Duration::from_millis(200);
/// Connections that are never idle end after this time.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of an API server. New connections prefer the earlier variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Ready,
    /// Existing connections are kept.
    NotReady,
    /// The server does not listen, or has not loaded its roles yet. Until then it answers 403, which clients do not
    /// retry. Existing connections are kept.
    Starting,
    /// Existing connections are closed.
    Silent,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ready => "ready",
            Self::NotReady => "not ready",
            Self::Starting => "stopped or starting",
            Self::Silent => "does not respond",
        })
    }
}

/// An API server to forward to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub server: Server,
    /// Whether the server is in another zone. It is then used only if none is ready in this zone.
    pub is_far: bool,
}

/// An API server and its state. Each connection holds an `Rc` of it, so the reference count gives the number of connections.
pub(super) struct Backend {
    pub target: Target,
    /// Asks for a check before the interval is over.
    pub check_wanted: Notify,
    /// `None` until the first check.
    state: watch::Sender<Option<State>>,
}

impl Backend {
    /// A backend that has not been checked yet.
    pub fn new(target: Target) -> Rc<Self> {
        Rc::new(Self { target, check_wanted: Notify::new(), state: watch::Sender::new(None) })
    }

    pub fn state(&self) -> State {
        self.state.borrow().unwrap_or(State::NotReady)
    }

    /// Records the state.
    pub fn note(&self, state: State) {
        self.state.send_if_modified(|former| former.replace(state) != Some(state));
    }
}

/// Distributes connections among the backends.
pub(super) struct Relay {
    backends: RefCell<Vec<Rc<Backend>>>,
    /// All connections share this buffer, so an idle connection needs no memory for one.
    chunk: RefCell<Box<[u8]>>,
    stop_accepting: Notify,
    /// Each connection holds a receiver.
    is_draining: watch::Sender<bool>,
}

impl Relay {
    pub fn new() -> Rc<Self> {
        let chunk = vec![0; CHUNK].into_boxed_slice();
        Rc::new(Self {
            backends: RefCell::default(),
            chunk: RefCell::new(chunk),
            stop_accepting: Notify::new(),
            is_draining: watch::Sender::new(false),
        })
    }

    /// Sets the backends for new connections. Existing connections are not affected.
    pub fn lead_to(&self, backends: Vec<Rc<Backend>>) {
        *self.backends.borrow_mut() = backends;
    }

    pub fn backends(&self) -> Vec<Rc<Backend>> {
        self.backends.borrow().clone()
    }

    /// Waits until no unchecked API server could be a better choice. No client must be sent by chance to a starting
    /// server, which refuses it, or to another zone, where a kubelet's connection would stay.
    pub async fn know_one(&self) {
        while !self.knows_best() {
            sleep(Duration::from_millis(10)).await;
        }
    }

    fn knows_best(&self) -> bool {
        let rank = |backend: &Rc<Backend>| {
            let state = *backend.state.borrow();
            // An unchecked server may be ready, and comes after one that is known to be.
            (state.unwrap_or(State::Ready), backend.target.is_far, state.is_none())
        };
        self.backends().iter().map(rank).min().is_none_or(|(_, _, is_unchecked)| !is_unchecked)
    }

    /// Accepts connections until [`Self::stop_accepting`].
    pub async fn serve(self: Rc<Self>, listener: TcpListener) {
        loop {
            let accepted = tokio::select! {
                accepted = listener.accept() => accepted,
                () = self.stop_accepting.notified() => return,
            };
            match accepted {
                Ok((client, _)) => drop(spawn_local(Rc::clone(&self).pass_on(client))),
                // The client has already gone, or there are too many open files, which is temporary.
                Err(_) => sleep(Duration::from_millis(50)).await,
            }
        }
    }

    /// Leaves new connections waiting at the socket.
    pub fn stop_accepting(&self) {
        self.stop_accepting.notify_one();
    }

    /// Ends each connection between two requests, and waits for that.
    pub async fn drain(&self) {
        sleep(HANDSHAKE_TIME).await;
        self.is_draining.send_replace(true);
        let _ = timeout(DRAIN_TIMEOUT, self.is_draining.closed()).await;
    }

    async fn pass_on(self: Rc<Self>, client: TcpStream) {
        let mut is_draining = self.is_draining.subscribe();
        let Some((server, backend)) = self.connect().await else { return };
        if prepare(&client).and_then(|()| prepare(&server)).is_err() {
            return;
        }
        let mut state = backend.state.subscribe();
        let silence = async {
            while state.changed().await.is_ok() && *state.borrow_and_update() != Some(State::Silent) {}
        };
        let traffic = Traffic::new();
        let drained = async {
            let _ = is_draining.wait_for(|it| *it).await;
            traffic.wait_until_idle().await;
        };
        let requests = self.copy(&client, &server, || traffic.note(Side::Client));
        let responses = self.copy(&server, &client, || traffic.note(Side::Server));
        tokio::select! {
            // A request that has just arrived counts.
            biased;
            _ = async { tokio::try_join!(requests, responses) } => {}
            () = silence => {}
            () = drained => {}
        }
    }

    /// Connects to the best API server that accepts. A server that does not accept is no longer ready, so only one
    /// client waits for it, however far away its next check is.
    async fn connect(&self) -> Option<(TcpStream, Rc<Backend>)> {
        let mut candidates = self.backends();
        candidates.sort_by_key(|it| (it.state(), it.target.is_far, Rc::strong_count(it)));
        for backend in candidates {
            if backend.state() != State::Ready {
                // No ready server is left, but one may have become ready since its last check.
                self.backends().iter().for_each(|it| it.check_wanted.notify_one());
            }
            if let Ok(Ok(server)) =
                timeout(BACKEND_CONNECT_TIMEOUT, TcpStream::connect(backend.target.server.parts())).await
            {
                return Some((server, backend));
            }
            if backend.state() == State::Ready {
                backend.note(State::NotReady);
                backend.check_wanted.notify_one();
            }
        }
        None
    }

    /// Copies one direction of a connection, and passes on its end as a half-close.
    async fn copy(&self, from: &TcpStream, to: &TcpStream, on_data: impl Fn()) -> io::Result<()> {
        loop {
            from.readable().await?;
            let rest = {
                let mut chunk = self.chunk.borrow_mut();
                let Some(length) = unless_blocked(from.try_read(&mut chunk))? else { continue };
                if length == 0 {
                    return Ok(shutdown(to, Shutdown::Write)?);
                }
                on_data();
                let written = unless_blocked(to.try_write(&chunk[..length]))?.unwrap_or_default();
                chunk[written..length].to_vec()
            };
            let mut rest = rest.as_slice();
            while !rest.is_empty() {
                to.writable().await?;
                rest = &rest[unless_blocked(to.try_write(rest))?.unwrap_or_default()..];
            }
            // Yield, so that a busy connection does not starve the others.
            coop::consume_budget().await;
        }
    }
}

/// Turns `WouldBlock` into `None`.
fn unless_blocked(result: io::Result<usize>) -> io::Result<Option<usize>> {
    match result {
        Err(e) if e.kind() == ErrorKind::WouldBlock => Ok(None),
        other => other.map(Some),
    }
}

/// Disables Nagle's algorithm, and enables keepalives to detect dead peers.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, KEEPALIVE_INTERVAL)?;
    sockopt::set_tcp_keepintvl(stream, KEEPALIVE_INTERVAL)?;
    Ok(sockopt::set_tcp_keepcnt(stream, 2)?)
}

#[cfg(test)]
mod tests;
