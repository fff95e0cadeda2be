//! Maps a bundle's files to paths on this machine. `/usr` may be read-only, and distribution families keep the
//! kubelet's arguments in different files.

use std::path::{Path, PathBuf};

use host::commands::DEFAULT_SEARCH_PATH;
use host::{HostError, Observe};
use upstream::node_files;

use crate::observed::distribution::{Distribution, Family};
use crate::observed::kubelet_service::KubeletService;
use crate::observed::service::Service;

/// The directory for programs if `/usr` cannot be used. Image-based distributions have it in their search path.
pub const APART: &str = "/opt/bin";
/// The directory for programs that do not come from a package.
pub const LOCAL_PROGRAMS: &str = "/usr/local/bin";

/// The directories in which bundles have programs and units.
const PROGRAMS: [&str; 3] = ["usr/local/bin", "usr/bin", "usr/sbin"];
const UNITS: &str = "usr/lib/systemd/system/";
/// The directory for local units, which override the distribution's.
const OWN_UNITS: &str = "etc/systemd/system/";
const KUBELET_UNIT: &str = "/etc/systemd/system/kubelet.service";
/// The administrator's file for extra kubelet arguments, on Debian-based and on rpm-based distributions.
const ARGUMENTS: [&str; 2] = ["etc/default/kubelet", "etc/sysconfig/kubelet"];

/// Every unit that a release has put into bundles. Only these texts are replaced on a node.
const RELEASED_UNITS: [&str; 4] = [
    include_str!("released/10-kubeadm.conf"),
    UNPROTECTED_RUNTIME_UNIT,
    include_str!("released/kubelet.service"),
    node_files::CONTAINERD_UNIT,
];
/// containerd's unit up to Kubewright 0.3.0. It sets neither an OOM score nor a limit of open files.
const UNPROTECTED_RUNTIME_UNIT: &str = include_str!("released/containerd.service");

/// A kubelet that is started by a unit of another installer. Of a bundle's files, its node takes only the kubelet and kubectl.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignKubelet {
    /// The unit file.
    pub unit: PathBuf,
    /// `None` if a wrapper hides it.
    pub program: Option<PathBuf>,
}

/// Where a bundle's files go on this machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The directory for all programs; `None` to keep the bundle's paths.
    pub programs: Option<PathBuf>,
    /// The kubelet's arguments are in `/etc/sysconfig`, as with rpm packages.
    pub has_sysconfig: bool,
    /// `None` if the kubelet is started as bundles and packages do it.
    pub foreign: Option<ForeignKubelet>,
}

impl Layout {
    /// Detects the layout with which this machine was prepared.
    pub fn observe(host: &dyn Observe) -> Result<Self, HostError> {
        let unit = host.read(Path::new(KUBELET_UNIT))?.unwrap_or_default();
        let unit = String::from_utf8_lossy(&unit).into_owned();
        let program = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")?.split(' ').next());
        let directory = program.and_then(|program| Path::new(program).parent());
        let family = Distribution::observe(host)?.family;
        let mut layout = Self {
            programs: directory.filter(|it| unit.contains(&search_path(it))).map(Path::to_owned),
            has_sysconfig: matches!(family, Family::RedHat | Family::Suse),
            foreign: None,
        };
        let kubelet = KubeletService::observe(host);
        let is_foreign = |service: &&Service| {
            kubelet.with_own_flags().is_some()
                || !layout.starts(host, service, layout.place("usr/bin/kubelet"), "kubelet")
        };
        layout.foreign = kubelet.0.as_ref().filter(is_foreign).map(|service| ForeignKubelet {
            unit: service.unit.clone(),
            program: service.program("kubelet").and_then(|it| host.canonical(it).ok()?),
        });
        Ok(layout)
    }

    /// Whether the unit and the program of a service are where this layout puts them.
    fn starts(&self, host: &dyn Observe, service: &Service, program: Option<PathBuf>, name: &str) -> bool {
        let real = |path: &Path| host.canonical(path).ok().flatten().unwrap_or_else(|| path.into());
        let is_at = |path: &Path, place: Option<PathBuf>| place.is_some_and(|it| real(&it) == real(path));
        is_at(&service.unit, self.place(&format!("{UNITS}{name}.service")))
            && service.program(name).is_some_and(|it| is_at(it, program))
    }

