//! The files that all machines of the campaign find in one directory: scripts, programs, images and bundles.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::{self, files};
use dev::machine::Lab;

use super::SOURCES;
use crate::commands::answer;
use crate::commands::cluster_file::trial::SETTINGS;
use crate::documents::{in_tree, write};
use crate::error::Error;
use crate::fixture::ensure_bundle;
use crate::progress::Progress;

/// The directory on the machines.
pub const SUPPLIES: &str = "/srv/supplies";
const SCRIPTS: [&str; 5] = ["delay.pl", "host.sh", "kubeadm.sh", "timed.sh", "workstation.sh"];

/// Returns the layers of the machines: the supplies, with a folder for each of these releases, and a distribution.
pub fn provide(
    lab: &Lab,
    program: &Path,
    versions: &[&str],
    mut progress: &Progress,
) -> Result<Vec<PathBuf>, Error> {
    let cache = &lab.dirs().cache;
    let layer = cache.join("whole-clusters");
    let supplies = layer.join(SUPPLIES.trim_start_matches('/'));
    files::remove_directory(&layer)?;
    files::create_directory(&supplies)?;
    for script in SCRIPTS {
        copy(&in_tree(SOURCES).join(script), &supplies.join(script))?;
    }
    copy(program, &supplies.join("kubewright"))?;
    write(&supplies.join("settings.yaml"), SETTINGS)?;
    answer(
        Command::new("ssh-keygen").args(["-q", "-t", "ed25519", "-N", "", "-f"]).arg(supplies.join("key")),
    )?;
    let mut rootfs = PathBuf::new();
    for version in versions {
        let set = components::ensure(cache, version, &mut progress)?;
        let release = supplies.join(version);
        files::create_directory(&release)?;
        link(&ensure_bundle(program, version, &[])?, &release.join("bundle"))?;
        link(&set.kubeadm_reference, &release.join("kubeadm"))?;
        link(&set.kubelet, &release.join("kubelet"))?;
        link(&set.kubectl, &release.join("kubectl"))?;
        for image in set.images.iter().filter(|image| image.of_nodes) {
            let name = image.reference.rsplit(['/', ':']).nth(1).unwrap_or_default();
            link(&image.archive, &release.join(format!("{name}.tar")))?;
        }
        rootfs = set.rootfs;
    }
    Ok(vec![layer, rootfs])
}

fn copy(from: &Path, to: &Path) -> Result<(), Error> {
    fs::copy(from, to).map(drop).map_err(|source| Error::File { path: from.to_owned(), source })
}

/// Adds a large file of the cache without a copy.
fn link(from: &Path, to: &Path) -> Result<(), Error> {
    fs::hard_link(from, to).map_err(|source| Error::File { path: from.to_owned(), source })
}
