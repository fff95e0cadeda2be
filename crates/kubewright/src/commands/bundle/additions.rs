//! `bundle create --network` and `--manifests-of`: the images of a Pod network and of add-ons, so that a cluster needs no registry.

use std::collections::BTreeSet;
use std::path::Path;

use bundle::{Content, ROOT};
use dev::components::{self, FlannelRelease};
use downloads::full_reference;
use kubeadm::network::Source;

use super::{image_archive, usage};
use crate::cli::names;
use crate::commands::cluster::images_of_manifests;
use crate::commands::components::unavailable;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure, wait};

/// The networks whose images can be compiled. Both are Flannel.
const COMPILED: [&str; 2] = ["flannel", "flannel-host-gw"];

/// What the two flags add to a bundle.
pub(super) struct Additions {
    /// The full references of the images.
    pub images: BTreeSet<String>,
    /// The manifest of a known network, which nodes then apply in this version.
    pub manifest: Option<Content>,
}

impl Additions {
    /// Reads or downloads the manifests that the flags name.
    pub fn load(command: &Command<'_>) -> Result<Self, Failure> {
        let flags = &command.invocation.flags;
        let (mut images, manifest) = match flags.string(names::NETWORK) {
            "" => Default::default(),
            name => wait(Source::parse(name).for_bundle(command.context))?.map_err(|e| Failure::of(&e))?,
        };
        let file = Some(flags.string(names::MANIFESTS_OF)).filter(|path| !path.is_empty());
        images.extend(
            file.map(|path| images_of_manifests(command, Path::new(path))).transpose()?.into_iter().flatten(),
        );
        let content = |(path, text): (std::path::PathBuf, String)| Content {
            path: format!("{ROOT}{}", path.strip_prefix("/").unwrap_or(&path).display()),
            mode: 0o644,
            source: bundle::Source::Text(text),
        };
        Ok(Self {
            images: images.iter().map(|image| full_reference(image)).collect(),
            manifest: manifest.map(content),
        })
    }
}

/// The first of the two flags that the user has given.
pub(super) fn given_flag(command: &Command<'_>) -> Option<&'static str> {
    [names::NETWORK, names::MANIFESTS_OF]
        .into_iter()
        .find(|name| !command.invocation.flags.string(*name).is_empty())
        .map(|name| name.text())
}

/// Fails unless the images that the flags ask for can be compiled. Returns the release of Flannel, if they ask for one.
pub(super) fn require_compilable(command: &Command<'_>) -> Result<Option<FlannelRelease>, Failure> {
    let (network, file) = (
        command.invocation.flags.string(names::NETWORK),
        command.invocation.flags.string(names::MANIFESTS_OF),
    );
    let flannel = compilable_flannel(network);
    if file.is_empty() && (network.is_empty() || flannel.is_some()) {
        return Ok(flannel);
    }
    Err(usage(format!(
        "a compiled bundle can have {}, in version {}; all other images must be downloaded",
        COMPILED.join(" or "),
        FlannelRelease::ALL.map(FlannelRelease::version).join(" or ")
    )))
}

fn compilable_flannel(network: &str) -> Option<FlannelRelease> {
    let Source::Known(choice, version) = Source::parse(network) else { return None };
    let is_named = |release: &FlannelRelease| version.as_deref().is_none_or(|it| it == release.version());
    FlannelRelease::ALL.into_iter().find(is_named).filter(|_| COMPILED.contains(&choice.name))
}

/// Returns the images of Flannel, compiled from published source.
pub(super) fn compile_flannel(
    command: &Command<'_>,
    version: &str,
    flannel: FlannelRelease,
) -> Result<Vec<Content>, Failure> {
    let cache = private_cache(command.context)?;
    let images = components::ensure_flannel_release(&cache, version, flannel, &mut *command.progress());
    let images = images.map_err(unavailable)?;
    Ok(images.into_iter().map(|image| image_archive(&image.reference, image.archive.into())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flannel_of_earlier_clusters_can_be_compiled_too() {
        assert_eq!(compilable_flannel("flannel-host-gw"), Some(FlannelRelease::Current));
        assert_eq!(compilable_flannel("flannel@v0.28.11"), Some(FlannelRelease::Former));
        assert_eq!(["", "calico", "flannel@v0.27.0"].map(compilable_flannel), [None; 3]);
    }
}
