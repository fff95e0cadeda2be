//! The releases of containerd: which one new hosts get, which lack support or security fixes, and which upgrades the project supports.
//!
//! See `RELEASES.md` in containerd's repository.

use std::fmt;

/// The newest known patch release of the line with long-term support.
pub const LONG_TERM: ContainerdVersion = ContainerdVersion::new(2, 3, 9);
/// The vulnerabilities that [`ContainerdVersion::lacks_fixes`] is about.
pub const VULNERABILITIES: &str = "CVE-2026-53490, CVE-2026-156993 and CVE-2026-156994";

/// The first release of each line that has the fixes for [`VULNERABILITIES`].
const FIRST_FIXED: [ContainerdVersion; 2] =
    [ContainerdVersion::new(2, 3, 9), ContainerdVersion::new(2, 4, 4)];
/// The oldest line that the project still supports. 2.1 ended in July 2026, and 2.2 in November 2026.
const OLDEST_SUPPORTED: (u64, u64) = (2, 3);
/// Until March 2027, two maintainers add to this line what Google Kubernetes Engine needs. Its regular support ended in 2025.
const EXTENDED: (u64, u64) = (2, 0);
/// The upgrades that may leave out lines, as major and minor versions.
const LONG_STEPS: [[(u64, u64); 2]; 5] =
    [[(1, 6), (2, 0)], [(1, 7), (2, 0)], [(1, 6), (2, 3)], [(1, 7), (2, 3)], [(2, 0), (2, 3)]];

/// A release of containerd. runc numbers its releases in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContainerdVersion {
    /// The 2 of 2.3.9.
    pub major: u64,
    /// The 3 of 2.3.9.
    pub minor: u64,
    /// The 9 of 2.3.9.
    pub patch: u64,
}

/// Why one release of containerd must not replace another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeObstacle {
    /// The release is older than the installed one.
    Older,
    /// The release lacks the fixes for [`VULNERABILITIES`].
    LacksFixes,
    /// The project supports no direct upgrade to the release.
    TooFar,
}

impl ContainerdVersion {
    /// The release with these numbers.
    pub const fn new(major: u64, minor: u64, patch: u64) -> Self {
        Self { major, minor, patch }
    }

    /// Parses the numbers at the start of `v2.3.9` or `1.6.20~ds1`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.strip_prefix('v').unwrap_or(text);
        let numbers = text.split(|c: char| !c.is_ascii_digit() && c != '.').next()?;
        let mut parts = numbers.split('.').map(|part| part.parse().ok());
        Some(Self::new(parts.next()??, parts.next()??, parts.next()??))
    }

    /// Like [`Self::parse`], for a version that a user has written: nothing may follow the numbers.
    pub fn parse_exact(text: &str) -> Option<Self> {
        Self::parse(text).filter(|version| version.to_string() == text.strip_prefix('v').unwrap_or(text))
    }

    /// The major and minor version.
    pub fn line(self) -> (u64, u64) {
        (self.major, self.minor)
    }

    /// Whether the release is known to lack the fixes for [`VULNERABILITIES`].
    pub fn lacks_fixes(self) -> bool {
        self.with_fixes() != self
    }

    /// Why hosts should leave this release, as a clause.
    pub fn flaw(self) -> Option<String> {
        Some(match self.line() {
            EXTENDED => format!("containerd {self} has only limited support, which ends in March 2027"),
            line if line < OLDEST_SUPPORTED => format!("containerd {self} has no support any more"),
            _ if self.lacks_fixes() => format!("containerd {self} lacks the fixes for {VULNERABILITIES}"),
            _ => return None,
        })
    }

    /// The line that a node needs first, such as `2.2`, if no direct upgrade leads to [`Self::usual_successor`].
    pub fn line_on_the_way(self) -> Option<String> {
        let is_too_far = self.obstacle_to(self.usual_successor()) == Some(UpgradeObstacle::TooFar);
        is_too_far.then(|| format!("{}.{}", self.major, self.minor.saturating_add(1)))
    }

    /// This release, or the first later one of its line that has the fixes.
    pub fn with_fixes(self) -> Self {
        FIRST_FIXED.into_iter().filter(|fixed| fixed.line() == self.line()).fold(self, Self::max)
    }

    /// The oldest release that a host with this one is upgraded to, unless the user names another.
    pub fn usual_successor(self) -> Self {
        self.max(LONG_TERM).with_fixes()
    }

    /// Why `next` must not replace this release.
    pub fn obstacle_to(self, next: Self) -> Option<UpgradeObstacle> {
        let is_near = next.major == self.major && next.minor <= self.minor.saturating_add(1);
        if next < self {
            Some(UpgradeObstacle::Older)
        } else if next != self && next.lacks_fixes() {
            Some(UpgradeObstacle::LacksFixes)
        } else if !is_near && !LONG_STEPS.contains(&[self.line(), next.line()]) {
            Some(UpgradeObstacle::TooFar)
        } else {
            None
        }
    }
}

