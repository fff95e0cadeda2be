//! Converts one file of registry mirrors and credentials into containerd's per-registry `hosts.toml` files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use host::{Observe, Secret};
use kubeadm::Context;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::containerd::has_several_registry_directories;
use kubeadm::actions::node::containerd::{CONFIG, files, registries_directory};
use kubeadm::context::event::{Warning, WarningPrefix};
use serde::Deserialize;
use serde_json::Value as Json;
use toml_edit::{Array, DocumentMut, Table, value};

use super::elsewhere::Elsewhere;
use super::step::{Content, Step};

/// The name of containerd's file in the directory of each registry.
pub const HOSTS: &str = "hosts.toml";

/// The settings of one registry. The file keys them by host name.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Registry {
    /// Tried in this order, before the registry itself.
    #[serde(default)]
    mirrors: Vec<Mirror>,
    /// The CA certificate for the mirrors, or for the registry.
    ca: Option<PathBuf>,
    /// The credentials for the registry, or for those of its mirrors that use HTTPS.
    username: Option<String>,
    password: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Mirror {
    Address(String),
    WithCredentials(OwnCredentials),
}

/// A mirror with its own credentials, which are sent even over plain HTTP.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct OwnCredentials {
    url: String,
    username: String,
    password: String,
}

/// A file of registries, ready for containerd.
pub struct Registries {
    /// The `hosts.toml` of each registry.
    pub hosts: BTreeMap<String, Secret<String>>,
    /// The `ca` of each registry that has one.
    pub authorities: BTreeMap<String, PathBuf>,
    pub warnings: Vec<String>,
}

