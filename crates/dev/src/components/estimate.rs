//! Estimates how long it takes until everything is compiled.

use std::num::NonZero;
use std::thread::available_parallelism;
use std::time::Duration;

/// The builds that have to be compiled, each with the processor time that it needs.
#[derive(Debug)]
pub struct Estimate(pub(super) Vec<(&'static str, Duration)>);

impl Estimate {
    /// A line that says what will be compiled and how long it takes; `None` if nothing has to be compiled.
    pub(super) fn announcement(&self, processors: usize) -> Option<String> {
        let names = Vec::from_iter(self.0.iter().map(|(name, _)| *name)).join(", ");
        let seconds = self.0.iter().map(|(_, time)| time.as_secs()).sum::<u64>() / processors as u64;
        let time = match (seconds + 30) / 60 {
            0 => "less than a minute".to_owned(),
            1 => "about a minute".to_owned(),
            minutes => format!("about {minutes} minutes"),
        };
        (!names.is_empty())
            .then(|| format!("compiling {names}, once for each release: {time}, longer on a busy machine"))
    }
}

/// How many packages Go compiles at once.
pub(super) fn processors() -> usize {
    available_parallelism().map_or(1, NonZero::get)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_takes_long_is_said_beforehand() {
        let estimate =
            Estimate(vec![("kubernetes", Duration::from_mins(20)), ("etcd", Duration::from_mins(4))]);
        for (processors, time) in
            [(2, "about 12 minutes"), (24, "about a minute"), (64, "less than a minute")]
        {
            let expected = format!(
                "compiling kubernetes, etcd, once for each release: {time}, longer on a busy machine"
            );
            assert_eq!(estimate.announcement(processors), Some(expected));
        }
        assert_eq!(Estimate(Vec::new()).announcement(2), None);
    }
}
