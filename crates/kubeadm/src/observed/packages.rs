//! The Kubernetes packages on a machine, and whether an ordinary system upgrade would replace them.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use cluster::api::version::KubernetesVersion;
use host::packages::PackageManager;
use host::service::Query;
use host::{HostError, Observe};
use toml_edit::{DocumentMut, Item, Table};

use super::service::Service;

/// The packages that must be upgraded with the cluster, not with the system.
pub const KUBERNETES: [&str; 3] = ["kubelet", "kubeadm", "kubectl"];
/// The package of crictl.
pub const CRICTL: &str = "cri-tools";
/// The packages of the Kubernetes repository that have versions of their own, and follow an upgrade.
const COMPANIONS: [&str; 2] = [CRICTL, "kubernetes-cni"];
/// The packages that dnf excludes from upgrades of the system, as the Kubernetes documentation lists them.
pub const EXCLUDED: &str = "kubelet kubeadm kubectl cri-tools kubernetes-cni";
/// Where the package installs the kubelet.
pub const KUBELET_PROGRAM: &str = "/usr/bin/kubelet";
/// Ends the name under which dpkg keeps a package's program while a bundle's has its place.
pub const DIVERTED_SUFFIX: &str = ".packaged";

/// The dpkg package database.
pub const DPKG: &str = "/var/lib/dpkg/status";
/// The file in which apt marks packages that were installed only as dependencies.
const AUTOMATIC: &str = "/var/lib/apt/extended_states";
/// The places where dnf, yum and zypper can exclude packages from upgrades.
const REPOSITORIES: [&str; 2] = ["/etc/yum.repos.d", "/etc/zypp/repos.d"];
const EXCLUDING: [&str; 3] = ["/etc/dnf/dnf.conf", "/etc/yum.conf", "/etc/zypp/locks"];
/// The files of `dnf versionlock`.
const LOCKS_OF_DNF_4: &str = "/etc/dnf/plugins/versionlock.list";
const LOCKS_OF_DNF_5: &str = "/etc/dnf/versionlock.toml";
/// Has a file `NAME.list` with the paths of each package.
const DPKG_LISTS: &str = "/var/lib/dpkg/info";
const DIVERSIONS: &str = "/var/lib/dpkg/diversions";

/// A package on this host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Installed {
    pub name: String,
    pub version: String,
    /// The installation has finished.
    pub is_complete: bool,
    /// A system upgrade skips the package.
    pub is_held: bool,
}

/// Returns the installed Kubernetes packages, including partly installed ones.
pub fn kubernetes(host: &dyn Observe) -> Result<Vec<Installed>, HostError> {
    named(host, &KUBERNETES)
}

/// Returns the installed packages of the network plugins and of crictl, including partly installed ones.
pub fn companions(host: &dyn Observe) -> Result<Vec<Installed>, HostError> {
    named(host, &COMPANIONS)
}

fn named(host: &dyn Observe, names: &[&str]) -> Result<Vec<Installed>, HostError> {
    let mut found = match host.read(Path::new(DPKG))? {
        Some(status) => {
            let status = String::from_utf8_lossy(&status);
            let is_meant = |it: &Installed| names.contains(&it.name.as_str());
            of_dpkg(&status).filter(is_meant).collect()
        }
        None => Vec::new(),
    };
    if host.find_program("rpm").is_some() {
        let held = held_by_rpm(host)?;
        let answer = host.query(Query::RpmPackages(names))?.stdout;
        // rpm prints a line without a tab for a package that is not installed.
        found.extend(answer.lines().filter_map(|line| line.split_once('\t')).map(|(name, version)| {
            Installed {
                is_complete: true,
                is_held: held.iter().any(|pattern| matches(pattern, name)),
                name: name.to_owned(),
                version: version.to_owned(),
            }
        }));
    }
    Ok(found)
}

