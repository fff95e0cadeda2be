//! A large file that is synced while it grows, so that the final sync is short.

use std::io::{self, Write};
use std::path::Path;
use std::thread::JoinHandle;

use super::{PartialFile, Staging, Temporary};
use crate::HostError;
use crate::mutation::Mutation;

/// A background sync starts after this many bytes.
const PORTION: usize = 16 << 20;

/// A file that is written in parts.
pub(crate) struct Growing {
    file: Temporary,
    /// Bytes written since the last sync started.
    unsettled: usize,
    /// The thread that syncs while more data is written.
    settling: Option<JoinHandle<io::Result<()>>>,
}

impl Growing {
    pub(crate) fn create(path: &Path, mode: u32) -> Result<Self, HostError> {
        Ok(Self { file: Temporary::create(path, mode, Staging::Beside)?, unsettled: 0, settling: None })
    }

    fn add(&mut self, part: &[u8]) -> io::Result<()> {
        self.file.file.write_all(part)?;
        self.unsettled += part.len();
        if self.unsettled < PORTION || self.settling.as_ref().is_some_and(|it| !it.is_finished()) {
            return Ok(());
        }
        self.settled()?;
        self.unsettled = 0;
        let file = self.file.file.try_clone()?;
        self.settling = Some(std::thread::Builder::new().spawn(move || file.sync_data())?);
        Ok(())
    }

    /// Waits for the background sync. Its result must be checked, because the kernel reports a write error only once.
    fn settled(&mut self) -> io::Result<()> {
        let Some(settling) = self.settling.take() else { return Ok(()) };
        settling.join().unwrap_or_else(|_| Err(io::Error::other("it could not be written to the disk")))
    }

    fn failed(&self, source: io::Error) -> HostError {
        HostError::file("write", &self.file.path, source)
    }
}

impl PartialFile for Growing {
    fn append(&mut self, part: &[u8]) -> Result<(), HostError> {
        let _mutation = Mutation::begin("append", self.file.path.display());
        self.add(part).map_err(|e| self.failed(e))
    }

    fn complete(mut self: Box<Self>, rest: &[u8]) -> Result<(), HostError> {
        self.settled().map_err(|e| self.failed(e))?;
        self.file.fill(rest)?;
        self.file.place()?;
        self.file.settle()
    }
}
