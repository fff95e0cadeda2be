//! Loads the test cases, which are configurations and command lines, from `tests/differential`.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::sandbox::{Network, Seed};

/// Where the configuration of a case is inside its sandbox.
pub const CONFIG: &str = "/srv/config.yaml";

/// The version that the cases are written with. It is replaced by the version of the release under test.
const WRITTEN_FOR: &str = "1.37.0";

/// The shorthands that cases use for the first lines of a configuration document.
const KINDS: &[(&str, &str)] = &[
    ("@init", "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration"),
    (
        "@cluster",
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0",
    ),
    ("@kubelet", "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration"),
    ("@kube-proxy", "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration"),
];

/// Test data that cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("can't read {}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{} is not well-formed", path.display())]
    Malformed { path: PathBuf, source: Box<toml::de::Error> },
    /// A regular expression in the file is invalid.
    #[error("{} has a malformed pattern", path.display())]
    Pattern { path: PathBuf, source: Box<regex::Error> },
}

/// A test that is run with both programs.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Case {
    /// Unique within its file. `load_cases` prefixes it with the file's name.
    pub name: String,
    /// `since` and `until` are the first and last minor version that the case applies to.
    #[serde(default)]
    pub since: u64,
    #[serde(default = "forever")]
    pub until: u64,
    /// A configuration file. A line such as `@cluster` expands to the header of a document of that kind.
    #[serde(default)]
    pub config: String,
    /// More files, by absolute path.
    #[serde(default)]
    pub files: BTreeMap<String, String>,
    /// A shell script that runs before the programs. In it, `kubeadm` is the real kubeadm.
    #[serde(default)]
    pub prepare: String,
    /// Environment variables for the programs.
    #[serde(default)]
    pub environment: BTreeMap<String, String>,
    /// What the programs read from standard input.
    #[serde(default)]
    pub input: String,
    /// The addresses of the machine.
    #[serde(default)]
    pub network: Network,
    /// Command lines that replace the default ones.
    pub commands: Option<Vec<String>>,
    /// A script like `prepare` that runs only for the tests with an API server.
    #[serde(default)]
    pub object_prepare: String,
    /// Command lines that replace the default ones in the tests with an API server.
    pub object_commands: Option<Vec<String>>,
    /// For a refusal: both programs find the problem only after they have written something.
    #[serde(default)]
    pub writes: bool,
    /// The node that registers with the API server.
    #[serde(default = "default_node")]
    pub node: String,
    /// The API server's range of service addresses.
    #[serde(default = "default_service_range")]
    pub service_range: String,
    /// The API server's port.
    #[serde(default = "default_port")]
    pub port: u16,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Cases {
    case: Vec<Case>,
}

/// The default for `until`: the case applies to all later releases.
pub const fn forever() -> u64 {
    u64::MAX
}

fn default_service_range() -> String {
    "10.96.0.0/12".to_owned()
}

fn default_node() -> String {
    "node-1".to_owned()
}

const fn default_port() -> u16 {
    6443
}

impl Case {
    /// The files that the case needs in its sandbox.
    pub fn seeds(&self) -> Vec<Seed> {
        let config = Seed { path: CONFIG.to_owned(), content: self.config.clone() };
        let files =
            self.files.iter().map(|(path, content)| Seed { path: path.clone(), content: content.clone() });
        std::iter::once(config).chain(files).filter(|seed| !seed.content.is_empty()).collect()
    }
}

/// Loads the cases of a directory that apply to `release`, ordered by file name and then by position in the file.
pub fn load_cases(directory: &Path, release: &str) -> Result<Vec<Case>, DataError> {
    let read = |source| DataError::Read { path: directory.to_owned(), source };
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory).map_err(read)? {
        paths.push(entry.map_err(read)?.path());
    }
    paths.sort();
    let mut cases = Vec::new();
    for path in paths.iter().filter(|path| path.extension().is_some_and(|extension| extension == "toml")) {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let text = self::read(path)?.replace(WRITTEN_FOR, release.trim_start_matches('v'));
        let minor = minor_of(release);
        let fitting = parse::<Cases>(path, &text)?.case.into_iter();
        let fitting = fitting.filter(|case| (case.since..=case.until).contains(&minor));
        cases.extend(fitting.map(|case| Case {
            name: format!("{stem}/{}", case.name),
            config: expand(&case.config, release),
            ..case
        }));
    }
    Ok(cases)
}

/// The minor version of a release such as `v1.37.0`.
pub fn minor_of(release: &str) -> u64 {
    release.split('.').nth(1).and_then(|minor| minor.parse().ok()).unwrap_or_default()
}

pub fn read(path: &Path) -> Result<String, DataError> {
    fs::read_to_string(path).map_err(|source| DataError::Read { path: path.to_owned(), source })
}

/// Loads a TOML file.
pub fn load<T: DeserializeOwned>(path: &Path) -> Result<T, DataError> {
    parse(path, &read(path)?)
}

fn parse<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, DataError> {
    toml::from_str(text)
        .map_err(|error| DataError::Malformed { path: path.to_owned(), source: Box::new(error) })
}

fn expand(config: &str, release: &str) -> String {
    let expand_line = |line: &str| {
        let kind = KINDS.iter().find(|(word, _)| *word == line.trim_end());
        kind.map_or_else(
            || line.to_owned(),
            |(_, lines)| format!("{}\n", lines.replace(WRITTEN_FOR, release.trim_start_matches('v'))),
        )
    };
    config.split_inclusive('\n').map(expand_line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_for_documents_are_expanded_and_nothing_else() {
        let check = |config: &str, expected: &str| assert_eq!(expand(config, "v1.36.3"), expected);
        check("@init\na: b\n", "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\na: b\n");
        check("a: '@init'\n", "a: '@init'\n");
        check("a:\r\n\tb", "a:\r\n\tb");
    }

    #[test]
    fn the_cases_of_this_tree_can_be_read_and_have_names_of_their_own() {
        for directory in ["differential/cases", "differential/refusals"] {
            let cases =
                load_cases(&Path::new(env!("CARGO_MANIFEST_DIR")).join(directory), "v1.37.0").unwrap();
            assert!(cases.len() >= 60, "{directory} has {} cases", cases.len());
            let names: std::collections::BTreeSet<_> = cases.iter().map(|case| &case.name).collect();
            assert_eq!(names.len(), cases.len());
        }
    }
}
