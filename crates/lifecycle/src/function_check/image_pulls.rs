//! Whether the container runtime still reaches the registries of the node's images.
//!
//! A runtime asks the registry, or its mirror, for the manifest at each pull, even if it has the image. A pull by digest of an image
//! that the node has downloads no layer, and moves no tag.

use std::collections::BTreeMap;
use std::time::Duration;

use cri::{Image, Limits, Runtime};
use futures_util::future::join_all;
use host::Observe;
use kubeadm::observed::kubelet_settings::KubeletSettings;

use super::FunctionOutcome::{Fails, Works};
use super::{Function, FunctionReport};

const PULL_TIMEOUT: Duration = Duration::from_secs(6);
/// One image may be private, or may have been deleted from its registry.
const IMAGES_PER_REGISTRY: usize = 3;

pub(super) async fn probe(host: &dyn Observe) -> Result<FunctionReport, cri::Error> {
    let limits = Limits { pull: PULL_TIMEOUT, ..Limits::default() };
    let runtime = Runtime::connect(&KubeletSettings::observe(host).cri_socket(host), limits).await?;
    let images = runtime.images().await?;
    let try_registry = async |(registry, references): (&str, Vec<&str>)| {
        let pulls = join_all(references.iter().map(|reference| runtime.pull_once(reference))).await;
        let errors: Option<Vec<cri::Error>> = pulls.into_iter().map(Result::err).collect();
        let failure =
            errors.and_then(|errors| Some(Fails(kubeadm::secrets::text(&errors.first()?.to_string()))));
        (Function::Registry(registry.into()), failure.unwrap_or(Works))
    };
    Ok(join_all(choose(&images).into_iter().map(try_registry)).await.into_iter().collect())
}

/// The smallest images of each registry, by digest.
fn choose(images: &[Image]) -> BTreeMap<&str, Vec<&str>> {
    let mut references: Vec<(u64, &str)> = images
        .iter()
        .flat_map(|image| image.digests.iter().map(|digest| (image.size, digest.as_str())))
        .collect();
    references.sort_unstable();
    let mut chosen: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    // containerd gives such a name to an image from an archive, and no registry knows it.
    for (_, reference) in
        references.into_iter().filter(|(_, it)| !it.starts_with("docker.io/library/import-"))
    {
        let first = reference.split_once('/').map(|(first, _)| first);
        let registry =
            first.filter(|it| it.contains(['.', ':']) || *it == "localhost").unwrap_or("docker.io");
        let of_registry = chosen.entry(registry).or_default();
        if of_registry.len() < IMAGES_PER_REGISTRY {
            of_registry.push(reference);
        }
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_registry_is_tried_with_its_smallest_images() {
        let image = |(size, digest): (u64, &str)| Image {
            id: String::new(),
            tags: Vec::new(),
            digests: vec![digest.into()],
            size,
            pinned: false,
        };
        let images = [
            (4, "r:5000/d@1"),
            (3, "r:5000/c@1"),
            (2, "r:5000/b@1"),
            (1, "r:5000/a@1"),
            (9, "team/e@1"),
            (1, "docker.io/library/import-2027@1"),
        ];
        let expected =
            [("docker.io", vec!["team/e@1"]), ("r:5000", vec!["r:5000/a@1", "r:5000/b@1", "r:5000/c@1"])];
        assert_eq!(choose(&images.map(image)), expected.into());
    }
}
