//! Reads large files of a host in parts, so that they need not fit into memory.

use std::io::{self, Read};
use std::path::Path;

use host::{HostError, Observe};

use super::error::PrepareError;

/// The number of bytes that are read at a time.
pub(super) const PART: usize = 1 << 20;

/// Reads a bundle from its start.
pub(super) struct Parts<'a, F> {
    host: &'a dyn Observe,
    path: &'a Path,
    on_part: F,
    offset: u64,
    part: io::Cursor<Vec<u8>>,
}

impl<'a, F: FnMut(&[u8]) -> io::Result<()>> Parts<'a, F> {
    /// `on_part` gets each part before the reader does.
    pub fn of(host: &'a dyn Observe, path: &'a Path, on_part: F) -> Result<Self, PrepareError> {
        if host.info(path)?.is_none() {
            return Err(PrepareError::NoBundle { path: path.to_owned() });
        }
        Ok(Self { host, path, on_part, offset: 0, part: io::Cursor::default() })
    }
}

impl<F: FnMut(&[u8]) -> io::Result<()>> Read for Parts<'_, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.part.read(buffer)?;
        if read > 0 || buffer.is_empty() {
            return Ok(read);
        }
        let part = self.host.read_part(self.path, self.offset, PART).map_err(|e: HostError| {
            let kind = e.io().map_or(io::ErrorKind::Other, io::Error::kind);
            io::Error::new(kind, e)
        })?;
        (self.on_part)(&part)?;
        self.offset += part.len() as u64;
        self.part = io::Cursor::new(part);
        self.part.read(buffer)
    }
}
