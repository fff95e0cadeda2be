//! Collects the files of a control-plane node that cannot be recreated elsewhere: certificates, keys, and other files
//! that its components read.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, BOOTSTRAP_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG, KUBELET_DIR, KUBELET_FLAGS_ENV,
    KUBELET_INSTANCE_CONFIG, KUBELET_KUBECONFIG, KUBERNETES_DIR, MANIFESTS_DIR, SCHEDULER_KUBECONFIG,
    SUPER_ADMIN_KUBECONFIG, TEMP_DIR,
};
use cluster::artifacts::static_pod::{Component, EXTRA_CA_DIRECTORIES};
use cluster::etcd::snapshot::archive::SavedFile;
use host::{FileKind, Observe, Secret};
use kubeadm::config::cluster_records::KUBELET_CERTIFICATE;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::restored;
use serde::{Deserialize, Serialize};

use super::SealError;

/// Mounted host paths that are not saved, because every machine has its own or `init` creates them.
const OF_MACHINES: [&str; 18] = [
    "/dev",
    "/etc/hosts",
    "/etc/localtime",
    "/etc/resolv.conf",
    "/etc/ssl/certs",
    "/proc",
    "/run",
    "/sys",
    "/usr",
    "/var/log",
    ADMIN_KUBECONFIG,
    CONTROLLER_MANAGER_KUBECONFIG,
    KUBELET_DIR,
    KUBELET_KUBECONFIG,
    MANIFESTS_DIR,
    SCHEDULER_KUBECONFIG,
    SUPER_ADMIN_KUBECONFIG,
    TEMP_DIR,
];
/// The size limit for a saved volume. Configuration takes a few kilobytes, so a larger volume holds something else.
const VOLUME_LIMIT: u64 = 4 << 20;
/// The directory below which a backup has the files of its node that only a repair of that node uses.
const NODE_FILES: &str = "/var/lib/kubewright/node-files";

/// The file of a backup that lists the links to directories in `/etc/kubernetes`, as JSON.
pub(crate) const NODE_LINKS: &str = "/var/lib/kubewright/node-files/links.json";

/// The minimum size counted for each file.
const BLOCK: u64 = 4096;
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
        let FoundFile { path, file, mode } = found;
        let content = host.read(&file)?.ok_or_else(|| SealError::Missing { path: path.clone() })?;
        Ok(Self { path, mode, content: STANDARD.encode(Secret::new(content).expose()) })
    }

    /// Reads a file, or all files below a directory.
    pub fn all(host: &dyn Observe, path: &Path) -> Result<Vec<Self>, SealError> {
        let mut search = Search::of(host, u64::MAX, SearchScope::Everything);
        search.look(path, path)?;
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

    /// Whether only a repair of the node uses the file. A restore on another host leaves it out.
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
            let mut search = Search::of(host, VOLUME_LIMIT, SearchScope::NotOfMachines);
            search.look(path, path)?;
            if search.left == 0 {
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

/// Returns the kubelet's configuration and certificate, and the files below `/etc/kubernetes` that `saved` lacks. Entries that are
/// too large for configuration are left out.
pub(super) fn node_files(host: &dyn Observe, saved: &[Kept]) -> Result<Vec<Kept>, SealError> {
    let directory = Path::new(KUBERNETES_DIR);
    let entries = host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name));
    let of_kubelet = [
        KubeletService::observe(host).config(),
        KUBELET_FLAGS_ENV.into(),
        KUBELET_INSTANCE_CONFIG.into(),
        Path::new(KUBELET_DIR).join(KUBELET_CERTIFICATE),
    ];
    let mut known: BTreeSet<PathBuf> = saved.iter().map(|file| file.path.clone()).collect();
    known.extend(Component::ALL.map(|component| component.manifest().into()));
    let (mut kept, mut links) = (Vec::new(), BTreeMap::new());
    for path in entries.chain(of_kubelet).filter(|path| {
        ![TEMP_DIR, BOOTSTRAP_KUBECONFIG, restored::CONFIGURATION].map(Path::new).contains(&path.as_path())
    }) {
        let kind = |path: &Path| Ok::<_, SealError>(host.info(path)?.map(|info| info.kind));
        if kind(&path)? == Some(FileKind::Link)
            && host.canonical(&path)?.map(|real| kind(&real)).transpose()? == Some(Some(FileKind::Directory))
        {
            links.insert(path.display().to_string(), host.read_link(&path)?.display().to_string());
            continue;
        }
        let mut search = Search::of(host, VOLUME_LIMIT, SearchScope::Existing);
        search.look(&path, &path)?;
        for found in
            search.found.into_iter().filter(|found| search.left > 0 && known.insert(found.path.clone()))
        {
            let path = Path::new(NODE_FILES).join(found.path.strip_prefix("/").unwrap_or(&found.path));
            kept.push(Kept::read(host, FoundFile { path, ..found })?);
        }
    }
    kept.push(Kept::generated(NODE_LINKS.into(), &serde_json::json!(links).to_string()));
    Ok(kept)
}

/// Whether a path, or the `file` that it leads to, is one that no backup has.
pub(crate) fn is_of_machines(path: &Path, file: &Path) -> bool {
    let mut known = OF_MACHINES.iter().chain(&EXTRA_CA_DIRECTORIES);
    known.any(|known| path.starts_with(known) || file.starts_with(known))
}

/// A file's path, its target after resolving symlinks, and the target's mode.
struct FoundFile {
    path: PathBuf,
    file: PathBuf,
    mode: u32,
}

/// Which files a search collects.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SearchScope {
    Everything,
    /// All that are there; a missing one is no error.
    Existing,
    /// All but [`OF_MACHINES`].
    NotOfMachines,
}

struct Search<'a> {
    host: &'a dyn Observe,
    wanted: SearchScope,
    /// The remaining byte budget; 0 if the limit was reached.
    left: u64,
    /// The directories being visited, to detect symlink loops.
    within: Vec<PathBuf>,
    found: Vec<FoundFile>,
}

impl<'a> Search<'a> {
    fn of(host: &'a dyn Observe, limit: u64, wanted: SearchScope) -> Self {
        Self { host, wanted, left: limit, within: Vec::new(), found: Vec::new() }
    }

    fn look(&mut self, path: &Path, file: &Path) -> Result<(), SealError> {
        if self.left == 0 {
            return Ok(());
        }
        let missing = || SealError::Missing { path: path.into() };
        let file = match (self.host.canonical(file)?, self.wanted) {
            (None, SearchScope::Everything) => return Err(missing()),
            // Skip a dangling symlink: the control plane already runs without its target.
            (None, SearchScope::NotOfMachines | SearchScope::Existing) => return Ok(()),
            (Some(file), SearchScope::NotOfMachines) if is_of_machines(path, &file) => return Ok(()),
            (Some(file), _) => file,
        };
        let info = self.host.info(&file)?.ok_or_else(missing)?;
        match info.kind {
            FileKind::Directory if !self.within.contains(&file) => {
                self.within.push(file.clone());
                for name in self.host.list(&file)?.unwrap_or_default() {
                    self.look(&path.join(&name), &file.join(&name))?;
                }
                self.within.pop();
            }
            FileKind::File => {
                self.left = self.left.saturating_sub(info.size.max(BLOCK));
                self.found.push(FoundFile { path: path.into(), file, mode: info.mode });
            }
            // Skip sockets and symlink loops.
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "tests prepare real files")]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::{PermissionsExt, symlink};

    use host::local::LocalHost;

    use super::*;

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
}
