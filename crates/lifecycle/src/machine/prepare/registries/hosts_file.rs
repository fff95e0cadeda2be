//! The settings of one registry, whichever format they came from, and containerd's `hosts.toml` for them.

use std::path::PathBuf;

use cluster::api::login::Login;
use toml_edit::{Array, DocumentMut, Item, Table, value};
use yaml::Span;

/// containerd's name for all registries that have no directory of their own.
pub(super) const ANY_REGISTRY: &str = "_default";
pub(super) const DOCKER_HUB: &str = "docker.io";
pub(super) const DOCKER_HUB_SERVER: &str = "registry-1.docker.io";
/// These servers accept only tokens, which containerd requests without the credentials of a `hosts.toml`.
const TOKEN_SERVERS: [&str; 3] = [DOCKER_HUB_SERVER, "ghcr.io", "quay.io"];
/// This registry has no accounts, so a login for it is somebody else's, and is not sent.
const PUBLIC_SERVER: &str = "registry.k8s.io";

/// A registry, and the servers that containerd tries before the registry itself.
pub(super) struct Registry {
    pub name: String,
    /// The position of the name in the file.
    pub span: Span,
    pub servers: Vec<Server>,
}

/// A mirror, or the registry itself.
#[derive(Default)]
pub(super) struct Server {
    /// `None` stands for the registry itself.
    pub url: Option<String>,
    /// Whether the URL includes the root of the API, so that containerd must not append `/v2`.
    pub has_api_root: bool,
    pub ca: Option<PathBuf>,
    pub login: Option<Login>,
}

/// Returns the host and port of a URL that has no login.
pub(super) fn host_of(url: &str) -> &str {
    url.split('/').nth(2).unwrap_or_default()
}

impl Registry {
    /// The URL of the registry itself. [`ANY_REGISTRY`] has none.
    pub fn own_url(&self) -> Option<String> {
        match self.name.as_str() {
            ANY_REGISTRY => None,
            DOCKER_HUB => Some(format!("https://{DOCKER_HUB_SERVER}")),
            name => Some(format!("https://{name}")),
        }
    }

    fn url_of(&self, server: &Server) -> Option<String> {
        server.url.clone().or_else(|| self.own_url())
    }

    /// Names the credentials that have no effect.
    pub fn unused_credentials(&self) -> impl Iterator<Item = String> {
        self.servers.iter().filter(|server| server.login.is_some()).filter_map(|server| {
            let reason = match self.url_of(server).as_deref().map(host_of) {
                None => "they would be sent to every registry".to_owned(),
                Some(PUBLIC_SERVER) => "this registry has no accounts".to_owned(),
                Some(host) if TOKEN_SERVERS.contains(&host) => format!("{host} accepts only tokens"),
                Some(_) => return None,
            };
            let help = "use imagePullSecrets or a kubelet credential provider, or give a mirror its own: \
                 {url: ADDRESS, username: NAME, password: PASSWORD}";
            Some(format!("{}: the credentials have no effect, because {reason}; {help}", self.name))
        })
    }

    /// Renders the `hosts.toml`.
    pub fn render(&self) -> String {
        let (mut document, mut hosts) = (DocumentMut::new(), Table::new());
        // Without `server`, containerd falls back to the registry that the image names.
        if let Some(own) = self.own_url() {
            document.insert("server", value(own));
        }
        for server in &self.servers {
            let ca = server.ca.as_ref().map(|ca| value(ca.display().to_string()));
            let Some(url) = self.url_of(server) else {
                document.extend(ca.map(|ca| ("ca", ca)));
                continue;
            };
            let mut host = Table::new();
            host.insert("capabilities", value(Array::from_iter(["pull", "resolve"])));
            host.extend(server.has_api_root.then(|| ("override_path", value(true))));
            host.extend(ca.map(|ca| ("ca", ca)));
            if let Some(login) = server.login.as_ref().filter(|_| host_of(&url) != PUBLIC_SERVER) {
                let mut header = Table::new();
                header.insert("authorization", value(login.authorization()));
                host.insert("header", Item::Table(header));
            }
            hosts.insert(&url, Item::Table(host));
        }
        // containerd 1.7 rejects a file that has no table `host`.
        hosts.set_implicit(!hosts.is_empty());
        document.insert("host", Item::Table(hosts));
        document.to_string()
    }
}
