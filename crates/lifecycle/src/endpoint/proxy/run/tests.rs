//! The whole proxy, with its settings in memory and API servers on this machine.

use std::pin::pin;
use std::time::Instant;

use host::Host;
use host::files::FileSpec;
use kubeadm::plan::overlay::Overlay;
use kubeadm::testbed::fake_host::FakeHost;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::super::server::{ApiServer, Server};
use super::super::settings::{Listener, SETTINGS};
use super::*;

/// Runs a test as the proxy runs: everything on one thread.
pub fn on_one_thread(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(LocalSet::new().run_until(test));
}

/// Waits until something holds.
pub async fn eventually(what: &str, holds: impl Fn() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < Duration::from_secs(20), "{what}");
        sleep(Duration::from_millis(5)).await;
    }
}

/// Starts a server that answers each byte with its name, and returns its address.
pub async fn named_server(name: u8) -> Server {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    spawn_local(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            spawn_local(async move {
                while stream.read_u8().await.is_ok() && stream.write_u8(name).await.is_ok() {}
            });
        }
    });
    address.into()
}

/// The name of the server that answers a client; `None` if the connection has ended.
pub async fn ask(client: &mut TcpStream) -> Option<u8> {
    client.write_u8(b'?').await.ok()?;
    client.read_u8().await.ok()
}

fn settings(servers: &[ApiServer]) -> Settings {
    Settings { servers: servers.to_vec(), ..Settings::new(Listener::Loopback(7443)) }
}

#[test]
fn a_list_of_servers_changes_without_a_restart() {
    on_one_thread(async {
        let machine = FakeHost::ready();
        let host = Overlay::over(&machine);
        let [a, b] = [named_server(b'a').await, named_server(b'b').await];
        settings(&[ApiServer { address: a, zone: None }]).write(&host).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let client = async {
            sleep(Duration::from_millis(50)).await;
            let mut former = TcpStream::connect(address).await.unwrap();
            assert_eq!(ask(&mut former).await, Some(b'a'));
            settings(&[ApiServer { address: b, zone: None }]).write(&host).unwrap();
            sleep(SETTINGS_RELOAD_INTERVAL + Duration::from_millis(200)).await;
            let mut new = TcpStream::connect(address).await.unwrap();
            assert_eq!(ask(&mut new).await, Some(b'b'));
            assert_eq!(ask(&mut former).await, Some(b'a'));
            // A truncated or missing settings file changes nothing.
            host.write_file(&FileSpec::new(SETTINGS.as_ref(), 0o644, b"{")).unwrap();
            sleep(SETTINGS_RELOAD_INTERVAL + Duration::from_millis(200)).await;
            let mut new = TcpStream::connect(address).await.unwrap();
            assert_eq!(ask(&mut new).await, Some(b'b'));
        };
        let relay = Relay::new();
        tokio::select! {
            ended = pin!(serve(&host, &relay, listener, |_| ())) => panic!("{ended:?}"),
            () = client => {}
        }
    });
}

#[test]
fn a_server_of_another_zone_is_far() {
    let servers = ["10.0.0.11=a", "10.0.0.12=b", "10.0.0.13"].map(|it| ApiServer::parse(it).unwrap());
    let check = |zone: Option<&str>, expected: [bool; 3]| {
        let settings = Settings { zone: zone.map(str::to_owned), ..settings(&servers) };
        let targets = targets(&settings);
        assert_eq!(targets.map(|target| target.is_far).collect::<Vec<_>>(), expected, "{zone:?}");
    };
    check(Some("a"), [false, true, false]);
    check(None, [false; 3]);
}
