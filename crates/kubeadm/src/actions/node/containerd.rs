//! The settings in containerd's configuration that depend on the machine, or must agree with the kubelet's.
//!
//! See "Configuring the systemd cgroup driver" in Kubernetes' documentation of container runtimes.

pub mod effect;
pub mod files;
pub mod open_files;
mod registries;
pub mod succession;

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::CNI_PLUGINS_DIR;
use cri::CgroupDriver;
use host::Observe;
use host::service::Query;
use toml_edit::{DocumentMut, Item, Table, TableLike, value};

use crate::observed::containerd::NAME;
use crate::observed::service::Service;
pub use registries::{
    are_several as has_several_registry_directories, directory as registries_directory,
    tells as tells_of_registries,
};

/// containerd's configuration file.
pub const CONFIG: &str = "/etc/containerd/config.toml";

/// The directory with one subdirectory of settings for each registry.
pub const REGISTRIES: &str = "/etc/containerd/certs.d";

pub(super) const SETTING: &str = "SystemdCgroup";
/// The CRI plugin, which includes images up to configuration version 2, and the separate image plugin of version 3.
const OLD_PLUGIN: &str = "io.containerd.grpc.v1.cri";
const IMAGES: &str = "io.containerd.cri.v1.images";
/// The runtime that containerd uses unless Pods ask for another.
pub(super) const DEFAULT: &str = "runc";
pub(super) const SHIM: &str = "io.containerd.runc.v2";

/// Why a configuration can't be edited.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Unfit {
    /// The file is not valid TOML or JSON.
    #[error("it cannot be read: {0}")]
    Malformed(String),
    /// The configuration has an old version, which containerd has to migrate first.
    #[error("its version is {0}, but version 2 or later is required")]
    Version(i64),
    /// A value of another type is where a table or list belongs.
    #[error("{0} is not a table")]
    Shape(&'static str),
    /// The configuration has legacy registry settings at this key.
    #[error("{0} configures registries, and containerd accepts no files for registries beside it")]
    Registries(String),
    /// The configuration imports a file that containerd cannot use.
    #[error("it imports {}, which {reason}", path.display())]
    Import { path: PathBuf, reason: String },
    /// containerd would not start, or not run Pods as a kubelet needs it.
    #[error("{reason}")]
    Effect { reason: String, help: String },
}

/// What containerd's configuration needs so that a kubelet can use it on this machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    /// The tag of the `pause` image. Set if the configuration comes from a package, which may not be meant for Kubernetes.
    pub pause: Option<&'static str>,
    /// This machine may not lower the OOM score of containers.
    pub restricted_scores: bool,
    /// Registry settings exist in [`REGISTRIES`].
    pub has_registries: bool,
    /// Keep the cgroup driver: the machine is a node already, and its kubelet and Pods depend on the driver.
    pub keeps_driver: bool,
}

impl Needs {
    /// Adapts a configuration to these needs, and keeps all its other settings.
    pub fn adapt(&self, config: &str) -> Result<String, Unfit> {
        let mut config = config.to_owned();
        if let Some(pause) = self.pause {
            config = serving_kubelets(&config, pause)?;
            if !self.keeps_driver {
                config = with_driver(&config, CgroupDriver::Systemd)?;
            }
        }
        if self.restricted_scores {
            config = with_restricted_scores(&config)?;
        }
        if self.has_registries {
            config = registries::with_directory(&config)?;
        }
        Ok(config)
    }
}

/// Enables the CRI plugin, which Docker's packages disable, and corrects the CNI directory, which Debian's packages change.
/// Also sets the sandbox image.
fn serving_kubelets(config: &str, pause: &str) -> Result<String, Unfit> {
    let mut document = parse(config)?;
    // Unlike `parse_for_edit`, this accepts the short name with which Docker's packages disable the CRI plugin.
    if !document.contains_key("version") && !document.contains_key("plugins") {
        document.insert("version", value(2));
    }
    let runtime = plugin(&document)?;
    if let Some(disabled) = document.get_mut("disabled_plugins").and_then(Item::as_array_mut) {
        disabled.retain(|name| name.as_str().is_none_or(|name| name != "cri" && !name.ends_with(".cri")));
    }
    let plugins = inner(document.as_table_mut(), "plugins")?;
    look_for_plugins(inner(plugins, runtime)?, runtime)?;
    let image = format!("registry.k8s.io/pause:{pause}");
    let (images, key) = images(plugins, runtime)?;
    if !images.contains_key(key) {
        images.insert(key, value(image));
    }
    Ok(document.to_string())
}

