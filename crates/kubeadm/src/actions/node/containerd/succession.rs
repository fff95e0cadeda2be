//! Compares what two releases of containerd make of the same configuration, before one replaces the other.

use std::collections::BTreeMap;
use std::path::Path;

use cri::CgroupDriver;
use host::service::Query;
use host::{HostError, Observe};
use toml_edit::{DocumentMut, Item};

use super::effect::{OLD_SHIMS, fault};
use super::{DEFAULT, IMAGES, OLD_PLUGIN, SETTING, Unfit, parse, plugin, registries, version};

const REGISTRY_DIRECTORY: &str = "the directory of registries";
const DEFAULT_REGISTRY_DIRECTORY: &str = "/etc/containerd/certs.d:/etc/docker/certs.d";
const MIRRORS: &str = "the mirrors of ";
const SNAPSHOTTER: &str = "the snapshotter";
/// A part of the name of each program that NVIDIA's container toolkit registers as a runtime.
const NVIDIA_RUNTIME: &str = "nvidia-container-runtime";

/// What the next containerd will use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextSettings {
    /// The image of Pod sandboxes. If the configuration names none, each release has its own.
    pub sandbox_image: Option<String>,
    /// The cgroup driver of the default runtime.
    pub driver: CgroupDriver,
    /// What can go wrong after the change, although the present configuration works.
    pub warning: Option<String>,
}

/// Lets both programs read the configuration. The inner error says what would not work as before with `next`.
pub fn compare(
    host: &dyn Observe,
    [present, next]: [&Path; 2],
    config: Option<&Path>,
) -> Result<Result<NextSettings, Unfit>, HostError> {
    let dump = |program| host.query(Query::ContainerdSettings { program, config });
    let answers = [("the installed", dump(present)?), ("the other", dump(next)?)];
    if let Some((which, answer)) = answers.iter().find(|(_, answer)| !answer.success) {
        let said = answer.stderr.lines().next_back().unwrap_or(&answer.status);
        let reason = format!("{which} containerd does not accept the configuration: {said}");
        return Ok(Err(Unfit::Effect { reason, help: "correct that setting".into() }));
    }
    let [before, after] = answers.map(|(_, answer)| parse(&answer.stdout));
    Ok(before.and_then(|before| compare_settings(&before, &after?)))
}

fn compare_settings(before: &DocumentMut, after: &DocumentMut) -> Result<NextSettings, Unfit> {
    let refuse = |reason: String, help: &str| Err(Unfit::Effect { reason, help: help.into() });
    let (had, has) = (Settings::of(before)?, Settings::of(after)?);
    let (kept, next) = (had.summary(), has.summary());
    let is_removed = |(name, value): &(&String, &String)| {
        OLD_SHIMS.contains(&value.as_str()) || (*name == SNAPSHOTTER && *value == "aufs")
    };
    if let Some((name, value)) = next.iter().find(is_removed).filter(|_| has.is_split) {
        let help = "use io.containerd.runc.v2 for all runtimes, and overlayfs as the snapshotter";
        return refuse(format!("{name} is {value}, which containerd 2 lacks"), help);
    }
    if let Some((reason, help)) = fault(after, false) {
        return refuse(reason, &help);
    }
    let advice_on_tls = had.images(&["registry"]).and_then(registries::advice_on_tls);
    if let Some(help) = advice_on_tls.filter(|_| has.is_split && !had.is_split) {
        let reason = "containerd 2 ignores the sections tls of the configuration, so it could not pull from their registries";
        return refuse(reason.into(), &help);
    }
    // containerd 2 has a default where containerd 1 has none.
    let is_default = |name: &str, value: &str| {
        !has.is_split && name == REGISTRY_DIRECTORY && value == DEFAULT_REGISTRY_DIRECTORY
    };
    let is_lost =
        |(name, value): &(&String, &String)| next.get(*name) != Some(value) && !is_default(name, value);
    if let Some((name, value)) = kept.iter().find(is_lost) {
        let other = next.get(name).map_or("not be set".into(), |other| format!("be {other}"));
        let mut help =
            "write this setting into the configuration in a form that both releases read".to_owned();
        if !had.is_split || !has.is_split {
            help += "; containerd 1 reads only `version = 2`";
        }
        return refuse(format!("{name} would {other} instead of {value}"), &help);
    }
    if next.contains_key(REGISTRY_DIRECTORY) && next.keys().any(|name| name.starts_with(MIRRORS)) {
        let help =
            "move the mirrors into that directory, as `kubewright node prepare --registries` writes them";
        return refuse(
            "the configuration has mirrors, and containerd would also read a directory of registries".into(),
            help,
        );
    }
    let default =
        has.runtime(&["containerd", "default_runtime_name"]).and_then(Item::as_str).unwrap_or(DEFAULT);
    let has_systemd =
        has.runtime(&["containerd", "runtimes", default, "options", SETTING]).and_then(Item::as_bool);
    Ok(NextSettings {
        sandbox_image: has
            .images(&["pinned_images", "sandbox"])
            .or(has.images(&["sandbox_image"]))
            .and_then(text),
        driver: if has_systemd == Some(true) { CgroupDriver::Systemd } else { CgroupDriver::Cgroupfs },
        warning: (version(after) > version(before) && kept.values().any(|it| it.contains(NVIDIA_RUNTIME)))
            .then(|| warning_of_gpu_operator(version(after))),
    })
}

