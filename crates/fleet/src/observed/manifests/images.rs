//! Finds the images of the entries of `manifests`, for a bundle.

use std::collections::BTreeSet;

use kubeadm::config::object_file::add_images;

use super::helm::Release;
use super::provided_kinds::ProvidedKinds;
use crate::FleetError;
use crate::file::{ClusterFile, State};

impl ClusterFile {
    /// The images that the Pods of all entries name. Charts are rendered on this machine, with the kinds of earlier entries.
    pub fn images_of_manifests(&self) -> Result<BTreeSet<String>, FleetError> {
        let (mut images, mut provided) = (BTreeSet::new(), ProvidedKinds::default());
        let entries = self.manifest_entries().unwrap_or_default();
        for entry in entries.iter().filter(|entry| entry.state == State::Present) {
            let render = |chart| Release::of(entry).template(chart, &self.kubernetes_version, &provided);
            let rendered = entry.chart.as_ref().map(render).transpose();
            let rendered = rendered.map_err(|error| FleetError::helm(&entry.name, error.reason()))?;
            let objects = rendered.as_deref().unwrap_or(entry.objects());
            objects.iter().for_each(|object| add_images(object, &mut images));
            provided.add(objects);
        }
        Ok(images)
    }
}
