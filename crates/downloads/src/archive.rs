//! Extracts programs from the compressed archives of upstream projects.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use sha2::{Digest, Sha256};
use tar::{Archive, EntryType};

use crate::DownloadError;
use crate::concurrency::on_thread;
use crate::image_archive::Hashed;
use crate::transfer::beside;

/// A file with the digest that it had when it was verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownFile {
    pub path: PathBuf,
    /// In hexadecimal digits.
    pub sha256: String,
}

/// Extracts the `wanted` paths from a compressed archive into a directory. Returns the files that were found, by path.
pub async fn unpack(
    archive: &Path,
    wanted: &[&'static str],
    directory: &Path,
) -> Result<Vec<(&'static str, KnownFile)>, DownloadError> {
    let file = File::open(archive);
    let wanted = wanted.to_vec();
    let directory = directory.to_owned();
    let unpack = move || -> io::Result<Vec<(&'static str, KnownFile)>> {
        fs::create_dir_all(&directory)?;
        let mut found: Vec<(&'static str, KnownFile)> = Vec::new();
        for entry in Archive::new(GzDecoder::new(file?)).entries()? {
            let mut entry = entry?;
            let path = entry.path()?.components().as_path().to_string_lossy().into_owned();
            let path = path.trim_start_matches("./");
            let missing = |name: &&&str| **name == path && found.iter().all(|(found, _)| *found != path);
            let Some(name) = wanted.iter().find(missing) else { continue };
            if entry.header().entry_type() != EntryType::Regular {
                continue;
            }
            let target = directory.join(path.rsplit('/').next().unwrap_or(path));
            let partial = beside(&target, ".partial");
            let mut file = Hashed { inner: File::create(&partial)?, hash: Sha256::new() };
            io::copy(&mut entry, &mut file)?;
            host::portable::make_executable(&partial)?;
            fs::rename(&partial, &target)?;
            found.push((*name, KnownFile { path: target, sha256: hex::encode(file.hash.finalize()) }));
        }
        Ok(found)
    };
    on_thread(unpack).await.map_err(|e| DownloadError::file(archive, e))
}

/// Sets the mode of a file to 0755.
pub(crate) fn make_executable(path: &Path) -> Result<(), DownloadError> {
    host::portable::make_executable(path).map_err(|e| DownloadError::file(path, e))
}
