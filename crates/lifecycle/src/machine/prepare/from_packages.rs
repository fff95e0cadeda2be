//! Installs programs from the distribution's packages and from the Kubernetes repository for a minor version.

use std::path::{Path, PathBuf};

use cluster::api::login::without_login;
use cluster::artifacts::layout::THIS_PROGRAM;
use host::packages::PackageManager;
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::bundled::ITSELF;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::packages::renewal::{accept_published_key, download_key};
use kubeadm::observed::distribution::{Distribution, Family, RUNTIME_PACKAGES};

use super::effect::apt_sources;
use super::facts::{CONTAINERD, Facts};
use super::from_bundle::is_installed;
use super::repository::{APT_LIST, PUBLISHED, RepositoryAddress, RepositoryFile, list_path};
use super::runtime;
use super::step::{Content, Step};
use kubeadm::observed::packages::{self, CRICTL, EXCLUDED};

/// The packages that every node needs. Kubewright replaces the kubeadm package.
const NEEDED: [&str; 3] = ["kubelet", "kubectl", "kubernetes-cni"];
/// The paths of the kubelet's systemd drop-in. The packages kubeadm and kubewright-kubeadm install one. If none exists,
/// the first path is written.
const DROP_INS: [&str; 2] = [
    "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf",
    "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf",
];

/// The package repository for a Kubernetes version.
#[derive(Clone, Debug)]
pub struct Repository {
    /// `None` stands for the host's mirror, or else for [`PUBLISHED`].
    pub address: Option<RepositoryAddress>,
    /// A patch version, or a minor version such as `v1.37` for its latest patch release.
    pub version: String,
    /// The file with the signing key; `None` to download the key from the repository.
    pub key: Option<PathBuf>,
    /// Also install `crictl`.
    pub has_crictl: bool,
}

/// The packages to install, and the package manager to use.
pub(super) struct Packages {
    manager: PackageManager,
    family: Family,
    /// The distribution's package name for the container runtime.
    runtime: &'static str,
    /// The files that configure the repository.
    files: Vec<RepositoryFile>,
    /// The exact version, such as `1.37.2`, if one was requested.
    patch: Option<String>,
    has_crictl: bool,
    pub version: String,
}

impl Packages {
    /// Detects the package manager and fetches the repository key.
    pub async fn open(context: Context<'_>, repository: &Repository) -> Result<Self, PrepareError> {
        let host = context.host;
        let distribution = Distribution::observe(host)?;
        let manager = choose_manager(host, &distribution)?;
        let (minor, patch) = parse_version(&repository.version)
            .ok_or_else(|| PrepareError::PackageVersion { version: repository.version.clone() })?;
        let kind = if manager == PackageManager::Apt { "deb" } else { "rpm" };
        let address = repository.address.clone().unwrap_or_else(RepositoryAddress::published);
        let place = format!("{}/{minor}/{kind}/", address.url);
        let published =
            if manager == PackageManager::Apt { "Release.key" } else { "repodata/repomd.xml.key" };
        let key = async || {
            let url = address.with_login(&format!("{place}{published}"));
            let content = key(context, repository.key.as_deref(), &url).await?;
            Ok::<_, PrepareError>(match repository.key {
                Some(_) => content,
                None => accept_published_key(context, manager, &place, content)?,
            })
        };
        let is_default = repository.address.is_none() && repository.key.is_none();
        let mirror = if is_default { for_mirror(host, manager, &minor)? } else { None };
        let files = match (mirror, manager) {
            (Some(content), _) => vec![RepositoryFile::list(manager, content)],
            (None, PackageManager::Apt) if is_listed_by_others(host, &place)? => {
                Vec::from_iter(address.apt_login())
            }
            (None, PackageManager::Apt) => address.for_apt(&place, key().await?),
            (None, _) => address.for_rpm(manager, &place, key().await?),
        };
        let version = patch.as_ref().map_or_else(|| minor.clone(), |patch| format!("v{patch}"));
        let has_crictl = repository.has_crictl;
        let runtime = distribution.runtime_package();
        Ok(Self { manager, family: distribution.family, runtime, files, patch, has_crictl, version })
    }