/// Sets the directory of CNI plugins. Newer versions use the right one by default, and do not need the old setting.
fn look_for_plugins(runtime: &mut dyn TableLike, name: &str) -> Result<(), Unfit> {
    const OLD: &str = "bin_dir";
    const NEW: &str = "bin_dirs";
    let names_others = runtime.get("cni").is_some_and(|network| {
        network.get(NEW).is_some() || network.get(OLD).is_some_and(|it| it.as_str() != Some(CNI_PLUGINS_DIR))
    });
    if name != OLD_PLUGIN && !names_others {
        return Ok(());
    }
    let network = inner(runtime, "cni")?;
    if network.contains_key(NEW) {
        network.insert(NEW, value(toml_edit::Array::from_iter([CNI_PLUGINS_DIR])));
    } else if name == OLD_PLUGIN {
        network.insert(OLD, value(CNI_PLUGINS_DIR));
    } else {
        network.remove(OLD);
    }
    Ok(())
}

/// The table and the key that name the sandbox image.
fn images<'a>(
    plugins: &'a mut dyn TableLike,
    runtime: &'static str,
) -> Result<(&'a mut dyn TableLike, &'static str), Unfit> {
    match runtime {
        OLD_PLUGIN => Ok((inner(plugins, OLD_PLUGIN)?, "sandbox_image")),
        _ => Ok((inner(inner(plugins, IMAGES)?, "pinned_images")?, "sandbox")),
    }
}

/// Sets `restrict_oom_score_adj`, so that no container gets a lower OOM score than the runtime. Lowering a score takes a
/// capability that a machine which is itself a container may lack.
fn with_restricted_scores(config: &str) -> Result<String, Unfit> {
    let mut document = parse_for_edit(config)?;
    let plugin = plugin(&document)?;
    inner(inner(document.as_table_mut(), "plugins")?, plugin)?.insert("restrict_oom_score_adj", value(true));
    Ok(document.to_string())
}

/// Sets the cgroup driver of all runc runtimes. Layout, comments and all other settings are kept.
pub fn with_driver(config: &str, driver: CgroupDriver) -> Result<String, Unfit> {
    let mut document = parse_for_edit(config)?;
    let plugin = plugin(&document)?;
    let plugins = inner(document.as_table_mut(), "plugins")?;
    let containerd = inner(inner(plugins, plugin)?, "containerd")?;
    let is_default =
        containerd.get("default_runtime_name").and_then(Item::as_str).is_none_or(|name| name == DEFAULT);
    let runtimes = inner(containerd, "runtimes")?;
    // Up to containerd 1.7, the runtimes of a file replace the built-in one.
    let is_untyped = runtimes
        .get(DEFAULT)
        .is_none_or(|it| plugin == OLD_PLUGIN && it.is_table_like() && it.get("runtime_type").is_none());
    if runtimes.is_empty() || is_default && is_untyped {
        inner(runtimes, DEFAULT)?.insert("runtime_type", value(SHIM));
    }
    for (_, runtime) in runtimes.iter_mut() {
        let Some(runtime) = runtime.as_table_like_mut() else { return Err(Unfit::Shape("a runtime")) };
        let shim = runtime.get("runtime_type").and_then(Item::as_str).unwrap_or(SHIM);
        if shim == SHIM {
            let options = inner(runtime, "options")?;
            match options.get_mut(SETTING).and_then(Item::as_value_mut) {
                // Keep the whitespace and comments around the value.
                Some(old) => {
                    let mut new = toml_edit::Value::from(driver == CgroupDriver::Systemd);
                    *new.decor_mut() = old.decor().clone();
                    *old = new;
                }
                None => {
                    options.insert(SETTING, value(driver == CgroupDriver::Systemd));
                }
            }
        }
    }
    Ok(document.to_string())
}

