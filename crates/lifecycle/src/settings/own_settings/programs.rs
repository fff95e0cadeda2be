//! Compares this node with another bundle of the same Kubernetes version, which may have a newer containerd, for
//! example.

use bundle::{Entry, IMAGES, Manifest, ROOT};
use cri::{Limits, Runtime};
use host::Observe;
use kubeadm::Context;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::bundled::offer::is_of_control_plane;
use kubeadm::actions::bundled::{ITSELF, KUBELET, has_content};
use kubeadm::actions::node::known_runtime::KnownRuntime;
use kubeadm::network::BUNDLED_MANIFESTS;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use serde::{Deserialize, Serialize};

use super::Altered;
use crate::machine::prepare::{sign_of_use, written_files};
use crate::node::NodeError;

/// The bundle directories with programs and units. `/etc` is left out because it belongs to the administrator.
const PROGRAMS: [&str; 5] = ["opt/", "usr/bin/", "usr/lib/", "usr/local/", "usr/sbin/"];

/// The parts of a bundle that matter to a running node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BundleContents {
    /// The Kubernetes version.
    pub version: String,
    /// The architecture in Kubernetes' notation, such as `amd64`.
    pub architecture: String,
    /// Programs, units and images. Kubewright itself is left out, because replacing it does not justify a drain.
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

impl BundleContents {
    /// The parts that a node with or without a control plane has.
    pub fn for_node(self, has_control_plane: bool) -> Self {
        let is_needed =
            |entry: &&Entry| has_control_plane || !is_of_control_plane(&self.files, &self.version, entry);
        Self { files: self.files.iter().filter(is_needed).cloned().collect(), ..self }
    }
}

/// The differences between a bundle and a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BundleChanges {
    /// Programs and units by path on the node, with their digests as values.
    pub programs: Vec<Altered>,
    /// Images by name.
    pub images: Vec<Altered>,
    /// Programs that differ on a node with no recorded bundle. An administrator may have installed newer ones.
    pub unexplained: Vec<String>,
    /// Whether a host that is no node yet was prepared from another bundle, and lacks the manifest of this one's Pod network.
    pub lacks_network_manifest: bool,
}

/// Compares a bundle with the node's recorded bundle or, without a record, with the node's files.
pub(super) async fn compare(
    context: Context<'_>,
    received: Option<&BundleContents>,
    wanted: &BundleContents,
) -> Result<BundleChanges, NodeError> {
    let host: &dyn Observe = context.host;
    // A record for another version is ignored, because the node may have been upgraded by hand.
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
    // A container runtime that did not come from a bundle is not upgraded.
    let has_runtime = layout.has_runtime_of(host, &wanted.files);
    let can_prepare_again =
        layout.place(KUBELET).is_some_and(|path| written(&path)) && sign_of_use(host)?.is_none();
    for entry in &new {
        let (Some(inner), Some(path)) = (entry.path.strip_prefix(ROOT), place(entry)) else { continue };
        if layout.is_unit_of_others(host, inner) {
            continue;
        }
        let name = path.display().to_string();
        changes.lacks_network_manifest |=
            can_prepare_again && path.starts_with(BUNDLED_MANIFESTS) && host.info(&path)?.is_none();
        if received.is_some() {
            changes
                .programs
                .extend((has_runtime || !Layout::is_of_runtime(inner)).then(|| altered(name, entry)));
        } else if written(&path) && !layout.changes(inner) && !has_content(host, &path, entry)? {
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

/// Connects to the container runtime if there are images and it can import archives. Other runtimes pull their images.
async fn image_taker<T>(host: &dyn Observe, images: &[T]) -> Option<Runtime> {
    images.first()?;
    let socket = KubeletSettings::observe(host).cri_socket(host);
    KnownRuntime::on(&socket).await.ok().flatten().filter(|runtime| runtime.takes_archives(host))?;
    Runtime::connect(&socket, Limits::default()).await.ok()
}

/// Shortens a digest for display.
pub(super) fn short(digest: &str) -> String {
    digest.chars().take(12).collect()
}
