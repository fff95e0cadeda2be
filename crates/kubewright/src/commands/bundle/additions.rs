//! `bundle create --network`: the images of a Pod network, so that a cluster needs no registry for it.

use bundle::Content;
use dev::components;

use super::{image_archive, usage};
use crate::cli::names;
use crate::commands::components::unavailable;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure};

/// The networks whose manifest comes with this program. Both are Flannel.
const NAMES: [&str; 2] = ["flannel", "flannel-host-gw"];
/// The images in the Flannel manifest.
const IMAGES: [&str; 2] =
    ["ghcr.io/flannel-io/flannel-cni-plugin:v1.10.0-flannel1", "ghcr.io/flannel-io/flannel:v0.28.11"];

/// The images that `--network` asks for.
pub(super) fn images(command: &Command<'_>) -> Result<&'static [&'static str], Failure> {
    match command.invocation.flags.string(names::NETWORK) {
        "" => Ok(&[]),
        name if NAMES.contains(&name) => Ok(&IMAGES),
        name => Err(usage(format!(
            "--network {name:?} is not known; a bundle can have {}; add the images of other networks with --source dir:PATH",
            NAMES.join(" or ")
        ))),
    }
}

/// Returns the images of Flannel, compiled from published source.
pub(super) fn compiled(command: &Command<'_>, version: &str) -> Result<Vec<Content>, Failure> {
    let images =
        components::ensure_flannel(&private_cache(command.context)?, version, &mut *command.progress());
    let images = images.map_err(unavailable)?;
    Ok(images.into_iter().map(|image| image_archive(&image.reference, image.archive.into())).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_images_are_those_of_the_manifest() {
        let manifest = include_str!("../../../../kubeadm/src/network/published/kube-flannel.yml");
        let named: BTreeSet<&str> =
            manifest.lines().filter_map(|line| line.trim().strip_prefix("image: ")).collect();
        assert_eq!(named, IMAGES.into());
    }
}
