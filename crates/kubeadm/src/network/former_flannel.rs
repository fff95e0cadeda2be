//! The Flannel of Kubewright 0.3.0, whose bundles have the images of that release, but no manifest.

use cri::{Limits, Runtime};
use host::Observe;

use super::known::FLANNEL;
use crate::observed::kubelet_settings::KubeletSettings;

pub(super) const VERSION: &str = "v0.28.11";
/// Each image of the built-in manifest, and its counterpart. The manifests differ in nothing else.
const IMAGES: [(&str, &str); 2] = [
    ("ghcr.io/flannel-io/flannel:v0.28.10", "ghcr.io/flannel-io/flannel:v0.28.11"),
    (
        "ghcr.io/flannel-io/flannel-cni-plugin:v1.9.1-flannel3",
        "ghcr.io/flannel-io/flannel-cni-plugin:v1.10.0-flannel1",
    ),
];

/// The manifest as its project has published it.
pub(super) fn manifest() -> String {
    let built_in = FLANNEL.published().and_then(|published| published.text()).unwrap_or_default();
    IMAGES.iter().fold(built_in.into(), |text, (present, former)| text.replace(present, former))
}

/// Whether this host has its images. A workstation has no container runtime, and so has none.
pub(super) async fn has_images(host: &dyn Observe) -> bool {
    let socket = KubeletSettings::observe(host).cri_socket(host);
    let Ok(runtime) = Runtime::connect(&socket, Limits::default()).await else { return false };
    for (_, image) in IMAGES {
        if !runtime.has_image(image).await.is_ok_and(|has_image| has_image) {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::{SHA256, digest};

    #[test]
    fn the_manifest_is_that_of_the_release() {
        let found = format!("{:?}", digest(&SHA256, super::manifest().as_bytes()));
        assert_eq!(found, "SHA256:ce933683a1bcb3c128f6530ab35a4938e997dbbedb79aca962add63189330fb3");
    }
}
