//! Finds the CRDs that Helm installs from the directories `crds` of a chart, without rendering its templates.
//!
//! Templates are slow, and may fail without a cluster. Helm decides which subcharts are enabled on an outline of the chart, which
//! has no templates, and a numbered comment in place of each file of CRDs.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use host::ShellWord;
use serde_json::Value;

use super::download::{archive_in, not_stored, temporary_directory};
use super::program::{Helm, OLDEST_VERSION, run};
use super::{HelmError, Release, objects};
use crate::file::{Chart, ChartSource, MANIFESTS_SIZE_LIMIT};

/// The files that decide which subcharts are enabled.
const SETTINGS: [&str; 3] = ["Chart.yaml", "requirements.yaml", "values.yaml"];
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];
/// The beginning of the comment that stands for a file of CRDs.
const MARKER: &str = "# definitions ";
/// Helm's limit for the files of a chart together.
const CHART_SIZE_LIMIT: u64 = 100 << 20;

/// The objects in the directories `crds` of a chart and of its enabled subcharts.
#[derive(Debug)]
pub(crate) struct ChartDefinitions {
    pub objects: Vec<Value>,
    /// A whole shell command without secrets, including its `kubectl apply --server-side --force-conflicts`, that updates
    /// these objects. `helm show crds` would not do: it also prints those of disabled subcharts, Helm 3 joins the files
    /// without a separator, and Helm 4 prints lines about the download among them.
    pub update_command: String,
}

/// A file of a chart, with its path in the unpacked archive.
struct ChartFile {
    path: String,
    content: Vec<u8>,
}

/// The parts of a chart's archive that concern its CRDs.
#[derive(Default)]
struct Outline {
    settings: Vec<ChartFile>,
    /// Each file of CRDs, with its chart's directory.
    definitions: Vec<(String, ChartFile)>,
    /// The paths of subcharts that are archives themselves. An outer one comes first.
    archives: Vec<String>,
}

impl Helm<'_> {
    pub(super) fn definitions(
        &self,
        release: Release<'_>,
        chart: &Chart,
        kubernetes_version: &str,
    ) -> Result<ChartDefinitions, HelmError> {
        self.require(OLDEST_VERSION, "a chart")?;
        let scratch = temporary_directory()?;
        let whole_path =
            |path: &Path| std::path::absolute(path).map(|path| ShellWord::of(&path)).map_err(unreadable);
        let (archive, fetch_command) = match &chart.source {
            ChartSource::Archive(path) => (path.clone(), format!("cp {} .", whole_path(path)?)),
            ChartSource::Directory(path) => {
                let mut package = self.command(["package", "--destination"]);
                package.arg(scratch.path()).arg("--").arg(path);
                run(package, "")?;
                (archive_in(scratch.path())?, format!("helm package {}", whole_path(path)?))
            }
            ChartSource::Remote(remote) => {
                let downloaded = self.download(chart, remote)?;
                (archive_in(downloaded.directory.path())?, downloaded.command.clone())
            }
        };
        #[allow(
            clippy::disallowed_methods,
            reason = "the archive is the one that Helm reads on this machine"
        )]
        let outline = File::open(archive).and_then(Outline::read).map_err(unreadable)?;
        let mut enabled: BTreeSet<usize> = (0..outline.definitions.len()).collect();
        if outline.definitions.iter().any(|(directory, _)| directory.contains('/')) {
            let mut file =
                tempfile::Builder::new().suffix(".tgz").tempfile_in(scratch.path()).map_err(not_stored)?;
            outline.write(&mut file).map_err(not_stored)?;
            let version = format!("--kube-version={kubernetes_version}");
            let mut template = release.command(self, &["template", "--include-crds", &version, "--values=-"]);
            template.arg("--").arg(file.path());
            let printed = run(template, chart.values.expose())?;
            enabled = printed.lines().filter_map(|line| line.strip_prefix(MARKER)?.parse().ok()).collect();
        }
        outline.definitions_among(&enabled, &fetch_command)
    }
}

impl Outline {
    fn read(archive: impl Read) -> io::Result<Self> {
        let (mut outline, mut allowance) = (Self::default(), CHART_SIZE_LIMIT);
        let mut packed = outline.add(archive, "", &mut allowance)?;
        while let Some(ChartFile { path, content }) = packed.pop() {
            let directory = path.trim_end_matches(|letter| letter != '/');
            packed.extend(outline.add(content.as_slice(), directory, &mut allowance)?);
            outline.archives.push(path);
        }
        Ok(outline)
    }