/// The operator's toolkit writes an imported file in the format that `containerd config dump` prints.
fn warning_of_gpu_operator(format: i64) -> String {
    format!(
        "if NVIDIA's GPU operator manages this node, it will write settings of version {format}, with which the present containerd \
         does not start after a rollback; to prevent that, first set RUNTIME_CONFIG_SOURCE=file in toolkit.env of the operator's chart"
    )
}

/// The merged settings that `containerd config dump` prints.
struct Settings<'a> {
    document: &'a DocumentMut,
    runtime_plugin: &'static str,
    /// Whether images have a plugin of their own, as from containerd 2 on.
    is_split: bool,
}

impl<'a> Settings<'a> {
    fn of(document: &'a DocumentMut) -> Result<Self, Unfit> {
        let runtime_plugin = plugin(document)?;
        Ok(Self { document, runtime_plugin, is_split: runtime_plugin != OLD_PLUGIN })
    }

    fn runtime(&self, path: &[&str]) -> Option<&'a Item> {
        self.at(self.runtime_plugin, path)
    }

    fn images(&self, path: &[&str]) -> Option<&'a Item> {
        self.at(if self.is_split { IMAGES } else { OLD_PLUGIN }, path)
    }

    fn at(&self, plugin: &str, path: &[&str]) -> Option<&'a Item> {
        path.iter().try_fold(self.document.get("plugins")?.get(plugin)?, |item, name| item.get(name))
    }

    /// Without mirrors, containerd 2 has a default. 2.2.0 and 2.2.1 print it, and later releases apply it only when they start.
    fn registry_directory(&self) -> Option<String> {
        let has_default = self.is_split && entries(self.images(&["registry", "mirrors"])).next().is_none();
        let named = self.images(&["registry", "config_path"]).and_then(text);
        named.or_else(|| has_default.then(|| DEFAULT_REGISTRY_DIRECTORY.into()))
    }

    /// The settings that Pods and pulls depend on, by a name for messages. Credentials and mirrors are only counted, because
    /// they can contain passwords.
    fn summary(&self) -> BTreeMap<String, String> {
        let snapshotter = self.images(&["snapshotter"]).or(self.runtime(&["containerd", "snapshotter"]));
        let first_directory = |item: &Item| Some(item.as_array()?.get(0)?.as_str()?.to_owned());
        let plugins = self.runtime(&["cni", "bin_dir"]).and_then(text);
        let mut found: Vec<(String, Option<String>)> = vec![
            ("the directory of images".into(), self.document.get("root").and_then(text)),
            (SNAPSHOTTER.into(), snapshotter.and_then(text)),
            (
                "the default runtime".into(),
                self.runtime(&["containerd", "default_runtime_name"]).and_then(text),
            ),
            (
                "the directory of CNI plugins".into(),
                plugins.or_else(|| first_directory(self.runtime(&["cni", "bin_dirs"])?)),
            ),
            ("the directory of CNI settings".into(), self.runtime(&["cni", "conf_dir"]).and_then(text)),
            (REGISTRY_DIRECTORY.into(), self.registry_directory()),
        ];
        for (name, runtime) in entries(self.runtime(&["containerd", "runtimes"])) {
            let option = |key| runtime.get("options")?.get(key);
            let has_systemd = option(SETTING).and_then(Item::as_bool).filter(|it| *it);
            found.extend([
                (format!("the type of the runtime {name}"), runtime.get("runtime_type").and_then(text)),
                (format!("the program of the runtime {name}"), option("BinaryName").and_then(text)),
                (format!("{SETTING} of the runtime {name}"), has_systemd.map(|it| it.to_string())),
            ]);
        }
        for (name, mirror) in entries(self.images(&["registry", "mirrors"])) {
            let count = mirror.get("endpoint").and_then(Item::as_array).map(toml_edit::Array::len);
            found.push((format!("{MIRRORS}{name}"), count.map(|count| format!("a list of {count}"))));
        }
        for (name, registry) in entries(self.images(&["registry", "configs"])) {
            let parts =
                entries(Some(registry)).map(|(part, _)| format!("the section {part} of the registry {name}"));
            found.extend(parts.map(|part| (part, Some("present".into()))));
        }
        found.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
    }
}

fn entries(table: Option<&Item>) -> impl Iterator<Item = (&str, &Item)> {
    table.and_then(Item::as_table_like).into_iter().flat_map(|table| table.iter())
}

