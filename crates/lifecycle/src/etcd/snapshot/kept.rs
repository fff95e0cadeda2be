//! Collects the files of a control-plane node that cannot be recreated elsewhere: certificates, keys, and other files
//! that its components read.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::layout::{KUBERNETES_DIR, MANIFESTS_DIR};
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::archive::SavedFile;
use host::{FileKind, Observe, Secret};
use kubeadm::control_plane::kept_patches;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::node_files::{FileOwner, FileSearch, FoundFile, NodeFiles, NodeLayout, SearchScope};
use serde::{Deserialize, Serialize};

use super::SealError;

/// The size limit for a saved volume. Configuration takes a few kilobytes, so a larger volume holds something else.
const VOLUME_LIMIT: u64 = 4 << 20;
/// The directory below which a backup has the files of its node, as opposed to those of the cluster.
const NODE_FILES: &str = "/var/lib/kubewright/node-files";

/// The file of a backup that lists the links to directories in `/etc/kubernetes`, as JSON.
pub(crate) const NODE_LINKS: &str = "/var/lib/kubewright/node-files/links.json";

/// The mode that Linux reports for every symlink.
const MODE_OF_LINKS: u32 = 0o777;

/// A file that is saved with a snapshot.
#[derive(Serialize, Deserialize)]
pub(crate) struct Kept {
    /// The original path.
    pub path: PathBuf,
    /// The permission bits. For a file behind a symlink, backups of earlier releases have the symlink's mode.
    mode: u32,
    content: String,
}

impl Kept {
    fn read(host: &dyn Observe, found: FoundFile) -> Result<Self, SealError> {
        let FoundFile { path, real_path, info } = found;
        let content = host.read(&real_path)?.ok_or_else(|| SealError::Missing { path: path.clone() })?;
        Ok(Self { path, mode: info.mode, content: STANDARD.encode(Secret::new(content).expose()) })
    }

    fn of_node(host: &dyn Observe, found: FoundFile) -> Result<Self, SealError> {
        let path = Path::new(NODE_FILES).join(found.path.strip_prefix("/").unwrap_or(&found.path));
        Self::read(host, FoundFile { path, ..found })
    }

    /// What the administrator's own static Pods among these files mount below `/etc`, such as the configuration of haproxy. Each
    /// path comes with whether its Pod requires a directory there.
    pub fn mounted_by_static_pods(files: &[Self]) -> BTreeMap<PathBuf, bool> {
        let mut mounted = BTreeMap::new();
        for manifest in files.iter().filter(|file| file.path_on_node().starts_with(MANIFESTS_DIR)) {
            let pod =
                yaml::parse(&host::text::lossy(manifest.content().expose())).map(|it| it.root.to_json());
            for volume in pod.iter().filter_map(|pod| pod["spec"]["volumes"].as_array()).flatten() {
                let path = Path::new(volume["hostPath"]["path"].as_str().unwrap_or_default());
                if path.parent().is_some_and(|parent| parent.starts_with("/etc")) {
                    mounted.insert(path.into(), volume["hostPath"]["type"] == "Directory");
                }
            }
        }
        mounted
    }

    /// Reads a file, or all files below a directory.
    pub fn all(host: &dyn Observe, path: &Path) -> Result<Vec<Self>, SealError> {
        let search = FileSearch::of(host, path, u64::MAX, SearchScope::Everything)?;
        if let Some(path) = search.missing.into_iter().next() {
            return Err(SealError::Missing { path });
        }
        search.found.into_iter().map(|found| Self::read(host, found)).collect()
    }

    /// A file of an archive.
    pub fn of(file: &SavedFile) -> Self {
        Self {
            path: file.path.clone(),
            mode: file.mode & 0o777,
            content: STANDARD.encode(file.content.expose()),
        }
    }

    /// A file that Kubewright adds to a backup.
    pub fn generated(path: PathBuf, content: &str) -> Self {
        Self { path, mode: 0o600, content: STANDARD.encode(content) }
    }

