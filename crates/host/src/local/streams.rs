//! A cache of input read from pipes and terminals: `/dev/stdin`, `<(...)`, a FIFO. These can be read only
//! once, but several callers may need the content.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use crate::Secret;

/// The content of every path that cannot be read a second time.
#[derive(Clone, Debug, Default)]
pub(super) struct Streams(Arc<Mutex<BTreeMap<PathBuf, Secret<Vec<u8>>>>>);

impl Streams {
    /// Returns the cached content of a path.
    pub(super) fn recall(&self, path: &Path) -> Option<Vec<u8>> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(path).map(|content| content.expose().clone())
    }

    /// Caches the content of a path for later reads.
    pub(super) fn remember(&self, path: &Path, content: &[u8]) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.insert(path.into(), Secret::new(content.to_vec()));
    }
}
