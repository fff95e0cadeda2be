//! Output that appears by the clock, while a long run works.

use std::sync::LazyLock;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use super::output::{print_error, silence};

const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// After this time without output, people wonder whether a run hangs.
const LONGEST_SILENCE: Duration = Duration::from_secs(8);

/// When this run began. All its lines count their seconds from there.
pub fn run_begin() -> Instant {
    static BEGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    *BEGIN
}

/// Runs `work`, and calls `tick` once a second meanwhile, if a thread can be had for that.
pub fn with_ticks<T>(tick: impl Fn() + Send, work: impl FnOnce() -> T) -> T {
    let (end, ended) = mpsc::channel::<()>();
    thread::scope(|scope| {
        let _ = thread::Builder::new().spawn_scoped(scope, move || {
            while ended.recv_timeout(TICK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                tick();
            }
        });
        let result = work();
        drop(end);
        result
    })
}

/// Runs `work`, and says on standard error that it still runs whenever nothing else has been shown for some seconds.
pub fn without_silences<T>(work: impl FnOnce() -> T) -> T {
    let begin = run_begin();
    let tick = || {
        if silence(begin) >= LONGEST_SILENCE {
            print_error(&format!("still running, after {} s\n", begin.elapsed().as_secs()));
        }
    };
    with_ticks(tick, work)
}
