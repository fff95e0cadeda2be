//! How a cluster's version stands to this program and to the calendar. Dates are only ever mentioned.

use jiff::civil::Date;
use jiff::{Span, ToSpan};

use super::Release;
use crate::api::version::KubernetesVersion;

/// Kubernetes publishes a minor version every four months, so after this many one has been missed.
const STALE_AFTER_MONTHS: i32 = 6;

/// Something about a version that an administrator should know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Age {
    /// The cluster is of a later minor version than this, the last that the program knows.
    NewerThan(u64),
    /// The cluster's minor version has had no fixes since the end of this month.
    EndOfLife(&'static str),
    /// The program knows of no release after this day.
    StaleSince(&'static str),
}

impl Age {
    /// All that applies to a cluster of a version on a day.
    pub fn of(version: &KubernetesVersion, today: Date) -> Vec<Self> {
        let newer = Release::is_beyond(version).then(|| Self::NewerThan(Release::last().version.minor));
        // For a version before the oldest release, that one's month is an upper limit.
        let month = Release::nearest(version.minor).facts.value("end-of-life");
        let ended = has_passed(&format!("{month}-01"), 1.month(), today).then_some(Self::EndOfLife(month));
        let latest =
            Release::all().iter().map(|release| release.facts.value("published")).max().unwrap_or_default();
        let stale =
            has_passed(latest, STALE_AFTER_MONTHS.months(), today).then_some(Self::StaleSince(latest));
        match newer {
            Some(newer) => vec![newer],
            None => ended.into_iter().chain(stale).collect(),
        }
    }
}

fn has_passed(day: &str, span: Span, today: Date) -> bool {
    day.parse::<Date>().and_then(|day| day.checked_add(span)).is_ok_and(|end| end <= today)
}

impl Release {
    /// Whether a version is of a later minor version than any that this program knows.
    pub fn is_beyond(version: &KubernetesVersion) -> bool {
        let last = &Self::last().version;
        (version.major, version.minor) > (last.major, last.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_calendar_and_the_version_decide() {
        let check = |version: &str, today: &str, expected: &[Age]| {
            assert_eq!(
                Age::of(&version.parse().unwrap(), today.parse().unwrap()),
                expected,
                "{version} {today}"
            );
        };
        check("v1.34.4", "2026-10-31", &[]);
        check("v1.34.4", "2026-11-01", &[Age::EndOfLife("2026-10")]);
        check("v1.33.4", "2026-11-01", &[Age::EndOfLife("2026-10")]);
        check("v1.37.3", "2026-11-01", &[]);
        check("v1.99.0", "2040-01-01", &[Age::NewerThan(Release::last().version.minor)]);
        let late = Age::of(&"v1.37.3".parse().unwrap(), "2040-01-01".parse().unwrap());
        assert!(matches!(late[..], [Age::EndOfLife("2027-10"), Age::StaleSince(_)]), "{late:?}");
    }
}
