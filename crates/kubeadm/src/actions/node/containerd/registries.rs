//! containerd's registry settings: either a directory with a file for each registry, or inline in the configuration. With
//! both, its CRI plugin does not start.

use std::path::PathBuf;

use toml_edit::{DocumentMut, Item, TableLike, value};

use super::files::File;
use super::{IMAGES, OLD_PLUGIN, REGISTRIES, Unfit, inner, parse_for_edit, plugin, version};

const DIRECTORY: &str = "config_path";

/// Sets `config_path`, unless the configuration has one already or has inline registry settings.
pub(super) fn with_directory(config: &str) -> Result<String, Unfit> {
    let mut document = parse_for_edit(config)?;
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

fn setting(registry: &dyn TableLike) -> Option<String> {
    let table =
        |name: &str| registry.get(name).and_then(Item::as_table_like).filter(|table| !table.is_empty());
    if table("mirrors").is_some() {
        return Some("mirrors".into());
    }
    let (name, _) = table("configs")?.iter().find(|(_, host)| host.get("tls").is_some())?;
    Some(format!("configs.{name:?}.tls"))
}

/// How to replace the sections `tls` of containerd 1, given its merged table `registry`; `None` if it has no such section.
pub(super) fn advice_on_tls(registry: &Item) -> Option<String> {
    let file = |(name, host): (&str, &Item)| {
        let lines: Vec<String> = [format!("[host.\"https://{name}\"]")]
            .into_iter()
            .chain(host_settings(host.get("tls")?))
            .collect();
        Some(format!("create {REGISTRIES}/{name}/hosts.toml with the lines `{}`", lines.join("` and `")))
    };
    let mut steps: Vec<String> = registry.get("configs")?.as_table_like()?.iter().filter_map(file).collect();
    if steps.is_empty() {
        return None;
    }
    // containerd 1 accepts neither `tls` nor `mirrors` beside a directory.
    if registry.get("mirrors").and_then(Item::as_table_like).is_some_and(|it| !it.is_empty()) {
        steps.push(
            "move each mirror from `mirrors` into the hosts.toml of its registry, as a section `[host.\"URL\"]` with the mirror's own `ca`"
                .into(),
        );
    }
    Some(format!(
        "{}; in containerd's configuration, remove the sections tls, and set `{DIRECTORY} = \"{REGISTRIES}\"` in \
         `[plugins.\"{OLD_PLUGIN}\".registry]`; then restart it: systemctl restart containerd",
        steps.join("; ")
    ))
}

/// The lines of a `hosts.toml` that mean the same as a section `tls`.
fn host_settings(tls: &Item) -> impl Iterator<Item = String> {
    let path = |key| tls.get(key).and_then(Item::as_str).filter(|path| !path.is_empty());
    let client = path("cert_file").zip(path("key_file"));
    let is_unverified = tls.get("insecure_skip_verify").and_then(Item::as_bool) == Some(true);
    [
        path("ca_file").map(|file| format!("ca = {file:?}")),
        client.map(|(certificate, key)| format!("client = [[{certificate:?}, {key:?}]]")),
        is_unverified.then(|| "skip_verify = true".into()),
    ]
    .into_iter()
    .flatten()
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
                    "{place} in {CONFIG} configures registries, and containerd accepts no files for registries beside it"
                )
            });
            assert_eq!(found, expected, "{setting}");
        };
        check("", Ok(REGISTRIES));
        check("config_path = '/srv/registries:/etc/docker/certs.d'", Ok("/srv/registries"));
        check("config_path = '/etc/docker/certs.d:/etc/containerd/certs.d'", Ok(REGISTRIES));
        let place = "plugins.\"io.containerd.grpc.v1.cri\".registry";
        check("mirrors = {'docker.io' = {endpoint = ['https://a']}}", Err(&format!("{place}.mirrors")));
        check("configs = {a = {tls = {ca_file = '/a'}}}", Err(&format!("{place}.configs.\"a\".tls")));
        check("configs = {a = {auth = {username = 'a'}}}", Ok(REGISTRIES));
        check("config_path = '/a'\nmirrors = {a = {}}", Err(&format!("{place}.mirrors")));
        assert_eq!(read(&FakeHost::ready(), "").unwrap().to_str(), Some(REGISTRIES));
        let config = format!("imports = ['/a.toml']\n{TABLE}config_path = '/srv/registries'\n");
        let with = |import: &str| read(FakeHost::ready().file("/a.toml", import), &config);
        assert_eq!(with("").unwrap().to_str(), Some("/srv/registries"));
        assert_eq!(with(&format!("{TABLE}config_path = '/b'\n")).unwrap().to_str(), Some("/b"));
        let refused = with(&format!("{TABLE}mirrors = {{a = {{}}}}\n")).unwrap_err().to_string();
        assert!(
            refused.starts_with(&format!("{place}.mirrors in /a.toml configures registries")),
            "{refused}"
        );
    }

    #[test]
    fn each_section_tls_becomes_a_file() {
        let advice = |registry: &str| advice_on_tls(super::super::parse(registry).unwrap().as_item());
        assert_eq!(advice("configs.a.auth.password = 'secret'"), None);
        let registries = "configs.a.auth.password = 'secret'\nconfigs.a.tls = {ca_file = '/ca', key_file = ''}\n\
                          configs.'b:5000'.tls = {cert_file = '/c', key_file = '/k', insecure_skip_verify = true}\n";
        let expected = "create /etc/containerd/certs.d/a/hosts.toml with the lines `[host.\"https://a\"]` and `ca = \"/ca\"`; \
             create /etc/containerd/certs.d/b:5000/hosts.toml with the lines `[host.\"https://b:5000\"]` and \
             `client = [[\"/c\", \"/k\"]]` and `skip_verify = true`; in containerd's configuration, remove";
        let found = advice(&format!("{registries}mirrors = {{}}")).unwrap();
        assert!(found.starts_with(expected) && !found.contains("secret"), "{found}");
        let found = advice(&format!("{registries}mirrors.c.endpoint = ['https://me:secret@a']")).unwrap();
        assert!(found.contains("move each mirror") && !found.contains("secret"), "{found}");
    }
}