/// The directory in which the containerd of this host keeps images and containers; `None` if it does not say.
pub fn data_directory(host: &dyn Observe) -> Option<PathBuf> {
    let service = Service::observe(host, NAME)?;
    let config = service.flag(&["--config", "-c"]).map(Path::new);
    let answer = host.query(Query::ContainerdSettings { program: service.program(NAME)?, config }).ok()?;
    let settings = parse(&answer.stdout).ok()?;
    service.flag(&["--root"]).or(settings.get("root")?.as_str()).map(Into::into)
}

pub(super) fn parse(config: &str) -> Result<DocumentMut, Unfit> {
    config.parse().map_err(|e: toml_edit::TomlError| Unfit::Malformed(e.message().to_owned()))
}

/// Parses a configuration that is about to get a setting. The versions differ only in what they call plugins, so a file that
/// names none, or a missing file, gets version 2, which every release reads.
fn parse_for_edit(config: &str) -> Result<DocumentMut, Unfit> {
    let mut document = parse(config)?;
    let is_filled =
        |key| document.get(key).is_some_and(|it| it.as_array().is_none_or(|list| !list.is_empty()));
    if !["version", "plugins", "disabled_plugins", "required_plugins"].into_iter().any(is_filled) {
        document.insert("version", value(2));
    }
    Ok(document)
}

/// The version of a configuration. Without a `version` key, it is 1.
fn version(document: &DocumentMut) -> i64 {
    document.get("version").and_then(Item::as_integer).unwrap_or(1)
}

/// The name of the plugin that runs containers for the kubelet.
fn plugin(document: &DocumentMut) -> Result<&'static str, Unfit> {
    match version(document) {
        version @ ..2 => Err(Unfit::Version(version)),
        2 => Ok(OLD_PLUGIN),
        _ => Ok("io.containerd.cri.v1.runtime"),
    }
}

