//! Works on releases with the `helm` of this machine. It reaches the cluster through a host, with credentials that never touch
//! this machine's disk.

mod definitions;
mod download;
mod program;

use std::process::Command;
use std::time::Duration;

use kubeadm::config::object_file;
use lifecycle::addons::manifests::{ReleaseState, release_labels};
use serde::Deserialize;
use serde_json::Value;

use super::provided_kinds::ProvidedKinds;
use crate::connection::Connection;
use crate::connection::api_access::with_kubeconfig;
use crate::file::{Chart, MANIFESTS_SIZE_LIMIT, ManifestEntry};
pub(crate) use definitions::ChartDefinitions;
use program::{Helm, run, run_with_limit};

static HELM: Helm<'static> = Helm::new("helm");

/// The size limit of a release as JSON, which has the chart's files and the hooks beside the manifest.
const RELEASE_SIZE_LIMIT: usize = 4 * MANIFESTS_SIZE_LIMIT;

/// Why Helm has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HelmError {
    /// No change of the cluster would help: Helm is missing or too old, or the chart cannot be downloaded or is too large.
    NotRun(String),
    /// What Helm has printed, without secrets.
    Failed(String),
}

impl HelmError {
    pub fn reason(self) -> String {
        let (Self::NotRun(reason) | Self::Failed(reason)) = self;
        reason
    }

    fn too_large() -> Self {
        Self::NotRun(format!(
            "the chart's manifest has more than {} MiB; turn off parts of the chart with its values, or split it",
            MANIFESTS_SIZE_LIMIT >> 20
        ))
    }
}

/// A Helm release.
#[derive(Clone, Copy)]
pub(crate) struct Release<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
}

impl<'a> Release<'a> {
    pub fn of(entry: &'a ManifestEntry) -> Self {
        Self { name: &entry.name, namespace: entry.namespace() }
    }

    /// Renders a chart without a cluster, with the definitions that it installs first.
    pub fn template(
        self,
        chart: &Chart,
        kubernetes_version: &str,
        provided: &ProvidedKinds,
    ) -> Result<Vec<Value>, HelmError> {
        HELM.template(self, chart, kubernetes_version, provided)
    }

    /// What Helm installs from the directories `crds` of a chart and of its enabled subcharts, and never updates.
    pub fn definitions(self, chart: &Chart, kubernetes_version: &str) -> Result<ChartDefinitions, HelmError> {
        HELM.definitions(self, chart, kubernetes_version)
    }

    /// Renders a chart as an upgrade or installation in this cluster would.
    pub fn dry_run(self, member: &Connection, chart: &Chart) -> Result<Vec<Value>, HelmError> {
        let words = ["upgrade", "--install", "--reset-values", "--dry-run=server", "--output=json"];
        let command = self.command_with_chart(&HELM, &words, chart)?;
        let printed = in_cluster(member, command, |helm| {
            run_with_limit(helm, chart.values.expose(), RELEASE_SIZE_LIMIT)?.checked()
        })?;
        objects(&manifest_of_release(printed)?)
    }

    /// The objects of a revision.
    pub fn objects(self, member: &Connection, revision: u64) -> Result<Vec<Value>, HelmError> {
        let command = self.command(&HELM, &["get", "manifest", &format!("--revision={revision}")]);
        objects(&in_cluster(member, command, |helm| run(helm, ""))?)
    }

    /// The objects of a revision, without those that the chart marks to be kept.
    pub fn deletable_objects(self, member: &Connection, revision: u64) -> Result<Vec<Value>, HelmError> {
        let mut objects = self.objects(member, revision)?;
        objects.retain(|object| object["metadata"]["annotations"]["helm.sh/resource-policy"] != "keep");
        Ok(objects)
    }

    /// The hooks of the latest revision.
    pub fn hooks(self, member: &Connection) -> Result<Vec<Value>, HelmError> {
        objects(&in_cluster(member, self.command(&HELM, &["get", "hooks"]), |helm| run(helm, ""))?)
    }

