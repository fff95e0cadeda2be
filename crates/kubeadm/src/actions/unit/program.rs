//! Provides the Kubewright binary that units run as root. The user may have started it from `/tmp`, a home directory or a
//! USB stick.
//!
//! Units run the binary in place if only root can change it, and if it will still exist after a reboot. Otherwise they run
//! a copy.

use std::io;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::SELINUX_ENFORCE;
use cluster::artifacts::layout::THIS_PROGRAM;
use host::action::Action;
use host::facts::Mount;
use host::files::FileSpec;
use host::{FileKind, Host, HostError, KeepTop, Observe};

use super::{DIRECTORY, is_plain};
use crate::actions::host::selinux;
use crate::observed::kubewright_release::KubewrightRelease;

/// The directories of permanent installations. The last two are the targets of `/usr/local` and `/opt` on systems with a
/// read-only `/usr`.
const INSTALLED: [&str; 4] = ["/usr", "/opt", "/var/usrlocal", "/var/opt"];
/// The usual mount points of those directories. Any other mount may be removable or remote, and missing after a reboot.
const MOUNTS: [&str; 5] = ["/", "/usr", "/usr/local", "/opt", "/var"];
/// On Debian, the group `staff` can write here. Its members are as good as root already, because this directory comes first
/// in root's `PATH`.
const LOCAL: &str = "/usr/local";
const STAFF: u32 = 50;
/// The directories for the copy. The second is for a read-only `/usr/local`. Earlier releases delete all of [`FORMER_COPIES`].
const COPIES: [&str; 2] = ["/usr/local/libexec/kubewright", "/opt/kubewright-units"];
/// The directory above the usual copy, which Debian 12 lacks. It stays when the copy goes, because others may own it.
pub const SHARED_DIRECTORY: &str = "/usr/local/libexec";
const FORMER_COPIES: &str = "/usr/local/lib/kubewright";
/// Red Hat's SELinux policy lets a service connect to other hosts only if its program is in a directory with such a name.
const UNCONFINED: [&str; 2] = ["bin", "sbin"];

/// Makes sure that units can run this binary, and returns the path that they must use.
pub fn install(host: &dyn Host) -> Result<PathBuf, HostError> {
    let program = host.read_link(Path::new(THIS_PROGRAM))?;
    if is_installed(host, &program)? {
        return Ok(program);
    }
    let unusable = |source: io::Error| HostError::UnitProgram { program, source };
    let is_closed = host.is_read_only(Path::new(LOCAL)).unwrap_or(false);
    let place = Path::new(COPIES[usize::from(is_closed)]).join("bin/kubewright");
    match copy(host, &place) {
        Ok(None) => Ok(place),
        Ok(Some(exposed)) => {
            let reason = format!("users other than root can modify {}", exposed.display());
            Err(unusable(io::Error::new(io::ErrorKind::PermissionDenied, reason)))
        }
        Err(HostError::File { source, .. }) => Err(unusable(source)),
        Err(e) => Err(e),
    }
}

/// Removes the copy, unless a unit runs it.
pub(crate) fn forget(host: &dyn Host) -> Result<(), HostError> {
    COPIES.into_iter().chain([FORMER_COPIES]).try_for_each(|copies| forget_in(host, copies))
}

fn forget_in(host: &dyn Host, copies: &str) -> Result<(), HostError> {
    if host.info(Path::new(copies))?.is_none() {
        return Ok(());
    }
    for name in host.list(Path::new(DIRECTORY))?.unwrap_or_default() {
        let is_ours = name.to_string_lossy().starts_with("kubewright-");
        let unit = if is_ours { host.read(&Path::new(DIRECTORY).join(name))? } else { None };
        if unit.is_some_and(|unit| String::from_utf8_lossy(&unit).contains(copies)) {
            return Ok(());
        }
    }
    host.remove_tree(Path::new(copies), KeepTop::Remove)
}

/// Whether units can keep running a binary: it is permanently installed, and not a copy of an earlier release.
pub(super) fn stays(host: &dyn Observe, program: &Path) -> Result<bool, HostError> {
    Ok(!COPIES.iter().chain([&FORMER_COPIES]).any(|it| program.starts_with(it))
        && is_installed(host, program)?)
}

fn is_installed(host: &dyn Observe, program: &Path) -> Result<bool, HostError> {
    let mounts = host.mounts()?;
    let stays = INSTALLED.iter().any(|place| program.starts_with(place))
        && Mount::containing(&mounts, program)
            .is_none_or(|mount| MOUNTS.iter().any(|usual| mount.target == Path::new(usual)));
    let is_confined = host.exists(Path::new(SELINUX_ENFORCE))
        && !program.parent().is_some_and(|it| UNCONFINED.iter().any(|name| it.ends_with(name)));
    // systemd rejects a program path with quotes, backslashes or line breaks.
    Ok(stays && !is_confined && is_plain(program.as_os_str()) && exposed(host, program)?.is_none())
}