    /// Whether the file belongs to the node. A repair uses all of these, and a restore on an empty host some.
    pub fn is_node_file(&self) -> bool {
        self.path.starts_with(NODE_FILES)
    }

    /// The path that the file had on its node.
    pub fn path_on_node(&self) -> PathBuf {
        self.path
            .strip_prefix(NODE_FILES)
            .map_or_else(|_| self.path.clone(), |below| Path::new("/").join(below))
    }

    /// The file for an archive.
    pub fn saved(&self) -> SavedFile {
        SavedFile { path: self.path.clone(), mode: self.mode(), content: self.content() }
    }

    pub fn content(&self) -> Secret<Vec<u8>> {
        // Decoding cannot fail: Kubewright wrote the content, and decryption has authenticated it.
        Secret::new(STANDARD.decode(&self.content).unwrap_or_default())
    }

    /// Returns the mode to restore. Other users can never write the file, or read a key.
    pub fn mode(&self) -> u32 {
        let extension = self.path.extension().unwrap_or_default();
        let widest = if extension == "key" || self.has_private_key() {
            0o600
        } else if extension == "crt" || extension == "pub" {
            0o644
        } else if self.mode == MODE_OF_LINKS {
            0o600
        } else {
            0o755
        };
        self.mode & widest
    }

    fn has_private_key(&self) -> bool {
        const BEGIN: &[u8] = b"PRIVATE KEY-----";
        self.content().expose().windows(BEGIN.len()).any(|part| part == BEGIN)
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        drop(Secret::new(std::mem::take(&mut self.content)));
    }
}

/// Returns the files in the control plane's volumes, other than certificates, and the volumes that are too large to
/// save.
pub(super) fn volumes(
    host: &dyn Observe,
    manifests: &[Manifest],
    certificates: &Path,
) -> Result<(Vec<Kept>, Vec<PathBuf>), SealError> {
    let (mut kept, mut large) = (Vec::new(), Vec::new());
    for manifest in manifests {
        for path in manifest.host_paths() {
            if path.starts_with(certificates) {
                continue;
            }
            // A dangling link is no error here: the control plane already runs without its target.
            let search = FileSearch::of(host, path, VOLUME_LIMIT, SearchScope::NotOfMachines)?;
            if search.is_too_large() {
                large.push(path.to_owned());
                continue;
            }
            for found in search.found {
                kept.push(Kept::read(host, found)?);
            }
        }
    }
    Ok((kept, large))
}

/// Directories get their modes back only with `init`, so a file in a closed one is saved as private.
fn as_private_as_its_directory(host: &dyn Observe, mut file: FoundFile) -> Result<FoundFile, SealError> {
    for directory in file.real_path.ancestors().skip(1) {
        if host.info(directory)?.is_some_and(|info| info.mode & 0o001 == 0) {
            file.info.mode &= 0o700;
        }
    }
    Ok(file)
}

/// Removes people's own copies of the node's files.
pub(super) fn drop_personal_copies(host: &dyn Observe, kept: &mut Vec<Kept>) -> Result<(), SealError> {
    let (layout, paths) = (NodeLayout::observe(host), Vec::from_iter(kept.iter().map(Kept::path_on_node)));
    let copies = NodeFiles::observe(host, &layout).personal_copies(paths.iter().map(PathBuf::as_path))?;
    kept.retain(|file| !copies.contains(&file.path_on_node()));
    Ok(())
}

