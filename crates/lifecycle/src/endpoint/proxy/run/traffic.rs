//! Finds a moment between two requests, in which a connection can end unnoticed. The proxy cannot read its connections, so it
//! goes by who has sent last.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::{Instant, sleep};

/// A response is complete if the server has sent nothing more for this long.
const AFTER_SERVER: Duration = Duration::from_millis(10);
/// What has got no response for this long was no request, but an acknowledgement of HTTP/2.
const AFTER_CLIENT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// One end of a connection.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Client,
    Server,
}

/// The time from which a connection counts as idle.
pub(super) struct Traffic(Cell<Instant>);

impl Traffic {
    /// A new connection, whose client is about to ask.
    pub fn new() -> Self {
        Self(Cell::new(Instant::now() + AFTER_CLIENT))
    }

    /// Notes that this side has sent something.
    pub fn note(&self, sender: Side) {
        self.0.set(Instant::now() + if sender == Side::Client { AFTER_CLIENT } else { AFTER_SERVER });
    }

    /// Waits until no request seems to be under way.
    pub async fn wait_until_idle(&self) {
        while Instant::now() < self.0.get() {
            sleep(POLL_INTERVAL).await;
        }
    }
}
