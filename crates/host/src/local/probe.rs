//! Sends a [`Probe`] from this machine.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream, UdpSocket};
use std::thread;

use super::kernel;
use crate::probe::{Probe, ProbeError, ProbeOrigin};

/// The largest reply that is read. It is the limit of DNS without extensions.
const REPLY_LIMIT: usize = 512;

/// Returns the reply to a datagram or a request, or nothing for a mere connection.
pub(super) fn send(probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
    let ProbeOrigin::Pod { process, address } = probe.origin else { return send_from_this_thread(probe) };
    // A namespace is entered by one thread, so that thread must end with the probe.
    let from_pod = || {
        kernel::enter_network_namespace(process).map_err(ProbeError::NotSent)?;
        UdpSocket::bind((address, 0)).map_err(ProbeError::NotSent)?;
        send_from_this_thread(probe)
    };
    thread::scope(|scope| {
        let sender = thread::Builder::new().spawn_scoped(scope, from_pod).map_err(ProbeError::NotSent)?;
        sender.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

fn send_from_this_thread(probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
    let Some(datagram) = probe.datagram else { return connect(probe) };
    let any: IpAddr =
        if probe.target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).map_err(ProbeError::NotSent)?;
    socket.set_read_timeout(Some(probe.timeout)).map_err(ProbeError::NotSent)?;
    socket.connect(probe.target).and_then(|()| socket.send(datagram)).map_err(failure)?;
    let mut reply = vec![0; REPLY_LIMIT];
    let length = socket.recv(&mut reply).map_err(failure)?;
    reply.truncate(length);
    Ok(reply)
}

fn connect(probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
    let mut stream = TcpStream::connect_timeout(&probe.target, probe.timeout).map_err(failure)?;
    let mut reply = Vec::new();
    if let Some(request) = probe.request {
        stream.set_read_timeout(Some(probe.timeout)).map_err(ProbeError::NotSent)?;
        stream.write_all(request).map_err(failure)?;
        match BufReader::new(stream.take(REPLY_LIMIT as u64)).read_until(b'\n', &mut reply).map_err(failure) {
            Ok(_) | Err(ProbeError::TimedOut) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(reply)
}

fn failure(error: io::Error) -> ProbeError {
    match error.kind() {
        ErrorKind::TimedOut | ErrorKind::WouldBlock => ProbeError::TimedOut,
        kind => ProbeError::Rejected(kind),
    }
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener};
    use std::time::Duration;

    use super::*;

    fn probe(target: SocketAddr, datagram: Option<&[u8]>) -> Probe<'_> {
        Probe { origin: ProbeOrigin::Host, target, datagram, request: None, timeout: Duration::from_secs(60) }
    }

    #[test]
    fn a_server_responds_and_a_closed_port_rejects() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        assert_eq!(send(&probe(listener.local_addr().unwrap(), None)).unwrap(), b"");
        let server = UdpSocket::bind("127.0.0.1:0").unwrap();
        let target = server.local_addr().unwrap();
        thread::scope(|scope| {
            scope.spawn(|| server.send_to(b"pong", server.recv_from(&mut [0; 4]).unwrap().1).unwrap());
            assert_eq!(send(&probe(target, Some(b"ping"))).unwrap(), b"pong");
        });
        let unanswered = Probe { timeout: Duration::from_millis(1), ..probe(target, Some(b"ping")) };
        assert!(matches!(send(&unanswered), Err(ProbeError::TimedOut)));
        // A socket that is connected elsewhere holds its port, and takes no datagram from others.
        server.connect(target).unwrap();
        let rejected = send(&probe(target, Some(b"ping")));
        assert!(matches!(rejected, Err(ProbeError::Rejected(ErrorKind::ConnectionRefused))));
    }

    #[test]
    fn the_reply_to_a_request_is_its_first_line() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let request = Probe { request: Some(b"ping"), ..probe(listener.local_addr().unwrap(), None) };
        thread::scope(|scope| {
            scope.spawn(|| {
                let (mut stream, _) = listener.accept().unwrap();
                stream.read_exact(&mut [0; 4]).unwrap();
                stream.write_all(b"one\ntwo\n").unwrap();
            });
            assert_eq!(send(&request).unwrap(), b"one\n");
        });
    }

    #[test]
    fn nothing_is_sent_from_a_pod_that_has_ended() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let origin = ProbeOrigin::Pod { process: u32::MAX, address: Ipv4Addr::LOCALHOST.into() };
        let sent = send(&Probe { origin, ..probe(listener.local_addr().unwrap(), None) });
        assert!(matches!(sent, Err(ProbeError::NotSent(_))));
    }
}
