//! Formats the progress of all downloads as one line.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use downloads::Course;

/// How often the progress line is updated.
const LINE_REFRESH_INTERVAL: Duration = Duration::from_millis(250);
const MEGABYTE: f64 = 1e6;

/// Tracks the progress of the files whose downloads have begun.
#[derive(Default)]
pub(super) struct Speed {
    /// The bytes that are present and expected, by URL.
    files: BTreeMap<String, (u64, u64)>,
    /// The names of the files that have grown since the last line.
    active: BTreeSet<String>,
    /// Leaves out what an earlier run has downloaded.
    received: u64,
    begun: Option<Instant>,
    shown: Option<Instant>,
}

impl Speed {
    /// Returns a new progress line, or `None` if the last one is too recent.
    pub fn line(&mut self, course: Course<'_>) -> Option<String> {
        self.line_at(course, Instant::now())
    }

    fn line_at(&mut self, Course { what, url, done, total }: Course<'_>, now: Instant) -> Option<String> {
        let earlier = self.files.insert(url.into(), (done, total.unwrap_or(done)));
        self.received += earlier.map_or(0, |(earlier, _)| done.saturating_sub(earlier));
        self.active.insert(what.into());
        let elapsed = now.duration_since(*self.begun.get_or_insert(now)).max(LINE_REFRESH_INTERVAL);
        if self.shown.is_some_and(|shown| now.duration_since(shown) < LINE_REFRESH_INTERVAL) {
            return None;
        }
        self.shown = Some(now);
        let megabytes = |bytes: u64| bytes as f64 / MEGABYTE;
        Some(format!(
            "{:.1} of {:.1} MB, {:.1} MB/s: {}",
            self.files.values().map(|(done, _)| megabytes(*done)).sum::<f64>(),
            self.files.values().map(|(_, total)| megabytes(*total)).sum::<f64>(),
            megabytes(self.received) / elapsed.as_secs_f64(),
            Vec::from_iter(std::mem::take(&mut self.active)).join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_adds_up_all_files() {
        let (mut speed, begin) = (Speed::default(), Instant::now());
        let mut check = |what, done, total, after: u64, expected: Option<&str>| {
            let line =
                speed.line_at(Course { what, url: what, done, total }, begin + Duration::from_millis(after));
            assert_eq!(line.as_deref(), expected);
        };
        check("kubelet", 0, Some(60_000_000), 0, Some("0.0 of 60.0 MB, 0.0 MB/s: kubelet"));
        check("runc", 5_000_000, None, 100, None);
        check(
            "kubelet",
            20_000_000,
            Some(60_000_000),
            2000,
            Some("25.0 of 65.0 MB, 10.0 MB/s: kubelet, runc"),
        );
        check("runc", 6_000_000, None, 3000, Some("26.0 of 66.0 MB, 7.0 MB/s: runc"));
    }
}
