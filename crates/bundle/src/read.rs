//! Reads a bundle and verifies every byte of it.

use std::io::{self, ErrorKind, Read, Write};

use crate::frame::{self, BLOCK, DIGEST, END, MANIFEST};
use crate::manifest::Entry;
use crate::{BundleError, Checksum, Manifest};

/// The size limit of a manifest in bytes.
const LONGEST_MANIFEST: u64 = 4 << 20;

/// A bundle that is read sequentially.
#[derive(Debug)]
pub struct Bundle<R> {
    source: R,
    manifest: Manifest,
    digest: String,
    /// The index in the manifest of the next file to read.
    next: usize,
}

impl<R: Read> Bundle<R> {
    /// Reads the manifest and verifies its digest and format.
    pub fn open(mut source: R) -> Result<Self, BundleError> {
        let mut head = [0; BLOCK];
        let no_bundle = |reason: &str| BundleError::NoBundle(reason.to_owned());
        source.read_exact(&mut head).map_err(|e| match e.kind() {
            ErrorKind::UnexpectedEof => no_bundle("it is too short"),
            _ => e.into(),
        })?;
        let size = tar::Header::from_byte_slice(&head).entry_size().unwrap_or(u64::MAX);
        if size > LONGEST_MANIFEST || head != frame::header(MANIFEST, 0o644, size)? {
            return Err(no_bundle("it does not begin with a manifest"));
        }
        let text = content(&mut source, MANIFEST, size)?;
        let digest = frame::digest(&text);
        let line = format!("{digest}\n");
        expect(&mut source, DIGEST, &frame::header(DIGEST, 0o644, line.len() as u64)?)?;
        if content(&mut source, DIGEST, line.len() as u64)? != line.as_bytes() {
            return Err(BundleError::Damaged { what: "the manifest itself".into() });
        }
        let manifest = Manifest::parse(&text)?;
        if manifest.to_bytes()? != text {
            return Err(no_bundle("its manifest is not in the format that `bundle create` writes"));
        }
        Ok(Self { source, manifest, digest, next: 0 })
    }

    /// Returns the manifest. The files that it lists are verified only when they are read.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// SHA-256 of the manifest, in hexadecimal digits: the digest of the bundle.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Copies the next file to `target`, and then verifies it against the manifest. After the last file, verifies the end of the archive
    /// and returns `None`.
    pub fn next_file(&mut self, target: impl Write) -> Result<Option<&Entry>, BundleError> {
        let Some(entry) = self.manifest.files.get(self.next) else {
            expect(&mut self.source, "its end", &END)?;
            if self.source.read(&mut [0])? != 0 {
                return Err(BundleError::Damaged { what: "what follows the last file".into() });
            }
            return Ok(None);
        };
        self.next += 1;
        expect(&mut self.source, &entry.path, &frame::header(&entry.path, entry.mode, entry.size)?)?;
        if !Checksum::of_copy(self.source.by_ref().take(entry.size), target)?.matches(entry) {
            return Err(damaged(&entry.path));
        }
        expect(&mut self.source, &entry.path, &vec![0; frame::padding(entry.size)])?;
        Ok(Some(entry))
    }

    /// Reads and verifies the rest of the bundle.
    pub fn verify(mut self) -> Result<Verified, BundleError> {
        while self.next_file(io::sink())?.is_some() {}
        Ok(Verified { manifest: self.manifest, digest: self.digest })
    }
}

/// A bundle that was read to its end and matches its manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The manifest that all files were verified against.
    pub manifest: Manifest,
    /// The SHA-256 of the manifest in hexadecimal.
    pub digest: String,
}

impl Verified {
    /// Returns every file with the offset of its content in the archive.
    pub fn files(&self) -> Result<Vec<(&Entry, u64)>, BundleError> {
        let mut place = self.head_size()?;
        let mut next = |entry: &Entry| {
            let content = place + BLOCK as u64;
            place += blocks(entry.size);
            content
        };
        Ok(self.manifest.files.iter().map(|entry| (entry, next(entry))).collect())
    }

    /// The number of bytes before the first file's header.
    pub(crate) fn head_size(&self) -> Result<u64, BundleError> {
        Ok(blocks(self.manifest.to_bytes()?.len() as u64) + blocks(self.digest.len() as u64 + 1))
    }
}

/// The size of a file with its header and its padding.
fn blocks(size: u64) -> u64 {
    BLOCK as u64 + size.next_multiple_of(BLOCK as u64)
}

/// Reads a file and its padding. Memory grows with the bytes actually read, not with the declared size.
fn content(source: &mut impl Read, what: &str, size: u64) -> Result<Vec<u8>, BundleError> {
    let mut content = Vec::new();
    source.by_ref().take(size).read_to_end(&mut content)?;
    if content.len() as u64 != size {
        return Err(damaged(what));
    }
    expect(source, what, &vec![0; frame::padding(size)])?;
    Ok(content)
}

fn expect(source: &mut impl Read, what: &str, expected: &[u8]) -> Result<(), BundleError> {
    let mut found = vec![0; expected.len()];
    match source.read_exact(&mut found) {
        Ok(()) if found == expected => Ok(()),
        Err(e) if e.kind() != ErrorKind::UnexpectedEof => Err(e.into()),
        _ => Err(damaged(what)),
    }
}

fn damaged(what: &str) -> BundleError {
    BundleError::Damaged { what: what.to_owned() }
}
