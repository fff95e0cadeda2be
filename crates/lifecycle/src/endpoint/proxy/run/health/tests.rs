//! Tests against a fake API server whose responses the test controls.

use std::sync::Arc;

use cluster::kube::unproven;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::spawn_local;
use tokio_rustls::TlsAcceptor;

use super::super::relay::Target;
use super::super::tests::{eventually, on_one_thread};
use super::*;

const PACE: Pace = Pace { every: Duration::from_millis(50), patience: Duration::from_millis(400) };
/// No check is due while a test runs.
const RARELY: Pace = Pace { every: Duration::from_secs(1_000_000), patience: Duration::from_secs(10) };

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mood {
    Says(&'static str),
    /// Completes the TLS handshake but never responds.
    Hangs,
    /// The process is stopped, but its kernel still accepts connections.
    Stopped,
}

struct ApiServer {
    mood: Cell<Mood>,
    /// The number of connections so far.
    connections: Cell<u32>,
    /// Closes an idle connection.
    restart: Notify,
}

impl ApiServer {
    async fn start(pace: Pace) -> (Rc<Self>, Rc<Backend>) {
        let own = rcgen::generate_simple_self_signed(["kubernetes".to_owned()]).unwrap();
        let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![own.cert.der().clone()], key)
            .unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = listener.local_addr().unwrap().into();
        let api = Rc::new(Self {
            mood: Cell::new(Mood::Says("200 OK")),
            connections: Cell::new(0),
            restart: Notify::new(),
        });
        let own = Rc::clone(&api);
        spawn_local(async move {
            while let Ok((stream, _)) = listener.accept().await {
                own.connections.set(own.connections.get() + 1);
                let (own, acceptor) = (Rc::clone(&own), acceptor.clone());
                spawn_local(async move {
                    while own.mood.get() == Mood::Stopped {
                        sleep(Duration::from_millis(5)).await;
                    }
                    let Ok(mut stream) = acceptor.accept(stream).await else { return };
                    let mut question = [0; QUESTION.len()];
                    loop {
                        tokio::select! {
                            read = stream.read_exact(&mut question) => if read.is_err() { return },
                            () = own.restart.notified() => return,
                        }
                        assert_eq!(question, QUESTION);
                        let status = loop {
                            match own.mood.get() {
                                Mood::Says(status) => break status,
                                _ => sleep(Duration::from_millis(5)).await,
                            }
                        };
                        let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 2\r\n\r\nok");
                        if stream.write_all(answer.as_bytes()).await.is_err() {
                            return;
                        }
                    }
                });
            }
        });
        let backend = Backend::new(Target { server, is_far: false });
        spawn_local(follow(Rc::clone(&backend), Rc::new(Cell::new(pace)), unproven().unwrap(), |_| ()));
        (api, backend)
    }
}

async fn becomes(backend: &Backend, state: State) {
    eventually(&format!("{state:?}"), || backend.state() == state).await;
}

#[test]
fn a_server_says_whether_it_is_ready_over_one_connection() {
    on_one_thread(async {
        let (api, backend) = ApiServer::start(PACE).await;
        for (status, state) in [
            ("200 OK", State::Ready),
            ("500 Internal Server Error", State::NotReady),
            ("401 Unauthorized", State::Ready),
            ("503 Service Unavailable", State::NotReady),
            ("403 Forbidden", State::Starting),
        ] {
            api.mood.set(Mood::Says(status));
            becomes(&backend, state).await;
        }
        assert_eq!(api.connections.get(), 1);
    });
}

#[test]
fn one_that_is_silent_twice_is_gone_and_one_that_greets_is_not() {
    on_one_thread(async {
        let (api, backend) = ApiServer::start(PACE).await;
        becomes(&backend, State::Ready).await;
        // This is how an API server behaves without etcd.
        api.mood.set(Mood::Hangs);
        becomes(&backend, State::NotReady).await;
        sleep(PACE.patience * 4).await;
        assert_eq!(backend.state(), State::NotReady);
        api.mood.set(Mood::Says("200 OK"));
        becomes(&backend, State::Ready).await;
        api.mood.set(Mood::Stopped);
        becomes(&backend, State::NotReady).await;
        becomes(&backend, State::Silent).await;
        api.mood.set(Mood::Says("200 OK"));
        becomes(&backend, State::Ready).await;
    });
}

