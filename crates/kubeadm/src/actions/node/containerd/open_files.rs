//! The limit of open files that Pods inherit from containerd's service.
//!
//! The units of containerd 2 set none. Pods then get systemd's soft limit of 1024, which is too low for proxies and databases.

use std::path::{Path, PathBuf};

use host::{HostError, Observe};

use crate::actions::unit::DIRECTORY;
use crate::observed::service::Service;

/// The line that the unit of bundles has too.
pub const SETTING: &str = "LimitNOFILE=1048576";
const SYSTEMD_DEFAULT: u64 = 1024;

/// Whether the service has systemd's default, and nobody has chosen that value.
///
/// The process of containerd does not show this: it raises its own soft limit, and gives the former one to its children.
pub fn is_default(host: &dyn Observe, service: &Service) -> Result<bool, HostError> {
    if service.open_files != Some(SYSTEMD_DEFAULT) {
        return Ok(false);
    }
    let is_limit = |line: &str| {
        line.split_once('=')
            .is_some_and(|(key, value)| key.trim() == "LimitNOFILE" && !value.trim().is_empty())
    };
    for path in [&service.unit].into_iter().chain(&service.drop_ins) {
        if host::text::lossy(&host.read(path)?.unwrap_or_default()).lines().any(is_limit) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The path and the content of the drop-in that sets the limit, if the service needs it. `service` is `None` for a package that is
/// yet to be installed. systemd reads this drop-in first, so the administrator's drop-ins override it.
pub fn missing_drop_in(
    host: &dyn Observe,
    service: Option<&Service>,
) -> Result<Option<(PathBuf, Vec<u8>)>, HostError> {
    let path = Path::new(DIRECTORY).join("containerd.service.d/00-open-files.conf");
    let is_missing = service.map_or(Ok(true), |it| is_default(host, it))? && host.info(&path)?.is_none();
    let text =
        format!("# Pods inherit this limit. To change it: systemctl edit containerd\n[Service]\n{SETTING}\n");
    Ok(is_missing.then(|| (path, text.into_bytes())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_a_limit_that_nobody_has_chosen_is_raised() {
        for (limit, drop_in, expected) in [
            ("1024", "", true),
            ("1024", "#LimitNOFILE=4096\nLimitNOFILE=\nLimitNPROC=7\n", true),
            ("1024", "[Service]\r\n LimitNOFILE = 1024:4096\r\n", false),
            // The administrator has changed the default of all services.
            ("65536", "", false),
            ("infinity", "", false),
        ] {
            let mut host = FakeHost::ready();
            host.unit(
                "containerd",
                "/usr/bin/containerd",
                &format!("LimitNOFILESoft={limit}\nDropInPaths=/a.conf"),
            )
            .file("/a.conf", drop_in);
            let found = missing_drop_in(&host, Service::observe(&host, "containerd").as_ref()).unwrap();
            assert_eq!(found.is_some(), expected, "{limit} {drop_in}");
        }
    }

    #[test]
    fn a_new_package_gets_the_limit_of_bundles_and_an_edited_drop_in_stays() {
        let mut host = FakeHost::ready();
        let (path, content) = missing_drop_in(&host, None).unwrap().unwrap();
        for unit in [&String::from_utf8(content).unwrap(), upstream::node_files::CONTAINERD_UNIT] {
            assert!(unit.lines().any(|line| line == SETTING), "{unit}");
        }
        host.file(path.to_str().unwrap(), "");
        assert_eq!(missing_drop_in(&host, None).unwrap(), None);
    }
}
