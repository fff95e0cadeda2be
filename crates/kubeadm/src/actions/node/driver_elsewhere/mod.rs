//! Finds other places that set a container runtime's cgroup driver: imported files, later drop-ins, and flags. They
//! override the file that Kubewright edits, so they are checked before any change.

mod containerd;

use std::path::{Path, PathBuf};

use cri::CgroupDriver;
use host::{HostError, Observe};
use toml_edit::Item;

use super::containerd::parse;
use super::crio;
use crate::observed::service::Service;

pub(super) use containerd::find as in_containerd;

/// A place that keeps a runtime from using the driver that its configuration names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Elsewhere {
    /// What is wrong, including the name of the place.
    pub reason: String,
    /// How to fix it.
    pub help: String,
}

/// The intended driver, and the runtime that is to use it.
pub struct IntendedDriver<'a> {
    /// The new content of the runtime's configuration.
    pub config: &'a str,
    pub driver: CgroupDriver,
    /// The version that the runtime reports.
    pub version: &'a str,
}

/// Checks CRI-O's flags, and the drop-ins that are read after Kubewright's.
pub(super) fn in_crio(
    host: &dyn Observe,
    wanted: &IntendedDriver<'_>,
) -> Result<Option<Elsewhere>, HostError> {
    let service = Service::observe(host, "crio").unwrap_or_default();
    let other = |name: &&str| *name != wanted.driver.name();
    if let Some(name) = service.flag(&["--cgroup-manager"]).filter(other) {
        return Ok(Some(Elsewhere {
            reason: format!("crio.service starts it with --cgroup-manager={name}"),
            help: "remove the flag from the unit".into(),
        }));
    }
    let own = Path::new(crio::CONFIG);
    let directory = own.parent().unwrap_or(own);
    let mut later: Vec<PathBuf> =
        host.list(directory)?.unwrap_or_default().iter().map(|it| directory.join(it)).collect();
    later.retain(|path| path.as_path() > own);
    later.sort();
    for path in later.into_iter().rev() {
        let text = host.read(&path)?.unwrap_or_default();
        let document = parse(&host::text::lossy(&text)).ok();
        let name = document.as_ref().and_then(|it| it.get("crio")?.get("runtime")?.get("cgroup_manager"));
        if let Some(name) = name.and_then(Item::as_str) {
            let (place, driver) = (path.display(), wanted.driver.name());
            return Ok(other(&name).then(|| Elsewhere {
                reason: format!("{place} sets cgroup_manager = {name:?}"),
                help: format!("set cgroup_manager = {driver:?} in {place}"),
            }));
        }
    }
    Ok(None)
}

/// Checks Docker's flags. Docker does not start if `exec-opts` is both a flag and in its configuration.
pub(super) fn in_docker(host: &dyn Observe, _: &IntendedDriver<'_>) -> Result<Option<Elsewhere>, HostError> {
    let service = Service::observe(host, "docker").unwrap_or_default();
    Ok(service.flag(&["--exec-opt"]).map(|option| Elsewhere {
        reason: format!(
            "docker.service starts it with --exec-opt {option}, which must not be set in two places"
        ),
        help: "remove the flag from the unit".into(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    const WANTED: IntendedDriver<'_> =
        IntendedDriver { config: "", driver: CgroupDriver::Cgroupfs, version: "" };

    fn reason(found: Result<Option<Elsewhere>, HostError>) -> Option<String> {
        found.unwrap().map(|found| found.reason)
    }

    #[test]
    fn only_later_files_of_crio_count() {
        let check = |name: &str, value: &str, is_refused: bool| {
            let mut host = FakeHost::ready();
            let path = format!("/etc/crio/crio.conf.d/{name}");
            host.file(&path, format!("[crio.runtime]\ncgroup_manager = \"{value}\"\n"));
            let expected = is_refused.then(|| format!("{path} sets cgroup_manager = {value:?}"));
            assert_eq!(reason(in_crio(&host, &WANTED)), expected);
        };
        check("10-crio.conf", "systemd", false);
        check("99-gpu.toml", "systemd", true);
        check("99-gpu.toml", "cgroupfs", false);
    }

    #[test]
    fn flags_count_more_than_files() {
        let mut host = FakeHost::ready();
        for (service, process, words) in [
            ("crio", 7, "crio\0--cgroup-manager\0systemd\0"),
            ("docker", 8, "dockerd\0--exec-opt=native.cgroupdriver=systemd\0"),
        ] {
            host.unit(service, "", &format!("MainPID={process}"));
            host.file(&format!("/proc/{process}/cmdline"), words);
        }
        let crio = reason(in_crio(&host, &WANTED)).unwrap();
        assert_eq!(crio, "crio.service starts it with --cgroup-manager=systemd");
        assert!(
            reason(in_docker(&host, &WANTED)).unwrap().contains("--exec-opt native.cgroupdriver=systemd")
        );
        assert_eq!(reason(in_docker(&FakeHost::ready(), &WANTED)), None);
    }
}
