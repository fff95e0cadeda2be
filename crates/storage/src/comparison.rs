//! Compares bytes that arrive piece by piece with a file, in constant memory.

use std::path::Path;

use host::{HostError, Observe};

/// This much of a file is read at once.
const PIECE_SIZE: usize = 1 << 20;

pub(crate) struct Comparison<'a> {
    host: &'a dyn Observe,
    file: &'a Path,
    /// The size of the file.
    pub size: u64,
    piece: Vec<u8>,
    /// How much of `piece` has been compared.
    compared: usize,
    /// Where the next piece begins in the file.
    offset: u64,
}

impl<'a> Comparison<'a> {
    pub fn with(host: &'a dyn Observe, file: &'a Path) -> Result<Self, HostError> {
        let missing = || HostError::file("read", file, std::io::ErrorKind::NotFound);
        let size = host.info(&host.canonical(file)?.ok_or_else(missing)?)?.ok_or_else(missing)?.size;
        Ok(Self { host, file, size, piece: Vec::new(), compared: 0, offset: 0 })
    }

    /// Whether the file continues with these bytes.
    pub fn continues_with(&mut self, mut bytes: &[u8]) -> Result<bool, HostError> {
        while !bytes.is_empty() {
            if self.compared == self.piece.len() {
                (self.piece, self.compared) = (self.host.read_part(self.file, self.offset, PIECE_SIZE)?, 0);
                self.offset += self.piece.len() as u64;
            }
            let length = bytes.len().min(self.piece.len() - self.compared);
            if length == 0 || bytes[..length] != self.piece[self.compared..][..length] {
                return Ok(false);
            }
            (bytes, self.compared) = (&bytes[length..], self.compared + length);
        }
        Ok(true)
    }

    /// Whether another file has the same content.
    pub fn equals(mut self, other: &Path) -> Result<bool, HostError> {
        let mut offset = 0;
        loop {
            let piece = self.host.read_part(other, offset, PIECE_SIZE)?;
            if piece.is_empty() {
                return Ok(offset == self.size);
            }
            if !self.continues_with(&piece)? {
                return Ok(false);
            }
            offset += piece.len() as u64;
        }
    }
}
