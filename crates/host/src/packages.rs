//! Package managers, and the command that each one needs for an action.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::Observe;
use crate::commands::Invocation;

/// Makes apt wait up to 600 s for another program to release the dpkg lock.
const APT_LOCK_TIMEOUT: &str = "DPkg::Lock::Timeout=600";
/// Installed packages keep their marks, and new ones become automatic. Otherwise apt marks each named package as manual.
const APT_KEEP_MARKS: &str = "--mark-auto";
const APT_DOWNGRADES: &str = "--allow-downgrades";

/// Makes dnf see the packages that are excluded from upgrades. dnf 4 knows the first value, and dnf 5 the second.
const DNF_WITH_EXCLUDED: &str = "--setopt=disable_excludes=all,*";

/// The ID of the Kubernetes repository in rpm-based package managers.
pub const REPOSITORY: &str = "kubernetes";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PackageManager {
    /// The Debian family.
    Apt,
    /// The Red Hat family.
    Dnf,
    /// The Red Hat family before dnf.
    Yum,
    /// The SUSE family.
    Zypper,
}

/// An action of a package manager. Packages are given by name.
#[derive(Clone, Copy, Debug)]
pub enum PackageAction<'a> {
    /// Updates the package index, as far as the sources can be reached.
    Refresh,
    /// Installs packages and their dependencies, even if they are held, or have a newer version than the named one.
    Install(&'a [String]),
    /// Removes packages and their configuration. rpm refuses to remove a package that others depend on. It
    /// also lists trusted keys as packages.
    Remove(&'a [String]),
    /// Excludes packages from system upgrades.
    Hold(&'a [String]),
    /// Includes packages in system upgrades again.
    Unhold(&'a [String]),
    /// Updates the whole package index, and fails if a source cannot be read. This and the following are only for apt and dnf.
    RefreshAll,
    /// Prints the updates that remove nothing; `with_held` adds all others. dnf always prints all. apt leaves the packages in
    /// `kept`, which are `NAME=VERSION`, and the updates that need newer ones.
    ListUpdates { with_held: bool, kept: &'a [String] },
    /// Prints `NAME | VERSION | REPOSITORY` for each version of these packages that can be installed.
    ListVersions(&'a [String]),
    /// Only for apt: downloads a file as apt downloads an index, with its proxy, CAs and credentials.
    Fetch { url: &'a str, to: &'a Path },
    /// Only for rpm: trusts the keys in a file.
    ImportKey(&'a Path),
    /// Only for rpm: removes all copies of the key with this package name.
    EraseKey(&'a str),
    /// Only for rpm: prints for each trusted key a line with the name of its package, the armored key, and a form feed.
    ListKeys,
    /// Only for rpm: prints the signatures of the installed kubelet package, in hexadecimal digits.
    ListKubeletSignatures,
    /// Installs other versions of packages, even if they are held or locked, and removes no package.
    Replace(&'a [String]),
    /// Only downloads what [`Self::Replace`] would install.
    Download(&'a [String]),
    /// Performs an action with the source files in this directory in place of the host's. The indexes of both are kept.
    WithSources(&'a Path, &'a PackageAction<'a>),
    /// Only for apt: from now on, the package's version of `path` lies at `aside`. No file is moved.
    Divert { path: &'a Path, aside: &'a Path },
    /// Undoes [`Self::Divert`].
    EndDiversion(&'a Path),
    /// Updates packages, and asks no question. Edited configuration files stay, and so do apt's automatic marks.
    Update(&'a [String]),
    /// Only for apt: fails if [`Self::Update`] would find no solution.
    SimulateUpdate(&'a [String]),
    /// Completes installations that were interrupted, or have failed.
    Complete,
    /// Only for dnf: ends with status 1 if installed updates wait for a reboot.
    AskForReboot,
}

impl PackageManager {
    const ALL: [Self; 4] = [Self::Apt, Self::Dnf, Self::Yum, Self::Zypper];

    pub fn program(self) -> &'static str {
        match self {
            Self::Apt => "apt-get",
            Self::Dnf => "dnf",
            Self::Yum => "yum",
            Self::Zypper => "zypper",
        }
    }

    /// The package managers that are installed on a host.
    pub fn found(host: &dyn Observe) -> Vec<Self> {
        Self::ALL.into_iter().filter(|manager| host.find_program(manager.program()).is_some()).collect()
    }

    /// The files that are locked while packages are being changed.
    pub fn locks(self) -> &'static [&'static str] {
        match self {
            Self::Apt => &["/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/apt/lists/lock"],
            _ => &["/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"],
        }
    }

    /// A package with a version such as `1.37.2`, in any build of the distribution.
    pub fn with_version(self, name: &str, version: &str) -> String {
        match self {
            Self::Apt => format!("{name}={version}-*"),
            Self::Dnf | Self::Yum => format!("{name}-{version}"),
            Self::Zypper => format!("{name}={version}"),
        }
    }

    /// The options with which the package manager reads the source files of a directory.
    fn source_options(self, directory: &Path) -> Vec<String> {
        let directory = directory.display();
        if self != Self::Apt {
            return vec![format!("--setopt=reposdir={directory}")];
        }
        let settings = [
            "Dir::Etc::SourceList=/dev/null",
            &format!("Dir::Etc::SourceParts={directory}"),
            "APT::Get::List-Cleanup=false",
            "Dir::Cache::pkgcache=",
            "Dir::Cache::srcpkgcache=",
        ];
        settings.map(|setting| format!("--option={setting}")).into()
    }

    /// The command that performs an action.
    pub fn invocation(self, action: PackageAction<'_>) -> Invocation {
        use PackageAction as A;
        let (program, options, names): (_, &[&str], &[String]) = match (self, action) {
            (_, A::WithSources(directory, action)) => {
                let invocation = self.invocation(*action);
                let arguments = [self.source_options(directory), invocation.arguments].concat();
                return Invocation { arguments, ..invocation };
            }
            (_, A::Download(names)) => {
                let mut invocation = self.invocation(A::Replace(names));
                invocation
                    .arguments
                    .push(if self == Self::Apt { "--download-only" } else { "--downloadonly" }.into());
                return invocation;
            }
            (_, A::SimulateUpdate(words)) => {
                let mut invocation = Self::Apt.invocation(A::Update(words));
                invocation.arguments.push("--simulate".into());
                return invocation;
            }
            (Self::Apt, A::Replace(names)) => {
                let mut invocation = self.invocation(A::Install(names));
                invocation.arguments.retain(|argument| argument != APT_DOWNGRADES);
                invocation.arguments.extend(["--no-remove".into(), APT_KEEP_MARKS.into()]);
                return invocation;
            }
            (_, A::Divert { path, aside }) => {
                let (path, aside) = (path.to_string_lossy(), aside.to_string_lossy());
                return Invocation::new(
                    "dpkg-divert",
                    &["--local", "--no-rename", "--divert", &aside, "--add", &path],
                );
            }
            (_, A::EndDiversion(path)) => {
                return Invocation::new(
                    "dpkg-divert",
                    &["--local", "--no-rename", "--remove", &path.to_string_lossy()],
                );
            }
            // Otherwise apt only warns, and keeps the former index.
            (Self::Apt, A::RefreshAll) => {
                ("apt-get", &["update", "--quiet", "--option=APT::Update::Error-Mode=any"], &[])
            }
            (Self::Apt, A::ListVersions(names)) => ("apt-cache", &["madison"], names),
            (_, A::ListVersions(names)) => {
                const FORMAT: &str = "--queryformat=%{name} | %{version} | %{repoid}\n";
                ("dnf", &[DNF_WITH_EXCLUDED, "repoquery", "--quiet", "--available", FORMAT], names)
            }
            (_, A::Fetch { url, to }) => {
                return Invocation::new(
                    "/usr/lib/apt/apt-helper",
                    &["download-file", url, &to.to_string_lossy()],
                );
            }
            (_, A::ImportKey(path)) => return Invocation::new("rpm", &["--import", &path.to_string_lossy()]),
            (_, A::EraseKey(name)) => return Invocation::new("rpm", &["--erase", "--allmatches", name]),
            (_, A::ListKeys) => (
                "rpm",
                &["--query", "--queryformat=%{NAME}-%{VERSION}\n%{DESCRIPTION}\x0c", "gpg-pubkey"],
                &[],
            ),
            (_, A::ListKubeletSignatures) => {
                ("rpm", &["--query", "--queryformat=%{RSAHEADER}\n%{DSAHEADER}\n", "kubelet"], &[])
            }
            (Self::Apt, A::Refresh) => ("apt-get", &["update", "--quiet"], &[]),
            (Self::Apt, A::Install(names)) => {
                let options = &[
                    "install",
                    "--yes",
                    "--quiet",
                    "--no-install-recommends",
                    "--allow-change-held-packages",
                    APT_DOWNGRADES,
                    "--option",
                    APT_LOCK_TIMEOUT,
                    "--option",
                    "Dpkg::Options::=--force-confold",
                ];
                ("apt-get", options, names)
            }
            (Self::Apt, A::Remove(names)) => {
                let options = &[
                    "purge",
                    "--yes",
                    "--quiet",
                    "--allow-change-held-packages",
                    "--option",
                    APT_LOCK_TIMEOUT,
                ];
                ("apt-get", options, names)
            }
            (Self::Apt, A::Hold(names)) => ("apt-mark", &["hold"], names),
            (Self::Apt, A::Unhold(names)) => ("apt-mark", &["unhold"], names),
            // apt would keep back a kernel if a mirror lacks a package that it only recommends.
            (Self::Apt, A::ListUpdates { with_held: false, kept }) => {
                ("apt-get", &["upgrade", "--simulate", "--with-new-pkgs", "--no-install-recommends"], kept)
            }
            (Self::Apt, A::ListUpdates { with_held: true, .. }) => {
                // apt's new solver disregards `--ignore-hold`.
                const SOLVER: &str = "--option=APT::Solver=internal";
                (
                    "apt-get",
                    &["dist-upgrade", "--simulate", "--ignore-hold", "--no-install-recommends", SOLVER],
                    &[],
                )
            }
            (Self::Apt, A::Update(names)) => {
                let options = &[
                    "install",
                    "--yes",
                    "--quiet",
                    "--only-upgrade",
                    APT_KEEP_MARKS,
                    "--no-install-recommends",
                    "--no-remove",
                    "--option",
                    APT_LOCK_TIMEOUT,
                    "--option",
                    "Dpkg::Options::=--force-confdef",
                    "--option",
                    "Dpkg::Options::=--force-confold",
                ];
                ("apt-get", options, names)
            }
            (Self::Apt, A::Complete) => {
                ("dpkg", &["--configure", "--pending", "--force-confdef", "--force-confold"], &[])
            }
            (_, A::RefreshAll) => {
                ("dnf", &["makecache", "--refresh", "--setopt=*.skip_if_unavailable=false"], &[])
            }
            (_, A::ListUpdates { .. }) => {
                const FORMAT: &str = "--queryformat=%{name}\t%{evr}\n";
                (
                    "dnf",
                    &[DNF_WITH_EXCLUDED, "repoquery", "--quiet", "--upgrades", "--latest-limit=1", FORMAT],
                    &[],
                )
            }
            (_, A::Replace(names)) => {
                ("dnf", &[DNF_WITH_EXCLUDED, "--disableplugin=versionlock", "install", "--assumeyes"], names)
            }
            (_, A::Update(words)) => return dnf_upgrade(&["--assumeyes"], words),
            // An rpm transaction leaves nothing to configure.
            (_, A::Complete) => ("rpm", &["--version"], &[]),
            (_, A::AskForReboot) => ("dnf", &["--quiet", "needs-restarting", "-r"], &[]),
            (Self::Dnf, A::Install(names)) => {
                ("dnf", &["install", "--assumeyes", "--setopt=disable_excludes=kubernetes"], names)
            }
            (Self::Yum, A::Install(names)) => {
                ("yum", &["install", "--assumeyes", "--disableexcludes=kubernetes"], names)
            }
            (Self::Dnf | Self::Yum | Self::Zypper, A::Remove(names)) => ("rpm", &["--erase"], names),
            // Refresh only this repository, because otherwise new keys of every repository would be accepted.
            // The others are refreshed when packages are installed.
            (Self::Zypper, A::Refresh) => {
                ("zypper", &["--non-interactive", "--gpg-auto-import-keys", "refresh", REPOSITORY], &[])
            }
            (Self::Zypper, A::Install(names)) => {
                ("zypper", &["--non-interactive", "install", "--no-recommends"], names)
            }
            (Self::Zypper, A::Hold(names)) => ("zypper", &["--non-interactive", "addlock"], names),
            (Self::Zypper, A::Unhold(names)) => ("zypper", &["--non-interactive", "removelock"], names),
            (Self::Dnf | Self::Yum, A::Refresh) => (self.program(), &["makecache"], &[]),
            (Self::Dnf | Self::Yum, A::Hold(names)) => (self.program(), &["versionlock", "add"], names),
            (Self::Dnf | Self::Yum, A::Unhold(names)) => (self.program(), &["versionlock", "delete"], names),
        };
        let arguments: Vec<&str> = options.iter().copied().chain(names.iter().map(String::as_str)).collect();
        Invocation::new(program, &arguments)
    }
}

/// `dnf upgrade`, for the real run and for its trial. It leaves out an update that needs an excluded package, as apt does.
pub(crate) fn dnf_upgrade(options: &[&str], words: &[String]) -> Invocation {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    Invocation::new("dnf", &[&["upgrade", "--nobest"], options, &words].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_simulation_is_the_real_update_and_both_keep_the_marks() {
        let words = ["libssl3".to_owned(), "crun=1.8".to_owned()];
        let real = PackageManager::Apt.invocation(PackageAction::Update(&words)).line();
        assert!(real.contains(" --mark-auto "), "{real}");
        assert_eq!(
            PackageManager::Apt.invocation(PackageAction::SimulateUpdate(&words)).line(),
            real + " --simulate"
        );
    }

    #[test]
    fn only_the_list_with_held_updates_chooses_the_solver() {
        let chooses = |with_held| {
            let list = PackageManager::Apt.invocation(PackageAction::ListUpdates { with_held, kept: &[] });
            list.line().contains("APT::Solver=internal")
        };
        assert_eq!([true, false].map(chooses), [true, false]);
    }

    #[test]
    fn only_the_repository_of_kubernetes_may_bring_a_new_key() {
        let refresh = PackageManager::Zypper.invocation(PackageAction::Refresh).line();
        assert_eq!(refresh, "zypper --non-interactive --gpg-auto-import-keys refresh kubernetes");
        let install = PackageManager::Zypper.invocation(PackageAction::Install(&["kubelet".into()])).line();
        assert!(!install.contains("import"), "{install}");
    }
}
