//! Local files that are uploaded to hosts.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use bundle::{Checksum, Excerpt};
use flate2::Compression;
use flate2::write::GzEncoder;

use crate::FleetError;

/// A file to upload to hosts: this program, a bundle, or a Pod network manifest.
#[derive(Clone, Debug)]
pub struct Upload {
    path: PathBuf,
    /// The part of the bundle at `path` that is uploaded in place of the whole file.
    excerpt: Option<Excerpt>,
    /// The SHA-256 of the content in hexadecimal, or the digest of the excerpt.
    pub digest: String,
    /// The size in bytes.
    pub(crate) length: u64,
    /// The gzip-compressed content, created when a host first needs it.
    packed: Arc<OnceLock<Result<Vec<u8>, String>>>,
}

impl Upload {
    /// Computes the digest and length of a file. Reads it in parts, because bundles are large.
    pub fn new(path: &Path) -> Result<Self, FleetError> {
        let failed = |source| FleetError::Read { path: path.into(), source };
        let (mut file, mut hash, mut part) = (open(path)?, Checksum::default(), vec![0; 1 << 20]);
        let mut length = 0;
        loop {
            let read = file.read(&mut part).map_err(failed)?;
            if read == 0 {
                break;
            }
            hash.add(part.get(..read).unwrap_or_default());
            length += read as u64;
        }
        let digest = hash.sha256();
        Ok(Self { path: path.into(), excerpt: None, digest, length, packed: Arc::default() })
    }

    /// A part of the bundle at `path`.
    pub(crate) fn of_excerpt(path: &Path, excerpt: Excerpt) -> Self {
        let length =
            excerpt.head.len() as u64 + excerpt.ranges.iter().map(|it| it.end - it.start).sum::<u64>();
        Self {
            path: path.into(),
            digest: excerpt.digest.clone(),
            excerpt: Some(excerpt),
            length,
            packed: Arc::default(),
        }
    }

    /// The number of leading bytes by which a copy is recognized, and their SHA-256. The head of a bundle has the checksums of the
    /// rest, which its reader verifies.
    pub(crate) fn fingerprint(&self) -> (u64, String) {
        match &self.excerpt {
            Some(Excerpt { head, .. }) => (head.len() as u64, bundle::digest(head)),
            None => (self.length + 1, self.digest.clone()),
        }
    }

    /// Returns the gzip-compressed content, for slow connections. It is compressed once, and all hosts wait for that.
    pub(crate) fn packed(&self) -> Result<&[u8], FleetError> {
        let pack = || {
            let mut packing = GzEncoder::new(Vec::new(), Compression::fast());
            packing
                .write_all(&self.whole()?)
                .and_then(|()| packing.finish())
                .map_err(|source| self.unreadable(source))
        };
        let packed = self.packed.get_or_init(|| pack().map_err(|e| e.to_string()));
        packed.as_deref().map_err(|reason| self.unreadable(io::Error::other(reason.clone())))
    }

    /// Reads the whole file into memory.
    pub(crate) fn whole(&self) -> Result<Vec<u8>, FleetError> {
        let mut content = Vec::new();
        let read = self.open()?.read_to_end(&mut content);
        read.map(|_| content).map_err(|source| self.unreadable(source))
    }

    /// Opens the file, to send it in parts without a copy in memory for each host.
    pub(crate) fn open(&self) -> Result<Box<dyn Read + '_>, FleetError> {
        let Some(Excerpt { head, ranges, .. }) = &self.excerpt else {
            return Ok(Box::new(open(&self.path)?));
        };
        ranges.iter().try_fold(Box::new(head.as_slice()) as Box<dyn Read>, |earlier, range| {
            let mut file = open(&self.path)?;
            file.seek(SeekFrom::Start(range.start)).map_err(|source| self.unreadable(source))?;
            Ok(Box::new(earlier.chain(file.take(range.end - range.start))) as Box<dyn Read>)
        })
    }

    /// The error for a failed read of this file.
    pub(crate) fn unreadable(&self, source: io::Error) -> FleetError {
        FleetError::Read { path: self.path.clone(), source }
    }
}

#[allow(clippy::disallowed_methods, reason = "it is read in parts, without a copy in memory for each host")]
fn open(path: &Path) -> Result<File, FleetError> {
    File::open(path).map_err(|source| FleetError::Read { path: path.into(), source })
}
