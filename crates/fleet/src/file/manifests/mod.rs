//! The field `manifests`: objects and Helm charts that the cluster gets.

mod chart;
mod source;
mod values;

use std::path::Path;
use std::time::Duration;

use cluster::api::dns_name::is_valid_subdomain;
use cluster::api::login::has_login;
use cluster::api::schema::GoDuration;
use host::Observe;
use host::diagnostic::Fault;
use serde::Deserialize;
use serde_json::Value;

use super::described::{Described, Field, described};
use super::named_file::NamedFile;
use super::{ClusterFile, State};
use crate::FleetError;

pub use chart::Chart;
pub(crate) use chart::{ChartSource, DownloadedChart, RemoteChart};
pub use source::{Download, MANIFESTS_SIZE_LIMIT, ManifestSource};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);
/// Helm's limit for the name of a release.
const NAME_LENGTH_LIMIT: usize = 53;
/// The cluster lists all objects in one ConfigMap.
const OBJECTS_LIMIT: usize = 4000;

described! {
    /// Objects that belong together, or a Helm chart.
    pub struct ManifestEntry {
        /// The name of the entry, and of a chart's release.
        #[changes(Rolling, "Objects move to the new name. A chart becomes a new release.")]
        pub name: String,
        /// A file or a directory beside this one, or an https URL.
        #[changes(Rolling)]
        #[serde(default)]
        pub from: Option<ManifestSource>,
        /// With a URL: the SHA-256 digest of its content.
        #[changes(ThisRun)]
        #[serde(default)]
        pub sha256: Option<String>,
        /// A Helm chart: its name in a repository, an oci:// address, or a directory or archive beside this file.
        #[changes(Rolling, "The release is upgraded.")]
        #[serde(default)]
        pub chart: Option<Chart>,
        /// The URL of the chart's repository, or an oci:// address. The logins of `helm repo add` and `helm registry login` are used.
        #[changes(Rolling)]
        #[serde(default)]
        pub repository: Option<String>,
        /// The exact version of a chart from a repository or a registry. An oci:// address that ends with @sha256:DIGEST needs none.
        #[changes(Rolling, "The release is upgraded.")]
        #[serde(default)]
        pub version: Option<String>,
        /// Files beside this one with values for the chart. A later file overrides an earlier one.
        #[changes(Rolling, "The release is upgraded.")]
        #[serde(default)]
        pub values_files: Vec<NamedFile>,
        /// Values for the chart, which override those of valuesFiles.
        #[changes(Rolling, "The release is upgraded.")]
        #[serde(default)]
        pub values: Option<Value>,
        /// The namespace of objects that name none, and of a chart's release. It is created for a chart. By default, default.
        #[changes(Rolling, "A release cannot move; remove it first.")]
        #[serde(default)]
        pub namespace: Option<String>,
        /// With false, the run does not wait until the entry's objects are ready. By default, true.
        #[changes(ThisRun)]
        #[serde(default)]
        pub wait: Option<bool>,
        /// How long the objects may take to become ready, or to be deleted. By default, 5m.
        #[changes(ThisRun)]
        #[serde(default)]
        pub timeout: Option<GoDuration>,
        /// With absent, everything that the entry has created is deleted, also namespaces, custom resources and volumes.
        #[changes(Rolling)]
        #[serde(default)]
        pub state: State,
    }
}

/// The entries of the field.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Vec<ManifestEntry>")]
pub struct Manifests {
    entries: Vec<ManifestEntry>,
    /// Whether the entries have their objects and values.
    is_read: bool,
}

impl From<Vec<ManifestEntry>> for Manifests {
    fn from(entries: Vec<ManifestEntry>) -> Self {
        Self { entries, is_read: false }
    }
}

impl Described for Manifests {
    fn schema() -> Value {
        Vec::<ManifestEntry>::schema()
    }

    fn fields() -> Vec<Field> {
        ManifestEntry::fields()
    }
}

