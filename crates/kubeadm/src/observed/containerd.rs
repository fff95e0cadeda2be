//! Which containerd a host runs, and which release a program is.

use std::path::{Path, PathBuf};

use host::service::Query;
use host::{HostError, Observe};
use upstream::containerd::ContainerdVersion;

use super::service::Service;

/// The name of containerd's service and program.
pub const NAME: &str = "containerd";

/// The program of containerd's service, and its version; `None` if the host has none that reports a version.
pub fn installed(host: &dyn Observe) -> Option<(PathBuf, ContainerdVersion)> {
    let program = Service::observe(host, NAME)?.program(NAME)?.to_owned();
    let version = version_of(host, &program).ok()?;
    Some((program, version))
}

/// Whether a program lies in a directory that belongs to the distribution's packages.
pub fn is_of_distribution(program: &Path) -> bool {
    ["/usr/bin", "/usr/sbin", "/bin", "/sbin"]
        .into_iter()
        .any(|directory| program.parent() == Some(Path::new(directory)))
}

/// Runs containerd or runc, and returns the version that it reports.
pub fn version_of(host: &dyn Observe, program: &Path) -> Result<ContainerdVersion, HostError> {
    let answer = host.query(Query::ProgramVersion(program))?;
    let version = answer.stdout.split_whitespace().find_map(ContainerdVersion::parse);
    version.ok_or_else(|| HostError::Failed {
        command: format!("{} --version", program.display()),
        status: answer.status,
        stderr: "it has printed no version".into(),
    })
}

/// The version in the build information of a containerd program, which therefore need not run.
pub fn version_in(program: &[u8]) -> Option<ContainerdVersion> {
    let information = host::go_program::build_info_in(program)?;
    let markers = ["/version.Version=", "\tgithub.com/containerd/containerd/v2\t"];
    markers.into_iter().find_map(|marker| ContainerdVersion::parse(information.split_once(marker)?.1))
}
