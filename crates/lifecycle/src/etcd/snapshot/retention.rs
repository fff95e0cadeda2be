//! Decides which snapshots in a directory may be deleted. It reads and changes nothing.

use std::path::{Path, PathBuf};

/// A snapshot in a directory, as far as it is known without reading all of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Listed {
    pub path: PathBuf,
    /// The size in bytes, with the certificates and keys beside it.
    pub size: u64,
    /// `None` if it is not known.
    pub cluster: Option<String>,
    /// Whether certificates and keys are beside it.
    pub has_keys: bool,
    /// Whether the key of this run opens all of it that is encrypted.
    pub is_opened: bool,
}

/// The snapshots that may replace each other: those of one cluster that one key opens. The oldest is first.
pub(super) struct Series<'a>(Vec<&'a Listed>);

impl<'a> Series<'a> {
    /// Picks the snapshots of a cluster. `new` is the path of the snapshot that this run takes.
    ///
    /// A name with a later time than `new` comes from a clock that was ahead. Its real age is unknown, so it counts as the
    /// oldest and cannot displace newer snapshots.
    pub fn of(listed: &'a [Listed], cluster: &str, new: &Path) -> Self {
        let is_member = |it: &&Listed| it.is_opened && it.cluster.as_deref() == Some(cluster);
        let mut members: Vec<&Listed> = listed.iter().filter(is_member).collect();
        members.sort_by_key(|it| (it.path.as_path() <= new, it.path.as_path()));
        Self(members)
    }

    pub fn contains(&self, path: &Path) -> bool {
        self.0.iter().any(|it| it.path == path)
    }

    /// The order in which to look for the snapshot that has to survive a full disk: the newest first, and `last` before all
    /// others, whatever the clock has said. If `wants_keys`, one without certificates and keys is the last resort.
    pub fn candidates(&self, last: Option<&Path>, wants_keys: bool) -> Vec<&'a Listed> {
        let mut candidates: Vec<&Listed> = self.0.iter().rev().copied().collect();
        candidates.sort_by_key(|it| (wants_keys && !it.has_keys, Some(it.path.as_path()) != last));
        candidates
    }

    /// The oldest snapshots beyond the number to keep. `survivor` is never among them.
    pub fn outdated(&self, survivor: &Path, keep: usize) -> Vec<&'a Listed> {
        let others = self.0.iter().copied().filter(|it| it.path != survivor);
        others.take(self.0.len().saturating_sub(keep)).collect()
    }

    /// The snapshots that free `missing` bytes for a new one, of those that would be outdated afterwards anyway. Otherwise a
    /// disk with room for exactly `keep` snapshots could never take a new one. None are chosen if that would not free enough.
    pub fn room(&self, survivor: &Path, keep: usize, missing: u64) -> Vec<&'a Listed> {
        let (mut freed, mut chosen) = (0, Vec::new());
        for snapshot in self.outdated(survivor, keep.saturating_sub(1)) {
            if freed < missing {
                freed += snapshot.size;
                chosen.push(snapshot);
            }
        }
        if freed < missing { Vec::new() } else { chosen }
    }
}

#[cfg(test)]
mod tests;
