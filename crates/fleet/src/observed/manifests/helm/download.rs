//! Downloads a chart once, with the user's logins. Only `helm pull` does so: other commands of Helm 3 prefer a directory with the
//! chart's name to the repository.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use host::ShellWord;
use kubeadm::secrets;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::HelmError;
use super::program::{Helm, HelmVersion, OLDEST_VERSION, failure, run, run_with_limit};
use crate::file::{Chart, ChartSource, DownloadedChart, MANIFESTS_SIZE_LIMIT, RemoteChart};

/// The first Helm that takes a digest in an `oci://` address.
const VERSION_WITH_DIGESTS: HelmVersion = [3, 17];
/// What Helm prints, in lower case, when a server wants a login or rejects it. The word after `basic` is redacted by then.
const LOGIN_ERRORS: [&str; 5] = ["unauthorized", "forbidden", "denied", "authorization failed", ": basic "];

impl Helm<'_> {
    /// The arguments that name a chart, which is downloaded if necessary.
    pub(super) fn locate(&self, chart: &Chart) -> Result<Vec<String>, HelmError> {
        self.require(OLDEST_VERSION, "a chart")?;
        let path = match &chart.source {
            ChartSource::Directory(path) | ChartSource::Archive(path) => path.clone(),
            ChartSource::Remote(remote) => match archive_in(self.download(chart, remote)?.directory.path()) {
                Ok(archive) => archive,
                Err(error) if secret_url(remote).is_some() => return Err(error),
                // A wrapper of Helm may not share this machine's temporary directory.
                Err(_) => return Ok(remote.arguments()),
            },
        };
        Ok(vec!["--".into(), path.display().to_string()])
    }

    pub(super) fn download<'c>(
        &self,
        chart: &'c Chart,
        remote: &RemoteChart,
    ) -> Result<&'c DownloadedChart, HelmError> {
        let download = || {
            let directory = temporary_directory()?;
            let command =
                self.pull(remote, directory.path()).map_err(|error| with_login_help(error, remote))?;
            Ok(DownloadedChart { directory, command })
        };
        let downloaded = chart.download.get_or_init(|| download().map_err(HelmError::reason));
        downloaded.as_ref().map_err(|reason| HelmError::NotRun(reason.clone()))
    }

    /// Returns the command with which the user can download the same chart.
    fn pull(&self, remote: &RemoteChart, destination: &Path) -> Result<String, HelmError> {
        if remote.digest().is_some() {
            self.require(VERSION_WITH_DIGESTS, "a chart with a digest")?;
        }
        if let Some(url) = secret_url(remote) {
            return self.pull_privately(url, remote, destination).map(|()| shown_command(remote));
        }
        let Some(url) = &remote.repository else {
            return run(self.pull_command(remote, destination), "").map(|_| shown_command(remote));
        };
        let mut last_error = None;
        for added in
            self.repositories().iter().filter(|it| it.url.trim_end_matches('/') == url.trim_end_matches('/'))
        {
            match self.pull_from_added(&added.name, None, remote, destination) {
                Ok(command) => return Ok(command),
                Err(error) => last_error = Some(error),
            }
        }
        last_error.map_or_else(
            || run(self.pull_command(remote, destination), "").map(|_| shown_command(remote)),
            Err,
        )
    }

    /// Gives Helm the URL in a private file, because other users of this machine can read a command line.
    fn pull_privately(&self, url: &str, remote: &RemoteChart, destination: &Path) -> Result<(), HelmError> {
        let directory = temporary_directory()?;
        let write = |name: &str, content: Value| {
            let mut file = tempfile::Builder::new().prefix(name).rand_bytes(0).tempfile_in(&directory)?;
            file.write_all(content.to_string().as_bytes()).map(|()| file)
        };
        let list = json!({ "repositories": [{ "name": "chart", "url": url }] });
        let list = write("repositories.yaml", list).map_err(not_stored)?;
        if remote.repository.is_some() {
            return self.pull_from_added("chart", Some(list.path()), remote, destination).map(drop);
        }
        // Helm reads the URL of an archive from no other file than the cached index of a repository.
        let entry = json!({ "apiVersion": "v2", "name": "archive", "version": "1.0.0", "urls": [url] });
        let index = json!({ "apiVersion": "v1", "entries": { "archive": [entry] } });
        let _index = write("chart-index.yaml", index).map_err(not_stored)?;
        let listed = RemoteChart { repository: None, name: "chart/archive".into(), version: None };
        let mut helm = self.pull_command(&listed, destination);
        helm.env("HELM_REPOSITORY_CACHE", directory.path()).env("HELM_REPOSITORY_CONFIG", list.path());
        run(helm, "").map(drop)
    }

    /// Helm uses the login of a repository only if it is given by its name, and then relies on a cached index. A new one is
    /// downloaded, and the user's cache stays as it is. `list` replaces the user's list of repositories.
    fn pull_from_added(
        &self,
        repository: &str,
        list: Option<&Path>,
        remote: &RemoteChart,
        destination: &Path,
    ) -> Result<String, HelmError> {
        let cache = temporary_directory()?;
        let run_with_cache = |mut helm: Command| {
            helm.env("HELM_REPOSITORY_CACHE", cache.path())
                .envs(list.map(|list| ("HELM_REPOSITORY_CONFIG", list)));
            run_with_limit(helm, "", MANIFESTS_SIZE_LIMIT)
        };
        let updated = run_with_cache(self.command(["repo", "update", "--", repository]))?;
        // Helm prints the cause of a failed update on an indented line of its standard output, and Helm 3 then exits with 0.
        if let Some((_, cause)) = updated.printed.split_once("\n\t") {
            return Err(failure(cause.lines().next().unwrap_or_default()));
        }
        updated.checked()?;
        let named =
            RemoteChart { repository: None, name: format!("{repository}/{}", remote.name), ..remote.clone() };
        run_with_cache(self.pull_command(&named, destination))?.checked()?;
        Ok(format!(
            "{} && {}",
            ShellWord::line(["helm", "repo", "update", repository]),
            shown_command(&named)
        ))
    }

    fn pull_command(&self, remote: &RemoteChart, destination: &Path) -> Command {
        let mut command = self.command(["pull", "--destination"]);
        command.arg(destination).args(remote.arguments());
        command
    }
}

