//! Verifies a bundle on a host, and then reads single files from it.

pub mod error;
mod images;
mod installed;
pub mod layout;
pub mod offer;
mod parts;
mod verified_file;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bundle::{Bundle, CONFORMANCE, Entry, IMAGES, Manifest, ROOT, Verified};
use cluster::api::version::KubernetesVersion;
use host::files::FileSpec;
use host::{Host, Observe};
use upstream::containerd::UpgradeObstacle;

pub use images::{Presence, import_archives, import_images, import_sentence};
pub use installed::has_content;
pub use verified_file::VerifiedFile;

use crate::actions::bundled::error::PrepareError;
use crate::actions::bundled::layout::Layout;
use crate::actions::bundled::parts::{PART, Parts};
use crate::actions::host::replacement::{in_place_of, is_private};
use crate::actions::node::known_runtime::{CONTAINERD, KnownRuntime};
use crate::context::event::node::NodeNotice;
use crate::context::event::{Notice, Warning, WarningPrefix};
use crate::observed::containerd;
use crate::observed::kubewright_release::KubewrightRelease;
use crate::{Context, Event};

/// The paths of Kubewright in a bundle, under both of its names.
pub const ITSELF: [&str; 2] = ["usr/bin/kubewright", "usr/bin/kubeadm"];

/// The path of the kubelet in a bundle.
pub const KUBELET: &str = "usr/bin/kubelet";
/// The parts of a bundle that replace files on a node: binaries and units. `/etc` belongs to the administrator.
const REPLACED: [&str; 2] = ["usr/", "opt/"];

/// Which bundle to accept. A bundle's own checksums only show that it is undamaged, and only its digest shows where it
/// came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pin {
    /// Only the bundle with this digest, in hexadecimal.
    Digest(String),
    /// Any bundle. A warning explains how to pin it in future.
    Unpinned,
}

impl Pin {
    /// Parses a digest as `bundle create` prints it. Returns `None` for any other text, which never means "unpinned".
    pub fn parse(text: &str) -> Option<Self> {
        let digest = text.trim().to_ascii_lowercase();
        let digits = digest.strip_prefix("sha256:").unwrap_or(&digest);
        let is_digest = digits.len() == 64 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        is_digest.then(|| Self::Digest(digits.to_owned()))
    }
}

/// The Kubernetes release that a bundle must match.
#[derive(Clone, Copy, Debug)]
pub enum BundleRelease<'a> {
    /// Any release, because there is no cluster yet or the operation does not change one.
    Any,
    /// The minor version of this version, with any patch version.
    ReleaseOf(&'a str),
}

/// Reads a bundle's manifest without verifying its files.
pub fn manifest(host: &dyn Observe, path: &Path) -> Result<Manifest, PrepareError> {
    let source = Parts::of(host, path, |_| Ok(()))?;
    let opened =
        Bundle::open(source).map_err(|source| PrepareError::Bundle { path: path.to_owned(), source })?;
    Ok(opened.manifest().clone())
}

/// A bundle that is intact, matches its pin, and fits this machine and its cluster.
#[derive(Clone, Debug)]
pub struct Package {
    file: VerifiedFile,
    layout: Layout,
    /// The runtime that imports the images.
    runtime: &'static KnownRuntime,
}

impl Package {
    /// Opens and verifies a bundle, and reports its version and digest. A Windows host accepts only bundles for Windows.
    pub fn open(
        context: Context<'_>,
        path: &Path,
        pin: &Pin,
        architecture: &'static str,
        wanted: BundleRelease<'_>,
    ) -> Result<Self, PrepareError> {
        let file = VerifiedFile::open(context.host, path, pin)?;
        let layout = Layout::observe(context.host)?;
        let package = Self { file, layout, runtime: &CONTAINERD };
        let Verified { manifest, digest } = package.verified();
        let is_windows = context.host.windows().is_some();
        if manifest.is_for_windows() != is_windows {
            let path = path.to_owned();
            return Err(if is_windows {
                PrepareError::ForLinux { path }
            } else {
                PrepareError::ForWindows { path }
            });
        }
        let architecture = if is_windows { bundle::windows::ARCHITECTURE } else { architecture };
        if manifest.architecture != architecture {
            let (path, wanted) = (path.to_owned(), manifest.architecture.clone());
            return Err(PrepareError::Architecture { path, wanted, found: architecture });
        }
        let found = release(&manifest.kubernetes_version);
        if let BundleRelease::ReleaseOf(version) = wanted
            && (found.is_none() || found != release(version))
        {
            let (path, found) = (path.to_owned(), manifest.kubernetes_version.clone());
            return Err(PrepareError::OtherRelease { path, found, wanted: version.to_owned() });
        }
        let notice = NodeNotice::UsingBundle {
            path: path.to_owned(),
            version: manifest.kubernetes_version.clone(),
            architecture,
            digest: digest.clone(),
        };
        // A bundle with only the container runtime has no Kubernetes version to report.
        if !manifest.kubernetes_version.is_empty() {
            context.tell(Notice::from(notice).into());
        }
        if *pin == Pin::Unpinned {
            let advice = "No digest was given, so this bundle is accepted as it is. To accept only this bundle \
                          in future: --digest";
            let warning = Warning::new(format!("{advice} sha256:{digest}"));
            context.tell(warning.prefixed(WarningPrefix::Phase("bundle")).into());
        }
        Ok(package)
    }