impl ManifestEntry {
    pub(crate) fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("default")
    }

    /// The timeout of an entry, which the file may no longer have.
    pub(crate) fn timeout_of(entry: Option<&Self>) -> Duration {
        entry.and_then(|entry| entry.timeout).map_or(DEFAULT_TIMEOUT, |timeout| timeout.or_zero())
    }

    /// Whether a run waits until the objects of an entry are ready.
    pub(crate) fn waits(&self) -> bool {
        self.wait.unwrap_or(true)
    }

    /// The objects of an entry that is not a chart.
    pub(crate) fn objects(&self) -> &[Value] {
        self.from.as_ref().map_or(&[], ManifestSource::objects)
    }

    /// Returns the faults of this entry, each with the name of its field.
    fn faults(&self, earlier: &[Self]) -> Vec<(&'static str, String)> {
        let name = &self.name;
        let is_present = self.state == State::Present;
        let is_url = self.from.as_ref().is_some_and(ManifestSource::is_url);
        let repository_and_version = [self.repository.as_deref(), self.version.as_deref()];
        let remote = self.chart.as_ref().and_then(|chart| chart.remote(repository_and_version));
        let chart_digest = remote.as_ref().and_then(RemoteChart::digest);
        let is_digest = |text: &str| text.len() == 64 && text.chars().all(|c| c.is_ascii_hexdigit());
        let is_exact = |text: &String| {
            text.split(['-', '+']).next().is_some_and(|numbers| {
                numbers.trim_start_matches('v').split('.').all(|it| it.parse::<u64>().is_ok())
                    && numbers.matches('.').count() == 2
            })
        };
        let of_charts = [
            ("repository", self.repository.is_some()),
            ("version", self.version.is_some()),
            ("values", self.values.is_some()),
            ("valuesFiles", !self.values_files.is_empty()),
        ];
        let misplaced = of_charts
            .into_iter()
            .find(|(_, is_set)| *is_set && self.chart.is_none() && is_present)
            .map(|(field, _)| field);
        let rules = [
            (
                "name",
                !is_valid_subdomain(name) || name.len() > NAME_LENGTH_LIMIT,
                format!("a name has at most {NAME_LENGTH_LIMIT} lowercase letters, digits, - and ."),
            ),
            (
                "name",
                earlier.iter().any(|other| other.name == *name),
                format!("two entries have the name {name}"),
            ),
            (
                "name",
                is_present && self.from.is_some() == self.chart.is_some(),
                format!("{name} needs either from or chart"),
            ),
            (
                "namespace",
                !is_valid_subdomain(self.namespace()) || self.namespace().contains('.'),
                "a namespace has lowercase letters, digits and -".into(),
            ),
            (
                "from",
                is_present && is_url && self.sha256.is_none(),
                "a URL needs the field sha256; get its value: curl -L URL | sha256sum".into(),
            ),
            (
                "sha256",
                self.sha256.as_ref().is_some_and(|text| !is_digest(text)),
                "a digest has 64 hexadecimal digits".into(),
            ),
            (
                "sha256",
                is_present && self.sha256.is_some() && !is_url,
                "only a URL in the field from has a digest".into(),
            ),
            (
                "chart",
                is_present
                    && remote.is_some()
                    && !self.version.as_ref().map_or(chart_digest.is_some(), is_exact),
                "a chart that is downloaded needs an exact version, such as 3.13.0".into(),
            ),
            (
                "chart",
                remote.as_ref().is_some_and(|it| it.registry().is_some() && has_login(&it.name)),
                "an oci:// address cannot have a login; remove it, and run: helm registry login REGISTRY"
                    .into(),
            ),
            (
                "chart",
                is_present && chart_digest.is_some_and(|text| !is_digest(text)),
                "a digest has 64 hexadecimal digits".into(),
            ),
            (
                "repository",
                is_present
                    && self.repository.as_ref().is_some_and(|url| !url.is_empty())
                    && self.chart.as_ref().is_some_and(Chart::is_url),
                "a chart with a whole address needs no repository".into(),
            ),
            (
                "values",
                self.values.as_ref().is_some_and(|values| !values.is_object()),
                "values must be a map; name files under valuesFiles".into(),
            ),
            ("timeout", Self::timeout_of(Some(self)).is_zero(), "it must be longer than 0s".into()),
            (
                misplaced.unwrap_or_default(),
                misplaced.is_some(),
                "only an entry with a chart has this field".into(),
            ),
        ];
        rules
            .into_iter()
            .filter(|(_, is_broken, _)| *is_broken)
            .map(|(field, _, message)| (field, message))
            .collect()
    }

    fn read(&mut self, path: &Path, host: &dyn Observe, download: Download<'_>) -> Result<(), Vec<Fault>> {
        if let Some(source) = &mut self.from {
            source.read(path, host, (download, self.sha256.as_deref()))?;
        }
        if let Some(chart) = &mut self.chart {
            let repository_and_version = [self.repository.as_deref(), self.version.as_deref()];
            let mut values = values::read(&mut self.values_files, path, host)?;
            self.values.iter().for_each(|own| values::merge(&mut values, own));
            chart.read(path, host, repository_and_version, values).map_err(|fault| vec![fault])?;
        }
        Ok(())
    }
}

impl ClusterFile {
    /// Returns the faults of the entries in `manifests`, each with its number and field.
    pub(super) fn faults_of_manifests(&self) -> Vec<(usize, &'static str, String)> {
        let entries = self.manifests.as_ref().map_or(&[][..], |manifests| &manifests.entries);
        let faults_of = |(number, entry): (usize, &ManifestEntry)| {
            entry
                .faults(entries.get(..number).unwrap_or_default())
                .into_iter()
                .map(move |(field, message)| (number, field, message))
        };
        entries.iter().enumerate().flat_map(faults_of).collect()
    }

    /// Reads and downloads what the entries of `manifests` name. Without this, a plan leaves the cluster's objects alone.
    pub fn read_manifests(
        &mut self,
        path: &Path,
        host: &dyn Observe,
        download: Download<'_>,
    ) -> Result<(), FleetError> {
        let Some(manifests) = &mut self.manifests else { return Ok(()) };
        let present = manifests.entries.iter_mut().filter(|entry| entry.state == State::Present);
        let mut faults: Vec<Fault> =
            present.filter_map(|entry| entry.read(path, host, download).err()).flatten().collect();
        let count: usize = manifests.entries.iter().map(|entry| entry.objects().len()).sum();
        if count > OBJECTS_LIMIT {
            let message =
                format!("the manifests have {count} objects, and at most {OBJECTS_LIMIT} are supported");
            faults.push(Fault::at(path.display(), message));
        }
        manifests.is_read = faults.is_empty();
        if manifests.is_read { Ok(()) } else { Err(FleetError::File { path: path.into(), faults }) }
    }

    /// The entries of `manifests`, if the file has the field and they were read.
    pub(crate) fn manifest_entries(&self) -> Option<&[ManifestEntry]> {
        self.manifests
            .as_ref()
            .filter(|manifests| manifests.is_read)
            .map(|manifests| manifests.entries.as_slice())
    }
}

#[cfg(test)]
mod other_tools;
#[cfg(test)]
mod tests;
