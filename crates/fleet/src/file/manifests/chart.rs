//! The Helm chart of an entry: where it comes from, and whether it or its values have changed.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use host::diagnostic::Fault;
use host::{HostError, Observe, Secret};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use super::source::{files_below, unreadable};
use crate::file::described::Described;

/// The number of bytes of a file that are hashed at a time.
const PART_SIZE: usize = 1 << 20;
/// Helm 4.2.0 to 4.2.4 drop a last line of values that has no line end, if its length is a multiple of this.
const HELM_BUFFER_SIZE: usize = 4096;

/// A chart and its values.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "String")]
pub struct Chart {
    written: String,
    pub(crate) source: ChartSource,
    /// All values, as a line of JSON.
    pub(crate) values: Secret<String>,
    /// A text that changes whenever the chart or its values do. Releases store its digest, so another form would upgrade them all.
    pub(crate) inputs: Secret<String>,
    /// The download, or why it has failed. One command downloads a chart at most once, and deploys what it has planned.
    pub(crate) download: Arc<OnceLock<Result<DownloadedChart, String>>>,
}

/// Where a chart comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ChartSource {
    Directory(PathBuf),
    Archive(PathBuf),
    Remote(RemoteChart),
}

/// A chart that Helm downloads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RemoteChart {
    /// The URL of a repository with an index.
    pub repository: Option<String>,
    /// The name in the repository, or else a whole address.
    pub name: String,
    pub version: Option<String>,
}

/// A chart in a temporary directory.
#[derive(Debug)]
pub(crate) struct DownloadedChart {
    pub directory: TempDir,
    /// A shell command without secrets that downloads the same chart into the current directory.
    pub command: String,
}

impl From<String> for Chart {
    fn from(written: String) -> Self {
        Self {
            source: ChartSource::Directory(written.clone().into()),
            written,
            values: Secret::new(String::new()),
            inputs: Secret::new(String::new()),
            download: Arc::default(),
        }
    }
}

impl Described for Chart {
    fn schema() -> Value {
        String::schema()
    }
}

impl RemoteChart {
    /// The arguments that name the chart to Helm.
    pub fn arguments(&self) -> Vec<String> {
        let flags = [("repo", &self.repository), ("version", &self.version)];
        let flags =
            flags.into_iter().filter_map(|(flag, value)| Some(format!("--{flag}={}", value.as_ref()?)));
        flags.chain(["--".into(), self.name.clone()]).collect()
    }

    /// The host and port of its registry, if it has an `oci://` address.
    pub fn registry(&self) -> Option<&str> {
        self.name.strip_prefix("oci://")?.split('/').next()
    }

    /// What follows `@sha256:` in its `oci://` address.
    pub fn digest(&self) -> Option<&str> {
        self.registry().and(self.name.rsplit_once("@sha256:")).map(|(_, digest)| digest)
    }
}

impl Chart {
    /// The chart that these fields of its entry name, unless it lies beside the cluster file.
    pub(super) fn remote(&self, [repository, version]: [Option<&str>; 2]) -> Option<RemoteChart> {
        let (repository, name) = match repository {
            // Helm takes a registry only as a part of the chart's address.
            Some(registry) if registry.starts_with("oci://") => {
                (None, format!("{}/{}", registry.trim_end_matches('/'), self.written))
            }
            None if !self.is_url() => return None,
            other => (other.map(str::to_owned), self.written.clone()),
        };
        Some(RemoteChart { repository, name, version: version.map(str::to_owned) })
    }

    pub(super) fn is_url(&self) -> bool {
        self.written.contains("://")
    }

    pub(super) fn read(
        &mut self,
        beside: &Path,
        host: &dyn Observe,
        repository_and_version: [Option<&str>; 2],
        values: Value,
    ) -> Result<(), Fault> {
        let identity = if let Some(remote) = self.remote(repository_and_version) {
            let identity = remote.arguments().join(" ");
            self.source = ChartSource::Remote(remote);
            identity
        } else {
            self.read_files(
                Path::new(".").join(beside.parent().unwrap_or(Path::new(""))).join(&self.written),
                host,
            )?
        };
        self.values = Secret::new(super::values::render(&values) + "\n");
        // Kubewright 0.4.0 gave Helm this text as it is. A release whose values Helm has misread must not count as up to date.
        let text = Secret::new(values.to_string());
        let was_misread =
            text.expose().len().is_multiple_of(HELM_BUFFER_SIZE) || text.expose().contains('\u{85}');
        self.inputs =
            Secret::new(format!("{identity} {}", if was_misread { &self.values } else { &text }.expose()));
        Ok(())
    }

    /// Returns a digest of the names and contents of the chart's files.
    fn read_files(&mut self, path: PathBuf, host: &dyn Observe) -> Result<String, Fault> {
        let missing = |mut fault: Fault| {
            fault
                .message
                .push_str("; a chart that is downloaded needs the field repository, or an oci:// address");
            fault
        };
        let (files, mut digest) = (files_below(host, &path, 0).map_err(missing)?, Sha256::new());
        for file in &files {
            digest.update(file.strip_prefix(&path).unwrap_or(file).as_os_str().as_encoded_bytes());
            digest.update(hash_in_parts(host, file).map_err(|e| unreadable(file, &e))?.finalize());
        }
        let is_archive = files.first() == Some(&path);
        self.source = if is_archive { ChartSource::Archive(path) } else { ChartSource::Directory(path) };
        Ok(hex::encode(digest.finalize()))
    }
}

/// A chart's directory may hold a file that Helm ignores, and that does not fit into memory. A pipe or a device counts as empty.
fn hash_in_parts(host: &dyn Observe, file: &Path) -> Result<Sha256, HostError> {
    let info = host.canonical(file)?.map(|target| host.info(&target)).transpose()?.flatten();
    let mut digest = Sha256::new();
    for offset in (0..info.map_or(0, |info| info.size)).step_by(PART_SIZE) {
        digest.update(host.read_part(file, offset, PART_SIZE)?);
    }
    Ok(digest)
}