    /// Whether the bundle has the same minor version.
    pub(crate) fn is_for(&self, version: &KubernetesVersion) -> bool {
        release(&self.verified().manifest.kubernetes_version) == Some((version.major, version.minor))
    }

    /// Where the files go.
    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// Returns the package with another layout.
    pub fn laid_out(self, layout: Layout) -> Self {
        Self { layout, ..self }
    }

    /// Returns the package for a runtime other than containerd.
    pub fn with_runtime(self, runtime: &'static KnownRuntime) -> Self {
        Self { runtime, ..self }
    }

    /// Returns a file's destination, or `None` for an image or a file that this machine does not need.
    pub fn place(&self, entry: &Entry) -> Option<PathBuf> {
        self.layout.place(entry.path.strip_prefix(ROOT)?)
    }

    /// Whether a file is installed with the right content.
    pub fn is_there(&self, host: &dyn Observe, entry: &Entry) -> Result<bool, PrepareError> {
        let Some(path) = self.place(entry) else { return Ok(true) };
        if self.is_large_binary(entry) {
            return Ok(has_content(host, &path, entry)?);
        }
        let Some(found) = host.read(&path)? else { return Ok(false) };
        Ok(if self.changes(entry) { self.read(host, entry)? == found } else { entry.is(&found) })
    }

    /// Whether a file belongs to the container runtime.
    pub fn is_of_runtime(&self, entry: &Entry) -> bool {
        entry.path.strip_prefix(ROOT).is_some_and(Layout::is_of_runtime)
    }

    /// Returns the destination of the containerd binary.
    pub fn place_of_runtime(&self) -> Option<PathBuf> {
        let mut files = self.verified().manifest.files.iter();
        self.place(files.find(|entry| entry.path.ends_with("/bin/containerd"))?)
    }

    /// Whether the host's containerd came from a bundle.
    pub fn has_installed_runtime(&self, host: &dyn Observe) -> bool {
        self.layout.has_runtime_of(host, &self.verified().manifest.files)
    }

    /// Why the bundle's containerd must not replace the host's: it is older, or has known vulnerabilities.
    pub fn obstacle_to_runtime(&self, host: &dyn Observe) -> Result<Option<String>, PrepareError> {
        let Some((_, installed)) = containerd::installed(host) else { return Ok(None) };
        let offered = self.read_program(host, containerd::NAME)?.and_then(|it| containerd::version_in(&it));
        let obstacle = offered.and_then(|offered| Some((installed.obstacle_to(offered)?, offered)));
        let binding = obstacle.filter(|(obstacle, _)| *obstacle != UpgradeObstacle::TooFar);
        Ok(binding.map(|(obstacle, offered)| obstacle.sentence(installed, offered)))
    }

    /// Reads the program with this name; `None` if the bundle has none.
    pub fn read_program(&self, host: &dyn Observe, name: &str) -> Result<Option<Vec<u8>>, PrepareError> {
        self.file.read_program(host, name)
    }

    fn is_large_binary(&self, entry: &Entry) -> bool {
        entry.size > PART as u64 && entry.mode & 0o111 != 0 && !self.changes(entry)
    }

    /// Writes a file as [`write_file`] does. It gets its name and `mode` only if all of it is as it was verified.
    pub fn install(
        &self,
        host: &dyn Host,
        entry: &Entry,
        path: &Path,
        mode: u32,
    ) -> Result<(), PrepareError> {
        let Some(directory) = path.parent().filter(|_| self.is_large_binary(entry)) else {
            return write_file(host, path, mode, &self.read(host, entry)?);
        };
        host.create_directories(directory, 0o755)?;
        let mut file = host.begin_file(path, mode)?;
        for part in self.file.parts(host, self.file.range_of(entry)?, entry) {
            file.append(&part?)?;
        }
        Ok(file.complete(&[])?)
    }

