//! A relay on loopback that has the bandwidth and the delay of a link to the internet.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

const PACKET_SIZE: usize = 16 << 10;
/// At most this many packets of a connection are under way or unread.
const WINDOW: usize = 256;
/// A sender that has slept this much too long may catch up.
const BURST: Duration = Duration::from_millis(20);

/// The properties of a link. Bandwidths are in Mbit/s.
#[derive(Clone, Copy)]
pub struct Link {
    pub bandwidth: u32,
    pub connection_bandwidth: u32,
    pub round_trip: Duration,
}

impl Link {
    /// Relays connections to a port on loopback until the process ends, and returns the port to connect to.
    pub fn start(self, server_port: u16) -> io::Result<u16> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let port = listener.local_addr()?.port();
        let busy_until = Arc::new(Mutex::new(Instant::now()));
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                let busy_until = Arc::clone(&busy_until);
                thread::spawn(move || {
                    // The handshake of TCP.
                    thread::sleep(self.round_trip);
                    let Ok(server) = TcpStream::connect(("127.0.0.1", server_port)) else { return };
                    thread::scope(|scope| {
                        scope.spawn(|| self.relay(&client, &server, &Mutex::new(Instant::now())));
                        self.relay(&server, &client, &busy_until);
                    });
                });
            }
        });
        Ok(port)
    }

    fn relay(self, mut from: &TcpStream, mut to: &TcpStream, busy_until: &Mutex<Instant>) {
        let (sender, packets) = sync_channel::<(Instant, Vec<u8>)>(WINDOW);
        thread::scope(move |scope| {
            scope.spawn(move || {
                to.set_nodelay(true)?;
                for (arrival, packet) in packets {
                    sleep_until(arrival);
                    to.write_all(&packet)?;
                }
                to.shutdown(Shutdown::Write)
            });
            let own = Mutex::new(Instant::now());
            let mut packet = [0; PACKET_SIZE];
            while let Ok(size @ 1..) = from.read(&mut packet) {
                sleep_until(reserve(&own, size, self.connection_bandwidth).max(reserve(
                    busy_until,
                    size,
                    self.bandwidth,
                )));
                if sender.send((Instant::now() + self.round_trip / 2, packet[..size].to_vec())).is_err() {
                    break;
                }
            }
            drop(sender);
        });
    }
}

/// Occupies a line for a packet, and returns when that has been sent.
fn reserve(busy_until: &Mutex<Instant>, bytes: usize, bandwidth: u32) -> Instant {
    let mut end = busy_until.lock().unwrap_or_else(PoisonError::into_inner);
    *end = end.max(Instant::now() - BURST) + Duration::from_micros(8 * bytes as u64) / bandwidth;
    *end
}

fn sleep_until(time: Instant) {
    thread::sleep(time.saturating_duration_since(Instant::now()));
}
