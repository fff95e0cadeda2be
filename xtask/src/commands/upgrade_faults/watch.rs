//! Watches a manifest directory from outside the machine, to detect whether a manifest was ever missing.

use std::mem::MaybeUninit;
use std::path::Path;

use rustix::fs::inotify::{self, CreateFlags, Reader, WatchFlags};
use rustix::io::Errno;

use crate::error::Error;

/// Records removals from a directory, starting when the watch is created.
pub struct Watch {
    queue: rustix::fd::OwnedFd,
}

impl Watch {
    pub fn begin(directory: &Path) -> Result<Self, Error> {
        let failed = |errno: Errno| Error::File { path: directory.into(), source: errno.into() };
        let queue = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC).map_err(failed)?;
        // Renaming a file over a manifest never leaves it missing, and raises neither of these events for it.
        inotify::add_watch(&queue, directory, WatchFlags::DELETE | WatchFlags::MOVED_FROM).map_err(failed)?;
        Ok(Self { queue })
    }

    /// The manifests that have been missing since the watch began, however briefly.
    pub fn missing(&self) -> Vec<String> {
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = Reader::new(&self.queue, &mut buffer);
        let mut names = Vec::new();
        // The queue is read until it is empty.
        while let Ok(event) = reader.next() {
            names.extend(event.file_name().map(|name| name.to_string_lossy().into_owned()));
        }
        names.retain(|name| name.ends_with(".yaml") && !name.starts_with('.'));
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_missing_for_an_instant_is_told_of() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        for name in ["a.yaml", "b.yaml", "new"] {
            std::fs::write(path(name), "").expect("a file");
        }
        let watch = Watch::begin(directory.path()).expect("a watch");
        std::fs::rename(path("new"), path("a.yaml")).expect("replaced");
        std::fs::remove_file(path("b.yaml")).expect("removed");
        assert_eq!(watch.missing(), ["b.yaml"]);
    }
}
