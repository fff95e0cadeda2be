//! The `registries.yaml` of k3s and RKE2: `mirrors` lists the endpoints of each registry, and `configs` has the credentials and
//! the CA of each server. Addresses are completed as in k3s's `pkg/agent/containerd`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::api::login::Login;
use yaml::{Entry, Node, Span, Value};

use super::fields::FieldReader;
use super::hosts_file::{ANY_REGISTRY, DOCKER_HUB, DOCKER_HUB_SERVER, Registry, Server, host_of};

const SECTIONS: [&str; 2] = ["mirrors", "configs"];

/// An entry of `configs`.
struct Access {
    span: Span,
    ca: Option<PathBuf>,
    login: Option<Login>,
}

pub(super) fn is_used_by(root: &Node) -> bool {
    SECTIONS.iter().any(|section| root.get(section).is_some())
}

pub(super) fn read(reader: &mut FieldReader<'_>, root: &Node) -> Vec<Registry> {
    reader.allow_only(root, "in the format of k3s", &SECTIONS);
    let [mirrors, configs] = SECTIONS.map(|section| {
        let entries = root.get(section).map(|node| reader.entries(node, section)).unwrap_or_default();
        let named = entries.iter().map(|entry| (registry_name(&entry.key), entry));
        named.filter(|(name, entry)| reader.check_name(name, entry.key_span)).collect::<Vec<_>>()
    });
    let configs: BTreeMap<&str, Access> =
        configs.into_iter().map(|(name, entry)| (name, access(reader, entry))).collect();
    let server = |name: &str| match configs.get(registry_name(name)) {
        Some(Access { ca, login, .. }) => {
            Server { ca: ca.clone(), login: login.clone(), ..Server::default() }
        }
        None => Server::default(),
    };
    let mut registries = BTreeMap::new();
    for (name, Entry { key, key_span, value }) in mirrors {
        let field = format!("mirrors.{key}");
        reader.allow_only(value, &field, &["endpoint", "rewrite"]);
        let help = "if it only adds a prefix, write the endpoint as https://mirror.example.com/v2/PREFIX";
        refuse_if_set(reader, value, &field, "rewrite", help);
        let mut servers = Vec::new();
        for (field, item) in reader.items_of(value, &field, "endpoint") {
            let Some((url, has_api_root)) = item.as_str().and_then(endpoint) else {
                reader.refuse(
                    item.span,
                    format!("{field}: expected an address such as https://mirror.example.com"),
                );
                continue;
            };
            let (url, of_url) = Login::split(&url);
            let Server { ca, login, .. } = server(host_of(&url));
            servers.push(Server { url: Some(url), has_api_root, ca, login: login.or(of_url) });
        }
        registries.insert(name, Registry { name: name.into(), span: *key_span, servers });
    }
    // A server with settings can also be named in an image, and a registry is tried after its mirrors.
    for (name, Access { span, .. }) in configs.iter().filter(|(_, it)| it.ca.is_some() || it.login.is_some())
    {
        let empty = || Registry { name: (*name).into(), span: *span, servers: Vec::new() };
        registries.entry(name).or_insert_with(empty).servers.push(server(name));
    }
    // An entry without endpoints is for k3s's embedded mirror.
    let (empty, used): (Vec<_>, Vec<_>) = registries.into_values().partition(|it| it.servers.is_empty());
    for Registry { name, span, .. } in empty {
        reader.warn(span, format!("mirrors.{name} has no endpoint, and so no effect"));
    }
    used
}

/// The name under which containerd looks for the settings of a registry.
fn registry_name(key: &str) -> &str {
    match key {
        "*" => ANY_REGISTRY,
        DOCKER_HUB_SERVER => DOCKER_HUB,
        key => key,
    }
}

/// Completes the address of a mirror, and says whether its path is the root of the API.
fn endpoint(address: &str) -> Option<(String, bool)> {
    let (scheme, rest) =
        address.split_once("://").map_or((None, address), |(scheme, rest)| (Some(scheme), rest));
    let (host, path) = rest.trim_end_matches('/').split_once('/').unwrap_or((rest.trim_end_matches('/'), ""));
    let is_local = |(name, port): (&str, &str)| {
        port != "443" && (["localhost", "[::1]"].contains(&name) || name.starts_with("127."))
    };
    let scheme = scheme.unwrap_or(if host.rsplit_once(':').is_some_and(is_local) { "http" } else { "https" });
    let host = if host == DOCKER_HUB { DOCKER_HUB_SERVER } else { host };
    let is_valid =
        ["http", "https"].contains(&scheme) && !host.is_empty() && !rest.contains(char::is_whitespace);
    is_valid.then(|| match path {
        "" | "v2" => (format!("{scheme}://{host}"), false),
        path => (format!("{scheme}://{host}/{path}"), true),
    })
}

fn access(reader: &mut FieldReader<'_>, Entry { key, key_span, value }: &Entry) -> Access {
    let mut access = Access { span: *key_span, ca: None, login: None };
    reader.allow_only(value, &format!("configs.{key}"), &["auth", "tls"]);
    if let Some(auth) = value.get("auth") {
        let field = format!("configs.{key}.auth");
        reader.allow_only(auth, &field, &["username", "password", "auth", "identity_token"]);
        refuse_if_set(
            reader,
            auth,
            &field,
            "identity_token",
            "use username and password, or imagePullSecrets",
        );
        access.login = reader.login_of(auth, &field).or_else(|| encoded_login(reader, auth, &field));
    }
    if let Some(tls) = value.get("tls") {
        let field = format!("configs.{key}.tls");
        reader.allow_only(tls, &field, &["ca_file", "cert_file", "key_file", "insecure_skip_verify"]);
        for name in ["cert_file", "key_file"] {
            refuse_if_set(
                reader,
                tls,
                &field,
                name,
                "write this registry's hosts.toml for containerd yourself",
            );
        }
        if let Some(switch) = tls.get("insecure_skip_verify").filter(|it| is_set(it)) {
            let help = "certificates are always verified, so name the CA certificate under ca_file";
            reader.warn(switch.span, format!("{field}.insecure_skip_verify has no effect: {help}"));
        }
        access.ca = reader.text_of(tls, &field, "ca_file").filter(|path| !path.is_empty()).map(PathBuf::from);
    }
    access
}

fn encoded_login(reader: &mut FieldReader<'_>, auth: &Node, field: &str) -> Option<Login> {
    let encoded = reader.text_of(auth, field, "auth").filter(|text| !text.is_empty())?;
    let login = STANDARD
        .decode(encoded)
        .ok()
        .and_then(|bytes| String::from_utf8(bytes).ok())
        .filter(|it| it.contains(':'));
    if login.is_none() {
        reader.refuse(auth.get("auth")?.span, format!("{field}.auth: expected USERNAME:PASSWORD in base64"));
    }
    login.as_deref().map(Login::new)
}

fn is_set(node: &Node) -> bool {
    match &node.value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Mapping(entries) => !entries.is_empty(),
        _ => true,
    }
}

/// Refuses a setting that has no equivalent, and without which the node would request other images or be turned away.
fn refuse_if_set(reader: &mut FieldReader<'_>, node: &Node, field: &str, name: &str, help: &str) {
    if let Some(setting) = node.get(name).filter(|setting| is_set(setting)) {
        reader.refuse(setting.span, format!("{field}.{name} has no equivalent; {help}"));
    }
}
