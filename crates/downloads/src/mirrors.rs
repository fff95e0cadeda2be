//! Mirrors, which replace the projects' own servers.

use cluster::api::login::without_login;

/// The registry of images that name none.
pub(crate) const DOCKER_HUB: &str = "docker.io";

/// A list of mirrors. If several match a host, the last one wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mirrors(Vec<Mirror>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Mirror {
    /// The host that is mirrored. `None` means all hosts, each in a folder with its name.
    host: Option<String>,
    /// `https://mirror.example/folder`, without a slash at the end.
    base: String,
}

/// An invalid mirror specification.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{text:?} is not a mirror: write https://MIRROR, or HOST=https://MIRROR for a single host, without a login"
)]
pub struct BadMirror {
    text: String,
}

impl Mirrors {
    /// Reads `https://mirror.example/all` and `dl.k8s.io=https://mirror.example/k8s`.
    pub fn parse<'a>(texts: impl IntoIterator<Item = &'a str>) -> Result<Self, BadMirror> {
        texts.into_iter().map(Mirror::parse).collect::<Result<_, _>>().map(Self)
    }

    /// Whether everything is fetched from the projects' own servers.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The URL from which to fetch a file, given its upstream URL.
    pub fn place(&self, url: &str) -> String {
        let Some((host, path)) = url.strip_prefix("https://").and_then(|rest| rest.split_once('/')) else {
            return url.to_owned();
        };
        match self.of(host) {
            Some((base, folder)) => format!("{base}{folder}/{path}"),
            None => url.to_owned(),
        }
    }

    /// The base URL of a registry, such as `https://host/v2/folder`, without an image name.
    pub fn registry(&self, host: &str) -> String {
        let own = if host == DOCKER_HUB { "registry-1.docker.io" } else { host };
        let (base, folder) = self.of(host).unwrap_or_else(|| (format!("https://{own}"), String::new()));
        let (server, path) = match base.match_indices('/').nth(2) {
            Some((end, _)) => base.split_at(end),
            None => (base.as_str(), ""),
        };
        format!("{server}/v2{path}{folder}")
    }

    /// The mirror for a host, if there is one.
    pub fn instead_of(&self, host: &str) -> Option<&str> {
        self.find(host).map(|mirror| mirror.base.as_str())
    }

    fn find(&self, host: &str) -> Option<&Mirror> {
        self.0.iter().rev().find(|mirror| mirror.host.as_deref().is_none_or(|named| named == host))
    }

    fn of(&self, host: &str) -> Option<(String, String)> {
        let mirror = self.find(host)?;
        let folder = if mirror.host.is_some() { String::new() } else { format!("/{host}") };
        Some((mirror.base.clone(), folder))
    }
}

impl Mirror {
    fn parse(text: &str) -> Result<Self, BadMirror> {
        let text = text.trim();
        let (host, base) = match text.split_once('=') {
            Some((host, base)) if !host.contains('/') => (Some(host.trim()), base.trim()),
            _ => (None, text),
        };
        let base = base.trim_end_matches('/');
        let server = base.strip_prefix("https://").unwrap_or_default();
        let is_plain =
            |part: &str| !part.is_empty() && !part.contains(|c: char| c.is_whitespace() || "?#@".contains(c));
        if !is_plain(server) || server.starts_with('/') || !host.is_none_or(is_plain) {
            return Err(BadMirror { text: without_login(text) });
        }
        Ok(Self { host: host.map(str::to_lowercase), base: base.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "https://dl.k8s.io/release/stable.txt";

    #[test]
    fn a_mirror_stands_in_for_one_host_or_for_all() {
        let check = |mirrors: &[&str], file: &str, registry: &str| {
            let mirrors = Mirrors::parse(mirrors.iter().copied()).unwrap();
            assert_eq!(
                (mirrors.place(FILE).as_str(), mirrors.registry("registry.k8s.io").as_str()),
                (file, registry)
            );
        };
        check(&[], FILE, "https://registry.k8s.io/v2");
        assert_eq!(Mirrors::default().registry(DOCKER_HUB), "https://registry-1.docker.io/v2");
        check(
            &["https://mirror.example/all/"],
            "https://mirror.example/all/dl.k8s.io/release/stable.txt",
            "https://mirror.example/v2/all/registry.k8s.io",
        );
        check(
            &[
                "https://mirror.example",
                "DL.k8s.io=https://files.example/k8s",
                "registry.k8s.io=https://images.example",
            ],
            "https://files.example/k8s/release/stable.txt",
            "https://images.example/v2",
        );
    }

    #[test]
    fn what_is_no_address_of_https_is_no_mirror() {
        for text in [
            "",
            "mirror.example",
            "http://mirror.example",
            "https://",
            "a=b",
            "=https://m",
            "https://me:secret@m",
        ] {
            assert!(!Mirrors::parse([text]).unwrap_err().to_string().contains("secret"), "{text}");
        }
    }
}
