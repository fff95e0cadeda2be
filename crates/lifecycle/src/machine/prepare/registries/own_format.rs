//! Kubewright's format: the host name of each registry, with `mirrors`, `ca`, `username` and `password`.

use std::path::PathBuf;

use cluster::api::login::Login;
use yaml::{Entry, Node, Value};

use super::fields::FieldReader;
use super::hosts_file::{Registry, Server, host_of};

const ENCRYPTED: &str = "https://";

pub(super) fn read(reader: &mut FieldReader<'_>, entries: &[Entry]) -> Vec<Registry> {
    entries.iter().filter_map(|entry| registry(reader, entry)).collect()
}

fn registry(reader: &mut FieldReader<'_>, Entry { key: name, key_span, value }: &Entry) -> Option<Registry> {
    if !reader.check_name(name, *key_span) {
        return None;
    }
    if value.value == Value::Null {
        reader.refuse(*key_span, format!("{name} has no settings; indent them below it"));
    }
    reader.allow_only(value, name, &["mirrors", "ca", "username", "password"]);
    let ca = reader.text_of(value, name, "ca").map(PathBuf::from);
    let own_login = reader.login_of(value, name);
    let mut registry = Registry { name: name.clone(), span: *key_span, servers: Vec::new() };
    let own_url = registry.own_url().unwrap_or_default();
    for (field, item) in reader.items_of(value, name, "mirrors") {
        let Some((url, mut login)) = mirror(reader, item, &field) else { continue };
        if registry.servers.iter().any(|earlier| earlier.url.as_ref() == Some(&url)) {
            reader.warn(
                item.span,
                format!("{field}: this mirror stands twice, and only its last credentials count"),
            );
        }
        if login.is_none() && url.starts_with(ENCRYPTED) && host_of(&url) == host_of(&own_url) {
            login.clone_from(&own_login);
        }
        let has_api_root = url.split('/').skip(3).any(|part| part == "v2");
        registry.servers.push(Server { url: Some(url), has_api_root, ca: ca.clone(), login });
    }
    let is_listed = registry.servers.iter().any(|server| server.url.as_ref() == Some(&own_url));
    if registry.servers.is_empty() || (own_login.is_some() && !is_listed) {
        registry.servers.push(Server { ca, login: own_login, ..Server::default() });
    }
    Some(registry)
}

/// Returns the URL of a mirror, and its own credentials, which are sent even over plain HTTP.
fn mirror(reader: &mut FieldReader<'_>, item: &Node, field: &str) -> Option<(String, Option<Login>)> {
    let (url, login) = match item.value {
        Value::Mapping(_) => {
            reader.allow_only(item, field, &["url", "username", "password"]);
            (item.get("url").and_then(Node::as_str), reader.login_of(item, field))
        }
        _ => (item.as_str(), None),
    };
    let url = url.filter(|url| [ENCRYPTED, "http://"].iter().any(|scheme| url.starts_with(scheme)));
    if url.is_none() {
        reader
            .refuse(item.span, format!("{field}: a mirror needs a URL that begins with https:// or http://"));
    }
    let (url, of_url) = Login::split(url?);
    Some((url, login.or(of_url)))
}