/// The package manager that has installed the kubelet of this host; `None` if its service starts another program.
pub fn kubelet_manager(host: &dyn Observe) -> Result<Option<PackageManager>, HostError> {
    if kubernetes(host)?.iter().all(|package| package.name != "kubelet") {
        return Ok(None);
    }
    let started =
        Service::observe(host, "kubelet").and_then(|service| service.program("kubelet").map(Path::to_owned));
    if let Some(program) = started
        && host.canonical(&program)? != host.canonical(Path::new(KUBELET_PROGRAM))?
    {
        return Ok(None);
    }
    let status = host::text::lossy(&host.read(Path::new(DPKG))?.unwrap_or_default());
    if paragraphs(&status).any(|(name, _)| name == "kubelet") {
        return Ok(Some(PackageManager::Apt));
    }
    Ok(PackageManager::found(host).into_iter().find(|manager| *manager != PackageManager::Apt))
}

/// Whether the kubelet of this host comes from a package, also from one with another name, such as Fedora's.
pub fn is_kubelet_packaged(host: &dyn Observe) -> Result<bool, HostError> {
    if kubernetes(host)?.iter().any(|package| package.name == "kubelet") {
        return Ok(kubelet_manager(host)?.is_some());
    }
    Ok(host.find_program("rpm").is_some() && host.query(Query::RpmOwner(Path::new(KUBELET_PROGRAM)))?.success)
}

/// The Kubernetes version in the version of a package, such as `1.37.2-1.1` or `1.38.0~rc.0`.
pub fn kubernetes_version(package_version: &str) -> Option<KubernetesVersion> {
    let without_epoch = package_version.split_once(':').map_or(package_version, |(_, rest)| rest);
    format!("v{}", without_epoch.split('-').next()?.replace('~', "-")).parse().ok()
}

/// The files of the Kubernetes packages and their CNI plugins, if dpkg has installed them.
pub fn files_of_dpkg(host: &dyn Observe) -> Result<BTreeSet<PathBuf>, HostError> {
    let mut files = BTreeSet::new();
    for name in EXCLUDED.split(' ') {
        files.extend(load_dpkg_list(host, Path::new(&format!("{DPKG_LISTS}/{name}.list")))?);
    }
    Ok(files)
}

fn load_dpkg_list(host: &dyn Observe, path: &Path) -> Result<Vec<PathBuf>, HostError> {
    let list = host.read(path)?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&list).lines().map(PathBuf::from).collect())
}

/// Returns the files among `paths` that a deb or rpm package owns.
pub fn owned(host: &dyn Observe, paths: &BTreeSet<PathBuf>) -> Result<BTreeSet<PathBuf>, HostError> {
    let mut found = BTreeSet::new();
    for name in host.list(Path::new(DPKG_LISTS))?.unwrap_or_default() {
        let list = Path::new(DPKG_LISTS).join(name);
        if list.extension().is_some_and(|extension| extension == "list") {
            for file in load_dpkg_list(host, &list)? {
                // Packages may still name `/lib` and `/bin`, which are links into `/usr`.
                let merged = PathBuf::from(format!("/usr{}", file.display()));
                found.extend([file, merged].into_iter().filter(|path| paths.contains(path)));
            }
        }
    }
    if host.find_program("rpm").is_some() {
        for path in paths {
            let answer = host.query(Query::RpmOwner(path.as_path()))?;
            // rpm exits with 1 if no package owns the file.
            if answer.success {
                found.insert(path.clone());
            } else if answer.code != Some(1) {
                return Err(HostError::Failed {
                    command: format!("rpm --query --file {}", path.display()),
                    status: answer.status,
                    stderr: answer.stderr.trim().to_owned(),
                });
            }
        }
    }
    Ok(found)
}

/// The files of packages in whose place Kubewright has installed a bundle's.
pub fn diverted(host: &dyn Observe) -> Result<Vec<PathBuf>, HostError> {
    let text = host::text::lossy(&host.read(Path::new(DIVERSIONS))?.unwrap_or_default());
    // Each diversion has three lines: the file, its other place, and the package that has made it, or `:` for none.
    let own = |lines: &[&str]| match lines {
        [path, aside, ":"] if aside.strip_suffix(DIVERTED_SUFFIX) == Some(path) => Some(path.into()),
        _ => None,
    };
    Ok(text.lines().collect::<Vec<_>>().chunks(3).filter_map(own).collect())
}

