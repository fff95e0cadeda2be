//! A smaller bundle that has only some files of another one, and that is never stored where it is made.

use std::ops::Range;

use crate::frame::{BLOCK, END};
use crate::write::write_head;
use crate::{BundleError, Entry, Manifest, Verified};

/// The bytes of a bundle with some files of another one: its `head`, followed by these `ranges` of the other one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Excerpt {
    /// The digest of the smaller bundle in hexadecimal. It vouches for the same content as that of the whole one.
    pub digest: String,
    /// The manifest and its digest.
    pub head: Vec<u8>,
    /// The files with their headers, and the end of the archive.
    pub ranges: Vec<Range<u64>>,
}

impl Verified {
    /// The bundle of the files that `is_kept` accepts.
    pub fn excerpt(&self, is_kept: impl Fn(&Entry) -> bool) -> Result<Excerpt, BundleError> {
        let (block, whole) = (BLOCK as u64, &self.manifest);
        let (mut files, mut ranges) = (Vec::new(), Vec::new());
        let mut end = self.head_size()?;
        for (entry, place) in self.files()? {
            end = place + entry.size.next_multiple_of(block);
            if is_kept(entry) {
                files.push(entry.clone());
                ranges.push(place - block..end);
            }
        }
        ranges.push(end..end + END.len() as u64);
        let mut head = Vec::new();
        let digest =
            write_head(&mut head, &Manifest::new(&whole.kubernetes_version, &whole.architecture, files)?)?;
        Ok(Excerpt { digest, head, ranges })
    }
}