/// A string that is not empty.
fn text(item: &Item) -> Option<String> {
    item.as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEFORE: &str = "version = 2\n[plugins.'io.containerd.grpc.v1.cri']\ncni.bin_dir = '/opt/cni/bin'\n\
        registry.mirrors.'docker.io'.endpoint = ['https://me:secret@m']\ncontainerd.snapshotter = 'overlayfs'\n\
        containerd.runtimes.runc = { runtime_type = 'io.containerd.runc.v2', options.SystemdCgroup = true }\n\
        containerd.runtimes.gpu = { runtime_type = 'io.containerd.runc.v2', options.BinaryName = '/gpu' }\n";
    const AFTER: &str = "version = 3\n[plugins.'io.containerd.cri.v1.images']\nsnapshotter = 'overlayfs'\n\
        pinned_images.sandbox = 'pause:3.10'\nregistry.mirrors.'docker.io'.endpoint = ['https://me:secret@m']\n\
        [plugins.'io.containerd.cri.v1.runtime']\ncni = { bin_dir = '', bin_dirs = ['/opt/cni/bin'] }\n\
        containerd.runtimes.runc = { runtime_type = 'io.containerd.runc.v2', options.SystemdCgroup = true }\n\
        containerd.runtimes.gpu = { runtime_type = 'io.containerd.runc.v2', options.BinaryName = '/gpu' }\n";

    #[test]
    fn what_the_next_release_would_lose_is_named() {
        let compared = |from: &str, to: &str| {
            compare_settings(&parse(BEFORE).unwrap(), &parse(&AFTER.replace(from, to)).unwrap())
        };
        let expected = NextSettings {
            sandbox_image: Some("pause:3.10".into()),
            driver: CgroupDriver::Systemd,
            warning: None,
        };
        assert_eq!(compared("?", ""), Ok(expected));
        for (from, to, expected) in [
            (
                "registry.mirrors",
                "registry.others",
                "the mirrors of docker.io would not be set instead of a list of 1",
            ),
            (
                "runtimes.gpu",
                "runtimes.other",
                "the program of the runtime gpu would not be set instead of /gpu",
            ),
            (
                "['/opt/cni/bin']",
                "['/usr/lib/cni']",
                "CNI plugins would be /usr/lib/cni instead of /opt/cni/bin",
            ),
            ("Cgroup = true", "Cgroup = false", "SystemdCgroup of the runtime runc would not be set"),
            (
                "v2', options.Binary",
                "v1', options.Binary",
                "is io.containerd.runc.v1, which containerd 2 lacks",
            ),
            ("pinned_images", "registry.config_path = '/d'\npinned_images", "would also read a directory"),
        ] {
            let refused = compared(from, to).unwrap_err().to_string();
            assert!(refused.contains(expected) && !refused.contains("secret"), "{refused}");
        }
    }

    /// Compares two releases without mirrors, each given by the version of its dump and by its table `registry`.
    fn compared(sides: [(u8, &str); 2], program: &str) -> Result<NextSettings, Unfit> {
        let [before, after] = sides.map(|(version, registry)| {
            let mirrors = "registry.mirrors.'docker.io'.endpoint = ['https://me:secret@m']";
            let dump = if version == 2 { BEFORE } else { AFTER };
            let dump = dump.replace("version = 3", &format!("version = {version}")).replace("/gpu", program);
            parse(&dump.replace(mirrors, &format!("registry = {{ {registry} }}"))).unwrap()
        });
        compare_settings(&before, &after)
    }

    #[test]
    fn the_default_directory_of_registries_is_the_same_whether_a_release_prints_it_or_not() {
        let (empty, printed) =
            ("config_path = ''", "config_path = '/etc/containerd/certs.d:/etc/docker/certs.d'");
        for [one, other] in [[(3, printed), (4, empty)], [(2, empty), (3, printed)], [(2, empty), (4, empty)]]
        {
            assert!(
                compared([one, other], "/gpu").is_ok() && compared([other, one], "/gpu").is_ok(),
                "{one:?}"
            );
        }
        let Err(Unfit::Effect { reason, help }) = compared([(3, "config_path = '/d'"), (4, empty)], "/gpu")
        else {
            panic!("another directory has passed")
        };
        assert!(reason.ends_with("instead of /d") && !help.contains("version = 2"), "{reason}: {help}");
    }

    #[test]
    fn the_ca_of_a_registry_has_to_move_before_containerd_2() {
        let (with_ca, moved) = ("configs.a.tls.ca_file = '/ca'", "config_path = '/etc/containerd/certs.d'");
        let Err(Unfit::Effect { help, .. }) = compared([(2, with_ca), (4, "configs.a = {}")], "/gpu") else {
            panic!("the CA would be lost")
        };
        assert!(help.starts_with("create /etc/containerd/certs.d/a/hosts.toml"), "{help}");
        assert!(compared([(2, moved), (4, moved)], "/gpu").is_ok());
        assert!(compared([(2, with_ca), (2, with_ca)], "/gpu").is_ok());
    }

    #[test]
    fn nvidia_s_runtime_brings_a_warning_if_the_format_becomes_newer() {
        let program = "/usr/local/nvidia/toolkit/nvidia-container-runtime";
        let warning = |from, to| compared([(from, ""), (to, "")], program).unwrap().warning;
        assert!(warning(2, 4).unwrap().contains("RUNTIME_CONFIG_SOURCE=file") && warning(3, 4).is_some());
        assert_eq!((warning(4, 4), warning(4, 2)), (None, None));
    }
}
