//! Lets programs on this machine reach a cluster's API server through the SSH connection to a host.
//!
//! The bytes pass through the standard streams of `cluster relay` on the host, because many SSH servers forbid port forwarding.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, Builder};

use super::Connection;
use super::transport::failed;
use crate::FleetError;
use crate::connection::banner::WithoutBanner;
use crate::connection::lines;

impl Connection {
    /// Calls `work` with a port on this machine that leads to `address`, as the host reaches it.
    pub(crate) fn with_relay<T>(
        &self,
        address: &str,
        work: impl FnOnce(SocketAddr) -> T,
    ) -> Result<T, FleetError> {
        let not_listening = |e: io::Error| failed(&self.name, "listening on this machine", &e.to_string());
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(not_listening)?;
        let (local, has_ended) = (listener.local_addr().map_err(not_listening)?, AtomicBool::new(false));
        let accept = || {
            let clients =
                listener.incoming().map_while(Result::ok).take_while(|_| !has_ended.load(Ordering::SeqCst));
            // A client reports its own failure if the relay cannot start.
            clients.for_each(|client| _ = self.relay(address, client));
        };
        thread::scope(|scope| {
            Builder::new().spawn_scoped(scope, accept).map_err(not_listening)?;
            let result = work(local);
            has_ended.store(true, Ordering::SeqCst);
            // This wakes the thread that waits for clients.
            let _ = TcpStream::connect(local);
            Ok(result)
        })
    }

    /// Starts to pass one client's bytes. The threads end when either side closes.
    fn relay(&self, address: &str, client: TcpStream) -> Option<()> {
        let (mut ssh, mut requests) = (self.transport.start_relay(address).ok()?, client.try_clone().ok()?);
        let (mut input, mut output) = (ssh.stdin.take()?, WithoutBanner::of(ssh.stdout.take()?));
        // A login script would wait for ever once it has filled this pipe.
        let mut errors = ssh.stderr.take()?;
        Builder::new().spawn(move || pass(&mut errors, &mut io::sink())).ok()?;
        let pass_responses = move || {
            pass(&mut output, &mut &client);
            client.shutdown(Shutdown::Both)
        };
        let pass_requests = move || {
            pass(&mut requests, &mut input);
            drop(input);
            lines::end(&mut ssh);
        };
        Builder::new().spawn(pass_responses).and_then(|_| Builder::new().spawn(pass_requests)).ok().map(drop)
    }
}

/// The host's end: passes `input` to `address`, and its responses to `output`, until either side closes.
pub fn serve_relay(
    address: &str,
    mut input: impl Read + Send + 'static,
    mut output: impl Write,
) -> io::Result<()> {
    let server = TcpStream::connect(address)?;
    server.set_nodelay(true)?;
    let requests = server.try_clone()?;
    Builder::new().spawn(move || {
        pass(&mut input, &mut &requests);
        requests.shutdown(Shutdown::Both)
    })?;
    pass(&mut &server, &mut output);
    Ok(())
}

/// Copies bytes without holding any back.
fn pass(from: &mut impl Read, to: &mut impl Write) {
    let mut part = vec![0; 64 << 10];
    while let Ok(length @ 1..) = from.read(&mut part) {
        if to.write_all(part.get(..length).unwrap_or_default()).and_then(|()| to.flush()).is_err() {
            break;
        }
    }
}