    /// Returns the steps that install missing packages and configure the runtime for Kubernetes.
    pub fn programs(&self, host: &dyn Observe, facts: &Facts) -> Result<Vec<Step>, PrepareError> {
        let installed = packages::complete(host, self.manager)?;
        // The programs of a node are replaced by an upgrade.
        let mut of_other_version = packages::kubernetes(host)?;
        of_other_version.retain(|package| {
            let version = packages::kubernetes_version(&package.version).map(|version| version.to_string());
            !facts.is_in_use && self.patch.is_some() && version != self.patch
        });
        let is_missing =
            |name: &&str| !installed.contains(*name) || of_other_version.iter().any(|it| it.name == *name);
        let kubernetes = NEEDED.into_iter().chain(self.has_crictl.then_some(CRICTL)).filter(is_missing);
        let mut names: Vec<String> = kubernetes.map(|name| self.pinned(name)).collect();
        let brings_runtime = facts.other_runtime().is_none() && host.find_program(CONTAINERD).is_none();
        names.extend(brings_runtime.then(|| self.runtime.to_owned()));
        let mut steps = Vec::new();
        for RepositoryFile { path, mode, content } in &self.files {
            steps.extend(Step::write_if_needed(host, Path::new(path), *mode, content)?);
        }
        if !names.is_empty() {
            steps.push(Step::Install { manager: self.manager, names });
        }
        steps.extend(self.hold(host, !of_other_version.is_empty())?);
        if !is_any(host, &DROP_INS)? {
            let content = Content::Made(drop_in(self.family).into());
            steps.push(Step::Write { path: DROP_INS[0].into(), mode: 0o644, content });
        }
        // `cluster apply` runs Kubewright from a temporary file, and repairs need it on the node.
        let itself = Path::new("/").join(ITSELF[0]);
        if !facts.is_in_use && !is_installed(host, &itself)? {
            let content = host.read(Path::new(THIS_PROGRAM))?.map(Content::Made);
            steps.extend(content.map(|content| Step::Write { path: itself, mode: 0o755, content }));
        }
        if facts.other_runtime().is_none() {
            steps.extend(runtime::limit_of_open_files(host, facts, !brings_runtime)?);
            steps.extend(runtime::configure_containerd(
                host,
                facts,
                facts.needs_of_others(),
                !brings_runtime,
            )?);
        }
        Ok(steps)
    }

    /// Returns the step that holds packages with apt or zypper. For dnf and yum, the repository file excludes them.
    fn hold(&self, host: &dyn Observe, are_replaced: bool) -> Result<Option<Step>, HostError> {
        if !matches!(self.manager, PackageManager::Apt | PackageManager::Zypper) {
            return Ok(None);
        }
        let held = packages::kubernetes(host)?.into_iter().filter(|package| package.is_held && !are_replaced);
        let held: Vec<String> = held.map(|package| package.name).collect();
        let names = NEEDED[..2].iter().map(|name| (*name).to_owned()).filter(|name| !held.contains(name));
        let names: Vec<String> = names.collect();
        Ok((!names.is_empty()).then_some(Step::Hold { manager: self.manager, names }))
    }

    /// Returns the package name with the requested version, in the package manager's syntax.
    fn pinned(&self, name: &str) -> String {
        match &self.patch {
            Some(patch) if NEEDED[..2].contains(&name) => self.manager.with_version(name, patch),
            _ => name.to_owned(),
        }
    }
}

/// Returns the package name without a version.
pub(super) fn unpinned(package: &str) -> &str {
    let is_it = |name: &&str| package.strip_prefix(name).is_some_and(|rest| rest.starts_with(['=', '-']));
    NEEDED[..2].iter().copied().find(is_it).unwrap_or(package)
}

/// Whether `node prepare` ever installs this package explicitly.
pub(super) fn is_asked_for(name: &str) -> bool {
    NEEDED.into_iter().chain([CRICTL]).chain(RUNTIME_PACKAGES).any(|asked| asked == name)
}

/// Returns the distribution's package manager, if it is installed.
fn choose_manager(host: &dyn Observe, distribution: &Distribution) -> Result<PackageManager, PrepareError> {
    let found = PackageManager::found(host);
    let fits = |manager: &PackageManager| match distribution.family {
        Family::Debian => *manager == PackageManager::Apt,
        Family::RedHat => matches!(manager, PackageManager::Dnf | PackageManager::Yum),
        Family::Suse => *manager == PackageManager::Zypper,
        Family::Image => false,
        Family::Unknown => found.len() == 1,
    };
    let none = || PrepareError::NoPackageManager { distribution: distribution.name.clone() };
    found.iter().copied().find(fits).ok_or_else(none)
}

