//! Retries against a server that may fail at first, with progress reports.

use std::fmt::Display;
use std::pin::pin;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::{ApiError, Client, Deadline, Poll};

/// A wait is reported once it has taken this long, and a new cause at most this often.
const FIRST_REPORT_DELAY: Duration = Duration::from_secs(3);
/// An unchanged cause is reported again, so that the program does not seem to hang. The interval grows between these bounds.
const SHORTEST_REPEAT_INTERVAL: Duration = Duration::from_secs(20);
const LONGEST_REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// The interval at which kubeadm retries and logs a failure.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

const LONGEST_CAUSE: usize = 200;

/// A progress report about a long wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    /// What is waited for, such as `10.0.0.1:6443`.
    pub awaited: String,
    /// The latest cause, in a few words.
    pub cause: String,
    /// The time until the deadline.
    pub left: Duration,
}

/// Receives reports about retries and long waits.
pub trait Listener: Sync {
    /// Called when an attempt has failed and another one follows.
    fn retrying(&self, error: &dyn Display);
    /// Called when a wait has taken long enough to report.
    fn waiting(&self, wait: &Wait);
}

/// The state of a retry loop. It runs until a deadline and reports to that deadline's listener.
pub struct Patience<'a> {
    deadline: Deadline<'a>,
    poll: Poll,
    awaited: String,
    cause: String,
    begin: Instant,
    /// The time and cause of the last progress report. `logged` is the same for the last logged retry.
    told: Option<(Instant, String)>,
    logged: Option<(Instant, String)>,
}

impl<'a> Patience<'a> {
    /// Starts waiting for `awaited`, such as `10.0.0.1:6443`.
    pub fn with(awaited: impl Into<String>, deadline: Deadline<'a>, poll: Poll) -> Self {
        let cause = "no response yet".to_owned();
        let begin = Instant::now();
        Self { deadline, poll, awaited: awaited.into(), cause, begin, told: None, logged: None }
    }

    /// Sets the cause to report until an attempt fails.
    pub fn expect(&mut self, cause: impl Into<String>) {
        self.cause = cause.into();
    }

    /// Runs one attempt, and reports progress if the attempt itself takes long.
    pub async fn attempt<T>(&mut self, attempt: impl Future<Output = T>) -> T {
        let mut attempt = pin!(attempt);
        loop {
            match timeout(self.next_word(), &mut attempt).await {
                Ok(result) => return result,
                Err(_) => self.tell(),
            }
        }
    }

    /// Pauses after a failed attempt, given a short cause and the full error. Returns whether there is time
    /// for another.
    pub async fn pause(&mut self, cause: &str, error: &dyn Display) -> bool {
        // The cause may be a whole HTML page from the server.
        self.cause = cause.lines().next().unwrap_or_default().chars().take(LONGEST_CAUSE).collect();
        let cause = &self.cause;
        let is_news = |(at, logged): &(Instant, String)| logged != cause || at.elapsed() >= LOG_INTERVAL;
        if !self.deadline.passed() && self.logged.as_ref().is_none_or(is_news) {
            self.logged = Some((Instant::now(), cause.clone()));
            if let Some(listener) = self.deadline.listener() {
                listener.retrying(error);
            }
        }
        if self.next_word().is_zero() {
            self.tell();
        }
        self.poll.pause(self.deadline).await
    }

    /// The time until the next progress report is due.
    fn next_word(&self) -> Duration {
        let (since, quiet) = match &self.told {
            None => (self.begin, FIRST_REPORT_DELAY),
            Some((at, told)) if *told != self.cause => (*at, FIRST_REPORT_DELAY),
            Some((at, _)) => {
                (*at, at.duration_since(self.begin).clamp(SHORTEST_REPEAT_INTERVAL, LONGEST_REPEAT_INTERVAL))
            }
        };
        quiet.saturating_sub(since.elapsed())
    }

    fn tell(&mut self) {
        self.told = Some((Instant::now(), self.cause.clone()));
        if let Some(listener) = self.deadline.listener()
            && !self.deadline.passed()
        {
            let (awaited, cause) = (self.awaited.clone(), self.cause.clone());
            listener.waiting(&Wait { awaited, cause, left: self.deadline.left() });
        }
    }
}

impl Client {
    /// Retries until `ask` succeeds, fails with an error for which `settles` is true, or the deadline passes.
    /// Each attempt gets a client whose requests end at the deadline.
    pub async fn persist<T>(
        &self,
        deadline: Deadline<'_>,
        poll: Poll,
        settles: impl Fn(&ApiError) -> bool,
        mut ask: impl AsyncFnMut(&Self) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        let client = self.until(deadline);
        let mut patience = Patience::with(client.address(), deadline, poll);
        loop {
            match patience.attempt(ask(&client)).await {
                Err(e) if !settles(&e) => {
                    if !patience.pause(&e.cause(), &e).await {
                        return Err(e);
                    }
                }
                settled => return settled,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[derive(Default)]
    struct Heard(Mutex<Vec<String>>);

    impl Listener for Heard {
        fn retrying(&self, error: &dyn Display) {
            self.0.lock().unwrap().push(format!("log: {error}"));
        }

        fn waiting(&self, wait: &Wait) {
            self.0.lock().unwrap().push(format!("{}: {}", wait.awaited, wait.cause));
        }
    }

    /// What a listener receives if attempts fail with these causes after a wait of `waited` seconds.
    fn heard(waited: u64, causes: &[&str]) -> Vec<String> {
        let heard = Heard::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let deadline = Deadline::after(Duration::from_secs(60)).told_to(&heard);
            let mut patience = Patience::with("a:1", deadline, Poll::local());
            patience.begin = Instant::now().checked_sub(Duration::from_secs(waited)).unwrap();
            for cause in causes {
                assert!(patience.pause(cause, &format!("dial: {cause}")).await);
            }
        });
        heard.0.into_inner().unwrap()
    }

    #[test]
    fn a_wait_is_told_once_it_takes_longer_than_a_moment() {
        assert_eq!(heard(0, &["refused", "refused"]), ["log: dial: refused"]);
        assert_eq!(heard(3, &["refused", "refused"]), ["log: dial: refused", "a:1: refused"]);
    }

    #[test]
    fn another_cause_is_logged_at_once_and_told_a_moment_later() {
        let expected = ["log: dial: refused", "a:1: refused", "log: dial: reset"];
        assert_eq!(heard(3, &["refused", "reset"]), expected);
    }

    #[test]
    fn an_attempt_may_itself_take_too_long() {
        let heard = Heard::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let deadline = Deadline::after(Duration::from_secs(60)).told_to(&heard);
            let mut patience = Patience::with("a:1", deadline, Poll::local());
            patience.begin = Instant::now().checked_sub(FIRST_REPORT_DELAY).unwrap();
            patience.attempt(tokio::time::sleep(Duration::from_millis(20))).await;
        });
        assert_eq!(heard.0.into_inner().unwrap(), ["a:1: no response yet"]);
    }
}
