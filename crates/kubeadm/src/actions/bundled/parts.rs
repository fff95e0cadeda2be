//! Reads large files of a host in parts, so that they need not fit into memory.

use std::io::{self, Read};
use std::ops::Range;
use std::path::Path;

use bundle::Checksum;
use host::{HostError, Observe};

/// The number of bytes that are read at a time.
pub(super) const PART: usize = 1 << 20;

/// Reads a range of a file. Beyond the end of the file, the parts are empty.
pub(super) fn read_range<'a>(
    host: &'a dyn Observe,
    path: &'a Path,
    range: Range<u64>,
) -> impl Iterator<Item = Result<Vec<u8>, HostError>> + 'a {
    range.clone().step_by(PART).map(move |offset| {
        let length = usize::try_from(range.end - offset).map_or(PART, |left| left.min(PART));
        host.read_part(path, offset, length)
    })
}

/// Measures a range of a file, which may end earlier. `on_part` gets each part, and the checksum up to its end.
pub(super) fn read_in_parts(
    host: &dyn Observe,
    path: &Path,
    range: Range<u64>,
    mut on_part: impl FnMut(&[u8], &Checksum) -> Result<(), HostError>,
) -> Result<Checksum, HostError> {
    let mut checksum = Checksum::default();
    for part in read_range(host, path, range) {
        let part = part?;
        checksum.add(&part);
        on_part(&part, &checksum)?;
    }
    Ok(checksum)
}

/// Reads a file on the host in chunks.
pub(super) struct Parts<'a> {
    host: &'a dyn Observe,
    path: &'a Path,
    offset: u64,
    part: io::Cursor<Vec<u8>>,
}

impl<'a> Parts<'a> {
    pub fn of(host: &'a dyn Observe, path: &'a Path) -> Self {
        Self { host, path, offset: 0, part: io::Cursor::default() }
    }
}

impl Read for Parts<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.part.read(buffer)?;
        if read > 0 || buffer.is_empty() {
            return Ok(read);
        }
        let part = self.host.read_part(self.path, self.offset, PART).map_err(|e: HostError| {
            let kind = e.io().map_or(io::ErrorKind::Other, io::Error::kind);
            io::Error::new(kind, e)
        })?;
        self.offset += part.len() as u64;
        self.part = io::Cursor::new(part);
        self.part.read(buffer)
    }
}