/// Returns the steps that configure containerd for the registries in `file`.
pub(super) fn steps(context: Context<'_>, file: &Path) -> Result<Vec<Step>, PrepareError> {
    let Registries { hosts, warnings, .. } = read_registries(context.host, file)?;
    for warning in warnings {
        context.tell(Warning::new(warning).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    writing(context, hosts.iter().map(|(name, text)| (Path::new(name).join(HOSTS), text.expose().as_bytes())))
}

/// The steps that write these files, by their paths in containerd's directory, unless they are there.
pub(super) fn writing<'a>(
    context: Context<'_>,
    files: impl Iterator<Item = (PathBuf, &'a [u8])>,
) -> Result<Vec<Step>, PrepareError> {
    let (directory, mut steps) = (directory(context)?, Vec::new());
    for (path, content) in files.map(|(path, content)| (directory.join(path), content)) {
        if context.host.read(&path)?.as_deref() != Some(content) {
            steps.push(Step::Write { path, mode: 0o600, content: Content::Made(content.into()) });
        }
    }
    Ok(steps)
}

/// Reads and checks a file of registries.
pub fn read_registries(host: &dyn Observe, file: &Path) -> Result<Registries, PrepareError> {
    let unusable = |reason: String| PrepareError::Registries { path: file.to_owned(), reason };
    let text = host.read_text(file)?.ok_or_else(|| unusable("there is no such file".into()))?;
    let text = Secret::new(String::from_utf8(text).map_err(|_| unusable("it is not UTF-8".into()))?);
    // Parser messages can quote the file, which may contain passwords, so only the position is reported.
    let document = yaml::parse(text.expose()).map_err(|e| {
        let place = e.span().map(|place| format!(": {place}")).unwrap_or_default();
        unusable(format!("it is not valid YAML{place}"))
    })?;
    let registries: BTreeMap<String, Json> = serde_json::from_value(document.root.to_json())
        .map_err(|_| unusable("it has to begin with the host name of a registry and a colon".into()))?;
    let mut found = Registries { hosts: BTreeMap::new(), authorities: BTreeMap::new(), warnings: Vec::new() };
    for (name, registry) in &registries {
        let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | ':' | '_');
        if name.is_empty() || name.starts_with('.') || !name.chars().all(is_name) {
            return Err(unusable(format!("{name:?} is not the host name of a registry")));
        }
        let registry = Registry::deserialize(registry).map_err(|_| {
            unusable(format!(
                "{name} can have mirrors, ca, username and password, and a mirror is a URL, or has url, username and password"
            ))
        })?;
        found.hosts.insert(name.clone(), Secret::new(registry.render(name).map_err(&unusable)?));
        found.warnings.extend(registry.warnings(name));
        found.authorities.extend(registry.ca.map(|ca| (name.clone(), ca)));
    }
    Ok(found)
}

/// Returns the directory in which this machine's containerd looks for `hosts.toml` files.
fn directory(context: Context<'_>) -> Result<PathBuf, PrepareError> {
    let host = context.host;
    let path = Elsewhere::observe(host).map_or_else(|| CONFIG.into(), |elsewhere| elsewhere.config);
    let config = host.read(&path)?.unwrap_or_default();
    let unfit = |reason| PrepareError::RuntimeConfig { path: path.clone(), reason };
    let files = files::read(host, &path, &String::from_utf8_lossy(&config))?.map_err(unfit)?;
    if has_several_registry_directories(&files) {
        let message = "containerd's config_path names several directories, with which containerd 2.2 ignores all mirrors; keep one";
        context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    registries_directory(&files).map_err(unfit)
}

impl Mirror {
    fn url(&self) -> &str {
        match self {
            Self::Address(url) | Self::WithCredentials(OwnCredentials { url, .. }) => url,
        }
    }
}

/// Returns the URL of the registry itself.
fn address_of(name: &str) -> String {
    match name {
        "docker.io" => "https://registry-1.docker.io".to_owned(),
        name => format!("https://{name}"),
    }
}

/// Returns the host and port of a URL.
fn server(address: &str) -> Option<&str> {
    address.split('/').nth(2)
}

fn basic(username: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{username}:{password}")))
}

impl Registry {
    fn render(&self, name: &str) -> Result<String, String> {
        let own = address_of(name);
        let shared = match (&self.username, &self.password) {
            (Some(username), Some(password)) => Some(basic(username, password)),
            (None, None) => None,
            _ => return Err(format!("{name} has a username or a password, but not both")),
        };
        let mut document = DocumentMut::new();
        document.insert("server", value(&own));
        let mut hosts = Table::new();
        hosts.set_implicit(true);
        let itself = [Mirror::Address(own)];
        let asked = if self.mirrors.is_empty() { &itself[..] } else { &self.mirrors };
        for mirror in asked {
            let address = mirror.url();
            if !["https://", "http://"].iter().any(|scheme| address.starts_with(scheme)) {
                return Err(format!("a mirror of {name} is not a URL"));
            }
            let mut host = Table::new();
            host.insert("capabilities", value(Array::from_iter(["pull", "resolve"])));
            // A URL with `/v2` already includes the API root, so containerd must not append it.
            if address.split('/').skip(3).any(|part| part == "v2") {
                host.insert("override_path", value(true));
            }
            if let Some(ca) = &self.ca {
                host.insert("ca", value(ca.display().to_string()));
            }
            let credentials = match mirror {
                Mirror::WithCredentials(OwnCredentials { username, password, .. }) => {
                    Some(basic(username, password))
                }
                Mirror::Address(address) => shared.clone().filter(|_| is_encrypted(address)),
            };
            if let Some(credentials) = credentials {
                let mut header = Table::new();
                header.insert("authorization", value(credentials));
                host.insert("header", toml_edit::Item::Table(header));
            }
            hosts.insert(address, toml_edit::Item::Table(host));
        }
        document.insert("host", toml_edit::Item::Table(hosts));
        Ok(document.to_string())
    }

    /// Warns about mirrors on other hosts that receive the registry's credentials, and about HTTP mirrors that do not.
    fn warnings(&self, name: &str) -> Vec<String> {
        let shared = self.mirrors.iter().filter_map(|mirror| match mirror {
            Mirror::Address(address) if self.username.is_some() => Some(address.as_str()),
            _ => None,
        });
        let (mut encrypted, open): (Vec<_>, Vec<_>) = shared.partition(|address| is_encrypted(address));
        let own = address_of(name);
        encrypted.retain(|address| server(address) != server(&own));
        let told = (!encrypted.is_empty()).then(|| {
            format!(
                "the password for {name} is sent to {}; if it is not meant for them, remove it, and give mirrors that need one their \
                 own: {{url: ADDRESS, username: NAME, password: PASSWORD}}",
                encrypted.join(", ")
            )
        });
        let untold = open.into_iter().map(|address| {
            format!(
                "{address} gets no credentials for {name}, because the connection is not encrypted; if it needs them, give \
                 it its own: {{url: {address}, username: NAME, password: PASSWORD}}"
            )
        });
        told.into_iter().chain(untold).collect()
    }
}

fn is_encrypted(address: &str) -> bool {
    address.starts_with("https://")
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    type Written = Vec<(PathBuf, u32, String)>;

    fn rendered(text: &str) -> Result<Written, String> {
        on_machine(text, "").0
    }

    /// Returns the written files and the warnings for a machine with this containerd configuration.
    fn on_machine(text: &str, config: &str) -> (Result<Written, String>, Vec<String>) {
        let mut host = FakeHost::ready();
        host.file("/registries.yaml", text).file(CONFIG, config);
        let testbed = Testbed::new(host);
        let (steps, _) = testbed.run(async |context| steps(context, Path::new("/registries.yaml")));
        (steps.map(files).map_err(|e| e.to_string()), testbed.warnings())
    }

    fn files(steps: Vec<Step>) -> Written {
        let file = |step| match step {
            Step::Write { path, mode, content: Content::Made(content) } => {
                (path, mode, String::from_utf8(content).unwrap())
            }
            other => panic!("{other:?}"),
        };
        steps.into_iter().map(file).collect()
    }

    #[test]
    fn each_registry_gets_a_file_that_only_root_reads() {
        let text = "registry.k8s.io:\n  mirrors: ['https://mirror.example/v2/k8s']\n  username: me\n  password: secret\n";
        let expected = "server = \"https://registry.k8s.io\"\n\n[host.\"https://mirror.example/v2/k8s\"]\n\
                        capabilities = [\"pull\", \"resolve\"]\noverride_path = true\n\n\
                        [host.\"https://mirror.example/v2/k8s\".header]\nauthorization = \"Basic bWU6c2VjcmV0\"\n";
        let path = PathBuf::from("/etc/containerd/certs.d/registry.k8s.io/hosts.toml");
        assert_eq!(rendered(text), Ok(vec![(path, 0o600, expected.to_owned())]));
    }

    #[test]
    fn a_password_is_not_sent_unencrypted_unless_somebody_wants_that() {
        let text = "a.example:\n  mirrors: ['https://b.example', 'http://c.example', {url: 'http://d.example', username: d, \
                    password: e}]\n  username: me\n  password: secret\n";
        let (written, warnings) = on_machine(text, "");
        let hosts = &written.unwrap()[0].2;
        let header = |address: &str| {
            let (_, host) = hosts.split_once(&format!("[host.\"{address}\".header]\n"))?;
            host.lines().next()
        };
        assert_eq!(header("https://b.example"), Some("authorization = \"Basic bWU6c2VjcmV0\""));
        assert_eq!(header("http://c.example"), None);
        assert_eq!(header("http://d.example"), Some("authorization = \"Basic ZDpl\""));
        assert_eq!(warnings.len(), 2);
        assert!(warnings[1].contains("http://c.example gets no credentials for a.example"), "{warnings:?}");
    }

    #[test]
    fn other_servers_that_get_the_password_of_a_registry_are_named() {
        let check = |mirrors: &str, expected: Option<&str>| {
            let text = format!("docker.io:\n  mirrors: [{mirrors}]\n  username: me\n  password: secret\n");
            let (written, warnings) = on_machine(&text, "");
            assert!(written.is_ok());
            let named = warnings.iter().find_map(|warning| {
                let (_, named) = warning.split_once("the password for docker.io is sent to ")?;
                named.split(';').next()
            });
            assert_eq!(named, expected, "{warnings:?}");
        };
        check(
            "'https://a.example/v2/hub', 'https://b.example:5000'",
            Some("https://a.example/v2/hub, https://b.example:5000"),
        );
        check("'https://registry-1.docker.io', 'https://a.example'", Some("https://a.example"));
        // There is no warning for the registry itself, or for mirrors with their own credentials.
        check("", None);
        check("'https://registry-1.docker.io/', {url: 'https://a.example', username: a, password: b}", None);
    }

    #[test]
    fn files_go_where_this_containerd_looks_for_them() {
        let table = "version = 2\n[plugins.'io.containerd.grpc.v1.cri'.registry]\n";
        let (written, _) = on_machine("a.example: {}", &format!("{table}config_path = '/srv/registries'\n"));
        assert_eq!(written.unwrap()[0].0, Path::new("/srv/registries/a.example/hosts.toml"));
        let (refused, _) =
            on_machine("a.example: {}", &format!("{table}mirrors = {{a = {{endpoint = ['https://b']}}}}\n"));
        let refused = refused.unwrap_err();
        assert!(refused.starts_with("/etc/containerd/config.toml cannot be changed: plugins."), "{refused}");
        let (refused, _) = on_machine("a.example: {}", "imports = ['/none.toml']\n");
        assert!(refused.unwrap_err().ends_with("it imports /none.toml, which does not exist"));
    }

    #[test]
    fn what_is_wrong_is_said_without_secrets() {
        for (text, reason) in [
            ("a.example: {username: me}", "a.example has a username or a password, but not both"),
            ("b.example: {}\na.example: {pasword: secret}", "a.example can have"),
            ("b.example: {}\na.example: {password: [secret", "it is not valid YAML: line 2"),
            ("- secret", "it has to begin with"),
            ("../a: {}", "\"../a\" is not the host name"),
            ("a.example: {mirrors: [secret.example]}", ""),
            ("a.example: {mirrors: [{url: 'https://a', password: secret}]}", "a.example can have"),
        ] {
            let refused = rendered(text).unwrap_err();
            assert!(refused.starts_with(&format!("/registries.yaml cannot be used: {reason}")), "{refused}");
            assert!(!refused.contains("secret\""), "{refused}");
        }
    }
}
