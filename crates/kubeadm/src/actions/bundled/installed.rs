//! Compares installed files with those of a bundle.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use bundle::{Checksum, Entry};
use host::{FileKind, HostError, Observe};

use super::parts::PART;

/// The SHA-256 of the files that this process has read, by path and time of modification. One run compares the same hundreds of
/// megabytes several times.
static DIGESTS: Mutex<BTreeMap<(PathBuf, SystemTime), String>> = Mutex::new(BTreeMap::new());

/// Whether a file, or the target of a link, has the content of an entry.
pub fn has_content(host: &dyn Observe, path: &Path, entry: &Entry) -> Result<bool, HostError> {
    let is_link = host.info(path)?.is_some_and(|info| info.kind == FileKind::Link);
    let Some(path) = (if is_link { host.canonical(path)? } else { Some(path.to_owned()) }) else {
        return Ok(false);
    };
    if host.info(&path)?.is_none_or(|info| info.size != entry.size) {
        return Ok(false);
    }
    let digests = || DIGESTS.lock().unwrap_or_else(PoisonError::into_inner);
    let key = host.modified(&path).map(|time| (path.clone(), time));
    if let Some(known) = key.as_ref().and_then(|key| digests().get(key).cloned()) {
        return Ok(known == entry.sha256);
    }
    let mut checksum = Checksum::default();
    for offset in (0..entry.size).step_by(PART) {
        checksum.add(&host.read_part(&path, offset, PART)?);
    }
    let digest = checksum.sha256();
    digests().extend(key.map(|key| (key, digest.clone())));
    Ok(digest == entry.sha256)
}
