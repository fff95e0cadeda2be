//! Runs the `helm` of this machine. It reaches the cluster through a host, with credentials that never touch this machine's disk.

use std::io::{self, Write};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use kubeadm::config::object_file;
use lifecycle::addons::manifests::{Objects, ReleaseState, release_labels, without_secrets};
use serde_json::Value;

use super::provided_kinds::ProvidedKinds;
use crate::api_access::with_kubeconfig;
use crate::connection::Connection;
use crate::file::{Chart, ManifestEntry};

/// Variables with which Helm would reach another cluster, or store releases elsewhere.
const OVERRIDES: [&str; 10] = [
    "HELM_DRIVER",
    "HELM_KUBEAPISERVER",
    "HELM_KUBEASGROUPS",
    "HELM_KUBEASUSER",
    "HELM_KUBECAFILE",
    "HELM_KUBECONTEXT",
    "HELM_KUBEINSECURE_SKIP_TLS_VERIFY",
    "HELM_KUBETLS_SERVER_NAME",
    "HELM_KUBETOKEN",
    "HELM_DEBUG",
];
/// How many lines at the end of Helm's errors are shown.
const ERROR_LINES: usize = 8;
const HELM_MISSING: &str =
    "a chart needs helm 3.13 or later on this machine; see https://helm.sh/docs/intro/install";

/// Why Helm has failed.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum HelmError {
    /// Helm did not start.
    NotRun(String),
    /// What Helm has printed, without secrets.
    Failed(String),
}

impl HelmError {
    pub fn reason(self) -> String {
        let (Self::NotRun(reason) | Self::Failed(reason)) = self;
        reason
    }
}

/// The objects in the directories `crds` of a chart and of its enabled subcharts.
pub(super) struct ChartDefinitions {
    pub objects: Vec<Value>,
    /// A whole shell command without secrets, including its `kubectl apply --server-side --force-conflicts`, that updates
    /// these objects. `helm show crds` would not do: it also prints those of disabled subcharts, Helm 3 joins the files
    /// without a separator, and Helm 4 prints lines about the download among them.
    pub update_command: String,
}