/// Updates the copy to this binary. Returns the part of its path that users other than root can change, if any; nothing is
/// copied then.
fn copy(host: &dyn Host, copy: &Path) -> Result<Option<PathBuf>, HostError> {
    let copies = copy.parent().unwrap_or(copy);
    host.create_directories(copies, 0o755)?;
    if let Some(exposed) = exposed(host, &host.canonical(copies)?.unwrap_or_else(|| copies.into()))? {
        return Ok(Some(exposed));
    }
    let program = host.read(Path::new(THIS_PROGRAM))?.unwrap_or_default();
    let present =
        if host.info(copy)?.is_some_and(|info| info.mode == 0o755) { host.read(copy)? } else { None };
    // All units share the copy, and a newer release may have given them commands that this one lacks.
    if !present.is_some_and(|present| present == program || is_newer(&present)) {
        host.write_file(&FileSpec::new(copy, 0o755, &program).owned_by(0, 0))?;
    }
    if selinux::can_relabel(host)? {
        host.act(Action::Relabel(&[copies.into(), copy.into()]))?;
    }
    Ok(None)
}

/// Whether a build of this program is of a later release.
fn is_newer(program: &[u8]) -> bool {
    KubewrightRelease::in_bytes(program).is_some_and(|release| release.is_newer_than_running())
}

/// The first component of a path that is missing, is a symbolic link, or can be changed by users other than root.
pub fn exposed(host: &dyn Observe, path: &Path) -> Result<Option<PathBuf>, HostError> {
    let parts: Vec<&Path> = path.ancestors().collect();
    for part in parts.into_iter().rev() {
        let is_roots = host.info(part)?.is_some_and(|info| {
            let others = match info.gid {
                0 => 0o002,
                STAFF if part.starts_with(LOCAL) => 0o002,
                _ => 0o022,
            };
            info.kind != FileKind::Link && info.uid == 0 && info.mode & others == 0
        });
        if !is_roots {
            return Ok(Some(part.to_owned()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    /// A machine on which Kubewright was started from this path.
    fn machine(program: &str) -> FakeHost {
        let mut machine = FakeHost::ready();
        machine.file(program, "program").link(THIS_PROGRAM, program).directory("/usr/local/lib");
        machine
    }

    const COPY: &str = "/usr/local/libexec/kubewright/bin/kubewright";

    #[test]
    fn units_run_what_only_root_can_change_and_else_a_copy() {
        let check = |machine: &FakeHost, expected: &str| {
            let host = Overlay::over(machine);
            assert_eq!(install(&host).unwrap(), Path::new(expected));
            let copy = host.read(Path::new(COPY)).unwrap();
            assert_eq!(copy.is_some(), expected == COPY, "{expected}");
            assert!(copy.is_none_or(|copy| copy == b"program"));
        };
        check(&machine("/usr/bin/kubewright"), "/usr/bin/kubewright");
        check(&machine("/opt/bin/kubeadm"), "/opt/bin/kubeadm");
        check(&machine("/tmp/kubewright"), COPY);
        check(&machine("/root/kubewright"), COPY);
        check(&machine("/opt/my tools/kubewright"), COPY);
        check(machine("/opt/kubewright").owned("/opt/kubewright", 1000, 1000, 0o755), COPY);
        check(machine("/opt/ann/kubewright").owned("/opt/ann", 0, 0, 0o777), COPY);
        check(machine("/usr/local/bin/kubewright").owned("/usr/local/bin", 0, 100, 0o775), COPY);
        // GID 50 is Debian's group `staff`.
        check(
            machine("/usr/local/bin/kubewright").owned("/usr/local", 0, 50, 0o775),
            "/usr/local/bin/kubewright",
        );
        // If the file is replaced while it runs, the kernel appends "(deleted)" to the link.
        let mut replaced = machine("/usr/bin/kubewright");
        replaced
            .link(THIS_PROGRAM, "/usr/bin/kubewright (deleted)")
            .file("/usr/bin/kubewright (deleted)", "program");
        check(&replaced, COPY);
        let mut stick = machine("/opt/stick/kubewright");
        stick.mounts.extend([("/", "ext4"), ("/opt/stick", "vfat")]);
        check(&stick, COPY);
        check(machine("/opt/k/kubewright").file(SELINUX_ENFORCE, "1"), COPY);
        check(machine("/opt/bin/kubewright").file(SELINUX_ENFORCE, "1"), "/opt/bin/kubewright");
        let mut closed = machine("/tmp/kubewright");
        closed.read_only.push("/usr");
        check(&closed, "/opt/kubewright-units/bin/kubewright");
    }

    #[test]
    fn no_unit_runs_what_others_can_exchange() {
        let mut machine = machine("/tmp/kubewright");
        machine.owned("/usr/local", 1000, 1000, 0o755);
        let refused = install(&Overlay::over(&machine)).unwrap_err();
        assert!(matches!(refused, HostError::UnitProgram { .. }), "{refused}");
    }

    #[test]
    fn the_copy_goes_with_the_last_unit_that_runs_it() {
        let mut machine = machine("/tmp/kubewright");
        let unit = "/etc/systemd/system/kubewright-x.service";
        machine.file(unit, format!("[Service]\nExecStart=@{COPY} kubewright x\n"));
        let host = Overlay::over(&machine);
        install(&host).unwrap();
        forget(&host).unwrap();
        assert!(host.info(Path::new(COPY)).unwrap().is_some());
        host.remove_file(Path::new(unit)).unwrap();
        forget(&host).unwrap();
        assert!(host.info(Path::new(COPY)).unwrap().is_none());
    }

    #[test]
    fn the_copy_of_a_later_release_stays() {
        let build =
            |version: &str| format!("code(kubewright-release(kubewright-release({version})code").into_bytes();
        assert_eq!(
            ["0.2.0", env!("CARGO_PKG_VERSION"), "99.0.0"].map(|it| is_newer(&build(it))),
            [false, false, true]
        );
    }
}
