//! The release of a Kubewright binary, from the mark that every build contains. The binary is not run.

use std::ops::Range;
use std::path::Path;

use cluster::api::version::KubernetesVersion;
use host::{FileKind, HostError, Observe};

/// The version follows in parentheses.
const MARK: &[u8] = b"kubewright-release";
/// The number of bytes that are searched at a time.
const PART: usize = 1 << 20;
/// Parts overlap by more than the length of a mark with its version.
const OVERLAP: usize = 128;

/// A release of Kubewright.
#[derive(Clone, Debug)]
pub struct KubewrightRelease(KubernetesVersion);

impl KubewrightRelease {
    /// The release of a binary; `None` if it has no mark.
    pub fn in_bytes(binary: &[u8]) -> Option<Self> {
        let mut parts = binary.split(|byte| *byte == b'(');
        let mut before = parts.next()?;
        parts.find_map(|part| {
            std::mem::replace(&mut before, part).strip_suffix(MARK)?;
            let version = part.get(..part.iter().position(|byte| *byte == b')')?)?;
            str::from_utf8(version).ok()?.parse().ok().map(Self)
        })
    }

    /// The release of an installed binary, with links followed; `None` if it does not exist or has no mark.
    pub fn in_file(host: &dyn Observe, path: &Path) -> Result<Option<Self>, HostError> {
        let Some(path) = host.canonical(path)? else { return Ok(None) };
        let file = host.info(&path)?.filter(|info| info.kind == FileKind::File);
        file.map_or(Ok(None), |info| Self::in_range(host, &path, 0..info.size))
    }

    /// The release of a binary that is a part of a file, such as a bundle.
    pub(crate) fn in_range(
        host: &dyn Observe,
        path: &Path,
        range: Range<u64>,
    ) -> Result<Option<Self>, HostError> {
        for offset in range.clone().step_by(PART) {
            let length = usize::try_from(range.end - offset).unwrap_or(usize::MAX).min(PART + OVERLAP);
            if let Some(release) = Self::in_bytes(&host.read_part(path, offset, length)?) {
                return Ok(Some(release));
            }
        }
        Ok(None)
    }

    /// Whether this release came before the other.
    pub fn is_older_than(&self, other: &Self) -> bool {
        self.0.is_older_than(&other.0)
    }

    /// Whether this release came before that of the running binary.
    pub fn is_older_than_running(&self) -> bool {
        Self::running().is_some_and(|running| self.is_older_than(&running))
    }

    /// Whether this release came after that of the running binary.
    pub fn is_newer_than_running(&self) -> bool {
        Self::running().is_some_and(|running| running.is_older_than(self))
    }

    fn running() -> Option<Self> {
        env!("CARGO_PKG_VERSION").parse().ok().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn releases_are_compared_with_the_running_one() {
        let compare = |version: &str| {
            let binary = format!("code(kubewright-release(kubewright-release({version})code");
            let release = KubewrightRelease::in_bytes(binary.as_bytes()).unwrap();
            (release.is_older_than_running(), release.is_newer_than_running())
        };
        let found = ["0.2.0", env!("CARGO_PKG_VERSION"), "99.0.0"].map(compare);
        assert_eq!(found, [(true, false), (false, false), (false, true)]);
        assert!(KubewrightRelease::in_bytes(b"code(1.0.0)kubewright-release(0.3.1").is_none());
    }

    #[test]
    fn a_mark_is_found_across_two_parts_but_not_outside_the_range() {
        let (mut machine, path) = (FakeHost::ready(), Path::new("/binary"));
        assert!(KubewrightRelease::in_file(&machine, path).unwrap().is_none());
        machine.file("/binary", " ".repeat(PART - 5) + "kubewright-release(0.3.0)");
        assert!(KubewrightRelease::in_file(&machine, path).unwrap().is_some());
        assert!(KubewrightRelease::in_range(&machine, path, 0..PART as u64).unwrap().is_none());
    }
}
