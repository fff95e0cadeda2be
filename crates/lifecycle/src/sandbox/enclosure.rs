//! Builds the root directory of the sandbox, in its own mount namespace.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use host::files::FileSpec;
use host::{FileKind, Host, HostError, Secret};
use rustix::mount::{MountFlags, mount, mount_bind, mount_remount};

use super::order::{OWN, Order};
use super::ownership::{self, DIRECTORY_MODE};
use super::programs::PROGRAMS;

/// What programs may need of the host. The libraries are for those that are not linked statically.
const OF_HOST: [&str; 7] =
    ["/dev/null", "/dev/urandom", "/etc/ld.so.cache", "/lib", "/lib64", "/usr/lib", "/usr/lib64"];

/// Returns the directory, which is in memory but for what it shows read-only.
pub(super) fn build(host: &dyn Host, order: &Order) -> Result<PathBuf, HostError> {
    let root = order.directory.join("root");
    mount("sandbox", &root, "tmpfs", MountFlags::NOSUID, c"mode=755,size=100%")
        .map_err(|e| HostError::file("mount", &root, e))?;
    for directory in order.directories.iter().map(PathBuf::as_path).chain([Path::new("/proc")]) {
        host.create_directories(&below(&root, directory), DIRECTORY_MODE)?;
    }
    for (path, content) in &order.files {
        write(host, &below(&root, path), Secret::new(STANDARD.decode(content).unwrap_or_default()).expose())?;
    }
    for wanted in &order.ownerships {
        ownership::apply(host, &below(&root, &wanted.path), wanted)?;
    }
    let own = OF_HOST.map(|path| (path.into(), path.into()));
    let programs = (Path::new(OWN).join(PROGRAMS), order.directory.join(PROGRAMS));
    for (inside, outside) in order.shown.iter().chain(&own).chain([&programs]) {
        show(host, outside, &below(&root, inside))?;
    }
    let processes = root.join("proc");
    let flags = MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    mount("proc", &processes, "proc", flags, None).map_err(|e| HostError::file("mount", &processes, e))?;
    Ok(root)
}

/// Where a path of the sandbox is before the root directory changes. It cannot lead out.
pub(super) fn below(root: &Path, path: &Path) -> PathBuf {
    root.components()
        .chain(path.components().filter(|part| matches!(part, std::path::Component::Normal(_))))
        .collect()
}

fn write(host: &dyn Host, path: &Path, content: &[u8]) -> Result<(), HostError> {
    host.create_directories(path.parent().unwrap_or(path), DIRECTORY_MODE)?;
    host.write_file(&FileSpec::new(path, 0o600, content))
}

fn show(host: &dyn Host, outside: &Path, inside: &Path) -> Result<(), HostError> {
    let Some(outside) = host.canonical(outside)? else { return Ok(()) };
    match (host.info(inside)?, host.info(&outside)?.map(|info| info.kind)) {
        (Some(_), _) => {}
        (None, Some(FileKind::Directory)) => host.create_directories(inside, DIRECTORY_MODE)?,
        (None, _) => write(host, inside, &[])?,
    }
    let shown = mount_bind(&outside, inside)
        .and_then(|()| mount_remount(inside, MountFlags::BIND | MountFlags::RDONLY, ""));
    shown.map_err(|e| HostError::file("mount", outside, e))
}