    /// Adds an archive as if it were unpacked in `directory`, and returns the subcharts in it that are archives.
    fn add(
        &mut self,
        archive: impl Read,
        directory: &str,
        allowance: &mut u64,
    ) -> io::Result<Vec<ChartFile>> {
        let (mut archive, mut packed) = (tar::Archive::new(GzDecoder::new(archive)), Vec::new());
        for entry in archive.entries()? {
            let mut entry = entry?;
            let too_large = || io::Error::other(format!("it has more than {} MiB", CHART_SIZE_LIMIT >> 20));
            *allowance = allowance.checked_sub(entry.size()).ok_or_else(too_large)?;
            if !entry.header().entry_type().is_file() {
                continue;
            }
            let path =
                format!("{directory}{}", String::from_utf8_lossy(&entry.path_bytes()).replace('\\', "/"));
            let (chart, name) = split_at_chart(&path);
            let mut load = || {
                let mut content = Vec::new();
                entry.read_to_end(&mut content).map(|_| ChartFile { path: path.clone(), content })
            };
            let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
            if SETTINGS.contains(&name) {
                self.settings.push(load()?);
            } else if name.starts_with("crds/")
                && EXTENSIONS.iter().any(|it| it.eq_ignore_ascii_case(extension))
            {
                self.definitions.push((chart.to_owned(), load()?));
            } else if name.strip_prefix("charts/").is_some_and(|it| !it.starts_with(['_', '.']))
                && extension == "tgz"
            {
                packed.push(load()?);
            }
        }
        Ok(packed)
    }

    fn write(&self, file: impl Write) -> io::Result<()> {
        let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::none()));
        let mut append = |path: &str, content: &[u8]| {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            archive.append_data(&mut header, path, content)
        };
        self.settings.iter().try_for_each(|file| append(&file.path, &file.content))?;
        for (number, (_, file)) in self.definitions.iter().enumerate() {
            append(&file.path, format!("{MARKER}{number}\n").as_bytes())?;
        }
        archive.into_inner()?.finish().map(drop)
    }

    /// `fetch_command` puts the chart's archive into the current directory.
    fn definitions_among(
        &self,
        enabled: &BTreeSet<usize>,
        fetch_command: &str,
    ) -> Result<ChartDefinitions, HelmError> {
        let files: Vec<_> = enabled.iter().filter_map(|number| self.definitions.get(*number)).collect();
        if files.iter().map(|(_, file)| file.content.len()).sum::<usize>() > MANIFESTS_SIZE_LIMIT {
            return Err(HelmError::too_large());
        }
        let parse = |file: &ChartFile| {
            objects(&host::text::lossy(&file.content))
                .map_err(|error| HelmError::Failed(format!("{}: {}", file.path, error.reason())))
        };
        let mut all = Vec::new();
        for (_, file) in &files {
            all.extend(parse(file)?);
        }
        let unpack = |path: &String| {
            let directory = path.trim_end_matches(|letter| letter != '/');
            format!(" && {}", ShellWord::line(["tar", "-xzf", path, "-C", directory]))
        };
        let directories: BTreeSet<String> = files.iter().map(|(chart, _)| format!("{chart}/crds")).collect();
        let update_command = format!(
            "(cd \"$(mktemp -d)\" && {fetch_command} && tar -xzf *{} && kubectl apply --server-side --force-conflicts -R {})",
            self.archives.iter().map(unpack).collect::<String>(),
            ShellWord::line(directories.iter().flat_map(|directory| ["-f", directory])),
        );
        Ok(ChartDefinitions { objects: all, update_command })
    }
}

/// Splits a path in an archive into the directory of the innermost chart, and the path within that chart.
fn split_at_chart(path: &str) -> (&str, &str) {
    let mut name = path.split_once('/').map_or("", |(_, name)| name);
    while let Some((_, inner)) = name.strip_prefix("charts/").and_then(|below| below.split_once('/')) {
        name = inner;
    }
    (path.strip_suffix(name).unwrap_or(path).trim_end_matches('/'), name)
}

fn unreadable(error: io::Error) -> HelmError {
    HelmError::NotRun(format!("the chart's archive cannot be read: {error}"))
}
