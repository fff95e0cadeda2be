//! How another bundle of the same Kubernetes version differs from what this node has, for example by a newer containerd.

use std::path::PathBuf;

use bundle::{Entry, IMAGES, Manifest, ROOT};
use cri::{Limits, Runtime};
use host::Observe;
use kubeadm::Context;
use kubeadm::actions::bundled::ITSELF;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::node::known_runtime::KnownRuntime;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use serde::{Deserialize, Serialize};

use super::Altered;
use crate::node::error::NodeError;
use crate::node::prepare::written_files;

/// The folders of a bundle with programs and units. What is in `/etc` belongs to whoever cares for the node.
const PROGRAMS: [&str; 5] = ["opt/", "usr/bin/", "usr/lib/", "usr/local/", "usr/sbin/"];

/// What matters of a bundle to a node that runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleContents {
    /// The Kubernetes version.
    pub version: String,
    /// As Kubernetes calls it: `amd64`.
    pub architecture: String,
    /// Programs, units and images, but not this program: no node is drained for that.
    files: Vec<Entry>,
}

impl From<Manifest> for BundleContents {
    fn from(manifest: Manifest) -> Self {
        let is_program =
            |inner: &str| PROGRAMS.iter().any(|folder| inner.starts_with(folder)) && !ITSELF.contains(&inner);
        let mut files = manifest.files;
        files.retain(|it| it.path.starts_with(IMAGES) || it.path.strip_prefix(ROOT).is_some_and(is_program));
        Self { version: manifest.kubernetes_version, architecture: manifest.architecture, files }
    }
}

/// What a bundle has otherwise than a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BundleChanges {
    /// Programs and units, by their places on the node, each with its digest.
    pub programs: Vec<Altered>,
    /// Images, by their names.
    pub images: Vec<Altered>,
    /// Programs that differ on a node which does not know its bundle. Somebody may have replaced them with newer ones.
    pub unexplained: Vec<String>,
}

/// Compares a bundle with the one that this node has got, or else with the node itself.
pub(super) async fn compare(
    context: Context<'_>,
    received: Option<&BundleContents>,
    wanted: &BundleContents,
) -> Result<BundleChanges, NodeError> {
    let host: &dyn Observe = context.host;
    // Somebody may have upgraded the node by hand since.
    let received = received.filter(|received| received.version == wanted.version);
    let former = |entry: &Entry| received?.files.iter().find(|former| former.path == entry.path);
    let altered = |name: String, entry: &Entry| Altered {
        name,
        from: former(entry).map(|former| short(&former.sha256)),
        to: Some(short(&entry.sha256)),
    };
    let new: Vec<&Entry> = wanted.files.iter().filter(|entry| former(entry) != Some(entry)).collect();
    let mut changes = BundleChanges::default();
    let (layout, written) = (Layout::observe(host)?, written_files(context));
    let place = |entry: &Entry| layout.place(entry.path.strip_prefix(ROOT)?);
    // A container runtime that somebody else has installed is theirs to upgrade.
    let runtime = wanted.files.iter().find(|entry| entry.path.ends_with("/bin/containerd"));
    let has_runtime = runtime.and_then(place).is_some_and(|path: PathBuf| host.exists(&path));
    for entry in &new {
        let (Some(inner), Some(path)) = (entry.path.strip_prefix(ROOT), place(entry)) else { continue };
        let name = path.display().to_string();
        if received.is_some() {
            changes
                .programs
                .extend((has_runtime || !Layout::is_of_runtime(inner)).then(|| altered(name, entry)));
        } else if written(&path)
            && !layout.changes(inner)
            && !entry.is(&host.read(&path)?.unwrap_or_default())
        {
            changes.unexplained.push(name);
        }
    }
    let images: Vec<(String, &Entry)> = new.into_iter().filter_map(|it| Some((it.image()?, it))).collect();
    if let Some(runtime) = image_taker(host, &images).await {
        for (name, entry) in images {
            if received.is_some() || runtime.has_image(&name).await.is_ok_and(|is_there| !is_there) {
                changes.images.push(altered(name, entry));
            }
        }
    }
    Ok(changes)
}

/// The container runtime, if there are images for it and it can import them. Other runtimes pull theirs.
async fn image_taker<T>(host: &dyn Observe, images: &[T]) -> Option<Runtime> {
    images.first()?;
    let socket = KubeletSettings::observe(host).cri_socket(host);
    KnownRuntime::on(&socket).await.ok().flatten().filter(|runtime| runtime.takes_archives(host))?;
    Runtime::connect(&socket, Limits::default()).await.ok()
}

/// As much of a digest as tells two files apart.
pub(super) fn short(digest: &str) -> String {
    digest.chars().take(12).collect()
}
