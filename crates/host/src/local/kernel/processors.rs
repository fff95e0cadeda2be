//! The processors that this process may use.

use std::num::NonZero;
use std::ops::RangeInclusive;
use std::thread::available_parallelism;

use rustix::thread::sched_getaffinity;

/// Counts the usable processors. `read` reads a file in `/proc` or `/sys`.
pub(super) fn count(read: impl Fn(&str) -> Option<Vec<u8>>) -> usize {
    // This call fails on machines that can have more than 1024 processors.
    if let Ok(set) = sched_getaffinity(None) {
        return usize::try_from(set.count()).unwrap_or(usize::MAX);
    }
    let text = |path: &str| Some(String::from_utf8_lossy(&read(path)?).into_owned());
    let status = text("/proc/self/status").unwrap_or_default();
    let online = text("/sys/devices/system/cpu/online").unwrap_or_default();
    match listed(&status, &online) {
        0 => available_parallelism().map_or(1, NonZero::get),
        counted => counted,
    }
}

/// Counts the processors that are both online and in the process's affinity list.
fn listed(status: &str, online: &str) -> usize {
    let allowed = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
    let online = ranges(online);
    let allowed = ranges(allowed.unwrap_or_default()).into_iter().flatten();
    allowed.filter(|processor| online.iter().any(|range| range.contains(processor))).count()
}

/// Parses a list such as `0-3,8`.
fn ranges(list: &str) -> Vec<RangeInclusive<u16>> {
    let parse = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        Some(first.parse().ok()?..=last.parse().ok()?)
    };
    list.trim().split(',').filter_map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processors_count_that_are_allowed_and_switched_on() {
        let check = |allowed: &str, online: &str, expected: usize| {
            let status =
                format!("Name:\tx\nCpus_allowed:\tff\nCpus_allowed_list:\t{allowed}\nMems_allowed:\t1\n");
            assert_eq!(listed(&status, online), expected, "{allowed} of {online}");
        };
        check("0-1151", "0-1151\n", 1152);
        check("0-1151", "0-3,8\n", 5);
        check("2,1100-1103", "0-1151\n", 5);
        check("", "0-3\n", 0);
        assert_eq!(listed("", ""), 0);
    }
}
