//! `bundle create --network` and `--manifests-of`: the images of a Pod network and of add-ons, so that a cluster needs no registry.

use std::collections::BTreeSet;
use std::path::Path;

use bundle::{Content, ROOT};
use downloads::full_reference;
use kubeadm::network::Source;

use crate::cli::names;
use crate::commands::cluster::images_of_manifests;
use crate::commands::{Command, Failure, wait};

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
