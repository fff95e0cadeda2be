//! Runs nfpm, which builds deb and rpm packages from one description.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::stage::Stage;
use super::{Commit, VERSION, answer};
use crate::commands::go_tool::GoTool;
use crate::documents::in_tree;
use crate::error::Error;

const NFPM: GoTool = GoTool {
    name: "nfpm",
    module: "github.com/goreleaser/nfpm/v2",
    version: "v2.48.0",
    folder: "./cmd/nfpm",
};

/// A package format.
#[derive(Clone, Copy)]
pub enum Format {
    /// For Debian, Ubuntu and their derivatives.
    Deb,
    /// For Fedora, RHEL, SUSE and their derivatives.
    Rpm,
}

/// The path of the nfpm program.
pub struct Nfpm(PathBuf);

impl Nfpm {
    /// Returns the program, and compiles it on first use.
    pub fn ensure() -> Result<Nfpm, Error> {
        Ok(Nfpm(NFPM.ensure()?))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Builds a package from a description in `packaging/`.
    pub fn package(
        &self,
        stage: &Stage,
        description: &str,
        format: Format,
        processor: &str,
        commit: &Commit,
        results: &Path,
    ) -> Result<(), Error> {
        let format = match format {
            Format::Deb => "deb",
            Format::Rpm => "rpm",
        };
        std::fs::create_dir_all(results)
            .map_err(|source| Error::File { path: results.to_owned(), source })?;
        let mut nfpm = Command::new(&self.0);
        nfpm.current_dir(&stage.0)
            .env("VERSION", VERSION)
            .env("PROCESSOR", processor)
            .env("SOURCE_DATE_EPOCH", &commit.time)
            .args(["package", "--packager", format, "--target"])
            .arg(results)
            .arg("--config")
            .arg(in_tree("packaging").join(description));
        answer(&mut nfpm).map(drop)
    }
}
