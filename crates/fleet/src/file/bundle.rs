//! The bundle that the file names.

use std::path::{Path, PathBuf};

use host::{Diagnostic, Observe};
use kubeadm::actions::bundled::manifest;
use lifecycle::node::own_settings::BundleContents;
use serde::Deserialize;

use super::ClusterFile;

/// A file that `bundle create` has made.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct Bundle {
    /// As the cluster file has it.
    pub name: String,
    /// Where it is on this machine.
    pub path: PathBuf,
    /// What it says of itself, or why that cannot be read. Only hosts that get it need it.
    pub contents: Result<BundleContents, String>,
}

impl From<String> for Bundle {
    fn from(name: String) -> Self {
        Self { path: name.clone().into(), contents: Err(format!("{name} has not been read")), name }
    }
}

impl ClusterFile {
    /// Finds the bundles beside the file, and reads their manifests.
    pub fn read_bundles(&mut self, path: &Path, host: &dyn Observe) {
        for bundle in self.bundle.iter_mut().chain(&mut self.upgrade_through) {
            bundle.path = path.parent().unwrap_or(Path::new(".")).join(&bundle.name);
            let read = manifest(host, &bundle.path);
            bundle.contents = read.map(Into::into).map_err(|e| Diagnostic::of(&e).one_line());
        }
    }

    /// What the bundle has, if it is one of the file's Kubernetes version.
    pub(crate) fn bundle_contents(&self) -> Option<&BundleContents> {
        let contents = self.bundle.as_ref()?.contents.as_ref().ok()?;
        (contents.version == self.kubernetes_version).then_some(contents)
    }
}