/// Returns what `saved` lacks of the node's own files and of those that something reads. Entries that are too large for
/// configuration are left out, and added to `too_large` if a static Pod mounts them.
pub(super) fn node_files(
    host: &dyn Observe,
    saved: &[Kept],
    too_large: &mut Vec<PathBuf>,
) -> Result<Vec<Kept>, SealError> {
    let mut known: BTreeSet<PathBuf> = saved.iter().map(|file| file.path.clone()).collect();
    known.extend(Component::ALL.map(|component| component.manifest().into()));
    let (mut kept, mut links) = (Vec::new(), BTreeMap::<String, String>::new());
    let kind = |path: &Path| Ok::<_, SealError>(host.info(path)?.map(|info| info.kind));
    for root in NodeFiles::observe(host, &NodeLayout::observe(host)).search_roots()? {
        let (path, is_of_node) = (root.path.as_path(), root.owner == FileOwner::Node);
        // A repair brings back the link to a directory, and must not find files to put in its place.
        let is_behind_link = links.keys().any(|link| path.starts_with(link));
        if is_behind_link || root.owner == FileOwner::Command {
            continue;
        }
        let is_directory =
            host.canonical(path)?.map(|real| kind(&real)).transpose()? == Some(Some(FileKind::Directory));
        let is_in_kubernetes_dir = path.parent() == Some(Path::new(KUBERNETES_DIR));
        if is_in_kubernetes_dir && is_directory && kind(path)? == Some(FileKind::Link) {
            links.insert(path.display().to_string(), host.read_link(path)?.display().to_string());
        } else if is_in_kubernetes_dir || is_of_node || (!root.readers.is_empty() && !is_directory) {
            let search = FileSearch::of(host, path, VOLUME_LIMIT, SearchScope::Everything)?;
            if search.is_too_large() {
                continue;
            }
            for found in search.found.into_iter().filter(|found| known.insert(found.path.clone())) {
                kept.push(Kept::of_node(host, found)?);
            }
        }
    }
    for path in Kept::mounted_by_static_pods(&kept).into_keys() {
        let search = FileSearch::of(host, &path, VOLUME_LIMIT, SearchScope::NotOfMachines)?;
        if search.is_too_large() {
            too_large.push(path);
            continue;
        }
        for found in search.found.into_iter().filter(|found| known.insert(found.path.clone())) {
            kept.push(Kept::of_node(host, as_private_as_its_directory(host, found)?)?);
        }
    }
    for found in FileSearch::of(host, &kept_patches::path(), u64::MAX, SearchScope::Everything)?.found {
        if known.insert(found.path.clone()) {
            kept.push(Kept::of_node(host, found)?);
        }
    }
    kept.push(Kept::generated(NODE_LINKS.into(), &serde_json::json!(links).to_string()));
    Ok(kept)
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests prepare real files")]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt, symlink};

    use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
    use host::local::LocalHost;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;
    use crate::etcd::snapshot::sealed::of_node;

    fn kept(path: &str, mode: u32, content: &str) -> Kept {
        Kept { path: path.into(), mode, content: STANDARD.encode(content) }
    }

    #[test]
    fn nobody_else_reads_a_key_that_comes_back() {
        let check = |path: &str, mode: u32, content: &str, expected: u32| {
            assert_eq!(kept(path, mode, content).mode(), expected, "{path} {mode:o}");
        };
        check("/pki/ca.key", 0o777, "", 0o600);
        check("/pki/ca.key", 0o644, "", 0o600);
        check("/pki/both.crt", 0o644, "-----BEGIN EC PRIVATE KEY-----", 0o600);
        check("/pki/ca.crt", 0o777, "", 0o644);
        check("/pki/ca.crt", 0o600, "", 0o600);
        check("/etc/kubernetes/encryption.yaml", 0o777, "", 0o600);
        check("/etc/kubernetes/audit-policy.yaml", 0o666, "", 0o644);
    }

    #[test]
    fn files_behind_links_are_kept_as_they_are_there() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| root.path().join(path);
        fs::create_dir_all(at("secure/pki/etcd")).unwrap();
        fs::write(at("secure/ca.key"), "key").unwrap();
        fs::set_permissions(at("secure/ca.key"), Permissions::from_mode(0o400)).unwrap();
        fs::write(at("secure/pki/etcd/ca.crt"), "certificate").unwrap();
        symlink("../ca.key", at("secure/pki/ca.key")).unwrap();
        symlink("..", at("secure/pki/etcd/up")).unwrap();
        symlink(at("secure/pki"), at("pki")).unwrap();
        let mut found: Vec<_> = Kept::all(&LocalHost::new(None), &at("pki")).unwrap();
        found.sort_by(|a, b| a.path.cmp(&b.path));
        assert_eq!(found[0].path, at("pki/ca.key"));
        assert_eq!((found[0].mode, found[0].content().expose().as_slice()), (0o400, b"key".as_slice()));
        assert_eq!(found[1].path, at("pki/etcd/ca.crt"));
        assert_eq!(found.len(), 2);
    }

    /// An API server that mounts the certificates and a directory of settings.
    const WITH_SETTINGS: &str = "spec: {containers: [{name: kube-apiserver, image: a, command: [kube-apiserver,
        --client-ca-file=/etc/kubernetes/pki/ca.crt, --service-account-key-file=/etc/kubernetes/pki/sa.pub.old,
        --audit-policy-file=/settings/audit.yaml.orig, --oidc-ca-file=/usr/local/oidc.pem],
        volumeMounts: [{name: a, mountPath: /etc/kubernetes/pki}, {name: b, mountPath: /settings}, {name: c, mountPath: /usr/local}]}],
        volumes: [{name: a, hostPath: {path: /etc/kubernetes/pki}}, {name: b, hostPath: {path: /srv/settings}},
        {name: c, hostPath: {path: /usr/local}}]}";

    #[test]
    fn a_backup_has_all_that_a_node_needs_and_no_personal_copy() {
        const SAVED: [&str; 13] = [
            "/etc/default/kubelet",
            "/etc/kubernetes/admin.conf",
            "/etc/kubernetes/pki/ca.crt",
            "/etc/kubernetes/pki/ca.key.bak",
            "/etc/kubernetes/pki/keys.yaml",
            "/etc/kubernetes/pki/keys.yaml.former-1",
            "/etc/kubernetes/pki/sa.pub",
            "/etc/kubernetes/pki/sa.pub.old",
            "/etc/systemd/system/kubelet.service.d/20-own.conf",
            "/opt/kubelet.yaml",
            "/srv/settings/audit.yaml",
            "/srv/settings/audit.yaml.orig",
            "/usr/local/oidc.pem",
        ];
        const LEFT_OUT: [&str; 7] = [
            "/etc/kubernetes/.admin.conf.swp",
            "/etc/kubernetes/admin.conf.bak",
            "/etc/kubernetes/manifests/kube-apiserver.yaml.orig",
            "/etc/kubernetes/pki.old/ca.crt",
            "/etc/kubernetes/pki/ca.crt~",
            "/root/.kube/config",
            "/srv/settings/audit.yaml.bak",
        ];
        let mut machine = FakeHost::ready();
        machine.file("/etc/kubernetes/manifests/kube-apiserver.yaml", WITH_SETTINGS);
        machine.unit("kubelet", "/usr/bin/kubelet --config=/opt/kubelet.yaml", "");
        SAVED.iter().chain(&LEFT_OUT).for_each(|path| _ = machine.file(path, "content"));
        machine.file(
            "/etc/kubernetes/pki/ca.crt",
            include_str!("../../../../pki/testdata/reference/ecdsa-p256-server.crt"),
        );
        machine.file(
            "/etc/kubernetes/admin.conf",
            Kubeconfig::new("https://a:6443", "a", "a", b"", &Credentials::None).render(),
        );
        let testbed = Testbed::new(machine);
        let (kept, _) = testbed.run(async |context| of_node(context).await).0.unwrap();
        let mut paths: Vec<String> =
            kept.iter().map(|file| file.path_on_node().display().to_string()).collect();
        paths.retain(|path| !path.starts_with("/var/lib/kubewright") && path != "/links.json");
        paths.sort();
        assert_eq!(paths, SAVED);
        // A restore on another host must not bring this node's flags, such as `--node-ip`.
        assert!(kept.iter().all(|file| file.path != Path::new("/etc/default/kubelet")));
    }
}
