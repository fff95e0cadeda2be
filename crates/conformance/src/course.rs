//! The progress of a test run.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::time::{Duration, Instant};

use crate::ginkgo::News;

/// The remaining time is estimated only after this many tests have finished.
const TESTS_FOR_ESTIMATE: usize = 3;

/// Counts of finished and failed tests, and the tests that are running.
#[derive(Clone, Debug)]
pub struct Course {
    pub total: usize,
    /// The number of finished tests.
    pub done: usize,
    /// The number of finished tests that did not pass.
    pub failed: usize,
    /// The current test of each process. Only slow tests appear here.
    pub running: BTreeMap<usize, String>,
    begun: Instant,
}

impl Course {
    pub fn begin(total: usize) -> Self {
        Self { total, done: 0, failed: 0, running: BTreeMap::new(), begun: Instant::now() }
    }

    /// Applies a report of a test process. Returns whether the progress has changed.
    pub fn take(&mut self, news: &News) -> bool {
        match news {
            // If tests are selected by tags, their number is known only now.
            News::Selected(total) => std::mem::replace(&mut self.total, *total) != *total,
            News::Running(progress) => {
                self.running.insert(progress.parallel_process, progress.name());
                true
            }
            // Ginkgo also reports the tests that were not selected.
            News::Ended(spec) if !spec.is_test() || spec.is_unselected() => false,
            News::Ended(spec) => {
                self.running.remove(&spec.parallel_process);
                self.done += 1;
                self.failed += usize::from(spec.state.is_failure());
                true
            }
        }
    }

    /// The estimated remaining time, from the average duration of the finished tests.
    pub fn left(&self) -> Option<Duration> {
        self.left_after(self.begun.elapsed())
    }

    fn left_after(&self, elapsed: Duration) -> Option<Duration> {
        let left = self.total.saturating_sub(self.done);
        (self.done >= TESTS_FOR_ESTIMATE).then(|| elapsed.mul_f64(left as f64 / self.done as f64))
    }
}

impl Display for Course {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} tests", self.done, self.total)?;
        if self.failed > 0 {
            write!(f, ", {} failed", self.failed)?;
        }
        if let Some(left) = self.left() {
            write!(f, ", {} left", in_words(left))?;
        }
        match self.running.values().next() {
            Some(name) => write!(f, ": {name}"),
            None => Ok(()),
        }
    }
}

/// Formats a duration in rounded seconds, minutes or hours.
pub fn in_words(time: Duration) -> String {
    match (time.as_secs(), (time.as_secs() + 30) / 60) {
        (seconds @ 0..90, _) => format!("{seconds} s"),
        (_, minutes @ 0..120) => format!("{minutes} min"),
        (_, minutes) => format!("{} h {} min", minutes / 60, minutes % 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ginkgo::Spec;

    fn ended(report: &str) -> News {
        News::Ended(Box::new(serde_json::from_str::<Spec>(report).unwrap()))
    }

    #[test]
    fn tests_are_counted_that_were_selected() {
        let mut course = Course::begin(4);
        course.take(&News::Running(
            serde_json::from_str(
                r#"{"ContainerHierarchyTexts":["[a]"],"LeafNodeText":"b","ParallelProcess":2}"#,
            )
            .unwrap(),
        ));
        assert_eq!(course.to_string(), "0 of 4 tests: [a] b");
        for report in [
            r#"{"LeafNodeType":"It","State":"skipped"}"#,
            r#"{"LeafNodeType":"SynchronizedBeforeSuite","State":"passed"}"#,
            r#"{"LeafNodeType":"It","State":"skipped","Failure":{"Message":"needs two nodes"}}"#,
            r#"{"LeafNodeType":"It","State":"failed","ParallelProcess":2}"#,
        ] {
            course.take(&ended(report));
        }
        assert_eq!(course.to_string(), "2 of 4 tests, 1 failed");
    }

    #[test]
    fn the_time_left_follows_what_is_done() {
        let minute = Duration::from_secs(60);
        let course = |done| Course { done, ..Course::begin(30) };
        assert_eq!(course(2).left_after(minute), None);
        assert_eq!(course(10).left_after(minute), Some(2 * minute));
        assert_eq!(course(30).left_after(minute), Some(Duration::ZERO));
    }

    #[test]
    fn times_are_rounded() {
        let check = |seconds, expected: &str| assert_eq!(in_words(Duration::from_secs(seconds)), expected);
        check(89, "89 s");
        check(90, "2 min");
        check(3 * 3600 + 60, "3 h 1 min");
    }
}
