//! A bundle on a host that was verified once, and from which only the verified bytes can be read.
//!
//! The file may change afterwards. So the verification notes a GMAC of each part, under a key that never leaves this process. Checking
//! that is many times quicker than SHA-256.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::error::Unspecified;
use bundle::{ArchivedImage, Bundle, BundleError, Entry, IMAGE_TABLE_BYTES, ROOT, Verified, archived_images};
use host::Observe;

use super::Pin;
use super::error::PrepareError;
use super::parts::{PART, Parts};

/// A bundle that is intact and matches its pin.
#[derive(Clone, Debug)]
pub struct VerifiedFile {
    /// Where the bundle is.
    pub path: PathBuf,
    /// Its manifest and digest.
    pub contents: Verified,
    tags: Arc<PartTags>,
}

impl VerifiedFile {
    /// Reads the whole bundle, and checks it.
    pub fn open(host: &dyn Observe, path: &Path, pin: &Pin) -> Result<Self, PrepareError> {
        let unusable = |source| PrepareError::Bundle { path: path.to_owned(), source };
        let mut tags = PartTags::new().map_err(|error| unusable(io::Error::other(error).into()))?;
        let source = Parts::of(host, path, |part| tags.add(part).map_err(io::Error::other))?;
        let contents = Bundle::open(source).and_then(Bundle::verify).map_err(unusable)?;
        match pin {
            Pin::Digest(wanted) if *wanted != contents.digest => {
                let (path, found) = (path.to_owned(), contents.digest);
                Err(PrepareError::OtherBundle { path, found, wanted: wanted.clone() })
            }
            _ => Ok(Self { path: path.to_owned(), contents, tags: Arc::new(tags) }),
        }
    }

    /// Reads one file.
    pub fn read(&self, host: &dyn Observe, entry: &Entry) -> Result<Vec<u8>, PrepareError> {
        let mut content = Vec::with_capacity(usize::try_from(entry.size).unwrap_or_default());
        for part in self.parts(host, self.range_of(entry)?, entry) {
            content.append(&mut part?);
        }
        Ok(content)
    }

    /// Reads the program with this name; `None` if the bundle has none.
    pub fn read_program(&self, host: &dyn Observe, name: &str) -> Result<Option<Vec<u8>>, PrepareError> {
        let end = format!("bin/{name}");
        let mut files = self.contents.manifest.files.iter();
        let entry = files.find(|entry| entry.path.starts_with(ROOT) && entry.path.ends_with(&end));
        entry.map(|entry| self.read(host, entry)).transpose()
    }

    /// The images of an archive, if its first bytes name them.
    pub(super) fn images_in(&self, host: &dyn Observe, archive: &Entry) -> Option<Vec<ArchivedImage>> {
        let length = usize::try_from(archive.size).ok()?.min(IMAGE_TABLE_BYTES);
        archived_images(&host.read_part(&self.path, self.range_of(archive).ok()?.start, length).ok()?)
    }

    /// Where a file is in the bundle.
    pub(super) fn range_of(&self, wanted: &Entry) -> Result<Range<u64>, PrepareError> {
        let files = self.contents.files().map_err(|source| self.unusable(source))?;
        let found = files.into_iter().find(|(entry, _)| *entry == wanted);
        found.map(|(_, place)| place..place + wanted.size).ok_or_else(|| self.damaged(wanted))
    }

    /// Reads the `range` of a file in parts. Each one is checked before it is returned.
    pub(super) fn parts<'a>(
        &'a self,
        host: &'a dyn Observe,
        range: Range<u64>,
        entry: &'a Entry,
    ) -> impl Iterator<Item = Result<Vec<u8>, PrepareError>> + 'a {
        const LENGTH: u64 = PART as u64;
        (range.start / LENGTH..range.end.div_ceil(LENGTH)).map(move |number| {
            let offset = number * LENGTH;
            let mut part = host.read_part(&self.path, offset, PART)?;
            self.tags.check(number as usize, &part).map_err(|_| self.damaged(entry))?;
            part.truncate((range.end - offset).min(LENGTH) as usize);
            part.drain(..part.len().min(range.start.saturating_sub(offset) as usize));
            Ok(part)
        })
    }

    fn damaged(&self, entry: &Entry) -> PrepareError {
        self.unusable(BundleError::Damaged { what: entry.path.clone() })
    }

    /// The error for a fault of this bundle.
    pub fn unusable(&self, source: BundleError) -> PrepareError {
        PrepareError::Bundle { path: self.path.clone(), source }
    }
}

/// The GMAC of each part of a file, with the part's number as its nonce.
#[derive(Debug)]
struct PartTags {
    key: LessSafeKey,
    tags: Vec<Vec<u8>>,
}

impl PartTags {
    fn new() -> Result<Self, Unspecified> {
        let mut key = [0; 32];
        aws_lc_rs::rand::fill(&mut key)?;
        Ok(Self { key: LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key)?), tags: Vec::new() })
    }

    fn add(&mut self, part: &[u8]) -> Result<(), Unspecified> {
        let tag = self.key.seal_in_place_separate_tag(nonce(self.tags.len()), Aad::from(part), &mut [])?;
        self.tags.push(tag.as_ref().to_vec());
        Ok(())
    }

    fn check(&self, number: usize, part: &[u8]) -> Result<(), Unspecified> {
        let mut tag = self.tags.get(number).ok_or(Unspecified)?.clone();
        self.key.open_in_place(nonce(number), Aad::from(part), &mut tag).map(drop)
    }
}

fn nonce(number: usize) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..8].copy_from_slice(&(number as u64).to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}
