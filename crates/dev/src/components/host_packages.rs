//! The packages that this host needs to run machines and to compile components.
//!
//! apt installs those that are missing. On other distributions, the error has the command that installs them.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::workspace::{CommandError, answer};
use crate::progress::Progress;

/// A package, and a file that shows that it is installed. Checking a file is a thousand times faster than asking dpkg.
pub struct Package {
    /// The name in Debian.
    pub name: &'static str,
    /// The path of a file, or the name of a program in `/usr/bin` or the like.
    pub file: &'static str,
}

const PROGRAM_DIRECTORIES: [&str; 4] = ["/usr/bin", "/usr/sbin", "/bin", "/sbin"];

/// What machines need.
const MACHINES: &[Package] = &[
    Package { name: "iproute2", file: "ip" },
    Package { name: "tar", file: "tar" },
    Package { name: "util-linux", file: "unshare" },
];

/// What builds the tree of machines.
const TREE_BUILDER: &[Package] = &[
    Package { name: "ca-certificates", file: "/etc/ssl/certs/ca-certificates.crt" },
    Package { name: "debootstrap", file: "debootstrap" },
];

/// Debian's keys, without which debootstrap verifies no signature. Ubuntu does not install them by itself.
const DEBIAN_KEYS: &[Package] =
    &[Package { name: "debian-archive-keyring", file: "/usr/share/keyrings/debian-archive-keyring.gpg" }];

/// The releases of Ubuntu whose package of Debian's keys is older than Debian 12. With that package, debootstrap refuses
/// every mirror. Without it, debootstrap uses https.
const WITH_OUTDATED_KEYS: [&str; 2] = ["UBUNTU_CODENAME=focal", "UBUNTU_CODENAME=jammy"];

/// What compiling components and running tests need in addition.
const COMPILERS: &[Package] = &[
    Package { name: "g++", file: "g++" },
    Package { name: "gcc", file: "gcc" },
    Package { name: "iptables", file: "iptables" },
    Package { name: "libc6-dev", file: "/usr/include/stdlib.h" },
    Package { name: "libseccomp-dev", file: "/usr/include/seccomp.h" },
    Package { name: "pkg-config", file: "pkg-config" },
    Package { name: "procps", file: "sysctl" },
];

/// Another package manager than apt.
struct Manager {
    program: &'static str,
    install: &'static str,
    /// The packages that have another name than in Debian.
    renamed: &'static [(&'static str, &'static str)],
}

const MANAGERS: &[Manager] = &[
    Manager { program: "dnf", install: "dnf install", renamed: &[("iproute2", "iproute")] },
    Manager { program: "zypper", install: "zypper install", renamed: &[] },
    Manager { program: "pacman", install: "pacman -S", renamed: &[] },
    Manager { program: "apk", install: "apk add", renamed: &[] },
];

/// Packages that this host lacks.
#[derive(Debug, thiserror::Error)]
pub enum HostPackagesError {
    /// apt could not install them.
    #[error("the packages {packages} are missing on this host and can't be installed")]
    Apt { packages: String, source: CommandError },
    /// The host has no apt, so the user has to install them.
    #[error("this host lacks the packages {packages}")]
    Missing {
        packages: String,
        /// The command that installs them, if the package manager is a known one.
        command: Option<String>,
    },
    /// The host has no apt, and no tree for machines.
    #[error("this host has no apt, so it cannot build the Debian tree that machines boot from")]
    NoTree,
    /// Compiling needs Debian's packages.
    #[error("components can be compiled only on Debian and Ubuntu; this host has no apt")]
    NoCompilers,
}

/// Installs the missing packages for compiling components and running machines.
pub fn ensure_host_packages(progress: &mut dyn Progress) -> Result<(), HostPackagesError> {
    if !has_apt() {
        return Err(HostPackagesError::NoCompilers);
    }
    install(&[MACHINES, TREE_BUILDER, debian_keys(&os_release()), COMPILERS], progress)
}

/// Installs the missing packages for running machines.
pub(super) fn ensure_for_machines(progress: &mut dyn Progress) -> Result<(), HostPackagesError> {
    install(&[MACHINES], progress)
}

/// Installs the missing packages for building the tree of machines.
pub(super) fn ensure_tree_builder(progress: &mut dyn Progress) -> Result<(), HostPackagesError> {
    require_tree_builder()?;
    install(&[TREE_BUILDER, debian_keys(&os_release())], progress)
}

