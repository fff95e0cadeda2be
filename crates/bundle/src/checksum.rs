//! Measures a file in parts, so that a large one need not fit into memory.

use std::io::{self, BufRead, BufReader, Read, Write};

use aws_lc_rs::digest::{Context, SHA256};

use crate::Entry;

/// The number of bytes that are copied at a time.
const BUFFER_SIZE: usize = 256 << 10;

/// The size and the SHA-256 of the parts that were added.
#[derive(Clone)]
pub struct Checksum {
    pub(crate) size: u64,
    /// aws-lc is fast also on processors that have no instructions for SHA-256.
    hash: Context,
}

impl Default for Checksum {
    fn default() -> Self {
        Self { size: 0, hash: Context::new(&SHA256) }
    }
}

impl Checksum {
    /// Copies all of `source` to `target`, and measures it.
    pub(crate) fn of_copy(source: impl Read, mut target: impl Write) -> io::Result<Self> {
        let mut source = BufReader::with_capacity(BUFFER_SIZE, source);
        let mut checksum = Self::default();
        loop {
            let part = source.fill_buf()?;
            let length = part.len();
            if length == 0 {
                return Ok(checksum);
            }
            checksum.add(part);
            target.write_all(part)?;
            source.consume(length);
        }
    }

    /// Adds the next part.
    pub fn add(&mut self, part: &[u8]) {
        self.size += part.len() as u64;
        self.hash.update(part);
    }

    /// Whether the parts are the content of this entry.
    pub fn matches(self, entry: &Entry) -> bool {
        self.size == entry.size && self.sha256() == entry.sha256
    }

    /// The digest in hexadecimal.
    pub fn sha256(self) -> String {
        hex::encode(self.hash.finish())
    }
}