    /// Whether the file is a unit that exists here with a text that no release has written.
    pub fn is_unit_of_others(&self, host: &dyn Observe, inner: &str) -> bool {
        let found =
            self.place(inner).filter(|_| inner.starts_with(UNITS)).and_then(|it| host.read(&it).ok()?);
        found.is_some_and(|found| {
            RELEASED_UNITS
                .iter()
                .all(|it| found != it.as_bytes() && found != self.adapt(inner, it).as_bytes())
        })
    }

    /// Whether this is the unit that Kubewright 0.3.0 has written for containerd.
    pub fn is_unprotected_runtime_unit(&self, text: &[u8]) -> bool {
        text == self.adapt("containerd.service", UNPROTECTED_RUNTIME_UNIT).as_bytes()
    }

    /// Returns the destination of a bundle file, or `None` if this machine has no place for it and does not need it.
    pub fn place(&self, inner: &str) -> Option<PathBuf> {
        if let Some(ForeignKubelet { program, .. }) = &self.foreign {
            return match inner.rsplit_once("bin/")?.1 {
                "kubelet" => program.clone(),
                "kubectl" => Some(program.as_ref()?.with_file_name("kubectl")),
                _ => None,
            };
        }
        let inner = match &self.programs {
            _ if self.has_sysconfig && inner == ARGUMENTS[0] => ARGUMENTS[1].to_owned(),
            Some(directory) if inner.starts_with("usr/") => {
                let name = |programs| inner.strip_prefix(programs)?.strip_prefix('/');
                if let Some(name) = PROGRAMS.into_iter().find_map(name) {
                    return Some(directory.join(name));
                }
                format!("{OWN_UNITS}{}", inner.strip_prefix(UNITS)?)
            }
            _ => inner.to_owned(),
        };
        Some(Path::new("/").join(inner))
    }

    /// Whether the host's containerd came from a bundle with such files. Its path alone does not show that, because
    /// containerd's own archive is unpacked to the same place. Only bundles also install its default configuration, or
    /// give its unit a search path.
    pub fn has_runtime_of(&self, host: &dyn Observe, files: &[bundle::Entry]) -> bool {
        let place = |end: &str| {
            let entry = files.iter().find(|entry| entry.path.ends_with(end))?;
            self.place(entry.path.strip_prefix(bundle::ROOT)?)
        };
        let is_marked = match &self.programs {
            None => place("/containerd/config.default.toml").is_none_or(|path| host.exists(&path)),
            Some(directory) => place("/containerd.service")
                .and_then(|unit| host.read(&unit).ok()?)
                .is_some_and(|unit| String::from_utf8_lossy(&unit).contains(&search_path(directory))),
        };
        is_marked
            && place("/bin/containerd").is_some_and(|path| host.exists(&path))
            && Service::observe(host, "containerd")
                .is_none_or(|it| self.starts(host, &it, place("/bin/containerd"), "containerd"))
    }

    /// Whether the file is an empty template that administrators edit.
    pub fn is_for_people(inner: &str) -> bool {
        inner == ARGUMENTS[0]
    }

    /// Whether the file belongs to the container runtime, which a machine may already have from another source.
    pub fn is_of_runtime(inner: &str) -> bool {
        inner.contains("containerd") || inner.ends_with("/runc") || inner.ends_with("/ctr")
    }

    /// Whether the file's content must be adapted for this layout.
    pub fn changes(&self, inner: &str) -> bool {
        inner.starts_with(UNITS) && *self != Self::default()
    }

    /// Rewrites the paths in a unit or drop-in for this layout.
    pub fn adapt(&self, inner: &str, unit: &str) -> String {
        let mut unit = unit.to_owned();
        if self.has_sysconfig {
            unit = unit.replace(ARGUMENTS[0], ARGUMENTS[1]);
        }
        if let Some(directory) = &self.programs {
            let (path, directory) = (search_path(directory), directory.display());
            for programs in PROGRAMS {
                unit = unit.replace(&format!("/{programs}/"), &format!("{directory}/"));
            }
            if inner.ends_with(".service") {
                unit = unit.replacen("[Service]\n", &format!("[Service]\n{path}\n"), 1);
            }
        }
        unit
    }
}

