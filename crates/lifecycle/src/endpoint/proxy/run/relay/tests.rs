//! Tests against servers on loopback whose state the test sets.

use std::net::SocketAddr;

use futures_util::FutureExt;

use super::super::tests::{ask, named_server, on_one_thread};
use super::*;

async fn backend(name: u8, state: State) -> Rc<Backend> {
    let backend = Backend::new(Target { server: named_server(name).await, is_far: false });
    backend.note(state);
    backend
}

async fn proxy(backends: &[Rc<Backend>]) -> SocketAddr {
    let relay = Relay::new();
    relay.lead_to(backends.to_vec());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    spawn_local(relay.serve(listener));
    address
}

/// A new connection, and the name of the server that answers it.
async fn connect(proxy: SocketAddr) -> (TcpStream, Option<u8>) {
    let mut client = TcpStream::connect(proxy).await.unwrap();
    let found = ask(&mut client).await;
    (client, found)
}

fn is_check_wanted(backend: &Backend) -> bool {
    backend.check_wanted.notified().now_or_never().is_some()
}

#[test]
fn new_connections_go_to_the_ready_server_with_the_fewest() {
    on_one_thread(async {
        let [a, b] = [backend(b'a', State::Ready).await, backend(b'b', State::Ready).await];
        let proxy = proxy(&[a.clone(), b.clone()]).await;
        let (first, second) = (connect(proxy).await, connect(proxy).await);
        assert_eq!([first.1, second.1], [Some(b'a'), Some(b'b')]);
        drop(first);
        super::super::tests::eventually("a has no connection", || {
            Rc::strong_count(&a) < Rc::strong_count(&b)
        })
        .await;
        assert_eq!(connect(proxy).await.1, Some(b'a'));
        b.note(State::NotReady);
        let further = [connect(proxy).await, connect(proxy).await];
        assert!(further.iter().all(|(_, name)| *name == Some(b'a')));
    });
}

#[test]
fn one_that_is_not_ready_keeps_its_connections_and_a_silent_one_loses_them() {
    on_one_thread(async {
        let [a, b] = [backend(b'a', State::Ready).await, backend(b'b', State::NotReady).await];
        let proxy = proxy(&[a.clone(), b.clone()]).await;
        let (mut client, name) = connect(proxy).await;
        assert_eq!(name, Some(b'a'));
        a.note(State::NotReady);
        b.note(State::Ready);
        assert_eq!(ask(&mut client).await, Some(b'a'));
        a.note(State::Silent);
        assert_eq!(ask(&mut client).await, None);
        assert_eq!(connect(proxy).await.1, Some(b'b'));
    });
}

#[test]
fn a_refused_connection_goes_to_the_next_server() {
    on_one_thread(async {
        // Nothing listens on this port any more.
        let gone = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let gone = Backend::new(Target { server: gone.into(), is_far: false });
        gone.note(State::Ready);
        // The other server is in another zone, so it is tried second.
        let other = Backend::new(Target { server: named_server(b'b').await, is_far: true });
        other.note(State::Ready);
        let proxy = proxy(&[gone.clone(), other.clone()]).await;
        assert_eq!(connect(proxy).await.1, Some(b'b'));
        assert_eq!(gone.state(), State::NotReady);
        assert_eq!([is_check_wanted(&gone), is_check_wanted(&other)], [true, false]);
    });
}

#[test]
fn a_client_that_finds_no_ready_server_has_all_checked() {
    on_one_thread(async {
        let [a, b] = [backend(b'a', State::Ready).await, backend(b'b', State::Silent).await];
        let proxy = proxy(&[a.clone(), b.clone()]).await;
        assert_eq!(connect(proxy).await.1, Some(b'a'));
        assert_eq!([is_check_wanted(&a), is_check_wanted(&b)], [false, false]);
        a.note(State::NotReady);
        assert_eq!(connect(proxy).await.1, Some(b'a'));
        assert_eq!([is_check_wanted(&a), is_check_wanted(&b)], [true, true]);
    });
}

#[test]
fn if_none_is_ready_all_are_tried() {
    on_one_thread(async {
        let [silent, other] = [backend(b'a', State::Silent).await, backend(b'b', State::NotReady).await];
        assert_eq!(connect(proxy(&[silent.clone(), other]).await).await.1, Some(b'b'));
        assert_eq!(connect(proxy(&[silent]).await).await.1, Some(b'a'));
        let (_, name) = connect(proxy(&[]).await).await;
        assert_eq!(name, None);
    });
}

#[test]
fn a_server_that_has_lost_its_readiness_comes_before_a_starting_one() {
    on_one_thread(async {
        let starting = backend(b'a', State::Starting).await;
        let running = Backend::new(Target { server: named_server(b'b').await, is_far: true });
        running.note(State::NotReady);
        let proxy = proxy(&[starting, running.clone()]).await;
        let connections = [connect(proxy).await, connect(proxy).await];
        assert!(connections.iter().all(|(_, name)| *name == Some(b'b')));
        running.note(State::Silent);
        assert_eq!(connect(proxy).await.1, Some(b'a'));
    });
}

