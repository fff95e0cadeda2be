//! Runs the `helm` of this machine, with a limit on what it prints.

use std::ffi::OsStr;
use std::io::{self, Read, Write};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::thread::{self, Builder};

use host::portable::in_own_group;
use lifecycle::addons::manifests::without_secrets;
use serde::Deserialize;

use super::HelmError;
use crate::connection::interrupt;
use crate::file::MANIFESTS_SIZE_LIMIT;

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
/// How older releases of Helm 3 end their warnings about the permissions of the empty kubeconfig.
const KUBECONFIG_WARNING: &str = "This is insecure. Location: /dev/null";
const INSTALLATION_HELP: &str = "see https://helm.sh/docs/intro/install";
/// The first Helm with labels on releases, and with a dry run in the cluster.
pub(super) const OLDEST_VERSION: HelmVersion = [3, 13];

/// A major and a minor version.
pub(super) type HelmVersion = [u32; 2];

/// A Helm program, and what it has reported about itself.
pub(super) struct Helm<'a> {
    program: &'a str,
    version: OnceLock<Result<Option<HelmVersion>, HelmError>>,
    repositories: OnceLock<Vec<AddedRepository>>,
}

/// A repository of `helm repo add`. Only Helm reads its login.
#[derive(Deserialize)]
pub(super) struct AddedRepository {
    pub name: String,
    pub url: String,
}

/// The result of a run of Helm. Its texts may have secrets.
pub(super) struct HelmOutput {
    has_succeeded: bool,
    pub printed: String,
    errors: String,
}

impl HelmOutput {
    /// What Helm has printed, if it has succeeded.
    pub fn checked(self) -> Result<String, HelmError> {
        if self.has_succeeded { Ok(self.printed) } else { Err(failure(&self.errors)) }
    }
}

impl<'a> Helm<'a> {
    pub const fn new(program: &'a str) -> Self {
        Self { program, version: OnceLock::new(), repositories: OnceLock::new() }
    }

    /// A command that reaches no cluster.
    #[allow(
        clippy::disallowed_methods,
        reason = "Helm needs the user's environment for repositories and registries"
    )]
    pub fn command(&self, words: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Command {
        let mut command = Command::new(self.program);
        command.args(words).env("KUBECONFIG", "/dev/null");
        OVERRIDES.iter().for_each(|name| _ = command.env_remove(name));
        command
    }

    /// `None` for a build that has no version number.
    pub fn version(&self) -> Result<Option<HelmVersion>, HelmError> {
        let observe = || {
            let printed = run(self.command(["version", "--short"]), "")?;
            let mut numbers = printed.trim().trim_start_matches('v').split(['.', '+', '-']);
            let mut number = || numbers.next()?.parse().ok();
            Ok(number().zip(number()).map(HelmVersion::from))
        };
        self.version.get_or_init(observe).clone()
    }

    /// Fails if this Helm is older than `subject` needs.
    pub fn require(&self, needed @ [major, minor]: HelmVersion, subject: &str) -> Result<(), HelmError> {
        match self.version()? {
            Some(found @ [found_major, found_minor]) if found < needed => Err(HelmError::NotRun(format!(
                "{subject} needs helm {major}.{minor} or later, and this machine has {found_major}.{found_minor}; {INSTALLATION_HELP}"
            ))),
            _ => Ok(()),
        }
    }

    /// The user's repositories. Helm 3 fails to list them if there are none; a broken list also fails the download, which reports it.
    pub fn repositories(&self) -> &[AddedRepository] {
        self.repositories.get_or_init(|| {
            let printed = run(self.command(["repo", "list", "--output=json"]), "").unwrap_or_default();
            serde_json::from_str(&printed).unwrap_or_default()
        })
    }
}

/// Runs Helm with this input, and returns what it prints, which may be as large as a manifest.
pub(super) fn run(helm: Command, input: &str) -> Result<String, HelmError> {
    run_with_limit(helm, input, MANIFESTS_SIZE_LIMIT)?.checked()
}

/// Runs Helm with this input, and stops it as soon as it has printed more than `limit` bytes.
pub(super) fn run_with_limit(mut helm: Command, input: &str, limit: usize) -> Result<HelmOutput, HelmError> {
    let not_run = |e: io::Error| {
        let [major, minor] = OLDEST_VERSION;
        HelmError::NotRun(if e.kind() == io::ErrorKind::NotFound {
            format!("a chart needs helm {major}.{minor} or later on this machine; {INSTALLATION_HELP}")
        } else {
            format!("cannot run helm: {e}")
        })
    };
    // Helm would fail its release at Ctrl-C. Programs in Go unblock that signal, so Helm leaves the terminal's group.
    if interrupt::is_deferred() {
        in_own_group(&mut helm);
    }
    let mut child =
        helm.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map_err(not_run)?;
    let (stdin, stdout, mut stderr) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (printed, errors) = thread::scope(|scope| {
        let write = move || stdin.map(|mut pipe| pipe.write_all(input.as_bytes()));
        let read_errors = move || {
            let errors = read_beyond(stderr.as_mut(), MANIFESTS_SIZE_LIMIT);
            stderr.map(|mut rest| io::copy(&mut rest, &mut io::sink()));
            errors
        };
        let errors = Builder::new().spawn_scoped(scope, read_errors);
        let (printed, errors) =
            match errors.and_then(|it| Builder::new().spawn_scoped(scope, write).map(|_| it)) {
                Ok(errors) => (read_beyond(stdout, limit), Some(errors)),
                Err(error) => (Err(error), None),
            };
        if !printed.as_ref().is_ok_and(|bytes| bytes.len() <= limit) {
            _ = child.kill();
        }
        (printed, errors.and_then(|it| it.join().ok()).unwrap_or(Ok(Vec::new())))
    });
    let (status, printed) = (child.wait().map_err(not_run)?, printed.map_err(not_run)?);
    if printed.len() > limit {
        return Err(HelmError::too_large());
    }
    Ok(HelmOutput {
        has_succeeded: status.success(),
        printed: String::from_utf8_lossy_owned(printed),
        errors: String::from_utf8_lossy_owned(errors.map_err(not_run)?),
    })
}

/// Reads to the end, or to the first byte beyond `limit`.
fn read_beyond(pipe: Option<impl Read>, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.map(|pipe| pipe.take(limit as u64 + 1).read_to_end(&mut bytes)).transpose()?;
    Ok(bytes)
}

/// The error for a run in which Helm has printed this about its failure.
pub(super) fn failure(printed: &str) -> HelmError {
    let printed = without_secrets(printed);
    let lines: Vec<&str> = printed
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.ends_with(KUBECONFIG_WARNING))
        .collect();
    let last = lines.get(lines.len().saturating_sub(ERROR_LINES)..).unwrap_or_default();
    HelmError::Failed(format!("helm has failed: {}", last.join(" ")))
}
