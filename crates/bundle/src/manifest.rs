//! The manifest of a bundle, and its validation.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{BundleError, frame, windows};

/// The directory of files that are installed on a node, such as `root/usr/bin/kubelet`.
pub const ROOT: &str = "root/";
/// The directory of container image archives.
pub const IMAGES: &str = "images/";
/// The directory of the upstream conformance tests and what they need to run.
pub const CONFORMANCE: &str = "conformance/";

const SCHEMA: &str = "kubewright.dev/bundle/v1";
/// The largest file that a bundle may contain. Files are read into memory, so this also bounds a reader's memory use.
const MAX_FILE_BYTES: u64 = 1 << 30;
/// The longest path that fits into a tar header without extensions.
const MAX_PATH_BYTES: usize = 100;

/// The table of contents of a bundle, with the Kubernetes version and architecture that it is for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Manifest {
    schema: String,
    /// The Kubernetes release: `v1.37.0`.
    pub kubernetes_version: String,
    /// The architecture by its Kubernetes name, such as `amd64`, or [`windows::ARCHITECTURE`].
    pub architecture: String,
    /// All files, sorted by path.
    pub files: Vec<Entry>,
}

/// A file in a bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The path inside the bundle, below [`ROOT`], [`IMAGES`] or [`CONFORMANCE`].
    pub path: String,
    /// Permission bits.
    pub mode: u32,
    /// The size in bytes.
    pub size: u64,
    /// SHA-256 of the content, in hexadecimal digits.
    pub sha256: String,
}

impl Entry {
    /// Whether `content` has the size and digest of this entry.
    pub fn is(&self, content: &[u8]) -> bool {
        content.len() as u64 == self.size && frame::digest(content) == self.sha256
    }

    /// Returns the image reference if this entry is an image archive. Archives are named after their images:
    /// `images/registry.k8s.io/pause/3.10.2.tar`.
    pub fn image(&self) -> Option<String> {
        let (repository, tag) = self.path.strip_prefix(IMAGES)?.strip_suffix(".tar")?.rsplit_once('/')?;
        Some(format!("{repository}:{tag}"))
    }
}

/// The path for the archive of an image. A reference that is too long for it, as one with a digest, is cut and gets a checksum.
pub fn image_path(reference: &str) -> String {
    const KEPT_BYTES: usize = 70;
    let path = reference.replace(':', "/");
    if IMAGES.len() + path.len() + ".tar".len() <= MAX_PATH_BYTES {
        return format!("{IMAGES}{path}.tar");
    }
    let begin = path.get(..KEPT_BYTES).unwrap_or_default().trim_end_matches('/');
    format!("{IMAGES}{begin}-{}.tar", frame::digest(reference.as_bytes()).get(..16).unwrap_or_default())
}

impl Manifest {
    /// Creates and validates a manifest. `files` may be in any order.
    pub fn new(
        kubernetes_version: &str,
        architecture: &str,
        mut files: Vec<Entry>,
    ) -> Result<Self, BundleError> {
        files.sort_by(|a, b| a.path.cmp(&b.path));
        let manifest = Self {
            schema: SCHEMA.to_owned(),
            kubernetes_version: kubernetes_version.to_owned(),
            architecture: architecture.to_owned(),
            files,
        };
        manifest.check()?;
        Ok(manifest)
    }

    /// Whether the bundle is for Windows nodes. All others are for Linux.
    pub fn is_for_windows(&self) -> bool {
        self.architecture == windows::ARCHITECTURE
    }

    /// Parses and validates a manifest, so that no path in it can escape the directories of the bundle.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, BundleError> {
        let manifest: Self = serde_json::from_slice(bytes)
            .map_err(|e| BundleError::NoBundle(format!("its manifest cannot be read: {e}")))?;
        if manifest.schema != SCHEMA {
            return Err(BundleError::NoBundle(format!("its schema is {:?}, not {SCHEMA}", manifest.schema)));
        }
        manifest.check()?;
        Ok(manifest)
    }

    pub(crate) fn to_bytes(&self) -> Result<Vec<u8>, BundleError> {
        let mut bytes = serde_json::to_vec_pretty(self).map_err(std::io::Error::from)?;
        bytes.push(b'\n');
        Ok(bytes)
    }

    fn check(&self) -> Result<(), BundleError> {
        let mut seen = BTreeSet::new();
        for Entry { path, mode, size, .. } in &self.files {
            let reason = match () {
                () if ![ROOT, IMAGES, CONFORMANCE].iter().any(|folder| path.starts_with(folder)) => {
                    "is outside the folders that a bundle may have"
                }
                () if !path.split('/').all(is_plain) => "is not a plain path",
                () if path.len() > MAX_PATH_BYTES => "is too long",
                () if !seen.insert(path) => "is listed twice",
                () if *mode & !0o755 != 0 => "has permissions that no file of a node has",
                () if *size > MAX_FILE_BYTES => "is larger than any file of a node",
                () => continue,
            };
            return Err(BundleError::Path { path: path.clone(), reason });
        }
        Ok(())
    }
}

/// Whether a path component is safe: not empty, `.` or `..`, and made only of portable characters.
fn is_plain(part: &str) -> bool {
    let is_usual = |byte: u8| byte.is_ascii_alphanumeric() || b"._-+@".contains(&byte);
    !part.is_empty() && part != "." && part != ".." && part.bytes().all(is_usual)
}