/// The Kubernetes packages that `dnf versionlock` holds at one version.
pub fn version_locked(host: &dyn Observe) -> Result<Vec<String>, HostError> {
    let load =
        |path| host.read(Path::new(path)).map(|content| host::text::lossy(&content.unwrap_or_default()));
    let mut names: BTreeSet<String> = load(LOCKS_OF_DNF_4)?.lines().flat_map(excluded).collect();
    let locks: DocumentMut = load(LOCKS_OF_DNF_5)?.parse().map_err(|error: toml_edit::TomlError| {
        HostError::file("read", LOCKS_OF_DNF_5, io::Error::other(error.message().to_owned()))
    })?;
    // `dnf versionlock exclude` writes the comparator `!=`, which lets other updates pass.
    let is_one_version =
        |it: &Table| text_in(it, "key") == Some("evr") && text_in(it, "comparator") == Some("=");
    let holding = tables_in(&locks, "packages").filter(|it| tables_in(it, "conditions").any(is_one_version));
    let is_of_kubernetes = |name: &&str| KUBERNETES.contains(name) || COMPANIONS.contains(name);
    names.extend(holding.filter_map(|it| text_in(it, "name")).filter(is_of_kubernetes).map(str::to_owned));
    Ok(names.into_iter().collect())
}

fn tables_in<'t>(table: &'t Table, key: &str) -> impl Iterator<Item = &'t Table> {
    table.get(key).and_then(Item::as_array_of_tables).into_iter().flatten()
}

fn text_in<'t>(table: &'t Table, key: &str) -> Option<&'t str> {
    table.get(key)?.as_str()
}

/// rpm lists every trusted key as a package of this name. Only the versions differ.
const KEY: &str = "gpg-pubkey";

/// Returns the names of all packages, including partly installed ones.
pub fn all(host: &dyn Observe, manager: PackageManager) -> Result<BTreeSet<String>, HostError> {
    Ok(list(host, manager)?.into_iter().map(|package| package.name).collect())
}

/// Returns the names of the fully installed packages.
pub fn complete(host: &dyn Observe, manager: PackageManager) -> Result<BTreeSet<String>, HostError> {
    let complete = list(host, manager)?.into_iter().filter(|package| package.is_complete);
    Ok(complete.map(|package| package.name).collect())
}

/// Returns the packages that were installed only as dependencies, or `None` if the manager is not apt. Installing such
/// a package explicitly removes it from this list.
pub fn automatic(host: &dyn Observe, manager: PackageManager) -> Result<Option<BTreeSet<String>>, HostError> {
    if manager != PackageManager::Apt {
        return Ok(None);
    }
    let states = host.read(Path::new(AUTOMATIC))?.unwrap_or_default();
    let states = String::from_utf8_lossy(&states);
    let automatic = states.split("\n\n").filter(|it| field(it, "Auto-Installed") == Some("1"));
    Ok(Some(automatic.filter_map(|it| field(it, "Package")).map(str::to_owned).collect()))
}

/// Lists all packages. An empty dpkg database is an error, because it would later make every package look new.
fn list(host: &dyn Observe, manager: PackageManager) -> Result<Vec<Installed>, HostError> {
    if manager == PackageManager::Apt {
        let status = host.read(Path::new(DPKG))?.unwrap_or_default();
        let packages: Vec<_> = of_dpkg(&String::from_utf8_lossy(&status)).collect();
        let is_empty = packages.is_empty();
        let empty = || HostError::file("read", DPKG, io::Error::other("it lists no packages"));
        return if is_empty { Err(empty()) } else { Ok(packages) };
    }
    let answer = host.query(Query::RpmPackages(&[]))?;
    let name = |name: &str, version: &str| match name {
        KEY => format!("{KEY}-{version}"),
        name => name.to_owned(),
    };
    let package = |(found, version): (&str, &str)| Installed {
        name: name(found, version),
        version: version.to_owned(),
        is_complete: true,
        is_held: false,
    };
    let packages: Vec<_> =
        answer.stdout.lines().filter_map(|line| line.split_once('\t')).map(package).collect();
    // An empty rpm database is valid: a machine image may come without one.
    if answer.success {
        Ok(packages)
    } else {
        Err(HostError::Failed {
            command: "rpm --query --all".into(),
            status: answer.status,
            stderr: answer.stderr.trim().to_owned(),
        })
    }
}