impl UpgradeObstacle {
    /// The reason as a clause.
    pub fn sentence(self, installed: ContainerdVersion, next: ContainerdVersion) -> String {
        match self {
            Self::Older => format!("containerd {next} is older than the installed {installed}"),
            Self::LacksFixes => format!("containerd {next} lacks the fixes for {VULNERABILITIES}"),
            Self::TooFar => format!("containerd supports no direct upgrade from {installed} to {next}"),
        }
    }
}

impl fmt::Display for ContainerdVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

#[cfg(test)]
mod tests {
    use super::UpgradeObstacle::{LacksFixes, Older, TooFar};
    use super::*;

    fn version(text: &str) -> ContainerdVersion {
        ContainerdVersion::parse(text).unwrap()
    }

    #[test]
    fn distributions_may_add_to_a_version_and_users_may_not() {
        assert_eq!(version("1.6.20~ds1"), ContainerdVersion::new(1, 6, 20));
        assert_eq!(ContainerdVersion::parse_exact("v2.3.9"), Some(LONG_TERM));
        for text in ["", "2.3", "2.3.9-rc.1", "2.3.09", "2.3.9.1", "2.3.99999999999999999999", "latest"] {
            assert_eq!(ContainerdVersion::parse_exact(text), None, "{text}");
        }
    }

    #[test]
    fn no_host_goes_back_or_gets_known_holes() {
        for (installed, next, expected) in [
            ("1.6.20", "2.3.9", None),
            ("1.7.28", "2.0.7", None),
            ("2.3.4", "2.3.9", None),
            ("2.3.9", "2.4.4", None),
            ("2.4.2", "2.4.2", None),
            ("2.4.2", "2.3.9", Some(Older)),
            ("2.3.9", "2.4.2", Some(LacksFixes)),
            ("1.7.28", "2.4.4", Some(TooFar)),
            ("2.1.5", "2.3.9", Some(TooFar)),
        ] {
            assert_eq!(version(installed).obstacle_to(version(next)), expected, "{installed} to {next}");
        }
        for (installed, expected) in [("1.6.20", "2.3.9"), ("2.3.12", "2.3.12"), ("2.4.2", "2.4.4")] {
            assert_eq!(version(installed).usual_successor(), version(expected));
        }
    }

    #[test]
    fn lines_that_have_ended_are_named_and_still_accepted() {
        for (release, flaw, on_the_way) in [
            ("1.7.28", "has no support any more", None),
            ("2.0.7", "has only limited support", None),
            ("2.1.9", "has no support any more", Some("2.2")),
            ("2.2.1", "has no support any more", None),
            ("2.3.8", "lacks the fixes", None),
        ] {
            assert!(version(release).flaw().unwrap().contains(flaw), "{release}");
            assert_eq!(version(release).line_on_the_way().as_deref(), on_the_way, "{release}");
        }
        assert_eq!((LONG_TERM.flaw(), version("2.5.0").flaw()), (None, None));
        assert_eq!(version("2.1.9").obstacle_to(version("2.2.1")), None);
    }
}
