//! containerd's registry settings: either a directory with a file for each registry, or inline in the configuration. With
//! both, its CRI plugin does not start.

use std::path::PathBuf;

use toml_edit::{DocumentMut, Item, TableLike, value};

use super::files::File;
use super::{IMAGES, OLD_PLUGIN, REGISTRIES, Unfit, inner, parse, plugin, version};

const DIRECTORY: &str = "config_path";

/// Sets `config_path`, unless the configuration has one already or has inline registry settings.
pub(super) fn with_directory(config: &str) -> Result<String, Unfit> {
    let mut document = parse(config)?;
    let images = match plugin(&document)? {
        OLD_PLUGIN => OLD_PLUGIN,
        _ => IMAGES,
    };
    if tells(&document) {
        return Ok(config.to_owned());
    }
    let plugins = inner(document.as_table_mut(), "plugins")?;
    inner(inner(plugins, images)?, "registry")?.insert(DIRECTORY, value(REGISTRIES));
    Ok(document.to_string())
}

/// Whether a file has a `config_path` or inline registry settings.
pub fn tells(document: &DocumentMut) -> bool {
    named(document).is_some() || own(document).is_some()
}

/// The registry directory that containerd reads, or will read, with these configuration files.
pub fn directory(files: &[File]) -> Result<PathBuf, Unfit> {
    if let Some((place, File { path, .. })) = files.iter().find_map(|file| Some((own(&file.document)?, file)))
    {
        return Err(Unfit::Registries(format!("{place} in {}", path.display())));
    }
    let directories = files.iter().rev().find_map(|file| named(&file.document)).unwrap_or(REGISTRIES);
    // `config_path` is a list, in which the first directory that has a registry wins.
    let mut all = directories.split(':');
    let first = all.next().unwrap_or(REGISTRIES);
    Ok(if all.any(|it| it == REGISTRIES) { REGISTRIES } else { first }.into())
}

/// Whether `config_path` names several directories.
pub fn are_several(files: &[File]) -> bool {
    files.iter().rev().find_map(|file| named(&file.document)).is_some_and(|path| path.contains(':'))
}

/// The `registry` tables of a file, each with the name of its plugin.
fn registries(document: &DocumentMut) -> impl Iterator<Item = (&'static str, &dyn TableLike)> {
    let parts: &[&str] = match version(document) {
        ..2 => &["cri", OLD_PLUGIN, IMAGES],
        2 => &[OLD_PLUGIN],
        _ => &[IMAGES],
    };
    let plugins = document.get("plugins");
    parts.iter().filter_map(move |part| Some((*part, plugins?.get(part)?.get("registry")?.as_table_like()?)))
}

fn named(document: &DocumentMut) -> Option<&str> {
    let mut paths = registries(document).filter_map(|(_, registry)| registry.get(DIRECTORY)?.as_str());
    paths.find(|path| !path.is_empty())
}

/// The key of an inline setting that containerd accepts only without `config_path`.
fn own(document: &DocumentMut) -> Option<String> {
    registries(document)
        .find_map(|(part, registry)| Some(format!("plugins.\"{part}\".registry.{}", setting(registry)?)))
}

fn setting(registry: &dyn TableLike) -> Option<&'static str> {
    let table =
        |name: &str| registry.get(name).and_then(Item::as_table_like).filter(|table| !table.is_empty());
    if table("mirrors").is_some() {
        return Some("mirrors");
    }
    let has_tls = |(_, host): (&str, &Item)| host.get("tls").is_some();
    table("configs")?.iter().any(has_tls).then_some("configs")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::actions::node::containerd::{CONFIG, files};
    use crate::testbed::fake_host::FakeHost;

    const TABLE: &str = "version = 2\n[plugins.\"io.containerd.grpc.v1.cri\".registry]\n";

    #[test]
    fn the_directory_is_named_where_nothing_else_tells_of_registries() {
        for (version, table) in [(2, OLD_PLUGIN), (3, IMAGES)] {
            let adapted = with_directory(&format!("version = {version}\n")).unwrap();
            let expected =
                format!("[plugins.\"{table}\".registry]\nconfig_path = \"/etc/containerd/certs.d\"\n");
            assert!(adapted.ends_with(&expected), "{adapted}");
            assert_eq!(with_directory(&adapted).unwrap(), adapted);
        }
        for own in [
            "config_path = '/srv/registries'\n",
            "[plugins.'io.containerd.grpc.v1.cri'.registry.mirrors.'docker.io']\nendpoint = ['https://a']\n",
            "configs = {a = {tls = {ca_file = '/a'}}}\n",
        ] {
            let config = format!("{TABLE}{own}");
            assert_eq!(with_directory(&config).unwrap(), config);
        }
        let empty = with_directory(&format!("{TABLE}config_path = ''\nmirrors = {{}}\n")).unwrap();
        assert!(empty.contains("config_path = \"/etc/containerd/certs.d\""), "{empty}");
    }

    #[test]
    fn files_go_where_containerd_reads_them() {
        let read = |host: &FakeHost, config: &str| {
            directory(&files::read(host, Path::new(CONFIG), config).unwrap().unwrap())
        };
        let check = |setting: &str, expected: Result<&str, &str>| {
            let found = read(&FakeHost::ready(), &format!("{TABLE}{setting}\n"));
            let found = found.map(|it| it.display().to_string()).map_err(|e| e.to_string());
            let expected = expected.map(str::to_owned).map_err(|place| {
                format!(
                    "{place} in {CONFIG} tells of registries, and containerd accepts no files for registries beside it"
                )
            });
            assert_eq!(found, expected, "{setting}");
        };
        check("", Ok(REGISTRIES));
        check("config_path = '/srv/registries:/etc/docker/certs.d'", Ok("/srv/registries"));
        check("config_path = '/etc/docker/certs.d:/etc/containerd/certs.d'", Ok(REGISTRIES));
        let place = "plugins.\"io.containerd.grpc.v1.cri\".registry";
        check("mirrors = {'docker.io' = {endpoint = ['https://a']}}", Err(&format!("{place}.mirrors")));
        check("configs = {a = {tls = {ca_file = '/a'}}}", Err(&format!("{place}.configs")));
        check("configs = {a = {auth = {username = 'a'}}}", Ok(REGISTRIES));
        check("config_path = '/a'\nmirrors = {a = {}}", Err(&format!("{place}.mirrors")));
        assert_eq!(read(&FakeHost::ready(), "").unwrap().to_str(), Some(REGISTRIES));
        let config = format!("imports = ['/a.toml']\n{TABLE}config_path = '/srv/registries'\n");
        let with = |import: &str| read(FakeHost::ready().file("/a.toml", import), &config);
        assert_eq!(with("").unwrap().to_str(), Some("/srv/registries"));
        assert_eq!(with(&format!("{TABLE}config_path = '/b'\n")).unwrap().to_str(), Some("/b"));
        let refused = with(&format!("{TABLE}mirrors = {{a = {{}}}}\n")).unwrap_err().to_string();
        assert!(refused.starts_with(&format!("{place}.mirrors in /a.toml tells of registries")), "{refused}");
    }
}