/// The description of this host's distribution. A host without one is treated like any current distribution.
fn os_release() -> String {
    fs::read_to_string("/etc/os-release").unwrap_or_default()
}

fn debian_keys(os_release: &str) -> &'static [Package] {
    if os_release.lines().any(|line| WITH_OUTDATED_KEYS.contains(&line)) { &[] } else { DEBIAN_KEYS }
}

/// Checks that this host can build the tree of machines.
pub fn require_tree_builder() -> Result<(), HostPackagesError> {
    if has_apt() { Ok(()) } else { Err(HostPackagesError::NoTree) }
}

/// Installs those of these packages that are missing.
pub fn ensure_packages(packages: &[Package], progress: &mut dyn Progress) -> Result<(), HostPackagesError> {
    install(&[packages], progress)
}

fn install(lists: &[&[Package]], progress: &mut dyn Progress) -> Result<(), HostPackagesError> {
    let missing = missing(lists, &Path::exists);
    if missing.is_empty() {
        return Ok(());
    }
    let packages = missing.join(", ");
    if !has_apt() {
        return Err(HostPackagesError::Missing { packages, command: advice(&missing, &Path::exists) });
    }
    progress.tell(&format!("packages: installing {packages}"));
    let update = ["update", "--quiet"];
    let install = ["install", "--quiet", "--yes", "--no-install-recommends"];
    let result = answer(apt_get().args(update)).and_then(|_| answer(apt_get().args(install).args(&missing)));
    result.map(drop).map_err(|source| HostPackagesError::Apt { packages, source })
}

fn apt_get() -> Command {
    let mut command = Command::new("apt-get");
    command.env("DEBIAN_FRONTEND", "noninteractive");
    command
}

fn has_apt() -> bool {
    is_installed("apt-get", &Path::exists)
}

fn is_installed(file: &str, exists: &dyn Fn(&Path) -> bool) -> bool {
    // Joining an absolute path replaces the directory.
    PROGRAM_DIRECTORIES.iter().any(|directory| exists(&Path::new(directory).join(file)))
}

fn missing(lists: &[&[Package]], exists: &dyn Fn(&Path) -> bool) -> Vec<&'static str> {
    let packages = lists.iter().copied().flatten();
    packages.filter(|package| !is_installed(package.file, exists)).map(|package| package.name).collect()
}

/// The command that installs these packages with this host's package manager.
fn advice(packages: &[&'static str], exists: &dyn Fn(&Path) -> bool) -> Option<String> {
    let manager = MANAGERS.iter().find(|manager| is_installed(manager.program, exists))?;
    let name = |package: &&'static str| {
        manager.renamed.iter().find(|(debian, _)| debian == package).map_or(*package, |(_, own)| *own)
    };
    Some(format!("{} {}", manager.install, packages.iter().map(name).collect::<Vec<_>>().join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_package_is_missing_when_its_file_is() {
        let there = |path: &Path| !path.ends_with("gcc") && !path.ends_with("seccomp.h");
        assert_eq!(missing(&[MACHINES, COMPILERS], &there), ["gcc", "libseccomp-dev"]);
        assert_eq!(missing(&[MACHINES], &|path| path == Path::new("/sbin/ip")), ["tar", "util-linux"]);
    }

    #[test]
    fn ubuntu_gets_the_keys_of_debian_unless_they_are_too_old() {
        let lacking = |os_release| missing(&[debian_keys(os_release)], &|_| false);
        assert_eq!(lacking("ID=ubuntu\nUBUNTU_CODENAME=noble\n"), ["debian-archive-keyring"]);
        assert_eq!(lacking(""), ["debian-archive-keyring"]);
        assert!(lacking("ID=ubuntu\nUBUNTU_CODENAME=jammy\n").is_empty());
    }

    #[test]
    fn packages_have_the_names_of_the_distribution() {
        let check = |program: &str, expected: Option<&str>| {
            assert_eq!(advice(&["iproute2", "tar"], &|path| path.ends_with(program)).as_deref(), expected);
        };
        check("dnf", Some("dnf install iproute tar"));
        check("pacman", Some("pacman -S iproute2 tar"));
        check("emerge", None);
    }
}
