//! The Flannel of Kubewright 0.3.0, whose bundles have the images of that release, but no manifest.

use cri::{Limits, Runtime};
use host::{Diagnostic, Observe};

use super::agent::Agent;
use super::known::FLANNEL;
use super::source::Source;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::{Context, Event};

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

/// Whether a cluster that runs this version keeps it, because the user has named none, and would get the older built-in one.
pub(super) fn stays(source: &Source, present: Agent<'_>, wanted: Agent<'_>) -> bool {
    matches!(source, Source::Known(choice, None) if choice.network.name == FLANNEL.name)
        && present.version() == Some(VERSION)
        && wanted.version() == FLANNEL.published().map(|published| published.version)
}

/// Whether this host has its images. If that is unknown on a host with a kubelet, a warning says how to choose this version.
pub(super) async fn is_preferred(context: Context<'_>) -> bool {
    has_images(context.host).await.unwrap_or_else(|error| {
        if context.host.find_program("kubelet").is_some() {
            context.tell(Event::warning(format!(
                "cannot find out which images of Flannel this host has, so the default version is used ({}); if the hosts were \
                 prepared from a bundle of Kubewright 0.3.0, run: kubewright network apply flannel@{VERSION}",
                Diagnostic::of(&error).one_line()
            )));
        }
        false
    })
}

async fn has_images(host: &dyn Observe) -> Result<bool, cri::Error> {
    let socket = KubeletSettings::observe(host).cri_socket(host);
    let runtime = Runtime::connect(&socket, Limits::default()).await?;
    for (_, image) in IMAGES {
        if !runtime.has_image(image).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::digest::{SHA256, digest};

    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_runtime_that_does_not_respond_is_reported() {
        let mut host = FakeHost::ready();
        host.file("/var/lib/kubelet/config.yaml", "containerRuntimeEndpoint: unix:///nonexistent/cri.sock\n");
        let testbed = Testbed::new(host);
        assert!(!testbed.run(async |context| super::is_preferred(context).await).0);
        assert!(testbed.warnings()[0].ends_with("kubewright network apply flannel@v0.28.11"));
    }

    #[test]
    fn the_manifest_is_that_of_the_release() {
        let found = format!("{:?}", digest(&SHA256, super::manifest().as_bytes()));
        assert_eq!(found, "SHA256:ce933683a1bcb3c128f6530ab35a4938e997dbbedb79aca962add63189330fb3");
    }
}