/// A Helm release.
#[derive(Clone, Copy)]
pub(super) struct Release<'a> {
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
        let version = format!("--kube-version={kubernetes_version}");
        let kinds: Vec<String> = provided.names().map(|name| format!("--api-versions={name}")).collect();
        let mut words = vec!["template", "--include-crds", "--skip-tests", &version];
        words.extend(kinds.iter().map(String::as_str));
        objects(&run(self.command(&words, Some(chart)), Some(chart))?)
    }

    /// What Helm installs from the directories `crds` of a chart and of its enabled subcharts, and never updates.
    pub fn definitions(self, chart: &Chart, kubernetes_version: &str) -> Result<ChartDefinitions, HelmError> {
        let version = format!("--kube-version={kubernetes_version}");
        let render =
            |flag| objects(&run(self.command(&["template", flag, &version], Some(chart)), Some(chart))?);
        let (mut objects, templates) = (render("--include-crds=true")?, render("--include-crds=false")?);
        objects.truncate(objects.len().saturating_sub(templates.len()));
        let update_command =
            "helm show crds CHART | kubectl apply --server-side --force-conflicts -f -".into();
        Ok(ChartDefinitions { objects, update_command })
    }

    /// Renders a chart as an upgrade or installation in this cluster would.
    pub fn dry_run(self, member: &Connection, chart: &Chart) -> Result<Vec<Value>, HelmError> {
        let printed = self.run_in(
            member,
            &["upgrade", "--install", "--reset-values", "--dry-run=server", "--output=json"],
            Some(chart),
        )?;
        // Helm may print something about the download first.
        let release = printed
            .lines()
            .rev()
            .find_map(|line| serde_json::from_str::<Value>(line).ok().filter(Value::is_object));
        objects(
            release.ok_or_else(|| HelmError::Failed("helm has printed no release".into()))?["manifest"]
                .as_str()
                .unwrap_or_default(),
        )
    }

    /// The objects of a revision.
    pub fn objects(self, member: &Connection, revision: u64) -> Result<Vec<Value>, HelmError> {
        objects(&self.run_in(member, &["get", "manifest", &format!("--revision={revision}")], None)?)
    }

    /// The objects of a revision, without those that the chart marks to be kept.
    pub fn deletable_objects(self, member: &Connection, revision: u64) -> Result<Vec<Value>, HelmError> {
        let mut objects = self.objects(member, revision)?;
        objects.retain(|object| object["metadata"]["annotations"]["helm.sh/resource-policy"] != "keep");
        Ok(objects)
    }

    /// Those objects of the release that must stay as they are. A finished Job may delete itself.
    pub fn lasting(self, mut all: Vec<Value>) -> Objects {
        all.retain(|object| object["kind"] != "Job");
        Objects { all, namespace: self.namespace.into(), is_of_release: true }
    }

    /// Installs or upgrades the release. Helm waits only for its hooks.
    pub fn deploy(
        self,
        member: &Connection,
        chart: &Chart,
        present: Option<&ReleaseState>,
        timeout: Duration,
    ) -> Result<(), HelmError> {
        let (labels, timeout) = (
            format!("--labels={}", release_labels(present, chart.inputs.expose())),
            format!("--timeout={}ms", timeout.as_millis()),
        );
        let words = ["upgrade", "--install", "--reset-values", "--create-namespace", &labels, &timeout];
        // Helm 4 would apply on the server's side, and fail on a field that somebody has edited. Helm 3 does not know the flag.
        let is_third = run(helm(&["version", "--short"]), None)?.trim_start_matches('v').starts_with("3.");
        let words: Vec<&str> =
            words.into_iter().chain((!is_third).then_some("--server-side=false")).collect();
        self.run_in(member, &words, Some(chart)).map(drop)
    }

    /// Uninstalls the release. Helm waits only for its hooks.
    pub fn uninstall(self, member: &Connection, timeout: Duration) -> Result<(), HelmError> {
        self.run_in(member, &["uninstall", &format!("--timeout={}ms", timeout.as_millis())], None).map(drop)
    }

    fn command(self, words: &[&str], chart: Option<&Chart>) -> Command {
        let mut command = helm(words);
        command.arg(self.name).arg(format!("--namespace={}", self.namespace));
        command.args(chart.map(|_| "--values=-")).args(chart.iter().flat_map(|chart| &chart.arguments));
        command
    }

    fn run_in(self, member: &Connection, words: &[&str], chart: Option<&Chart>) -> Result<String, HelmError> {
        with_kubeconfig(member, self.command(words, chart), |helm| run(helm, chart))
            .map_err(HelmError::NotRun)?
    }
}

/// Whether Helm can load a chart, or download it.
pub(super) fn is_available(chart: &Chart) -> bool {
    let mut command = helm(&["show", "chart"]);
    command.args(&chart.arguments);
    run(command, None).is_ok()
}

#[allow(
    clippy::disallowed_methods,
    reason = "Helm needs the user's environment for repositories and registries"
)]
fn helm(words: &[&str]) -> Command {
    let mut command = Command::new("helm");
    command.args(words).env("KUBECONFIG", "/dev/null");
    OVERRIDES.iter().for_each(|name| _ = command.env_remove(name));
    command
}

fn not_run(error: impl ToString) -> HelmError {
    HelmError::NotRun(error.to_string())
}

/// Runs Helm with a chart's values as its input, and returns what it prints.
fn run(mut helm: Command, chart: Option<&Chart>) -> Result<String, HelmError> {
    let not_started = |e: io::Error| {
        not_run(if e.kind() == io::ErrorKind::NotFound {
            HELM_MISSING.into()
        } else {
            format!("cannot run helm: {e}")
        })
    };
    let mut child = helm
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(not_started)?;
    let (input, values) = (child.stdin.take(), chart.map_or("", |chart| chart.values.expose()));
    let output = thread::scope(|scope| {
        scope.spawn(move || input.map(|mut pipe| pipe.write_all(values.as_bytes())));
        child.wait_with_output()
    });
    let output = output.map_err(not_started)?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let printed = without_secrets(&String::from_utf8_lossy(&output.stderr));
    let lines: Vec<&str> = printed.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let last = lines.get(lines.len().saturating_sub(ERROR_LINES)..).unwrap_or_default();
    Err(HelmError::Failed(format!("helm has failed: {}", last.join(" "))))
}

fn objects(manifest: &str) -> Result<Vec<Value>, HelmError> {
    object_file::parse(manifest)
        .map_err(|e| HelmError::Failed(format!("the chart's manifest cannot be read: {e}")))
}
