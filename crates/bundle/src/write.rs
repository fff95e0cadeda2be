//! Writes a bundle.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use crate::frame::{self, DIGEST, END, MANIFEST};
use crate::manifest::Entry;
use crate::{BundleError, Checksum, Manifest};

/// A file that goes into a bundle.
#[derive(Clone, Debug)]
pub struct Content {
    /// The path inside the bundle.
    pub path: String,
    /// Permission bits.
    pub mode: u32,
    /// Where the content comes from.
    pub source: Source,
}

/// Where the content of a bundled file comes from.
#[derive(Clone, Debug)]
pub enum Source {
    /// A file on this machine.
    File(PathBuf),
    /// A file on this machine that was verified earlier. If it has changed since, writing the bundle fails.
    Verified {
        /// The path on this machine.
        path: PathBuf,
        /// The SHA-256 that the file had when it was verified, in hexadecimal.
        sha256: String,
    },
    /// Text that is held in memory.
    Text(String),
}

impl From<PathBuf> for Source {
    fn from(path: PathBuf) -> Self {
        Self::File(path)
    }
}

/// Writes a bundle and returns its digest. The same files give the same bytes, wherever they come from.
pub fn write(
    target: &mut impl Write,
    kubernetes_version: &str,
    architecture: &str,
    contents: &[Content],
) -> Result<String, BundleError> {
    let entries = contents.iter().map(describe).collect::<Result<_, _>>()?;
    let manifest = Manifest::new(kubernetes_version, architecture, entries)?;
    let digest = write_head(target, &manifest)?;
    for entry in &manifest.files {
        let damaged = || BundleError::Damaged { what: entry.path.clone() };
        let content = contents.iter().find(|content| content.path == entry.path).ok_or_else(damaged)?;
        target.write_all(&frame::header(&entry.path, entry.mode, entry.size)?)?;
        if !Checksum::of_copy(content.source.open()?, &mut *target)?.matches(entry) {
            return Err(match &content.source {
                Source::Verified { path, .. } => BundleError::Changed { path: path.clone() },
                _ => damaged(),
            });
        }
        target.write_all(&vec![0; frame::padding(entry.size)])?;
    }
    target.write_all(&END)?;
    target.flush()?;
    Ok(digest)
}

/// Writes the manifest and its digest, and returns that.
pub(crate) fn write_head(target: &mut impl Write, manifest: &Manifest) -> Result<String, BundleError> {
    let text = manifest.to_bytes()?;
    let digest = frame::digest(&text);
    add(target, MANIFEST, 0o644, &text)?;
    add(target, DIGEST, 0o644, format!("{digest}\n").as_bytes())?;
    Ok(digest)
}

/// Creates a bundle file and returns its digest. The file appears at `path` only when it is complete.
pub fn create(
    path: &Path,
    kubernetes_version: &str,
    architecture: &str,
    contents: &[Content],
) -> Result<String, BundleError> {
    // A device or pipe is written directly, because a rename would replace it.
    let is_stream = std::fs::metadata(path).is_ok_and(|found| !found.is_file());
    let mut partial = path.as_os_str().to_owned();
    if !is_stream {
        partial.push(".partial");
    }
    let partial = Path::new(&partial);
    #[allow(
        clippy::disallowed_methods,
        reason = "it goes where its maker wants it, on no host that is cared for"
    )]
    let mut file = io::BufWriter::new(File::create(partial)?);
    let written = write(&mut file, kubernetes_version, architecture, contents);
    if is_stream {
        return written;
    }
    #[allow(clippy::disallowed_methods, reason = "as above")]
    let digest = written.inspect_err(|_| _ = std::fs::remove_file(partial))?;
    file.get_ref().sync_all()?;
    #[allow(clippy::disallowed_methods, reason = "as above")]
    std::fs::rename(partial, path)?;
    Ok(digest)
}

fn describe(Content { path, mode, source }: &Content) -> Result<Entry, BundleError> {
    let (size, sha256) = if let Source::Verified { path, sha256 } = source {
        // The file is compared with this digest while it is copied.
        (std::fs::metadata(path).map_err(|e| source.unreadable(e))?.len(), sha256.clone())
    } else {
        let checksum = Checksum::of_copy(source.open()?, io::sink()).map_err(|e| source.unreadable(e))?;
        (checksum.size, checksum.sha256())
    };
    Ok(Entry { path: path.clone(), mode: *mode, size, sha256 })
}

impl Source {
    fn open(&self) -> Result<Box<dyn Read + '_>, BundleError> {
        Ok(match self {
            #[allow(clippy::disallowed_methods, reason = "it is no file of a host that is cared for")]
            Self::File(path) | Self::Verified { path, .. } => {
                Box::new(File::open(path).map_err(|e| self.unreadable(e))?)
            }
            Self::Text(text) => Box::new(text.as_bytes()),
        })
    }

    fn unreadable(&self, source: io::Error) -> BundleError {
        match self {
            Self::File(path) | Self::Verified { path, .. } => {
                BundleError::Source { path: path.clone(), source }
            }
            Self::Text(_) => source.into(),
        }
    }
}

fn add(target: &mut impl Write, path: &str, mode: u32, bytes: &[u8]) -> Result<(), BundleError> {
    let size = bytes.len() as u64;
    target.write_all(&frame::header(path, mode, size)?)?;
    target.write_all(bytes)?;
    target.write_all(&vec![0; frame::padding(size)])?;
    Ok(())
}
