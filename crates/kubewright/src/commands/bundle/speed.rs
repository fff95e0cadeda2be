//! Formats the progress of a download: its speed and the time left.

use std::time::{Duration, Instant};

use downloads::Course;

/// How often the progress line is updated.
const LINE_REFRESH_INTERVAL: Duration = Duration::from_millis(250);
const MEGABYTE: f64 = 1e6;

/// Tracks the progress of one file at a time.
#[derive(Default)]
pub(super) struct Speed {
    what: String,
    /// The time of the first progress report, and the bytes present then.
    begun: Option<(Instant, u64)>,
    shown: Option<Instant>,
}

impl Speed {
    /// Returns a new progress line, or `None` if the last one is too recent.
    pub fn line(&mut self, course: Course<'_>) -> Option<String> {
        self.line_at(course, Instant::now())
    }

    fn line_at(&mut self, course: Course<'_>, now: Instant) -> Option<String> {
        if self.what != course.what || self.begun.is_none_or(|(_, bytes)| course.done < bytes) {
            *self = Self { what: course.what.to_owned(), begun: Some((now, course.done)), shown: None };
        }
        let (begin, bytes) = self.begun?;
        if self.shown.is_some_and(|shown| now.duration_since(shown) < LINE_REFRESH_INTERVAL) {
            return None;
        }
        self.shown = Some(now);
        let megabytes = |bytes: u64| bytes as f64 / MEGABYTE;
        let mut line = format!("{}: {:.1}", course.what, megabytes(course.done));
        if let Some(total) = course.total {
            line.push_str(&format!(" of {:.1}", megabytes(total)));
        }
        line.push_str(" MB");
        let speed = (course.done - bytes) as f64 / now.duration_since(begin).as_secs_f64().max(0.001);
        if course.done > bytes {
            line.push_str(&format!(", {:.1} MB/s", speed / MEGABYTE));
            if let Some(total) = course.total {
                line.push_str(&format!(
                    ", {:.0} s left",
                    (total.saturating_sub(course.done) as f64 / speed).ceil()
                ));
            }
        }
        Some(line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_tells_speed_and_time_left() {
        let (mut speed, begin) = (Speed::default(), Instant::now());
        let mut check = |what, done, total, after: u64, expected: Option<&str>| {
            let line = speed.line_at(Course { what, done, total }, begin + Duration::from_millis(after));
            assert_eq!(line.as_deref(), expected);
        };
        check("kubelet", 0, Some(60_000_000), 0, Some("kubelet: 0.0 of 60.0 MB"));
        check("kubelet", 1_000_000, Some(60_000_000), 100, None);
        check(
            "kubelet",
            20_000_000,
            Some(60_000_000),
            2000,
            Some("kubelet: 20.0 of 60.0 MB, 10.0 MB/s, 4 s left"),
        );
        check("runc", 5_000_000, None, 2001, Some("runc: 5.0 MB"));
        check("runc", 6_000_000, None, 3001, Some("runc: 6.0 MB, 1.0 MB/s"));
    }
}