fn of_dpkg(status: &str) -> impl Iterator<Item = Installed> {
    paragraphs(status).map(|(name, paragraph)| {
        let state = field(paragraph, "Status").unwrap_or_default();
        Installed {
            name: name.to_owned(),
            version: field(paragraph, "Version").unwrap_or_default().to_owned(),
            is_complete: state.ends_with(" installed"),
            is_held: state.starts_with("hold "),
        }
    })
}

/// Returns the name and the dpkg status paragraph of each package that is present.
pub fn paragraphs(status: &str) -> impl Iterator<Item = (&str, &str)> {
    status.split("\n\n").filter_map(|paragraph| {
        let state = field(paragraph, "Status")?.rsplit(' ').next()?;
        let is_there = !["not-installed", "config-files"].contains(&state);
        is_there.then_some((field(paragraph, "Package")?, paragraph))
    })
}

/// Returns the value of a field in a dpkg paragraph.
pub fn field<'a>(paragraph: &'a str, name: &str) -> Option<&'a str> {
    paragraph.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')).map(str::trim)
}

/// Returns the package names and patterns that dnf, yum and zypper exclude from upgrades.
fn held_by_rpm(host: &dyn Observe) -> Result<Vec<String>, HostError> {
    let mut files: Vec<_> = EXCLUDING.iter().map(|path| Path::new(path).to_owned()).collect();
    for directory in REPOSITORIES.map(Path::new) {
        let names = host.list(directory)?.unwrap_or_default();
        files.extend(names.iter().map(|name| directory.join(name)));
    }
    let mut held = version_locked(host)?;
    for file in files {
        let text = host.read(&file)?.unwrap_or_default();
        held.extend(String::from_utf8_lossy(&text).lines().flat_map(excluded));
    }
    Ok(held)
}

/// Returns the packages that a line excludes: `exclude=a b*`, `solvable_name: a`, or a package name with a version.
fn excluded(line: &str) -> Vec<String> {
    let line = line.trim();
    let value = ["excludepkgs", "exclude", "solvable_name"].iter().find_map(|key| {
        let rest = line.strip_prefix(key)?.trim_start();
        rest.strip_prefix(['=', ':'])
    });
    match value {
        Some(names) => names.split([' ', ',']).filter(|name| !name.is_empty()).map(str::to_owned).collect(),
        // `kubelet-0:1.37.0-1.*`, as versionlock writes it.
        None => {
            let locked = KUBERNETES.iter().chain(&COMPANIONS).filter(|name| {
                line.strip_prefix(**name)
                    .and_then(|rest| rest.strip_prefix('-'))
                    .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
            });
            locked.map(|name| (*name).to_owned()).collect()
        }
    }
}

fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |beginning| name.starts_with(beginning))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, exited, output};

    fn found(host: &FakeHost) -> Vec<(String, bool)> {
        kubernetes(host)
            .unwrap()
            .into_iter()
            .map(|it| (format!("{} {}", it.name, it.version), it.is_held))
            .collect()
    }

    #[test]
    fn dpkg_tells_what_is_held() {
        let mut host = FakeHost::ready();
        host.file(
            DPKG,
            "Package: kubelet\nStatus: hold ok installed\nVersion: 1.37.0-1.1\n\n\
             Package: kubectl\nStatus: install ok installed\nVersion: 1.36.1-1.1\n\n\
             Package: kubeadm\nStatus: deinstall ok config-files\nVersion: 1.37.0-1.1\n\n\
             Package: dash\nStatus: hold ok installed\nVersion: 1\n",
        );
        assert_eq!(found(&host), [("kubelet 1.37.0-1.1".into(), true), ("kubectl 1.36.1-1.1".into(), false)]);
    }

    #[test]
    fn packages_of_rpm_are_held_by_lines_that_exclude_them() {
        let check = |path: &str, text: &str, expected: bool| {
            let mut host = FakeHost::ready();
            host.programs.insert("rpm");
            let answer = "kubelet\t1.37.0\npackage kubeadm is not installed\n";
            host.file(path, text).says(&format!("RpmPackages({KUBERNETES:?})"), output(false, answer));
            assert_eq!(found(&host), [("kubelet 1.37.0".into(), expected)], "{path}: {text}");
        };
        let repository = "/etc/yum.repos.d/kubernetes.repo";
        check(repository, "[kubernetes]\nexclude=kubelet kubeadm kubectl\n", true);
        check(repository, "[kubernetes]\nexcludepkgs = kube*\n", true);
        check(repository, "[kubernetes]\nexclude=kubectl\n", false);
        check(repository, "# exclude=kubelet\n", false);
        check("/etc/dnf/plugins/versionlock.list", "kubelet-0:1.37.0-150500.1.1.*\n", true);
        check("/etc/zypp/locks", "type: package\nsolvable_name: kubelet\n", true);
    }

    #[test]
    fn only_a_lock_of_dnf_5_on_one_version_holds_a_package() {
        let lock = |name: &str, comparator: &str| {
            format!(
                "[[packages]]\nname = \"{name}\"\n\n[[packages.conditions]]\nkey = \"evr\"\n\
                 comparator = \"{comparator}\"\nvalue = \"1.37.0-1\"\n\n"
            )
        };
        let locks = [lock("kubelet", "="), lock("kubectl", "!="), lock("kubeadm", "<"), lock("bash", "=")];
        let mut host = FakeHost::ready();
        host.file(LOCKS_OF_DNF_5, format!("version = \"1.0\"\n\n{}", locks.concat()));
        assert_eq!(version_locked(&host).unwrap(), ["kubelet"]);
        assert_eq!(held_by_rpm(&host).unwrap(), ["kubelet"]);
        host.file(LOCKS_OF_DNF_5, "[[packages");
        assert!(version_locked(&host).unwrap_err().to_string().contains(LOCKS_OF_DNF_5));
    }

    #[test]
    fn packages_that_are_there_in_part_are_there() {
        let mut host = FakeHost::ready();
        host.file(
            DPKG,
            "Package: kubelet\nStatus: install ok half-configured\n\n\
             Package: socat\nStatus: install ok triggers-awaited\n\n\
             Package: bash\nStatus: install ok installed\n\n\
             Package: old\nStatus: deinstall ok config-files\n\n\
             Package: older\nStatus: purge ok not-installed\n",
        );
        let names = |found: BTreeSet<String>| found.into_iter().collect::<Vec<_>>();
        assert_eq!(names(all(&host, PackageManager::Apt).unwrap()), ["bash", "kubelet", "socat"]);
        assert_eq!(names(complete(&host, PackageManager::Apt).unwrap()), ["bash"]);
    }

    #[test]
    fn a_list_that_cannot_be_read_is_refused() {
        let mut host = FakeHost::ready();
        assert!(all(&host, PackageManager::Apt).is_err());
        host.says("RpmPackages([])", output(true, ""));
        assert_eq!(all(&host, PackageManager::Dnf).unwrap(), BTreeSet::new());
        host.says("RpmPackages([])", output(false, "bash\t5.1.8\n"));
        let refused = all(&host, PackageManager::Dnf).unwrap_err().to_string();
        assert_eq!(refused, "`rpm --query --all` failed with exit status 3");
    }

    #[test]
    fn keys_that_rpm_trusts_are_told_apart() {
        let mut host = FakeHost::ready();
        let answer = "gpg-pubkey\t5a6340b3\nbash\t5.1.8\ngpg-pubkey\tfd431d51\n";
        host.says("RpmPackages([])", output(true, answer));
        let found = all(&host, PackageManager::Dnf).unwrap();
        assert_eq!(
            found.into_iter().collect::<Vec<_>>(),
            ["bash", "gpg-pubkey-5a6340b3", "gpg-pubkey-fd431d51"]
        );
    }

    #[test]
    fn rpm_reports_which_files_are_owned() {
        let paths = BTreeSet::from([PathBuf::from(KUBELET_PROGRAM)]);
        let count = |code: i32| {
            let mut host = FakeHost::ready();
            host.programs.insert("rpm");
            host.says(&format!("RpmOwner({KUBELET_PROGRAM:?})"), exited(code, ""));
            owned(&host, &paths).ok().map(|found| found.len())
        };
        assert_eq!([0, 1, 127].map(count), [Some(1), Some(0), None]);
    }
}
