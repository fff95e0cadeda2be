//! Other Debian trees than the usual one, and the archives of trees that releases publish.

use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::workspace::{Workspace, answer};
use dev::components::{ComponentsError, Debian, TAR_OPTIONS, ensure_debian, files, has_debian, rootfs};
use dev::progress::Progress;

use super::emulator::ensure_arm64_emulator;

/// The usual tree with System V init and OpenRC, instead of systemd.
pub const WITH_OPENRC: Debian = Debian {
    further: &["sysvinit-core"],
    without: &["systemd", "systemd-sysv"],
    adjust: install_openrc,
    ..Debian::USUAL
};

/// The directory of OpenRC's runlevel links. Debian's default scripts there are meant for real hardware.
const RUNLEVELS: &str = "etc/runlevels";

/// Replaces the rc system that debootstrap installs with sysvinit.
fn install_openrc(workspace: &Workspace) -> Result<(), ComponentsError> {
    let mut apt = workspace.contained("chroot");
    apt.arg(&workspace.result).args(["apt-get", "install", "--yes", "--no-install-recommends", "openrc"]);
    workspace.run(apt.env("TMPDIR", "/tmp").envs(rootfs::proxy_variables()?))?;
    for level in ["sysinit", "boot", "default", "recovery", "off"] {
        let directory = workspace.result.join(RUNLEVELS).join(level);
        files::remove_directory(&directory)?;
        files::create_directory(&directory)?;
    }
    Ok(())
}

/// Returns a tree for an architecture that need not be that of this host.
pub fn ensure_debian_for(
    cache: &Path,
    debian: Debian,
    architecture: &'static str,
    progress: &mut dyn Progress,
) -> Result<PathBuf, ComponentsError> {
    let debian = Debian { architecture: Some(architecture), ..debian };
    // debootstrap runs programs of the tree.
    if architecture == "arm64" && !has_debian(cache, debian) {
        ensure_arm64_emulator(progress)?;
    }
    ensure_debian(cache, debian, progress)
}

/// Writes the archive of a tree.
pub fn pack_tree(tree: &Path, archive: &Path) -> Result<(), ComponentsError> {
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--sort=name"]).args(TAR_OPTIONS).arg("--file").arg(archive);
    // Private keys are not published. Each host creates its own.
    tar.arg("--exclude=ssh_host_*");
    answer(tar.arg("--directory").args(tree.parent()).args(tree.file_name()))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_has_the_tree_under_its_name_and_no_host_key() {
        let directory = tempfile::tempdir().unwrap();
        let (tree, archive) = (directory.path().join("bookworm-0"), directory.path().join("tree.tar.gz"));
        for name in ["os-release", "ssh_host_rsa_key"] {
            files::write(&tree.join(name), "").unwrap();
        }
        pack_tree(&tree, &archive).unwrap();
        let listed = answer(Command::new("tar").arg("-tzf").arg(&archive)).unwrap();
        assert_eq!(listed, "bookworm-0/\nbookworm-0/os-release\n");
    }
}