    /// Installs or upgrades the release. Helm waits only for its hooks.
    pub fn deploy(
        self,
        member: &Connection,
        chart: &Chart,
        present: Option<&ReleaseState>,
        timeout: Duration,
    ) -> Result<(), HelmError> {
        let labels = format!("--labels={}", release_labels(present, chart.inputs.expose()));
        let timeout = format!("--timeout={}ms", timeout.as_millis());
        let mut words =
            vec!["upgrade", "--install", "--reset-values", "--create-namespace", &labels, &timeout];
        // Helm 4 would apply on the server's side, and fail on a field that somebody has edited. Helm 3 does not know the flag.
        words.extend(HELM.version()?.is_none_or(|[major, _]| major > 3).then_some("--server-side=false"));
        let command = self.command_with_chart(&HELM, &words, chart)?;
        in_cluster(member, command, |helm| run(helm, chart.values.expose())).map(drop)
    }

    /// Uninstalls the release. Helm waits only for its hooks.
    pub fn uninstall(self, member: &Connection, timeout: Duration) -> Result<(), HelmError> {
        let command = self.command(&HELM, &["uninstall", &format!("--timeout={}ms", timeout.as_millis())]);
        in_cluster(member, command, |helm| run(helm, "")).map(drop)
    }

    fn command(self, helm: &Helm<'_>, words: &[&str]) -> Command {
        let mut command = helm.command(words);
        command.arg(self.name).arg(format!("--namespace={}", self.namespace));
        command
    }

    /// A command that takes the chart's values as its input.
    fn command_with_chart(
        self,
        helm: &Helm<'_>,
        words: &[&str],
        chart: &Chart,
    ) -> Result<Command, HelmError> {
        let mut command = self.command(helm, words);
        command.arg("--values=-").args(helm.locate(chart)?);
        Ok(command)
    }
}

impl Helm<'_> {
    fn template(
        &self,
        release: Release<'_>,
        chart: &Chart,
        kubernetes_version: &str,
        provided: &ProvidedKinds,
    ) -> Result<Vec<Value>, HelmError> {
        let version = format!("--kube-version={kubernetes_version}");
        let kinds: Vec<String> = provided.names().map(|name| format!("--api-versions={name}")).collect();
        let mut words = vec!["template", "--include-crds", "--skip-tests", &version];
        words.extend(kinds.iter().map(String::as_str));
        let printed = run(release.command_with_chart(self, &words, chart)?, chart.values.expose())?;
        objects(without_download_report(&printed))
    }
}

/// Whether Helm can load a chart, or download it.
pub(crate) fn is_available(chart: &Chart) -> bool {
    let show =
        |arguments: Vec<String>| HELM.command(["show".into(), "chart".into()].into_iter().chain(arguments));
    HELM.locate(chart).is_ok_and(|arguments| run(show(arguments), "").is_ok())
}

fn in_cluster(
    member: &Connection,
    command: Command,
    run: impl FnOnce(Command) -> Result<String, HelmError>,
) -> Result<String, HelmError> {
    with_kubeconfig(member, command, run).map_err(HelmError::NotRun)?
}

/// Helm 4.2.1 to 4.2.4 print `Pulled:`, `Digest:` and remarks on the tag before the manifest of a chart that they download.
fn without_download_report(printed: &str) -> &str {
    if !printed.starts_with("Pulled: ") {
        return printed;
    }
    printed.split_once("\n---\n").map_or("", |(_, manifest)| manifest)
}

/// The manifest in the JSON of a release, which may follow a report of the download.
fn manifest_of_release(printed: String) -> Result<String, HelmError> {
    #[derive(Deserialize)]
    struct PrintedRelease {
        #[serde(default)]
        manifest: String,
    }
    let found = printed.lines().rev().find_map(|line| serde_json::from_str(line).ok());
    let PrintedRelease { manifest } =
        found.ok_or_else(|| HelmError::Failed("helm has printed no release".into()))?;
    if manifest.len() > MANIFESTS_SIZE_LIMIT { Err(HelmError::too_large()) } else { Ok(manifest) }
}

fn objects(manifest: &str) -> Result<Vec<Value>, HelmError> {
    object_file::parse(manifest)
        .map_err(|e| HelmError::Failed(format!("the chart's manifest cannot be read: {e}")))
}

#[cfg(test)]
#[cfg(unix)]
mod tests;