#[test]
fn a_server_is_starting_until_it_answers_otherwise() {
    on_one_thread(async {
        let (api, backend) = ApiServer::start(PACE).await;
        api.mood.set(Mood::Says("403 Forbidden"));
        becomes(&backend, State::Starting).await;
        api.mood.set(Mood::Hangs);
        // Each check that times out is followed by a new connection.
        let connections = api.connections.get();
        eventually("two checks have timed out", || api.connections.get() >= connections + 2).await;
        assert_eq!(backend.state(), State::Starting);
        api.mood.set(Mood::Says("500 Internal Server Error"));
        becomes(&backend, State::NotReady).await;
    });
}

#[test]
fn the_relay_gets_a_check_before_the_interval_is_over() {
    on_one_thread(async {
        let (api, backend) = ApiServer::start(RARELY).await;
        becomes(&backend, State::Ready).await;
        // A connection has failed, although the server is well.
        backend.note(State::NotReady);
        backend.check_wanted.notify_one();
        becomes(&backend, State::Ready).await;
        assert_eq!(api.connections.get(), 1);
    });
}

#[test]
fn a_restart_between_two_checks_is_noticed() {
    on_one_thread(async {
        let (api, backend) = ApiServer::start(RARELY).await;
        becomes(&backend, State::Ready).await;
        api.mood.set(Mood::Says("403 Forbidden"));
        api.restart.notify_one();
        becomes(&backend, State::Starting).await;
        eventually("the check has a new connection", || api.connections.get() == 2).await;
    });
}

/// A process that exits closes its connections itself, after it has finished their requests.
#[test]
fn where_nobody_listens_connections_stay() {
    on_one_thread(async {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().into();
        let backend = Backend::new(Target { server, is_far: false });
        backend.note(State::Ready);
        spawn_local(follow(Rc::clone(&backend), Rc::new(Cell::new(PACE)), unproven().unwrap(), |_| ()));
        becomes(&backend, State::Starting).await;
        sleep(PACE.every * 4).await;
        assert_eq!(backend.state(), State::Starting);
    });
}

#[test]
fn an_answer_is_read_to_its_end() {
    let check = |answer: &str, expected: Option<(Outcome, bool)>| {
        assert_eq!(parse(answer.as_bytes()), expected, "{answer}");
    };
    check("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", Some((Outcome::Ready, true)));
    check("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no", None);
    check("HTTP/1.1 200 OK\r\nContent-Le", None);
    check("HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n", Some((Outcome::Starting, true)));
    check("HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n", Some((Outcome::Ready, true)));
    check("HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n", Some((Outcome::NotReady, true)));
    let chunked = "HTTP/1.1 500 Internal Server Error\r\nTransfer-Encoding: chunked\r\n\r\n";
    check(chunked, None);
    check(&format!("{chunked}2\r\nno\r\n"), None);
    check(&format!("{chunked}2\r\nno\r\n0\r\n\r\n"), Some((Outcome::NotReady, true)));
    check(&format!("{chunked}{}", "x".repeat(MAX_RESPONSE_SIZE)), Some((Outcome::NotReady, false)));
    check("HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n", Some((Outcome::Ready, false)));
    check("\r\n\r\n", Some((Outcome::NotReady, false)));
    check(&"x".repeat(MAX_RESPONSE_SIZE + 1), Some((Outcome::NotReady, false)));
}

#[test]
fn the_etcd_for_events_is_left_out_of_the_check() {
    let lines: Vec<&str> = std::str::from_utf8(QUESTION).unwrap().split("\r\n").collect();
    let request = "GET /readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0 HTTP/1.1";
    assert_eq!(lines, [request, "Host: kubernetes", "User-Agent: kubewright", "", ""]);
}