/// Returns the minor version and, if one is given, the patch version: `v1.37`, `1.37.2`.
fn parse_version(text: &str) -> Option<(String, Option<String>)> {
    let numbers = text.trim().trim_start_matches('v');
    let parts: Vec<&str> = numbers.split('.').collect();
    let is_number = |part: &&str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_version = matches!(parts.len(), 2 | 3) && parts.iter().all(is_number);
    is_version
        .then(|| (format!("v{}.{}", parts[0], parts[1]), (parts.len() == 3).then(|| numbers.to_owned())))
}

/// Reads the signing key from `file`, or else from the repository.
async fn key(context: Context<'_>, file: Option<&Path>, address: &str) -> Result<Vec<u8>, PrepareError> {
    let path = file.or_else(|| address.strip_prefix("file://").map(Path::new));
    match path {
        Some(path) => context.host.read(path)?.ok_or_else(|| PrepareError::NoKey { path: path.to_owned() }),
        None => Ok(download_key(context, address).await?),
    }
}

/// Whether apt has the repository from another file. It refuses all its sources if two entries name different keys for one.
fn is_listed_by_others(host: &dyn Observe, place: &str) -> Result<bool, PrepareError> {
    // apt compares without the scheme.
    let plain =
        |url: &str| without_login(url).split_once(':').map(|(_, rest)| rest.trim_matches('/').to_owned());
    let own = host::text::lossy(&host.read(Path::new(APT_LIST))?.unwrap_or_default());
    let mut words = own.lines().filter(|line| line.starts_with("deb")).flat_map(str::split_whitespace);
    let is_own = words.any(|word| without_login(word).contains(place));
    Ok(apt_sources(host)?.iter().any(|url| plain(url) == plain(place)) && !is_own)
}

/// Returns the host's file for the repository, if it names a mirror of this minor version.
///
/// For dnf and yum, that file also holds the packages, so it gets a line `exclude` if it has none.
fn for_mirror(
    host: &dyn Observe,
    manager: PackageManager,
    minor: &str,
) -> Result<Option<Vec<u8>>, HostError> {
    let content = host.read(Path::new(list_path(manager)))?.unwrap_or_default();
    let mut lines: Vec<&[u8]> = content.split_inclusive(|byte| *byte == b'\n').collect();
    let is_mirror = |line: &&[u8]| {
        let line = String::from_utf8_lossy(line);
        ["deb", "baseurl"].iter().any(|keyword| line.trim_start().starts_with(keyword))
            && line.contains(minor)
            && !line.contains(PUBLISHED)
    };
    let Some(position) = lines.iter().position(is_mirror) else { return Ok(None) };
    let exclusion = format!("exclude={EXCLUDED}\n");
    if matches!(manager, PackageManager::Dnf | PackageManager::Yum)
        && !lines.iter().any(|line| line.starts_with(b"exclude"))
    {
        lines.insert(position, exclusion.as_bytes());
    }
    Ok(Some(lines.concat()))
}

