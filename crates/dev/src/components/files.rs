//! File operations whose errors include the path.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::kernel::symlink;

/// A file operation that failed.
#[derive(Debug, thiserror::Error)]
#[error("can't {action} {}", path.display())]
pub struct FileError {
    /// `create`, `remove`, ...
    pub action: &'static str,
    pub path: PathBuf,
    #[source]
    pub source: io::Error,
}

/// Turns an I/O error into a [`FileError`].
pub fn at<'a>(action: &'static str, path: &'a Path) -> impl FnOnce(io::Error) -> FileError + 'a {
    move |source| FileError { action, path: path.to_owned(), source }
}

pub fn create_directory(path: &Path) -> Result<(), FileError> {
    fs::create_dir_all(path).map_err(at("create", path))
}

pub fn create_parent(path: &Path) -> Result<(), FileError> {
    path.parent().map_or(Ok(()), create_directory)
}

pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<(), FileError> {
    create_parent(path)?;
    fs::write(path, content).map_err(at("write", path))
}

pub fn rename(from: &Path, to: &Path) -> Result<(), FileError> {
    fs::rename(from, to).map_err(at("rename", from))
}

pub fn link_symbolically(target: &str, path: &Path) -> Result<(), FileError> {
    create_parent(path)?;
    symlink(target, path).map_err(at("link", path))
}

/// Creates a hard link, or a copy if that is impossible, as across file systems.
pub fn link_or_copy(from: &Path, to: &Path) -> Result<(), FileError> {
    create_parent(to)?;
    fs::hard_link(from, to).or_else(|_| fs::copy(from, to).map(drop)).map_err(at("copy", from))
}

/// Removes a file.
pub fn remove_file(path: &Path) -> Result<(), FileError> {
    fs::remove_file(path).map_err(at("remove", path))
}

pub fn remove_directory(path: &Path) -> Result<(), FileError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(at("remove", path)(error)),
        _ => Ok(()),
    }
}
