//! The tree of machines as an archive, which releases publish for hosts that cannot run debootstrap.
//!
//! The archive has one directory, named like the tree's entry in the cache. That name identifies the packages, so a
//! program accepts only the tree that it would build itself.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::cache::Cache;
use super::kernel::path_of_open;
use super::rootfs::{self, Debian};
use super::{ComponentsError, files};

/// Options that keep owners and file capabilities, whatever users this host has.
pub const TAR_OPTIONS: [&str; 3] = ["--numeric-owner", "--xattrs", "--xattrs-include=security.capability"];

/// The name of the archive in a release, for a processor such as `amd64`.
pub fn tree_archive_name(processor: &str) -> String {
    format!("kubewright-v{}-machine-tree-{processor}.tar.gz", env!("CARGO_PKG_VERSION"))
}

/// Unpacks an archive into the cache, unless the cache has the tree already.
pub(super) fn unpack(cache: &Cache, archive: &Path) -> Result<PathBuf, ComponentsError> {
    let entry = rootfs::entry(Debian::USUAL);
    cache.ensure(&entry, |workspace| {
        // tar reads this process's descriptor. Given the path, it would take `a:b` for a file on another host, and
        // `/dev/stdin` for its own input.
        let file = File::open(archive).map_err(files::at("open", archive))?;
        let opened = path_of_open(&file);
        let mut tar = Command::new("tar");
        tar.args(["--extract", "--gzip", "--same-permissions"]).args(TAR_OPTIONS).args(["--file", &opened]);
        workspace.run(tar.arg("--directory").arg(&workspace.scratch))?;
        let tree = workspace.scratch.join(entry.directory());
        if !tree.is_dir() || tree.is_symlink() {
            return Err(ComponentsError::OtherTree { archive: archive.to_owned() });
        }
        if tree.join("etc/ssh").exists() {
            workspace.run(workspace.contained("chroot").arg(&tree).args(["/usr/bin/ssh-keygen", "-A"]))?;
        }
        files::remove_directory(&workspace.result)?;
        Ok(files::rename(&tree, &workspace.result)?)
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::super::news;
    use super::super::test_directory::TestDirectory;
    use super::super::workspace::answer;
    use super::*;

    fn pack_and_unpack(name: &str, directory: &Path) -> Result<PathBuf, ComponentsError> {
        let (tree, archive) = (directory.join(name), directory.join("tree.tar.gz"));
        files::write(&tree.join("etc/os-release"), "ID=debian\n")?;
        answer(Command::new("tar").arg("-czf").arg(&archive).arg("-C").arg(directory).arg(name))?;
        news::follow(&mut |_: &str| (), |reporter| {
            unpack(&Cache::new(&directory.join("cache"), reporter), &archive)
        })
    }

    #[test]
    fn only_the_tree_of_this_version_is_taken_from_an_archive() {
        let directory = TestDirectory::new();
        let refused = pack_and_unpack("bookworm-0123456789abcdef", &directory.0).unwrap_err();
        assert!(matches!(refused, ComponentsError::OtherTree { .. }), "{refused}");
        let tree = pack_and_unpack(&rootfs::entry(Debian::USUAL).directory(), &directory.0).unwrap();
        assert_eq!(tree, rootfs::entry(Debian::USUAL).below(&directory.0.join("cache")));
        assert_eq!(fs::read_to_string(tree.join("etc/os-release")).unwrap(), "ID=debian\n");
    }
}
