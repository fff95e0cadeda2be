//! The parts of a bundle that are compiled from published source: `--source modules`, and `--with conformance`.

use std::path::Path;

use bundle::{BundleError, CONFORMANCE, Content, ROOT, Source, files_below};
use conformance::programs;
use dev::components::program::FLANNEL;
use dev::components::{self, ComponentSet, ConformanceTests};
use kubeadm::network;

use super::additions::Additions;
use super::wanted_release::{WantedRelease, named_version};
use super::{Contents, image_archive, itself, usage};
use crate::cli::names;
use crate::commands::components::unavailable;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure};

/// The networks whose images can be compiled. Both are Flannel.
const COMPILED: [&str; 2] = ["flannel", "flannel-host-gw"];

/// Returns the release to compile for a `--kubernetes-version`. The default is the release that is kept compiled for
/// tests.
pub fn compiled_release(named: &str) -> Result<String, Failure> {
    if named.is_empty() {
        return Ok(named_version(named));
    }
    let WantedRelease { minor, patch } = WantedRelease::parse(named)?;
    let newest = || components::newest_patch(&format!("v{minor}"));
    patch.map_or_else(newest, Ok).map_err(unavailable)
}

/// Whether the release for a `--kubernetes-version` has been compiled before.
pub(super) fn is_compiled(cache: &Path, named: &str) -> bool {
    compiled_release(named).is_ok_and(|version| components::are_there(cache, &version))
}

/// Compiles a release, and the Pod network that the flags ask for.
pub(super) fn compile(command: &Command<'_>, named: &str) -> Result<Contents, Failure> {
    let has_flannel = require_compilable(command)?;
    let version = compiled_release(named)?;
    let set = components::ensure(&private_cache(command.context)?, &version, &mut command.progress());
    let set = set.map_err(unavailable)?;
    let images = if has_flannel { compile_flannel(command, &version)? } else { Vec::new() };
    let added = images.into_iter().chain(Additions::load(command)?.manifest);
    Ok((version, of_components(&set).map(|contents| contents.into_iter().chain(added).collect()), None))
}

/// Returns upstream's conformance tests of a release. They are always compiled, whatever the source of the rest.
pub(super) fn conformance_tests(command: &Command<'_>, version: &str) -> Result<Vec<Content>, Failure> {
    let cache = private_cache(command.context)?;
    let tests = components::ensure_conformance(&cache, version, &mut command.progress());
    let ConformanceTests { programs: directory, images } = tests.map_err(unavailable)?;
    let content = |name: &str, mode, source| {
        let source = Source::File(source);
        Content { path: format!("{CONFORMANCE}{name}"), mode, source }
    };
    Ok(vec![
        content(programs::E2E, 0o755, directory.join(programs::E2E)),
        content(programs::E2E_NODE, 0o755, directory.join(programs::E2E_NODE)),
        content(programs::IMAGES, 0o644, images.archive),
        content(programs::IMAGE_LIST, 0o644, images.list),
    ])
}

fn of_components(set: &ComponentSet) -> Result<Vec<Content>, BundleError> {
    let mut contents = files_below(ROOT, &set.node_layer)?;
    contents.extend(itself());
    let images = set.images.iter().filter(|image| image.of_nodes);
    contents.extend(images.map(|image| image_archive(&image.reference, image.archive.clone().into())));
    Ok(contents)
}

/// Fails unless the images that the flags ask for can be compiled. Returns whether they ask for Flannel.
pub(super) fn require_compilable(command: &Command<'_>) -> Result<bool, Failure> {
    let flags = &command.invocation.flags;
    let (network, file) = (flags.string(names::NETWORK), flags.string(names::MANIFESTS_OF));
    if file.is_empty() && (network.is_empty() || is_compilable(network)) {
        return Ok(!network.is_empty());
    }
    Err(usage(format!(
        "a compiled bundle can have {}, in version {}; all other images must be downloaded",
        COMPILED.join(" or "),
        FLANNEL.version
    )))
}

fn is_compilable(network: &str) -> bool {
    let network::Source::Known(choice, version) = network::Source::parse(network) else { return false };
    COMPILED.contains(&choice.name) && version.is_none_or(|version| version == FLANNEL.version)
}

/// Returns the images of Flannel, compiled from published source.
fn compile_flannel(command: &Command<'_>, version: &str) -> Result<Vec<Content>, Failure> {
    let images =
        components::ensure_flannel(&private_cache(command.context)?, version, &mut command.progress());
    let images = images.map_err(unavailable)?;
    Ok(images.into_iter().map(|image| image_archive(&image.reference, image.archive.into())).collect())
}

#[cfg(test)]
mod tests {
    use cluster::api::version::KubernetesVersion;
    use cluster::release::Release;

    use super::*;

    #[test]
    fn only_the_default_version_of_flannel_can_be_compiled() {
        assert!(is_compilable("flannel-host-gw") && is_compilable(&format!("flannel@{}", FLANNEL.version)));
        assert_eq!(["", "calico", "flannel@v0.27.0"].map(is_compilable), [false; 3]);
    }

    #[test]
    fn the_default_release_is_the_newest_that_can_be_compiled() {
        assert_eq!(compiled_release("").ok(), components::releases().next());
    }

    #[test]
    fn what_is_compiled_for_a_release_is_what_is_downloaded_for_it() {
        for version in components::releases() {
            let release = Release::nearest(version.parse::<KubernetesVersion>().unwrap().minor);
            let compiled = components::images_of_nodes(&version).unwrap();
            let downloaded = [
                format!("/etcd:{}", release.etcd_for(&version)),
                format!("/coredns:{}", release.coredns),
                format!("/pause:{}", release.pause),
            ];
            for image in downloaded {
                assert!(compiled.iter().any(|made| made.ends_with(&image)), "{version}: {image}");
            }
        }
    }
}