/// A nested table, which is created if it is missing.
pub(super) fn inner<'a>(
    table: &'a mut dyn TableLike,
    name: &'static str,
) -> Result<&'a mut dyn TableLike, Unfit> {
    let item = table.entry(name).or_insert_with(|| {
        let mut table = Table::new();
        // An implicit table gets a header only if it holds a value.
        table.set_implicit(true);
        Item::Table(table)
    });
    item.as_table_like_mut().ok_or(Unfit::Shape(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(config: &str, driver: CgroupDriver, expected: Result<&str, Unfit>) {
        assert_eq!(with_driver(config, driver).as_deref(), expected.as_ref().map(|text| *text), "{config}");
    }

    #[test]
    fn the_setting_changes_where_it_stands_and_nothing_else_does() {
        let config = |plugin: &str, version: u8, systemd: bool| {
            format!(
                "# ours\nversion = {version}\n\n[plugins.'{plugin}'.containerd.runtimes.runc] # default\n  \
                 runtime_type = 'io.containerd.runc.v2'\n  \
                 [plugins.'{plugin}'.containerd.runtimes.runc.options]\n    BinaryName = ''\n    \
                 SystemdCgroup = {systemd} # see above\n\
                 [plugins.'{plugin}'.containerd.runtimes.vm]\n  runtime_type = 'io.containerd.kata.v2'\n"
            )
        };
        for (plugin, version) in [("io.containerd.grpc.v1.cri", 2), ("io.containerd.cri.v1.runtime", 3)] {
            let (with, without) = (config(plugin, version, true), config(plugin, version, false));
            check(&without, CgroupDriver::Systemd, Ok(&with));
            check(&with, CgroupDriver::Cgroupfs, Ok(&without));
            check(&with, CgroupDriver::Systemd, Ok(&with));
        }
    }

    #[test]
    fn a_configuration_without_runtimes_gets_the_default_one() {
        let expected = "version = 4\n\n[plugins.\"io.containerd.cri.v1.runtime\".containerd.runtimes.runc]\n\
                        runtime_type = \"io.containerd.runc.v2\"\n\n\
                        [plugins.\"io.containerd.cri.v1.runtime\".containerd.runtimes.runc.options]\n\
                        SystemdCgroup = true\n";
        check("version = 4\n", CgroupDriver::Systemd, Ok(expected));
    }

    #[test]
    fn what_cannot_be_edited_is_refused() {
        let check = |config, error| check(config, CgroupDriver::Systemd, Err(error));
        check("[plugins.cri]\n", Unfit::Version(1));
        check("disabled_plugins = ['zfs']\n", Unfit::Version(1));
        check("version = 2\nplugins = 3\n", Unfit::Shape("plugins"));
        assert!(matches!(with_driver("a = ", CgroupDriver::Systemd), Err(Unfit::Malformed(_))));
    }

    #[test]
    fn configurations_of_packages_are_made_to_serve_kubelets() {
        let needs = Needs { pause: Some("3.10.2"), ..Needs::default() };
        let check = |config: &str, expected: &[&str]| {
            let adapted = needs.adapt(config).unwrap();
            for line in expected {
                assert!(adapted.lines().any(|found| found.trim() == *line), "{line} is not in\n{adapted}");
            }
            assert_eq!(needs.adapt(&adapted).unwrap(), adapted);
        };
        let usual = ["version = 2", "SystemdCgroup = true", "bin_dir = \"/opt/cni/bin\""];
        // The configurations of the containerd.io package and of Debian's.
        check("# By Docker.\ndisabled_plugins = [\"cri\"]\n\n#root = \"/var/lib/containerd\"\n", &usual);
        check("disabled_plugins = [\"cri\"]\n", &["disabled_plugins = []"]);
        let debian = "version = 2\n\n[plugins]\n  [plugins.\"io.containerd.grpc.v1.cri\"]\n    \
                      [plugins.\"io.containerd.grpc.v1.cri\".cni]\n      bin_dir = \"/usr/lib/cni\"\n";
        check(debian, &usual);
        check(debian, &["sandbox_image = \"registry.k8s.io/pause:3.10.2\""]);
        check("version = 3\n", &["sandbox = \"registry.k8s.io/pause:3.10.2\"", "SystemdCgroup = true"]);
        // These versions use the right directory by default.
        let network = "[plugins.'io.containerd.cri.v1.runtime'.cni]\n";
        for (found, expected) in [
            ("", ""),
            ("bin_dir = '/opt/cni/bin'", "bin_dir = '/opt/cni/bin'"),
            ("bin_dir = '/usr/lib/cni'", ""),
            ("bin_dirs = ['/usr/lib/cni']", "bin_dirs = [\"/opt/cni/bin\"]"),
        ] {
            let adapted = needs.adapt(&format!("version = 3\n{network}{found}\n")).unwrap();
            let line = adapted.lines().find(|line| line.starts_with("bin_dir")).unwrap_or_default();
            assert_eq!(line, expected, "{found}");
        }
        let on_node = Needs { keeps_driver: true, ..needs }.adapt("version = 3\n").unwrap();
        assert!(on_node.contains("pause") && !on_node.contains("SystemdCgroup"), "{on_node}");
    }

    /// Ubuntu's package has no configuration file.
    #[test]
    fn each_setting_can_be_the_first_of_a_configuration() {
        let on_node = Needs { keeps_driver: true, ..Needs::default() };
        for config in ["", "# root = '/srv'\n", "disabled_plugins = []\n[debug]\nlevel = 'info'\n"] {
            for (edited, expected) in [
                (Needs { has_registries: true, ..on_node }.adapt(config), "config_path"),
                (Needs { restricted_scores: true, ..on_node }.adapt(config), "restrict_oom_score_adj"),
                (with_driver(config, CgroupDriver::Systemd), SETTING),
            ] {
                let edited = edited.unwrap();
                assert_eq!(version(&parse(&edited).unwrap()), 2, "{edited}");
                assert!(
                    edited.contains(expected) && config.lines().all(|it| edited.contains(it)),
                    "{edited}"
                );
            }
            assert_eq!(on_node.adapt(config).unwrap(), config);
        }
    }
}
