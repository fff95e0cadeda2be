//! Builds the "luggage" disk, which holds everything that machines without a network need: the program and the bundles.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::{self, ComponentSet, Debian, files};
use dev::machine::Lab;
use lab::vm;

use super::{DEFAULT_VERSION, EARLIER_VERSION};
use crate::commands::packages::answer;
use crate::commands::{build, downloads};
use crate::documents::in_tree;
use crate::error::Error;
use crate::progress::Progress;

/// Something that a scenario needs on the disk.
#[derive(Clone, Copy, Debug)]
pub enum Item {
    /// `node.bundle`.
    Bundle,
    /// `earlier.bundle`: the bundle of the previous minor version.
    EarlierBundle,
    /// `updates`: a repository with the newest kernel of the security updates.
    Kernel(Debian),
    /// `sites`: what the download servers publish, and `publisher`, which serves it.
    Sites,
}

/// Builds luggage disks.
pub struct Luggage<'a> {
    pub lab: &'a Lab,
    pub program: &'a Path,
    pub progress: &'a Progress,
}

impl Luggage<'_> {
    /// Builds a disk image, which machines see as a file system with the label `luggage`.
    pub fn pack(&self, items: &[Item], name: &str) -> Result<PathBuf, Error> {
        let work = self.lab.dirs().state.join("luggage");
        let directory = work.join(name);
        let failed = |source| Error::File { path: directory.clone(), source };
        files::remove_directory(&directory)?;
        files::create_directory(&directory)?;
        let program = directory.join("kubewright");
        fs::copy(self.program, &program).map_err(failed)?;
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).map_err(failed)?;
        for item in items {
            match item {
                Item::Bundle => self.bundle(DEFAULT_VERSION, &directory.join("node.bundle"))?,
                Item::EarlierBundle => self.bundle(EARLIER_VERSION, &directory.join("earlier.bundle"))?,
                Item::Kernel(debian) => self.repository(
                    *debian,
                    &directory.join("updates"),
                    &["linux-image-cloud-amd64", "security"],
                )?,
                Item::Sites => {
                    fs::copy(build::tool("publisher")?, directory.join("publisher")).map_err(failed)?;
                    downloads::publish(&self.components(DEFAULT_VERSION)?, &directory.join("sites"))?;
                }
            }
        }
        let image = self.image(name);
        vm::pack_disk(&directory, "luggage", &image).map_err(failed)?;
        fs::remove_dir_all(&directory).map_err(failed)?;
        Ok(image)
    }

    /// A directory on this host for other files of a scenario.
    pub fn scratch(&self, name: &str) -> Result<PathBuf, Error> {
        let path = self.image(name).with_extension("files");
        fs::create_dir_all(&path).map_err(|source| Error::File { path: path.clone(), source })?;
        Ok(path)
    }

    /// Removes the disk and the other files of a scenario.
    pub fn unpack(&self, name: &str) -> Result<(), Error> {
        let path = self.image(name);
        match fs::remove_dir_all(self.scratch(name)?).and_then(|()| fs::remove_file(&path)) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => Err(Error::File { path, source }),
            _ => Ok(()),
        }
    }

    /// The compiled components of a release.
    pub fn components(&self, version: &str) -> Result<ComponentSet, Error> {
        Ok(components::ensure(&self.lab.dirs().cache, version, &mut { self.progress })?)
    }

    fn image(&self, name: &str) -> PathBuf {
        self.lab.dirs().state.join("luggage").join(format!("{name}.img"))
    }

    fn repository(&self, debian: Debian, target: &Path, wanted: &[&str]) -> Result<(), Error> {
        let tree = components::ensure_debian(&self.lab.dirs().cache, debian, &mut { self.progress })?;
        let script = in_tree("xtask/src/commands/virtual_machines/distribution.sh");
        let mut download = Command::new("sh");
        download.arg(script).arg(&tree).arg(debian.suite).arg(target).args(wanted);
        answer(&mut download).map(drop)
    }

    /// Creates a bundle of compiled components.
    pub fn bundle(&self, version: &str, target: &Path) -> Result<(), Error> {
        let mut create = Command::new(self.program);
        create.args(["bundle", "create", "--source", "modules", "--kubernetes-version", version, "--output"]);
        answer(create.arg(target)).map(drop)
    }
}