/// The URL of the chart's repository or archive, if it has a login or a token.
fn secret_url(remote: &RemoteChart) -> Option<&str> {
    let archive = Some(&remote.name).filter(|name| remote.registry().is_none() && name.contains(['@', '?']));
    remote.repository.as_ref().or(archive).map(String::as_str).filter(|url| secrets::value(url) != *url)
}

fn shown_command(remote: &RemoteChart) -> String {
    // The part before the `@` of a digest is no login.
    let name = if remote.digest().is_some() { remote.name.clone() } else { secrets::value(&remote.name) };
    let arguments =
        RemoteChart { repository: remote.repository.as_deref().map(secrets::value), name, ..remote.clone() }
            .arguments();
    format!(
        "helm pull {}",
        ShellWord::line(arguments.iter().map(String::as_str).filter(|word| *word != "--"))
    )
}

fn with_login_help(error: HelmError, remote: &RemoteChart) -> HelmError {
    let is_about_login =
        |reason: &str| LOGIN_ERRORS.iter().any(|words| reason.to_lowercase().contains(words));
    let word = |text: &str| ShellWord::new(&secrets::value(text));
    let login = match (&remote.repository, remote.registry()) {
        (Some(url), _) if secrets::value(url) == *url => {
            format!("helm repo add NAME {} --force-update", word(url))
        }
        (_, Some(registry)) => format!("helm registry login {}", word(registry)),
        _ => return error,
    };
    match error {
        HelmError::Failed(reason) if is_about_login(&reason) => {
            HelmError::Failed(format!("{reason}; if the chart needs a login, run: {login} --username USER"))
        }
        other => other,
    }
}

/// The file that Helm has written into an empty directory.
pub(super) fn archive_in(directory: &Path) -> Result<PathBuf, HelmError> {
    let found =
        directory.read_dir().and_then(|mut entries| entries.next().transpose()).map_err(not_stored)?;
    found.map(|entry| entry.path()).ok_or_else(|| not_stored(io::Error::other("helm has written no file")))
}

pub(super) fn temporary_directory() -> Result<TempDir, HelmError> {
    tempfile::Builder::new().prefix("kubewright-chart-").tempdir().map_err(not_stored)
}

pub(super) fn not_stored(error: io::Error) -> HelmError {
    HelmError::NotRun(format!(
        "cannot keep the chart in a temporary directory: {error}; set TMPDIR to another one"
    ))
}
