//! Checks the readiness of an API server periodically, over a persistent connection.

use std::cell::Cell;
use std::future::pending;
use std::io::{self, ErrorKind};
use std::rc::Rc;
use std::time::Duration;

use cluster::kube::{TlsConnector, Unproven, connect_unproven};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::relay::{Backend, State};
use crate::endpoint::proxy::jitter::random_part;
use crate::endpoint::proxy::server::Server;

/// API servers allow this request anonymously, unless they are configured not to.
///
/// The exclusions keep a server ready that has lost only a separate etcd for events. A server without such an etcd
/// ignores them, and logs that only from verbosity 6 on.
const QUESTION: &[u8] = b"GET /readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0 HTTP/1.1\r\n\
                          Host: kubernetes\r\nUser-Agent: kubewright\r\n\r\n";
/// Longer responses are not read to their end.
const MAX_RESPONSE_SIZE: usize = 16 * 1024;
/// The shortest time before an early check, however many clients fail.
const EARLY_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The interval of the checks, and the timeout of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pace {
    pub every: Duration,
    pub patience: Duration,
}

/// The result of one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Ready,
    NotReady,
    /// The machine is up but refuses the connection, or the server has not loaded its roles yet.
    Starting,
    /// The server completes the TLS handshake, but does not answer in time.
    Slow,
    /// The connection was closed since the last check, which says nothing about the server.
    Closed,
    Silent,
    /// This host cannot connect, as when SELinux forbids it or there is no route.
    Failed(ErrorKind),
}

/// Tracks the state of an API server for as long as it is in the list or has connections. `pace` may change meanwhile.
pub(super) async fn follow(backend: Rc<Backend>, pace: Rc<Cell<Pace>>, tls: TlsConnector, say: fn(&str)) {
    let server = &backend.target.server;
    let (mut kept, mut former) = (None, None);
    let mut silences = 0;
    while Rc::strong_count(&backend) > 1 {
        let Pace { every, patience } = pace.get();
        let outcome = ask(server, patience, &tls, &mut kept).await;
        silences = if matches!(outcome, Outcome::Silent | Outcome::Failed(_)) { silences + 1 } else { 0 };
        let state = match outcome {
            Outcome::Closed => continue,
            Outcome::Ready => State::Ready,
            Outcome::Failed(_) | Outcome::Silent if silences > 1 => State::Silent,
            Outcome::NotReady => State::NotReady,
            Outcome::Starting => State::Starting,
            // Only an answer shows that a server has loaded its roles.
            _ if former == Some(State::Starting) => State::Starting,
            Outcome::Slow | Outcome::Failed(_) | Outcome::Silent => State::NotReady,
        };
        backend.note(state);
        let is_news = former.replace(state) != Some(state);
        if is_news {
            let cause =
                if let Outcome::Failed(kind) = outcome { format!(" ({kind})") } else { String::new() };
            say(&format!("{server}: {state}{cause}\n"));
        }
        // After the first timeout, check again immediately.
        if silences != 1 {
            // Many nodes start, or see a server change, at the same moment. Each then chooses its own time.
            pause(if is_news { random_part(every) } else { every }, &backend, &mut kept).await;
        }
    }
}

/// Waits for the next check. It is due early if the relay asks for it, or if the server closes the connection: a
/// server that restarts between two checks would otherwise get clients before it is ready.
async fn pause(length: Duration, backend: &Backend, kept: &mut Option<Unproven>) {
    let least = length.min(EARLY_CHECK_INTERVAL);
    sleep(least).await;
    let closed = async {
        match kept.as_mut() {
            // A server sends nothing unasked, so whatever arrives ends the connection.
            Some(connection) => drop(connection.read_u8().await),
            None => pending().await,
        }
    };
    let is_closed = tokio::select! {
        () = closed => true,
        () = backend.check_wanted.notified() => false,
        () = sleep(length - least) => false,
    };
    if is_closed {
        *kept = None;
    }
}

/// Checks once, over a new connection.
pub(super) async fn look(server: &Server, patience: Duration, tls: &TlsConnector) -> State {
    match ask(server, patience, tls, &mut None).await {
        Outcome::Ready => State::Ready,
        Outcome::NotReady | Outcome::Starting | Outcome::Slow => State::NotReady,
        Outcome::Closed | Outcome::Failed(_) | Outcome::Silent => State::Silent,
    }
}

async fn ask(
    server: &Server,
    patience: Duration,
    tls: &TlsConnector,
    kept: &mut Option<Unproven>,
) -> Outcome {
    let (mut connection, is_new) = match kept.take() {
        Some(connection) => (connection, false),
        None => {
            let (host, port) = server.parts();
            match timeout(patience, connect_unproven(tls, &host, port)).await {
                Ok(Ok(connection)) => (connection, true),
                // The machine is up, and has already closed the connections of the server that is gone.
                Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused => return Outcome::Starting,
                Ok(Err(e)) => return Outcome::Failed(e.kind()),
                Err(_) => return Outcome::Silent,
            }
        }
    };
    match timeout(patience, check(&mut connection)).await {
        Ok(Ok((outcome, is_whole))) => {
            *kept = is_whole.then_some(connection);
            outcome
        }
        // The TLS handshake succeeded, so the server is alive. Without etcd it takes long to report that it
        // is not ready.
        _ if is_new => Outcome::Slow,
        Ok(Err(_)) => Outcome::Closed,
        Err(_) => Outcome::Silent,
    }
}

/// What the server answers, and whether the connection can be reused.
async fn check(connection: &mut Unproven) -> io::Result<(Outcome, bool)> {
    connection.write_all(QUESTION).await?;
    connection.flush().await?;
    let mut answer = Vec::with_capacity(1024);
    loop {
        if connection.read_buf(&mut answer).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        if let Some(found) = parse(&answer) {
            return Ok(found);
        }
    }
}

/// Parses a response; `None` if it is still incomplete.
///
/// 401 counts as ready, because a server without anonymous access returns it in any state. 403 comes from a
/// starting server that has not loaded its roles yet and would refuse every client.
fn parse(answer: &[u8]) -> Option<(Outcome, bool)> {
    let end = answer.windows(4).position(|window| window == b"\r\n\r\n");
    let Some(end) = end else {
        return (answer.len() > MAX_RESPONSE_SIZE).then_some((Outcome::NotReady, false));
    };
    let head = String::from_utf8_lossy(&answer[..end]);
    let status = head.lines().next().and_then(|line| line.split(' ').nth(1));
    let outcome = match status {
        Some("200" | "401") => Outcome::Ready,
        Some("403") => Outcome::Starting,
        _ => Outcome::NotReady,
    };
    let header = |wanted: &str| {
        let mut headers = head.lines().filter_map(|line| line.split_once(':'));
        headers.find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
    };
    let length = header("content-length").and_then(|value| value.parse::<usize>().ok());
    match length.filter(|length| *length <= MAX_RESPONSE_SIZE) {
        Some(length) => (answer.len() - end - 4 >= length).then_some((outcome, true)),
        // A server that is not ready lists all its checks, and sends more than 2 KiB in chunks.
        None if header("transfer-encoding") == Some("chunked") && answer.len() <= MAX_RESPONSE_SIZE => {
            answer.ends_with(b"\r\n0\r\n\r\n").then_some((outcome, true))
        }
        None => Some((outcome, false)),
    }
}

#[cfg(test)]
mod tests;
