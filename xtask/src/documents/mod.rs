//! Generates the reference pages, the table of campaigns and the SBOM from this repository, and writes the figures of campaigns.

#[cfg(test)]
mod addresses;
mod blocks;
mod campaigns;
mod figures;
#[cfg(test)]
mod links;
mod origin;
pub mod reference;
pub mod results;
pub mod sbom;
#[cfg(test)]
mod words;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Error;

/// The root of the repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// A generated file, with the contents that it must have.
pub struct Generated {
    /// The path, relative to the root of the repository.
    pub path: String,
    pub text: String,
}

/// Generates every file that `cargo xtask docs` writes.
pub fn generate() -> Result<Vec<Generated>, Error> {
    let mut pages = reference::generate()?;
    pages.push(sbom::generate()?);
    pages.push(campaigns::generate()?);
    pages.push(figures::generate(&read(&in_tree(results::PAGE))?)?);
    Ok(pages)
}

/// Resolves a path that is relative to the root of the repository.
pub fn in_tree(path: &str) -> PathBuf {
    Path::new(ROOT).join(path)
}

/// Reads a file. A missing file counts as empty.
pub fn read(path: &Path) -> Result<String, Error> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => read.map_err(|source| Error::File { path: path.to_owned(), source }),
    }
}

pub fn write(path: &Path, text: &str) -> Result<(), Error> {
    fs::write(path, text).map_err(|source| Error::File { path: path.to_owned(), source })
}

/// Reads a file of TOML. A missing file counts as empty.
pub fn read_toml<T: DeserializeOwned>(path: &Path) -> Result<T, Error> {
    toml::from_str(&read(path)?)
        .map_err(|error| Error::File { path: path.to_owned(), source: io::Error::other(error) })
}

/// Writes a value as TOML.
pub fn write_toml(path: &Path, value: &impl Serialize) -> Result<(), Error> {
    write(
        path,
        &toml::to_string(value)
            .map_err(|error| Error::File { path: path.to_owned(), source: io::Error::other(error) })?,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_what_their_command_writes() {
        let is_other = |page: &Generated| read(&in_tree(&page.path)).unwrap() != page.text;
        let other: Vec<String> =
            generate().unwrap().into_iter().filter(is_other).map(|page| page.path).collect();
        assert!(other.is_empty(), "`cargo xtask docs` writes these pages differently: {other:?}");
    }
}
