//! The cgroup driver that results from containerd's configuration and its imports. Corresponds to `mergeConfig` in
//! containerd's `cmd/containerd/server/config`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cri::CgroupDriver;
use host::{HostError, Observe};
use toml_edit::{DocumentMut, Item, TableLike};

use super::{Elsewhere, IntendedDriver};
use crate::actions::node::containerd::files::{self, File};
use crate::actions::node::containerd::{CONFIG, DEFAULT, SETTING, SHIM};
use crate::observed::service::Service;

/// The settings of one runtime, merged from the files so far.
#[derive(Clone, Debug, Default)]
struct Shim {
    kind: Option<String>,
    has_systemd: Option<bool>,
    /// The last file that configured the runtime.
    place: PathBuf,
}

/// Finds a setting that gives a runtime another driver than the wanted one, or keeps containerd from starting.
pub fn find(host: &dyn Observe, wanted: &IntendedDriver<'_>) -> Result<Option<Elsewhere>, HostError> {
    let service = Service::observe(host, "containerd").unwrap_or_default();
    if let Some(path) = service.flag(&["--config", "-c"]).filter(|path| *path != CONFIG) {
        return Ok(Some(Elsewhere {
            reason: format!("containerd.service lets it read {path} instead of {CONFIG}"),
            help: format!("change the driver in {path}, restart containerd"),
        }));
    }
    let files = files::read(host, Path::new(CONFIG), wanted.config)?;
    let files = files.and_then(|files| {
        files::refuse_newer(&files, Some(wanted.version))?;
        Ok(files)
    });
    let files = match files {
        Ok(files) => files,
        Err(e) => {
            let help = format!("correct that file, or remove it from `imports` in {CONFIG}");
            return Ok(Some(Elsewhere { reason: e.to_string(), help }));
        }
    };
    // Up to 1.7, an imported file replaces all earlier settings of the same plugin.
    let replaces = wanted.version.trim_start_matches('v').starts_with("1.");
    let mut shims = BTreeMap::new();
    for File { path, document } in &files {
        add(document, path, replaces, &mut shims);
    }
    let is_systemd = wanted.driver == CgroupDriver::Systemd;
    let wrong = shims.iter().find(|(_, shim)| {
        shim.kind.as_deref().unwrap_or(SHIM) == SHIM && shim.has_systemd.unwrap_or_default() != is_systemd
    });
    Ok(wrong.map(|(name, Shim { place, .. })| Elsewhere {
        reason: format!("{} gives the runtime {name} another one", place.display()),
        help: format!("set {SETTING} = {is_systemd} for the runtime {name} in {}", place.display()),
    }))
}

