//! Estimates how long it takes until everything is compiled.

use std::num::NonZero;
use std::thread::available_parallelism;
use std::time::Duration;

use super::compilation::Stage;

/// The weight of the built-in times: they count as much as this much time measured on this machine.
const TRUST: Duration = Duration::from_secs(60);

/// The builds, with the time that each needs on this machine when it is otherwise idle.
#[derive(Debug)]
pub struct Estimate {
    /// The builds that are not complete.
    ahead: Vec<(&'static str, Duration)>,
    done: Duration,
}

impl Estimate {
    /// Takes the names of builds and the processor time that each needs.
    pub fn new(processors: usize, builds: impl IntoIterator<Item = (&'static str, Duration)>) -> Self {
        let processors = u32::try_from(processors).unwrap_or(u32::MAX).max(1);
        let ahead = builds.into_iter().map(|(name, time)| (name, time / processors)).collect();
        Self { ahead, done: Duration::ZERO }
    }

    /// Records that a build is complete, with the stage that it reached in this run.
    pub(super) fn complete(&mut self, name: &str, stage: Stage) {
        self.done += self.time_of(name).mul_f64(stage.done);
        self.ahead.retain(|(other, _)| *other != name);
    }

    /// A line that says what will be compiled and how long it takes; `None` if nothing has to be compiled.
    pub fn announcement(&self) -> Option<String> {
        let names: Vec<_> = self.ahead.iter().map(|(name, _)| *name).collect();
        let time = in_words(self.ahead.iter().map(|(_, time)| *time).sum());
        let names = names.join(", ");
        (!names.is_empty())
            .then(|| format!("compiling {names}, once for each release: {time}, longer on a busy machine"))
    }

    /// The remaining time while a build is at this stage, `took` after the first build started.
    pub(super) fn time_left(&self, name: &str, stage: Stage, took: Duration) -> Duration {
        let time = self.time_of(name);
        let others: Duration =
            self.ahead.iter().map(|(_, time)| *time).sum::<Duration>().saturating_sub(time);
        let (done, left) = (self.done + time.mul_f64(stage.done), others + time.mul_f64(stage.left));
        left.mul_f64((took + TRUST).div_duration_f64(done + TRUST))
    }

    fn time_of(&self, name: &str) -> Duration {
        self.ahead.iter().find(|(other, _)| *other == name).map_or(Duration::ZERO, |(_, time)| *time)
    }
}

/// How many packages Go compiles at once.
pub(super) fn processors() -> usize {
    available_parallelism().map_or(1, NonZero::get)
}

/// A duration in words, rounded to minutes.
pub(super) fn in_words(time: Duration) -> String {
    match (time.as_secs() + 30) / 60 {
        0 => "less than a minute".to_owned(),
        1 => "about a minute".to_owned(),
        minutes => format!("about {minutes} minutes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn estimate(processors: usize) -> Estimate {
        Estimate::new(processors, [("kubernetes", 20 * MINUTE), ("etcd", 4 * MINUTE)])
    }

    fn half() -> Stage {
        Stage { done: 0.5, left: 0.5, ..Stage::default() }
    }

    #[test]
    fn what_takes_long_is_said_beforehand() {
        let check = |estimate: Estimate, expected: Option<&str>| {
            assert_eq!(estimate.announcement().as_deref(), expected);
        };
        let all = "compiling kubernetes, etcd, once for each release";
        let expected = |minutes| format!("{all}: about {minutes} minutes, longer on a busy machine");
        check(estimate(2), Some(&expected(12)));
        check(estimate(1), Some(&expected(24)));
        check(Estimate::new(2, []), None);
    }

    #[test]
    fn the_time_left_follows_the_pace_of_this_machine() {
        let mut estimate = estimate(2);
        let begun = Stage { left: 1.0, ..Stage::default() };
        assert_eq!(estimate.time_left("kubernetes", begun, Duration::ZERO), 12 * MINUTE);
        assert_eq!(estimate.time_left("kubernetes", half(), 5 * MINUTE), 7 * MINUTE);
        // A machine that is busy with other work takes twice as long.
        assert_eq!(estimate.time_left("kubernetes", half(), 11 * MINUTE), 14 * MINUTE);
        estimate.complete("kubernetes", Stage { done: 1.0, ..Stage::default() });
        assert_eq!(estimate.time_left("etcd", half(), 11 * MINUTE), MINUTE);
        assert_eq!(estimate.time_left("unknown", half(), 10 * MINUTE), 2 * MINUTE);
    }

    #[test]
    fn packages_that_are_there_from_earlier_runs_take_no_time() {
        let stage = Stage { done: 0.0, left: 0.1, ..Stage::default() };
        assert_eq!(estimate(2).time_left("kubernetes", stage, Duration::ZERO), 3 * MINUTE);
    }

    #[test]
    fn times_are_rounded() {
        let check = |seconds, expected: &str| assert_eq!(in_words(Duration::from_secs(seconds)), expected);
        check(29, "less than a minute");
        check(89, "about a minute");
        check(90, "about 2 minutes");
    }
}