    fn changes(&self, entry: &Entry) -> bool {
        entry.path.strip_prefix(ROOT).is_some_and(|inner| self.layout.changes(inner))
    }

    /// Returns the bundle, whose files are not adapted to this machine.
    pub fn file(&self) -> &VerifiedFile {
        &self.file
    }

    /// Returns the bundle's manifest and digest.
    pub fn verified(&self) -> &Verified {
        &self.file.contents
    }

    /// Returns the Kubernetes version.
    pub fn version(&self) -> &str {
        &self.verified().manifest.kubernetes_version
    }

    /// Reads a file, adapted to this machine's layout.
    pub fn read(&self, host: &dyn Observe, wanted: &Entry) -> Result<Vec<u8>, PrepareError> {
        let content = self.file.read(host, wanted)?;
        Ok(if self.changes(wanted) {
            self.layout.adapt(&wanted.path, &String::from_utf8_lossy(&content)).into_bytes()
        } else {
            content
        })
    }

    /// Whether a file is Kubewright, rather than an upstream kubeadm in a custom bundle.
    pub fn is_itself(&self, entry: &Entry) -> bool {
        is_itself(&self.verified().manifest, entry)
    }

    /// The release of a Kubewright binary in the bundle; `None` if it has no mark.
    pub fn kubewright_release(
        &self,
        host: &dyn Observe,
        entry: &Entry,
    ) -> Result<Option<KubewrightRelease>, PrepareError> {
        Ok(KubewrightRelease::in_range(host, &self.file.path, self.file.range_of(entry)?)?)
    }

    /// The images that nodes need.
    pub fn images(&self) -> impl Iterator<Item = &Entry> {
        self.verified().manifest.files.iter().filter(|entry| entry.path.starts_with(IMAGES))
    }

    /// The images that nodes need, and those that only conformance tests run.
    fn all_images(&self) -> impl Iterator<Item = &Entry> {
        self.images().chain(self.verified().manifest.files.iter().filter(|entry| is_image_of_tests(entry)))
    }
}

fn is_image_of_tests(entry: &Entry) -> bool {
    entry.path.starts_with(CONFORMANCE) && entry.path.ends_with(".tar")
}

fn is_itself(manifest: &Manifest, entry: &Entry) -> bool {
    let is_named =
        |entry: &Entry, names: &[&str]| entry.path.strip_prefix(ROOT).is_some_and(|it| names.contains(&it));
    is_named(entry, &ITSELF)
        && manifest.files.iter().any(|file| is_named(file, &ITSELF[..1]) && file.sha256 == entry.sha256)
}

/// Whether an upgrade installs this file. Kubewright itself stays, because the user has chosen its version.
pub(crate) fn is_upgraded(manifest: &Manifest, entry: &Entry) -> bool {
    let is_replaced = |inner: &str| REPLACED.iter().any(|prefix| inner.starts_with(prefix));
    entry.path.strip_prefix(ROOT).is_some_and(is_replaced) && !is_itself(manifest, entry)
}

/// Returns the major and minor version, or `None` if the version is invalid and so matches nothing.
fn release(version: &str) -> Option<(u64, u64)> {
    let version: KubernetesVersion = version.parse().ok()?;
    Some((version.major, version.minor))
}

/// One file of a bundle that is to be installed.
#[derive(Clone, Debug)]
pub struct Bundled {
    pub package: Arc<Package>,
    pub entry: Entry,
}

impl Bundled {
    /// Writes the file to its destination, or imports it into the runtime if it is an image archive.
    pub fn perform(&self, host: &dyn Host) -> Result<(), PrepareError> {
        let Self { package, entry } = self;
        if !entry.path.starts_with(ROOT) {
            return images::import(host, package, entry);
        }
        match package.place(entry) {
            Some(path) => package.install(host, entry, &path, entry.mode),
            None => Ok(()),
        }
    }
}

/// Writes a file and creates its parent directories. A replaced file keeps its owner and does not become readable by
/// more users. Programs and private files always belong to root and get `mode`.
pub fn write_file(host: &dyn Host, path: &Path, mode: u32, content: &[u8]) -> Result<(), PrepareError> {
    if let Some(directory) = path.parent() {
        host.create_directories(directory, 0o755)?;
    }
    let file = FileSpec::new(path, mode, content);
    let is_program = mode & 0o111 != 0;
    Ok(host.write_file(&if is_program || is_private(mode) { file } else { in_place_of(host, file)? })?)
}

/// Returns the progress event for an action.
pub fn doing(sentence: &str) -> Event {
    Notice::from(NodeNotice::Doing(sentence.to_owned())).into()
}

#[cfg(test)]
mod tests;