/// The setting with which the runtime finds programs in their own directory. Every release has written it into such units.
pub fn search_path(directory: &Path) -> String {
    format!("Environment=PATH={}:{DEFAULT_SEARCH_PATH}", directory.display())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn files_go_where_the_machine_has_them() {
        let usual = Layout::default();
        let apart = Layout { programs: Some("/opt/bin".into()), has_sysconfig: false, foreign: None };
        let rpm = Layout { programs: None, has_sysconfig: true, foreign: None };
        let check = |layout: &Layout, inner: &str, expected: Option<&str>| {
            assert_eq!(layout.place(inner).as_deref(), expected.map(Path::new), "{inner}");
        };
        for inner in [
            "usr/bin/kubelet",
            "usr/lib/systemd/system/kubelet.service",
            "usr/share/a",
            "etc/default/kubelet",
        ] {
            check(&usual, inner, Some(&format!("/{inner}")));
        }
        check(&apart, "usr/bin/kubelet", Some("/opt/bin/kubelet"));
        check(&apart, "usr/local/bin/runc", Some("/opt/bin/runc"));
        check(&apart, "opt/cni/bin/bridge", Some("/opt/cni/bin/bridge"));
        let drop_in = "usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf";
        check(&apart, drop_in, Some("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"));
        check(&apart, "usr/share/a", None);
        check(&rpm, "etc/default/kubelet", Some("/etc/sysconfig/kubelet"));
    }

    #[test]
    fn units_name_programs_and_files_where_they_are() {
        let unit = "[Service]\nEnvironmentFile=-/etc/default/kubelet\nExecStart=/usr/bin/kubelet $A\n";
        assert_eq!(Layout::default().adapt("a.service", unit), unit);
        let rpm = Layout { programs: None, has_sysconfig: true, foreign: None };
        assert_eq!(rpm.adapt("a.service", unit), unit.replace("default", "sysconfig"));
        let apart = Layout { programs: Some("/opt/bin".into()), has_sysconfig: false, foreign: None };
        let addition = apart.adapt("a.service.d/b.conf", unit);
        assert_eq!(addition, unit.replace("/usr/bin", "/opt/bin"));
        let adapted = apart.adapt("a.service", unit);
        assert!(adapted.starts_with("[Service]\nEnvironment=PATH=/opt/bin:/usr/local/sbin:"), "{adapted}");
        assert!(adapted.ends_with("ExecStart=/opt/bin/kubelet $A\n"), "{adapted}");
    }

    #[test]
    fn the_layout_shows_in_the_unit_of_the_kubelet() {
        let check = |unit: &str, expected: Option<&str>| {
            let mut host = FakeHost::ready();
            host.file(KUBELET_UNIT, unit);
            assert_eq!(
                Layout::observe(&host).unwrap().programs.as_deref(),
                expected.map(Path::new),
                "{unit}"
            );
        };
        let apart = Layout { programs: Some(APART.into()), ..Layout::default() };
        check(&apart.adapt("kubelet.service", RELEASED_UNITS[2]), Some(APART));
        check("[Service]\nExecStart=/opt/bin/kubelet\n", None);
        check("[Service]\nExecStart=/usr/bin/kubelet --v=2\n", None);
        assert_eq!(Layout::observe(&FakeHost::ready()).unwrap(), Layout::default());
    }

    #[test]
    fn another_installer_keeps_all_but_the_kubelet() {
        let mut host = FakeHost::ready();
        host.unit("kubelet", "/usr/local/bin/kubelet --config=/etc/k.yaml", "")
            .file("/usr/local/bin/kubelet", "");
        let layout = Layout::observe(&host).unwrap();
        assert_eq!(layout.place("usr/bin/kubelet"), Some("/usr/local/bin/kubelet".into()));
        for inner in [
            "usr/local/bin/containerd",
            "usr/local/bin/etcdctl",
            "opt/cni/bin/ptp",
            "usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf",
        ] {
            assert_eq!(layout.place(inner), None);
        }
    }

    #[test]
    fn todays_units_are_known_until_somebody_edits_them() {
        let todays = [node_files::KUBELET_DROP_IN, node_files::CONTAINERD_UNIT, node_files::KUBELET_UNIT];
        let is_kept = |text: &str| {
            Layout::default().is_unit_of_others(
                FakeHost::ready().file("/usr/lib/systemd/system/a", text),
                "usr/lib/systemd/system/a",
            )
        };
        for text in todays {
            assert!(!is_kept(text) && is_kept(&format!("{text}# mine\n")));
        }
    }
}
