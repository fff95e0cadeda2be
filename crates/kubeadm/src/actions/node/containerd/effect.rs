//! Asks containerd what it makes of its settings. Releases merge imports and treat old keys in different ways.

use std::path::Path;

use host::Observe;
use host::service::Query;
use toml_edit::{DocumentMut, Item};

use super::{DEFAULT, SETTING, SHIM, Unfit, files, parse, plugin};
use crate::observed::service::Service;

const PROGRAM: &str = "containerd";
/// Shims that containerd 2 lacks, and for which no driver is set.
pub(super) const OLD_SHIMS: [&str; 2] = ["io.containerd.runc.v1", "io.containerd.runtime.v1.linux"];

/// Fails if containerd, started with this file, would not serve a kubelet, or not with the systemd driver that it
/// `needs_systemd`. Passes if containerd cannot be asked.
pub fn check(host: &dyn Observe, config: &Path, needs_systemd: bool) -> Result<(), Unfit> {
    let of_service = Service::observe(host, PROGRAM).and_then(|it| it.program(PROGRAM).map(Path::to_owned));
    let Some(program) = of_service.or_else(|| host.find_program(PROGRAM)) else { return Ok(()) };
    let Ok(text) = host.read(config) else { return Ok(()) };
    let Ok(answer) =
        host.query(Query::ContainerdSettings { program: &program, config: text.is_some().then_some(config) })
    else {
        return Ok(());
    };
    if answer.code == Some(1) {
        let said = answer.stderr.lines().next_back().unwrap_or_default();
        return Err(Unfit::Effect {
            reason: format!("containerd would not start: {said}"),
            help: "correct that setting; in disabled_plugins, write full names such as io.containerd.internal.v1.restart".into(),
        });
    }
    let Some((reason, mut help)) = parse(&answer.stdout).ok().and_then(|it| fault(&it, needs_systemd)) else {
        return Ok(());
    };
    let files = files::read(host, config, &host::text::lossy(&text.unwrap_or_default()));
    let imports: Vec<String> =
        files.into_iter().flatten().flatten().skip(1).map(|it| it.path.display().to_string()).collect();
    if !imports.is_empty() {
        help += &format!(
            ". Before containerd 2, an imported file replaces all settings of a plugin, so move those of {} into the main file",
            imports.join(", ")
        );
    }
    Err(Unfit::Effect { reason, help })
}

/// What is wrong with the merged settings, and what to do.
pub(super) fn fault(settings: &DocumentMut, needs_systemd: bool) -> Option<(String, String)> {
    let plugin = plugin(settings).ok()?;
    let mut disabled = settings
        .get("disabled_plugins")
        .and_then(Item::as_array)
        .into_iter()
        .flatten()
        .filter_map(|it| it.as_str());
    if let Some(name) = disabled.find(|name| name.split('.').any(|part| part == "cri")) {
        return Some((
            format!("disabled_plugins has {name}, without which containerd serves no kubelet"),
            "remove it".into(),
        ));
    }
    let cri = settings.get("plugins")?.get(plugin)?;
    let at = |path: &[&str]| path.iter().try_fold(cri, |item, name| item.get(name));
    let name = at(&["containerd", "default_runtime_name"]).and_then(Item::as_str).unwrap_or(DEFAULT);
    let shim =
        at(&["containerd", "runtimes", name, "runtime_type"]).and_then(Item::as_str).unwrap_or_default();
    let has_systemd =
        at(&["containerd", "runtimes", name, "options", SETTING]).and_then(Item::as_bool) == Some(true);
    Some(if at(&["systemd_cgroup"]).and_then(Item::as_bool) == Some(true) && shim != OLD_SHIMS[1] {
        (
            "with systemd_cgroup = true, containerd serves no kubelet".into(),
            format!("remove that line; {SETTING} has taken its place"),
        )
    } else if shim.is_empty() || needs_systemd && OLD_SHIMS.contains(&shim) {
        (
            format!("containerd's default runtime {name} has runtime_type = {shim:?}"),
            format!("set it to {SHIM:?}"),
        )
    } else if needs_systemd && shim == SHIM && !has_systemd {
        (
            format!("containerd's default runtime {name} ends up with {SETTING} = false"),
            "set it to true".into(),
        )
    } else {
        return None;
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_runtime_decides() {
        let reason = |more: &str, runtimes: &str| {
            let text = format!(
                "version = 2\n[plugins.'io.containerd.grpc.v1.cri']\n{more}\ncontainerd.runtimes = {{ {runtimes} }}"
            );
            fault(&parse(&text).unwrap(), true).unwrap_or_default().0
        };
        let good = "{ runtime_type = 'io.containerd.runc.v2', options.SystemdCgroup = true }";
        assert_eq!(reason("", &format!("runc = {good}")), "");
        assert_eq!(reason("containerd.default_runtime_name = 'gpu'", &format!("gpu = {good}")), "");
        assert!(reason("", &format!("gpu = {good}")).contains("runtime_type"));
        assert!(reason("systemd_cgroup = true", &format!("runc = {good}")).contains("systemd_cgroup"));
        assert!(reason("", "runc.runtime_type = 'io.containerd.runc.v1'").contains("runc.v1"));
        assert!(reason("", "runc.runtime_type = 'io.containerd.runc.v2'").contains("SystemdCgroup"));
    }
}
