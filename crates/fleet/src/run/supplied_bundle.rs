//! Uploads to a host what it lacks and needs of a bundle. That part is a bundle too, which the host verifies against its own digest.

use bundle::Entry;
use host::Observe;
use kubeadm::actions::bundled::VerifiedFile;
use kubeadm::actions::bundled::offer::{Offer, is_needed};
use lifecycle::settings::own_settings::BundleContents;
use lifecycle::settings::own_settings::requests::OfferBundle;

use crate::FleetError;
use crate::connection::{Site, Upload};
use crate::file::{HostSpec, Role};

/// The names of uploaded files on a host.
const BUNDLE: &str = "bundle";
const IMAGES: &str = "images";
const RUNTIME_BUNDLE: &str = "runtime-bundle";

/// A verified bundle on this machine.
#[derive(Clone, Debug)]
pub struct Supply {
    bundle: VerifiedFile,
    images_of_control_planes: Offer,
    images_of_workers: Offer,
}

/// A bundle on a host.
pub(super) struct UploadedBundle {
    pub(super) path: String,
    digest: String,
}

impl UploadedBundle {
    /// The flags with which a command takes this bundle, and no other.
    pub(super) fn flags(&self) -> [&str; 4] {
        ["--bundle", &self.path, "--digest", &self.digest]
    }
}

impl Supply {
    pub(super) fn new(host: &dyn Observe, bundle: VerifiedFile) -> Self {
        let [images_of_control_planes, images_of_workers] =
            [true, false].map(|has_control_plane| Offer::of_images(host, &bundle, has_control_plane));
        Self { bundle, images_of_control_planes, images_of_workers }
    }

    /// The summary of the bundle that a node records.
    pub(super) fn contents(&self, host: &HostSpec) -> BundleContents {
        BundleContents::from(self.bundle.contents.manifest.clone()).for_node(host.role == Role::ControlPlane)
    }

    /// Uploads all that an empty host needs for its role.
    pub(super) fn upload_for_new_node(&self, site: Site<'_>) -> Result<UploadedBundle, FleetError> {
        self.upload(site, BUNDLE, |entry| {
            is_needed(&self.bundle.contents, entry, site.host.role == Role::ControlPlane)
        })
    }

    /// Uploads what a node lacks for its upgrade. Nothing is sent if an earlier call has left the same files there.
    pub(super) fn upload_for_upgrade(&self, site: Site<'_>) -> Result<UploadedBundle, FleetError> {
        self.upload_lacking(site, BUNDLE, self.images(site.host).with_programs(&self.bundle.contents))
    }

    /// Uploads the programs, among which is containerd.
    pub(super) fn upload_runtime(&self, site: Site<'_>) -> Result<UploadedBundle, FleetError> {
        self.upload(site, RUNTIME_BUNDLE, |entry| entry.path.starts_with(bundle::ROOT))
    }

    /// Gives the host's container runtime the images that it lacks.
    pub(super) fn load_images(&self, site: Site<'_>) -> Result<(), FleetError> {
        let UploadedBundle { path, digest } = self.upload_lacking(site, IMAGES, self.images(site.host))?;
        site.operate(&["bundle", "load", &path, "--digest", &digest], &[])?;
        site.connection.forget_file(&path)
    }

    fn images(&self, host: &HostSpec) -> Offer {
        if host.role == Role::ControlPlane { &self.images_of_control_planes } else { &self.images_of_workers }
            .clone()
    }

    fn upload_lacking(&self, site: Site<'_>, name: &str, offer: Offer) -> Result<UploadedBundle, FleetError> {
        let lacking = site.connection.query(&OfferBundle(offer))?;
        self.upload(site, name, |entry| lacking.contains(&entry.path))
    }

    fn upload(
        &self,
        site: Site<'_>,
        name: &str,
        is_sent: impl Fn(&Entry) -> bool,
    ) -> Result<UploadedBundle, FleetError> {
        let unusable = |source| FleetError::Bundle(self.bundle.unusable(source));
        let excerpt = self.bundle.contents.excerpt(is_sent).map_err(unusable)?;
        let digest = format!("sha256:{}", excerpt.digest);
        let path = site.connection.bring_file(name, &Upload::of_excerpt(&self.bundle.path, excerpt))?;
        Ok(UploadedBundle { path, digest })
    }
}