/// Merges a file's runtime settings into `shims`.
fn add(document: &DocumentMut, path: &Path, replaces: bool, shims: &mut BTreeMap<String, Shim>) {
    let plugins = document.get("plugins").and_then(Item::as_table_like);
    for (name, plugin) in plugins.into_iter().flat_map(TableLike::iter) {
        if !matches!(name, "cri" | "io.containerd.grpc.v1.cri" | "io.containerd.cri.v1.runtime") {
            continue;
        }
        if replaces && path != Path::new(CONFIG) {
            *shims = BTreeMap::from([(DEFAULT.to_owned(), Shim { place: path.into(), ..Shim::default() })]);
        }
        let runtimes =
            plugin.get("containerd").and_then(|containerd| containerd.get("runtimes")?.as_table_like());
        for (name, runtime) in runtimes.into_iter().flat_map(TableLike::iter) {
            let shim = shims.entry(name.to_owned()).or_default();
            shim.place = path.into();
            let kind = runtime.get("runtime_type").and_then(Item::as_str);
            shim.kind = kind.map(str::to_owned).or(shim.kind.take());
            let has_systemd = runtime.get("options").and_then(|options| options.get(SETTING)?.as_bool());
            shim.has_systemd = has_systemd.or(shim.has_systemd);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    const DROP_IN: &str = "/etc/containerd/conf.d/99-gpu.toml";

    fn config(plugin: &str) -> String {
        format!(
            "version = 2\nimports = [\"conf.d/*.toml\"]\n[plugins.'{plugin}'.containerd.runtimes.runc.options]\nSystemdCgroup = false\n"
        )
    }

    /// Compares the finding for a drop-in when the node is to use `cgroupfs`.
    #[track_caller]
    fn check(version: &str, drop_in: &str, expected: Option<&str>) {
        let plugin = "io.containerd.cri.v1.runtime";
        let mut host = FakeHost::ready();
        host.file(DROP_IN, drop_in.replace("CRI", plugin)).file("/etc/containerd/conf.d/README", "[no toml");
        let wanted = IntendedDriver { config: &config(plugin), driver: CgroupDriver::Cgroupfs, version };
        let found = find(&host, &wanted).unwrap().map(|found| found.reason);
        assert_eq!(found.as_deref(), expected, "{drop_in}");
    }

    #[test]
    fn imported_runtimes_count_as_containerd_counts_them() {
        let other = Some("/etc/containerd/conf.d/99-gpu.toml gives the runtime gpu another one");
        check("v2.4.2", "[plugins.'CRI'.containerd.runtimes.gpu.options]\nSystemdCgroup = true\n", other);
        check("v2.4.2", "[plugins.'CRI'.containerd.runtimes.gpu.options]\nSystemdCgroup = false\n", None);
        check("v2.4.2", "[plugins.'CRI'.containerd.runtimes.gpu.options]\nBinaryName = 'x'\n", None);
        check("v2.4.2", "[plugins.'CRI'.registry]\nconfig_path = '/x'\n", None);
        let kata = "[plugins.'CRI'.containerd.runtimes.vm]\nruntime_type = 'io.containerd.kata.v2'\noptions = {SystemdCgroup = true}\n";
        check("v2.4.2", kata, None);
        check("v2.4.2", "", None);
    }

    #[test]
    fn what_keeps_containerd_from_starting_is_found() {
        check(
            "v2.4.2",
            "a = ",
            Some(
                "it imports /etc/containerd/conf.d/99-gpu.toml, which is damaged: it cannot be read: string values must be quoted, expected literal string",
            ),
        );
        let wanted =
            IntendedDriver { config: "imports = ['/a.toml']", driver: CgroupDriver::Systemd, version: "v2" };
        let found = find(&FakeHost::ready(), &wanted).unwrap().unwrap();
        assert_eq!(found.reason, "it imports /a.toml, which does not exist");
        let newer = "version = 3\n";
        check(
            "v2.3.4",
            newer,
            Some("it imports /etc/containerd/conf.d/99-gpu.toml, which has version 3 instead of 2"),
        );
        check("v2.3.5", newer, None);
    }

    #[test]
    fn an_old_containerd_forgets_what_others_say_of_a_plugin() {
        let mut host = FakeHost::ready();
        host.file(DROP_IN, "[plugins.'io.containerd.grpc.v1.cri'.registry]\nconfig_path = '/x'\n");
        let config = config("io.containerd.grpc.v1.cri").replace("false", "true");
        let reason = |version| {
            let wanted = IntendedDriver { config: &config, driver: CgroupDriver::Systemd, version };
            find(&host, &wanted).unwrap().map(|found| found.reason)
        };
        let expected = "/etc/containerd/conf.d/99-gpu.toml gives the runtime runc another one";
        assert_eq!(reason("v1.7.28").as_deref(), Some(expected));
        assert_eq!(reason("v2.0.0"), None);
    }

    #[test]
    fn a_containerd_that_reads_another_file_is_not_changed_by_this_one() {
        let mut host = FakeHost::ready();
        host.unit("containerd", "", "MainPID=9")
            .file("/proc/9/cmdline", "containerd\0--config\0/srv/containerd.toml\0");
        let wanted = IntendedDriver { config: "", driver: CgroupDriver::Systemd, version: "v2" };
        assert!(find(&host, &wanted).unwrap().unwrap().reason.contains("read /srv/containerd.toml instead"));
    }
}
