//! Files that the cluster file names, so that it holds no secret itself.

use std::path::{Path, PathBuf};

use host::diagnostic::Fault;
use host::{Diagnostic, HostError, Observe, Secret};
use serde::Deserialize;
use serde_json::Value;

use super::described::Described;

/// Backups leave out a larger volume.
pub(super) const SIZE_LIMIT: u64 = host::SMALL_FILE_LIMIT;

/// A file on this machine.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "PathBuf")]
pub struct NamedFile {
    /// As written, until [`Self::read`] has put it beside the cluster file.
    pub path: PathBuf,
    pub(super) content: Secret<Vec<u8>>,
    /// Whether [`Self::read_if_present`] has found no such file.
    pub(super) is_missing: bool,
}

impl From<PathBuf> for NamedFile {
    fn from(path: PathBuf) -> Self {
        Self { path, content: Secret::new(Vec::new()), is_missing: false }
    }
}

impl Described for NamedFile {
    fn schema() -> Value {
        String::schema()
    }
}

impl NamedFile {
    /// Reads the file, which lies beside another one.
    pub(super) fn read(&mut self, host: &dyn Observe, beside: &Path) -> Result<(), Fault> {
        self.read_if_present(host, beside)?;
        if self.is_missing { Err(self.fault("there is no such file".into())) } else { Ok(()) }
    }

    /// Like [`Self::read`], for a secret that not every copy of the directory has. A file that cannot be read is still a fault.
    pub(super) fn read_if_present(&mut self, host: &dyn Observe, beside: &Path) -> Result<(), Fault> {
        self.path = beside.parent().unwrap_or(Path::new("")).join(&self.path);
        let failed = |e: HostError| match e.io().filter(|_| e.is_too_large()) {
            Some(reason) => self.fault(reason.to_string()),
            None => self.fault(Diagnostic::of(&e).one_line()),
        };
        let content = host.read_at_most(&self.path, SIZE_LIMIT).map_err(failed)?.map(Secret::new);
        self.is_missing = content.is_none();
        let Some(content) = content else { return Ok(()) };
        self.content = content;
        Ok(())
    }

    /// The text of keys, credentials and certificates, whose comments may be in any encoding, or a text to search.
    pub(super) fn text(&self) -> String {
        host::text::lossy(self.content.expose())
    }

    pub(super) fn fault(&self, message: String) -> Fault {
        Fault::at(self.path.display(), message)
    }
}
