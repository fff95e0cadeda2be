//! Decides how much is sent to a host before it must acknowledge, so that nothing waits long behind an upload.
//!
//! `ssh`, jump hosts and routers accept megabytes more than a slow link carries, and heartbeats, keep-alives and requests
//! queue behind them. So each sender has one part under way, and sizes its parts to take about a second. That time includes
//! the wait behind other senders' parts, so senders that share a link shrink theirs without knowing of each other.

use std::time::Duration;

/// How long a part should take, from its first byte to its acknowledgement.
const PART_DURATION: Duration = Duration::from_secs(1);
/// The size of the first part, and of the smallest. Ten such parts pass a link of 16 KiB/s in half of the heartbeat's timeout.
const SMALLEST_PART_BYTES: usize = 16 << 10;

/// The size of the next part of one transfer.
#[derive(Debug)]
pub(crate) struct Pace {
    part_bytes: usize,
    largest_part_bytes: usize,
}

impl Pace {
    /// Begins with the smallest part, because nothing is known about the link.
    pub(crate) fn up_to(largest_part_bytes: usize) -> Self {
        Self { part_bytes: SMALLEST_PART_BYTES, largest_part_bytes }
    }

    pub(crate) fn part_bytes(&self) -> usize {
        self.part_bytes
    }

    /// Adapts to the time that the last part has taken. Parts at most double, because many links let a short burst through.
    pub(crate) fn adapt(&mut self, elapsed: Duration) {
        let factor = PART_DURATION.div_duration_f64(elapsed.max(PART_DURATION / 2));
        let fitting = (self.part_bytes as f64 * factor) as usize;
        self.part_bytes = fitting.min(self.largest_part_bytes).max(SMALLEST_PART_BYTES);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;
    use crate::connection::agent::{HEARTBEAT_INTERVAL, HEARTBEAT_TIMEOUT};

    const ROUND_TRIP_SECONDS: f64 = 0.1;

    /// Lets uploads share one queue in front of a link for ten minutes. Returns the longest wait in that queue, and the
    /// share of the link's rate that was used.
    fn simulate(uploads: usize, bytes_per_second: f64) -> (Duration, f64) {
        let mut senders: VecDeque<_> = (0..uploads).map(|_| (0.0, Pace::up_to(8 << 20))).collect();
        let (mut idle_from, mut longest_wait, mut sent) = (0.0_f64, 0.0_f64, 0.0);
        while idle_from < 600.0 {
            let (now, mut pace) = senders.pop_front().unwrap();
            sent += pace.part_bytes() as f64;
            idle_from = idle_from.max(now) + pace.part_bytes() as f64 / bytes_per_second;
            longest_wait = longest_wait.max(idle_from - now);
            pace.adapt(Duration::from_secs_f64(idle_from + ROUND_TRIP_SECONDS - now));
            senders.push_back((idle_from + ROUND_TRIP_SECONDS, pace));
        }
        (Duration::from_secs_f64(longest_wait), sent / idle_from / bytes_per_second)
    }

    #[test]
    fn uploads_use_a_link_and_let_heartbeats_through() {
        for uploads in [1, 3, 10] {
            for bytes_per_second in [16_384.0, 100e3, 2.5e6, 50e3 * uploads as f64] {
                let (wait, used) = simulate(uploads, bytes_per_second);
                assert!(
                    wait + HEARTBEAT_INTERVAL < HEARTBEAT_TIMEOUT,
                    "{uploads} {bytes_per_second}: {wait:?}"
                );
                assert!(used > 0.85, "{uploads} {bytes_per_second}: {used}");
            }
        }
    }

    #[test]
    fn parts_grow_step_by_step_and_shrink_at_once() {
        let mut pace = Pace::up_to(100 << 10);
        let sizes = [0, 0, 0, 0, 4, 100].map(|seconds| {
            pace.adapt(Duration::from_secs(seconds));
            pace.part_bytes() >> 10
        });
        assert_eq!(sizes, [32, 64, 100, 100, 25, 16]);
    }
}