fn is_any(host: &dyn Observe, paths: &[&str]) -> Result<bool, HostError> {
    for path in paths {
        if host.info(Path::new(path))?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the drop-in that the kubeadm package would install.
fn drop_in(family: Family) -> String {
    let arguments = match family {
        Family::RedHat | Family::Suse => "/etc/sysconfig/kubelet",
        _ => "/etc/default/kubelet",
    };
    format!(
        r#"[Service]
Environment="KUBELET_KUBECONFIG_ARGS=--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf"
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
EnvironmentFile=-{arguments}
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_KUBECONFIG_ARGS $KUBELET_CONFIG_ARGS $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
"#
    )
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::{FakeHost, output};

    use super::*;
    use crate::machine::prepare::repository::RPM_KEY;

    fn repository(version: &str) -> Repository {
        let address = RepositoryAddress::parse("file:///srv/packages", None).ok();
        Repository { address, version: version.to_owned(), key: None, has_crictl: false }
    }

    /// Returns the planned steps and the files that would be written.
    fn planned(machine: FakeHost, version: &str) -> Result<(Vec<String>, Vec<String>), String> {
        let testbed = Testbed::new(machine);
        let (steps, _) = testbed.run(async |context| {
            let packages = Packages::open(context, &repository(version)).await?;
            packages.programs(context.host, &Facts::observe(context.host, false)?)
        });
        let steps = steps.map_err(|e: PrepareError| e.to_string())?;
        let written = steps.iter().filter_map(|step| match step {
            Step::Write { content: Content::Made(content), .. } => String::from_utf8(content.clone()).ok(),
            _ => None,
        });
        Ok((steps.iter().map(Step::sentence).collect(), written.collect()))
    }

    #[test]
    fn a_host_gets_kubewright_unless_it_has_it() {
        for (binary, expected) in [("/tmp/kubewright", true), ("/usr/local/bin/kubewright", false)] {
            let mut machine = FakeHost::ready();
            machine.programs.insert("apt-get");
            machine
                .file("/var/lib/dpkg/status", "Package: bash\nStatus: install ok installed\n")
                .file("/etc/os-release", "ID=debian\n")
                .file("/srv/packages/v1.37/deb/Release.key", "-----BEGIN")
                .file(binary, "binary")
                .link(THIS_PROGRAM, binary);
            let (steps, _) = planned(machine, "1.37").unwrap();
            assert_eq!(steps.contains(&"write /usr/bin/kubewright".into()), expected);
        }
    }

    #[test]
    fn each_family_gets_its_repository_and_packages() {
        let mut machine = FakeHost::ready();
        machine.programs.insert("apt-get");
        machine
            .file("/var/lib/dpkg/status", "Package: bash\nStatus: install ok installed\n")
            .file("/etc/os-release", "ID=ubuntu\n")
            .file("/srv/packages/v1.37/deb/Release.key", "-----BEGIN");
        let (steps, files) = planned(machine, "1.37").unwrap();
        let expected = [
            "write /etc/apt/keyrings/kubernetes-apt-keyring.asc",
            "write /etc/apt/sources.list.d/kubernetes.list",
            "install kubelet, kubectl, kubernetes-cni, containerd",
            "hold the packages kubelet, kubectl",
            "write /etc/systemd/system/kubelet.service.d/10-kubeadm.conf",
            "write /etc/systemd/system/containerd.service.d/00-open-files.conf",
            "configure containerd for Kubernetes",
        ];
        assert_eq!(steps, expected);
        let list = "deb [signed-by=/etc/apt/keyrings/kubernetes-apt-keyring.asc] file:///srv/packages/v1.37/deb/ /\n";
        assert_eq!(files[1], list);

        let mut machine = FakeHost::ready();
        machine.programs.extend(["dnf", "apt-get"]);
        machine.file("/etc/os-release", "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n");
        machine
            .file("/srv/packages/v1.37/rpm/repodata/repomd.xml.key", "-----BEGIN")
            .says("RpmPackages([])", output(true, "kubernetes-cni\t1.8.0\n"));
        let (steps, files) = planned(machine, "v1.37.2").unwrap();
        assert_eq!(
            steps[..2],
            [format!("write {RPM_KEY}"), "write /etc/yum.repos.d/kubernetes.repo".to_owned()]
        );
        assert_eq!(steps[2], "install kubelet-1.37.2, kubectl-1.37.2, containerd.io");
        assert_eq!(files[0], "-----BEGIN");
        assert!(files[1].contains(&format!("gpgkey=file://{RPM_KEY}\nexclude=kubelet ")));
        assert!(files[2].contains("EnvironmentFile=-/etc/sysconfig/kubelet\n"));
    }

    #[test]
    fn a_mirror_of_the_same_minor_version_is_recognized() {
        for (manager, content, expected) in [
            (PackageManager::Apt, "deb [signed-by=/key] http://mirror.invalid/v1.37/deb/ /\n", true),
            (PackageManager::Apt, "deb http://mirror.invalid/v1.36/deb/ /\n", false),
            (PackageManager::Apt, "# deb http://mirror.invalid/v1.37/deb/ /\n", false),
            (PackageManager::Apt, "deb https://pkgs.k8s.io/core:/stable:/v1.37/deb/ /\n", false),
            (PackageManager::Dnf, "[kubernetes]\r\nbaseurl = http://mirror.invalid/v1.37/rpm/\r\n", true),
            (PackageManager::Zypper, "baseurl=https://pkgs.k8s.io/core:/stable:/v1.37/rpm/\n", false),
        ] {
            let mut machine = FakeHost::ready();
            machine.file(list_path(manager), content);
            assert_eq!(for_mirror(&machine, manager, "v1.37").unwrap().is_some(), expected, "{content}");
        }
    }

    #[test]
    fn a_mirror_of_dnf_excludes_the_packages_once() {
        let address = "baseurl=http://mirror.invalid/v1.37/rpm/\n";
        let expected = format!("[kubernetes]\nexclude={EXCLUDED}\n{address}");
        for content in [format!("[kubernetes]\n{address}"), expected.clone()] {
            let mut machine = FakeHost::ready();
            machine.file(list_path(PackageManager::Dnf), content);
            let kept = for_mirror(&machine, PackageManager::Dnf, "v1.37").unwrap();
            assert_eq!(kept.as_deref(), Some(expected.as_bytes()));
        }
    }

    #[test]
    fn a_repository_file_with_a_password_becomes_private() {
        let path = Path::new(list_path(PackageManager::Dnf));
        let mut machine = FakeHost::ready();
        machine.programs.insert("dnf");
        machine
            .file("/etc/os-release", "ID=fedora\n")
            .file(list_path(PackageManager::Dnf), "")
            .says("RpmPackages([])", output(true, "kubernetes-cni\t1.8.0\n"));
        let (steps, _) = Testbed::new(machine).run(async |context| {
            let content = b"[kubernetes]\nbaseurl=https://user:password@mirror.invalid/v1.37/rpm/\n";
            context.host.write_file(&host::files::FileSpec::new(path, 0o644, content))?;
            let packages =
                Packages::open(context, &Repository { address: None, ..repository("v1.37") }).await?;
            packages.programs(context.host, &Facts::observe(context.host, false)?)
        });
        assert!(
            matches!(&steps.unwrap()[0], Step::Write { path: written, mode: 0o600, .. } if written == path)
        );
    }

    #[test]
    fn a_password_moves_out_of_the_list_of_apt() {
        let place = "http://ann:hunter2@mirror.invalid/v1.37/deb/";
        let mut machine = FakeHost::ready();
        machine.programs.insert("apt-get");
        machine
            .file("/etc/os-release", "ID=debian\n")
            .file("/root/key", "-----BEGIN")
            .file(APT_LIST, format!("deb [signed-by=/key] {place} /\n"))
            .says("AptSources", output(true, place));
        let address = RepositoryAddress::parse("http://ann:hunter2@mirror.invalid", None).ok();
        let repository = Repository { address, key: Some("/root/key".into()), ..repository("v1.37") };
        let (files, _) =
            Testbed::new(machine).run(async |context| Packages::open(context, &repository).await);
        let list = files.unwrap().files.pop().unwrap();
        assert_eq!(list.path, APT_LIST);
        assert!(list.content.ends_with(b"] http://mirror.invalid/v1.37/deb/ /\n"));
    }

    /// Over plain HTTP, an attacker on the network path could replace the key as well as the packages.
    #[test]
    fn a_key_comes_by_https_or_from_a_file() {
        for (program, id) in [("apt-get", "debian"), ("dnf", "fedora"), ("zypper", "sles")] {
            let opened = |key: Option<PathBuf>| {
                let mut machine = FakeHost::ready();
                machine.programs.insert(program);
                machine.file("/etc/os-release", format!("ID={id}\n")).file("/root/key", "-----BEGIN");
                let repository = Repository {
                    address: RepositoryAddress::parse("http://mirror.invalid", None).ok(),
                    key,
                    ..repository("v1.37")
                };
                let testbed = Testbed::new(machine);
                testbed.run(async |context| Packages::open(context, &repository).await.map(|it| it.files)).0
            };
            assert!(matches!(opened(None), Err(PrepareError::Key(_))), "{id}");
            assert_eq!(opened(Some("/root/key".into())).unwrap()[0].content, b"-----BEGIN", "{id}");
        }
    }

    #[test]
    fn without_a_package_manager_or_a_version_nothing_begins() {
        let mut machine = FakeHost::ready();
        machine.file("/etc/os-release", "ID=flatcar\nNAME=Flatcar\n");
        let refused = planned(machine.clone(), "v1.37").unwrap_err();
        assert_eq!(refused, "Flatcar has no package manager that Kubewright knows");
        machine.programs.insert("apt-get");
        machine.file("/etc/os-release", "ID=debian\n");
        assert_eq!(planned(machine, "v1").unwrap_err(), "\"v1\" is not a version of Kubernetes packages");
    }
}
