//! Chooses the files that a backup has of its node, and that an empty host gets beside those of the cluster.
//!
//! The host keeps a file that it has already. The kubelet's files stay behind, because they describe the lost machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::layout::{KUBERNETES_DIR, MANIFESTS_DIR};
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::archive::SavedFile;
use host::files::FileSpec;
use host::{HostError, Observe, Secret};
use kubeadm::control_plane::kept_patches;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_files::{FileRole, NodeLayout, file_arguments};
use kubeadm::observed::restored;
use kubeadm::{Context, Event};

use super::BackupContents;
use crate::etcd::snapshot::{Kept, NODE_LINKS};

/// The files of a node that come back.
#[derive(Default)]
pub(super) struct NodeFiles {
    /// What arguments of the control plane name outside its saved volumes, and what `init` reads.
    read_by_components: Vec<SavedFile>,
    /// The administrator's own static Pods, their configuration, and other files in `/etc/kubernetes`.
    of_administrator: Vec<SavedFile>,
    /// The directories that those Pods require. A backup has only files, so it lacks an empty one.
    directories: Vec<PathBuf>,
    /// What those Pods mount, and the backup lacks.
    skipped: Vec<PathBuf>,
    /// The links, each with its target.
    links: BTreeMap<PathBuf, PathBuf>,
}

impl NodeFiles {
    pub fn choose(context: Context<'_>, backup: &BackupContents<'_>, moves: &AddressMoves) -> Self {
        let manifests: Vec<Manifest> =
            Component::ALL.into_iter().filter_map(|it| backup.manifest(it)).collect();
        let is_read = |path: &Path| {
            let names =
                |it: &Manifest| file_arguments(it).any(|(_, file)| it.on_host(file).as_deref() == Some(path));
            manifests.iter().any(names)
        };
        let mounted = Kept::mounted_by_static_pods(&backup.node_files);
        let (layout, mut chosen) = (NodeLayout::observe(context.host), Self::default());
        for kept in &backup.node_files {
            let file = SavedFile { path: kept.path_on_node(), ..kept.saved() };
            if kept.path == Path::new(NODE_LINKS) {
                chosen.links = serde_json::from_slice(file.content.expose()).unwrap_or_default();
            } else if let Ok(patch) = file.path.strip_prefix(kept_patches::path()) {
                let path = restored::patches(context).join(patch);
                chosen.read_by_components.push(moved(SavedFile { path, ..file }, moves));
            } else if layout.role_of(&file.path) != FileRole::Other {
                continue;
            } else if is_read(&file.path) {
                chosen.read_by_components.push(file);
            } else if file.path.starts_with(MANIFESTS_DIR) {
                chosen.of_administrator.extend(moved_static_pod(file, moves));
            } else if mounted.keys().any(|path| file.path.starts_with(path)) {
                chosen.of_administrator.push(moved(file, moves));
            } else if file.path.starts_with(KUBERNETES_DIR) {
                chosen.of_administrator.push(file);
            }
        }
        let skipped = backup.skipped_volumes().unwrap_or_default();
        // Backups of 0.5.0 have no volumes of these Pods at all.
        let has_volumes = backup.file(&restored::saved_host(context)).is_some();
        for (path, is_directory) in mounted {
            if skipped.contains(&path) || !has_volumes && is_directory {
                chosen.skipped.push(path);
            } else if is_directory {
                chosen.directories.push(path);
            }
        }
        chosen
    }

    /// Adds the kubeconfigs and the kubelet's certificate, which only an external CA could issue again.
    pub fn add_credentials(&mut self, host: &dyn Observe, backup: &BackupContents<'_>) {
        let layout = NodeLayout::observe(host);
        for kept in &backup.node_files {
            let path = kept.path_on_node();
            match layout.role_of(&path) {
                FileRole::Kubeconfig(_) => self.add(path, kept),
                // The kubelet replaces its certificate only if this path is a link.
                FileRole::KubeletCertificate => {
                    let target = path.with_file_name("kubelet-client-restored.pem");
                    self.add(target.clone(), kept);
                    self.links.insert(path, target);
                }
                _ => {}
            }
        }
    }

    /// Adds a file that the control plane reads.
    pub fn add(&mut self, path: PathBuf, kept: &Kept) {
        self.read_by_components.push(SavedFile { path, ..kept.saved() });
    }

    /// Writes what the host lacks. In a practice run, a static Pod such as kube-vip or a cloud's credentials could act on the original.
    pub fn install(&self, context: Context<'_>, is_practice: bool) -> Result<(), HostError> {
        let host = context.host;
        for directory in self.directories.iter().filter(|it| !is_practice && !host.exists(it)) {
            host.create_directories(directory, 0o755)?;
        }
        for path in self.skipped.iter().filter(|it| !is_practice && !host.exists(it)) {
            context.tell(Event::unfinished(format!(
                "your own static Pod mounts {}, which the backup lacks: put it in place",
                path.display()
            )));
        }
        let own = self.of_administrator.iter().filter(|_| !is_practice);
        for SavedFile { path, mode, content } in self.read_by_components.iter().chain(own) {
            if host.info(path)?.is_none() {
                host.create_directories(path.parent().unwrap_or(path), 0o755)?;
                host.write_file(&FileSpec::new(path, *mode, content.expose()))?;
            }
        }
        for (link, target) in &self.links {
            if host.info(link)?.is_none() && host.info(&Path::new(KUBERNETES_DIR).join(target))?.is_some() {
                host.replace_link(link, target)?;
            }
        }
        Ok(())
    }
}

/// Returns `None` for a second manifest of a component, which would compete with the restored one.
fn moved_static_pod(file: SavedFile, moves: &AddressMoves) -> Option<SavedFile> {
    let pod = yaml::parse(&host::text::lossy(file.content.expose())).ok()?.root.to_json();
    let is_component = Component::ALL.iter().any(|it| pod["metadata"]["name"] == it.name());
    (!is_component).then(|| moved(file, moves))
}

/// Gives a text the new host's address.
fn moved(file: SavedFile, moves: &AddressMoves) -> SavedFile {
    let content = host::text::edit(file.content.expose(), |part| moves.apply(part));
    SavedFile { content: Secret::new(content), ..file }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_static_pod_follows_its_node_unless_it_repeats_a_component() {
        let moved = |text: &str| {
            let file = SavedFile { path: "/a.yaml".into(), mode: 0o600, content: Secret::new(text.into()) };
            moved_static_pod(file, &AddressMoves::between("10.0.0.1", "10.0.0.2"))
                .map(|it| it.content.expose().clone())
        };
        let pod =
            |address: &str| format!("{{metadata: {{name: balancer}}, spec: {{args: ['{address}:6443']}}}}");
        assert_eq!(moved(&pod("10.0.0.1")), Some(pod("10.0.0.2").into_bytes()));
        assert_eq!(moved("metadata: {name: etcd}"), None);
    }
}
