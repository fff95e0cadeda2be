//! Decides when the text of a wait names its cause. Components that are starting refuse connections, and a healthy run shows no such error.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// For this long after the first report of a wait, its cause is left out.
const GRACE_PERIOD: Duration = Duration::from_secs(15);

/// The waits of one phase or step: when each awaited thing was first reported.
#[derive(Default)]
pub(super) struct Waits(BTreeMap<String, Instant>);

impl Waits {
    /// Notes a report, and describes the wait. Returns `None` for further reports during the grace period.
    pub(super) fn report(&mut self, awaited: &str, cause: &str, now: Instant) -> Option<String> {
        let Some(first) = self.0.get(awaited) else {
            self.0.insert(awaited.into(), now);
            return Some(format!("waiting for {awaited}"));
        };
        (now.duration_since(*first) >= GRACE_PERIOD)
            .then(|| format!("waiting for {awaited}: {}", cause.trim_end()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_names_its_cause() {
        let (mut waits, start) = (Waits::default(), Instant::now());
        let late = start + GRACE_PERIOD;
        assert_eq!(waits.report("cp1", "refused", start).as_deref(), Some("waiting for cp1"));
        assert_eq!(waits.report("cp1", "reset", start + GRACE_PERIOD / 2), None);
        assert_eq!(waits.report("cp1", "refused", late).as_deref(), Some("waiting for cp1: refused"));
        assert_eq!(waits.report("cp2", "refused", late).as_deref(), Some("waiting for cp2"));
    }
}