#[test]
fn servers_of_other_zones_come_last() {
    on_one_thread(async {
        let near = backend(b'a', State::Ready).await;
        let far = Backend::new(Target { server: named_server(b'b').await, is_far: true });
        far.note(State::Ready);
        let proxy = proxy(&[far, near.clone()]).await;
        let connections = [connect(proxy).await, connect(proxy).await, connect(proxy).await];
        assert!(connections.iter().all(|(_, name)| *name == Some(b'a')));
        near.note(State::NotReady);
        assert_eq!(connect(proxy).await.1, Some(b'b'));
        near.note(State::Ready);
        assert_eq!(connect(proxy).await.1, Some(b'a'));
    });
}

/// Watches are idle for minutes. Kernel keepalives detect dead peers, and tolerate a peer that does not read.
#[test]
fn idle_connections_stay_and_dead_peers_are_found() {
    on_one_thread(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        prepare(&client).unwrap();
        assert!(sockopt::socket_keepalive(&client).unwrap());
        let (idle, interval) = (sockopt::tcp_keepidle(&client), sockopt::tcp_keepintvl(&client));
        let asked = idle.unwrap() + interval.unwrap() * sockopt::tcp_keepcnt(&client).unwrap();
        assert_eq!(asked, Duration::from_secs(15));
        assert_eq!(sockopt::tcp_user_timeout(&client).unwrap(), 0);
    });
}

#[test]
fn everything_arrives_and_each_side_may_finish_first() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    on_one_thread(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Target { server: listener.local_addr().unwrap().into(), is_far: false };
        let proxy = proxy(&[Backend::new(server)]).await;
        // More than all buffers hold, so that the server has to wait for the client.
        let sent: Vec<u8> = (0..20_000_000_u32).map(|number| (number % 251) as u8).collect();
        let answer = sent.clone();
        spawn_local(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut question = Vec::new();
            stream.read_to_end(&mut question).await.unwrap();
            assert_eq!(question, b"all of it, please");
            stream.write_all(&answer).await.unwrap();
        });
        let mut client = TcpStream::connect(proxy).await.unwrap();
        client.write_all(b"all of it, please").await.unwrap();
        client.shutdown().await.unwrap();
        sleep(Duration::from_millis(200)).await;
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        assert!(received == sent, "{} bytes", received.len());
    });
}

#[test]
fn nobody_is_led_anywhere_before_a_server_is_known_to_be_ready() {
    on_one_thread(async {
        let unknown = async |name| Backend::new(Target { server: named_server(name).await, is_far: false });
        let [starting, ready] = [unknown(b'a').await, unknown(b'b').await];
        let relay = Relay::new();
        relay.lead_to(vec![starting.clone(), ready.clone()]);
        let known = spawn_local(async move { relay.know_one().await });
        starting.note(State::NotReady);
        sleep(Duration::from_millis(50)).await;
        assert!(!known.is_finished());
        ready.note(State::Ready);
        known.await.unwrap();
    });
}

#[test]
fn the_first_clients_wait_for_the_check_of_the_own_zone() {
    let check = |near: Option<State>, far: Option<State>, expected: bool| {
        let backend = |(state, is_far): (Option<State>, bool)| {
            let backend = Backend::new(Target { server: Server::parse("127.0.0.1").unwrap(), is_far });
            if let Some(state) = state {
                backend.note(state);
            }
            backend
        };
        let relay = Relay::new();
        relay.lead_to([(near, false), (far, true)].map(backend).into());
        assert_eq!(relay.knows_best(), expected, "{near:?} {far:?}");
    };
    check(None, None, false);
    check(None, Some(State::Ready), false);
    check(Some(State::Ready), None, true);
    check(Some(State::NotReady), None, false);
    check(Some(State::NotReady), Some(State::Ready), true);
    check(Some(State::Silent), Some(State::NotReady), true);
}

#[test]
fn a_drain_waits_for_the_response_and_then_ends_the_connection() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    on_one_thread(async {
        let [front, back] = [
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
            TcpListener::bind("127.0.0.1:0").await.unwrap(),
        ];
        let relay = Relay::new();
        relay
            .lead_to(vec![Backend::new(Target { server: back.local_addr().unwrap().into(), is_far: false })]);
        let mut client = TcpStream::connect(front.local_addr().unwrap()).await.unwrap();
        spawn_local(Rc::clone(&relay).serve(front));
        let (mut server, _) = back.accept().await.unwrap();
        client.write_u8(b'?').await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), b'?');
        let respond = async {
            sleep(HANDSHAKE_TIME + Duration::from_millis(50)).await;
            server.write_u8(b'!').await.unwrap();
        };
        tokio::join!(relay.drain(), respond);
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"!");
    });
}
