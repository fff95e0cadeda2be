//! Files and directories.

use std::path::PathBuf;

use host::files::{FileSpec, Staging};
use host::{FileKind, Host, Observe};

use crate::actions::error::ChangeError;
use crate::actions::host::replacement::place;
use crate::context::event::Notice;
use crate::plan::Survey;

/// A file with its content.
#[derive(Clone, Debug)]
pub struct FileContent {
    pub path: PathBuf,
    pub mode: u32,
    pub content: Vec<u8>,
    /// The directory for the temporary file; by default, the directory of the file itself.
    pub staging: Option<PathBuf>,
    /// The notice to report when the file is written.
    pub notice: Option<Notice>,
}

pub(crate) fn survey(host: &dyn Observe, file: &FileContent) -> Result<Survey, ChangeError> {
    let Some(info) = host.info(&file.path)? else { return Ok(Survey::Needed) };
    let same = info.kind == FileKind::File
        && info.mode == file.mode
        && host.read(&file.path)?.as_deref() == Some(&file.content);
    Ok(if same { Survey::Done } else { Survey::Needed })
}

/// Writes the file. If the path is a symbolic link, its target is replaced.
pub(crate) fn perform(host: &dyn Host, file: &FileContent) -> Result<(), ChangeError> {
    let path = place(host, &file.path)?;
    let staging = file.staging.as_deref().filter(|_| path == file.path).map_or(Staging::Beside, Staging::In);
    Ok(host.write_file(&FileSpec { staging, ..FileSpec::new(&path, file.mode, &file.content) })?)
}
