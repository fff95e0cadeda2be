//! Deadlines and retries with backoff.

use std::time::{Duration, Instant};

use super::Listener;

/// The time after which no further attempt is made, with an optional listener for failed attempts.
#[derive(Clone, Copy)]
pub struct Deadline<'a> {
    end: Instant,
    limit: Duration,
    listener: Option<&'a dyn Listener>,
}

impl Deadline<'static> {
    /// A deadline that is `limit` from now.
    pub fn after(limit: Duration) -> Self {
        Self { end: Instant::now() + limit, limit, listener: None }
    }
}

impl<'a> Deadline<'a> {
    /// Sets the listener.
    pub fn told_to<'b>(self, listener: &'b dyn Listener) -> Deadline<'b> {
        Deadline { end: self.end, limit: self.limit, listener: Some(listener) }
    }

    pub(super) fn listener(&self) -> Option<&'a dyn Listener> {
        self.listener
    }

    pub(super) fn end(self) -> Instant {
        self.end
    }

    /// The total time that was allowed.
    pub fn limit(self) -> Duration {
        self.limit
    }

    /// The time until the deadline.
    pub fn left(self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    pub fn passed(self) -> bool {
        Instant::now() >= self.end
    }
}

/// The backoff between attempts. It starts short, because a local component is often ready within
/// milliseconds, and grows to spare the server.
#[derive(Clone, Copy, Debug)]
pub struct Poll {
    next: Duration,
    longest: Duration,
}

impl Poll {
    /// For polling something on this host.
    pub fn local() -> Self {
        Self { next: Duration::from_millis(20), longest: Duration::from_millis(50) }
    }

    /// For polling a server that has many clients.
    pub fn shared() -> Self {
        Self { next: Duration::from_millis(100), longest: Duration::from_millis(500) }
    }

    /// For something that takes many seconds.
    pub fn patient() -> Self {
        Self { next: Duration::from_millis(250), longest: Duration::from_secs(2) }
    }

    /// A fixed interval.
    pub fn every(interval: Duration) -> Self {
        Self { next: interval, longest: interval }
    }

    /// Retries until an attempt succeeds. Returns the last error when the deadline passes.
    pub async fn retry<T, E>(
        self,
        deadline: Deadline<'_>,
        attempt: impl AsyncFnMut() -> Result<T, E>,
    ) -> Result<T, E> {
        self.retry_while(deadline, |_| true, attempt).await
    }

    /// Like [`Poll::retry`], but returns at once on an error for which `may_pass` is false.
    pub async fn retry_while<T, E>(
        mut self,
        deadline: Deadline<'_>,
        may_pass: impl Fn(&E) -> bool,
        mut attempt: impl AsyncFnMut() -> Result<T, E>,
    ) -> Result<T, E> {
        loop {
            match attempt().await {
                Err(e) if may_pass(&e) && self.pause(deadline).await => {}
                settled => return settled,
            }
        }
    }

    /// Waits, unless the deadline passed; reports whether another attempt may be made.
    pub async fn pause(&mut self, deadline: Deadline<'_>) -> bool {
        if deadline.passed() {
            return false;
        }
        tokio::time::sleep(self.next.min(deadline.left())).await;
        self.next = (self.next * 2).min(self.longest);
        !deadline.passed()
    }
}
