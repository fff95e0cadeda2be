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
}

impl From<PathBuf> for NamedFile {
    fn from(path: PathBuf) -> Self {
        Self { path, content: Secret::new(Vec::new()) }
    }
}

impl Described for NamedFile {
    fn schema() -> Value {
        String::schema()
    }
}

impl NamedFile {
    /// Reads the file, which lies beside another one. UTF-16 becomes UTF-8, which is all that its readers on the hosts know.
    pub(super) fn read(&mut self, host: &dyn Observe, beside: &Path) -> Result<(), Fault> {
        self.path = beside.parent().unwrap_or(Path::new("")).join(&self.path);
        let failed = |e: HostError| match e.io().filter(|_| e.is_too_large()) {
            Some(reason) => self.fault(reason.to_string()),
            None => self.fault(Diagnostic::of(&e).one_line()),
        };
        let content = host.read_small_text(&self.path).map_err(failed)?.map(Secret::new);
        let content = content.ok_or_else(|| self.fault("there is no such file".into()))?;
        self.content = Secret::new(
            content.expose().strip_prefix("\u{feff}".as_bytes()).unwrap_or(content.expose()).into(),
        );
        Ok(())
    }

    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(self.content.expose()).into_owned()
    }

    pub(super) fn fault(&self, message: String) -> Fault {
        Fault { place: Some(self.path.display().to_string()), message, suggestion: None }
    }
}
