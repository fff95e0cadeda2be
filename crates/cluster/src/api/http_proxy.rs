//! The HTTP proxy that a user gives to a host: its address, its credentials, and what is reached without it.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine};
use percent_encoding::{percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};

use super::endpoint::parse_host_port;
use super::ip::{Subnet, parse_ip};
use super::login::RESERVED;
use super::proxies::ProxyEnvironment;

/// The word that stands in place of a URL to remove the proxy.
pub const NONE: &str = "none";

/// What is always reached directly. Whole ranges stand for the nodes, so that the list stays the same when a node is added.
const ALWAYS_DIRECT: [&str; 12] = [
    "localhost",
    "127.0.0.0/8",
    "::1",
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "100.64.0.0/10",
    "169.254.0.0/16",
    "fc00::/7",
    "fe80::/10",
    ".svc",
    ".cluster.local",
];

const URL_EXAMPLE: &str =
    "write it like http://proxy.example.com:3128, or with a user like http://alice@proxy.example.com:3128";

/// What a user wants of a host's proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HttpProxySetting {
    /// The proxy that Kubewright has stored is removed.
    None,
    /// The host uses this proxy.
    Through(HttpProxy),
}

impl HttpProxySetting {
    /// Reads a URL or [`NONE`], the text of a file with the password, and the entries of `NO_PROXY`. No error repeats a secret.
    pub fn parse(url: &str, password_file: Option<&str>, direct: &[String]) -> Result<Self, String> {
        if url.trim().eq_ignore_ascii_case(NONE) {
            return Ok(Self::None);
        }
        let mut proxy = HttpProxy::parse(url)?;
        if let Some(text) = password_file {
            proxy.set_password(text)?;
        }
        if proxy.user.is_some() && proxy.password.is_none() {
            return Err("the URL names a user, but there is no password; name a file that has it".into());
        }
        proxy.direct = ALWAYS_DIRECT.map(String::from).into();
        let entries =
            direct.iter().flat_map(|list| list.split(',')).map(str::trim).filter(|it| !it.is_empty());
        for entry in entries {
            proxy.add_direct(&parse_direct(entry)?);
        }
        Ok(Self::Through(proxy))
    }

    /// The proxy, unless it is to be removed.
    pub fn proxy(&self) -> Option<&HttpProxy> {
        match self {
            Self::None => None,
            Self::Through(proxy) => Some(proxy),
        }
    }

    /// The same setting, with [further exemptions](HttpProxy::exempt).
    pub fn with_direct(mut self, entries: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        if let Self::Through(proxy) = &mut self {
            proxy.exempt(entries);
        }
        self
    }
}

/// A proxy that speaks plain HTTP, for both http and https addresses. It is printed without its password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpProxy {
    host: String,
    port: u16,
    user: Option<String>,
    password: Option<String>,
    /// The entries of `NO_PROXY`.
    direct: Vec<String>,
}

impl HttpProxy {
    /// The proxy that these variables name for https. Returns `None` if they name none, or one of another kind, such as SOCKS.
    pub fn from_variables(variables: &[(String, String)]) -> Option<Self> {
        let value = |wanted: &str| {
            let set = |name: &str| variables.iter().find(|(known, value)| known == name && !value.is_empty());
            set(wanted).or_else(|| set(&wanted.to_lowercase())).map(|(_, value)| value.as_str())
        };
        let entries = value("NO_PROXY").unwrap_or_default().split(',').map(str::trim);
        let direct = entries.filter(|entry| !entry.is_empty()).map(str::to_owned).collect();
        Some(Self { direct, ..Self::parse(value("HTTPS_PROXY")?).ok()? })
    }

    fn parse(url: &str) -> Result<Self, String> {
        let url = url.trim();
        let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
        if !scheme.eq_ignore_ascii_case("http") {
            return Err(
                "the URL of the proxy must begin with http://, also if it is used for https addresses".into(),
            );
        }
        let (credentials, address) =
            rest.rsplit_once('@').map_or((None, rest), |(user, it)| (Some(user), it));
        let invalid = || format!("the URL of the proxy has no valid host and port; {URL_EXAMPLE}");
        let (host, port) =
            parse_host_port(&address.trim_end_matches('/').to_lowercase()).map_err(|_| invalid())?;
        let port = if port.is_empty() { 80 } else { port.parse().map_err(|_| invalid())? };
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let (user, password) = match credentials.map(|text| (text, text.split_once(':'))) {
            None => (None, None),
            Some((user, None)) => (Some(decoded(user)), None),
            Some((_, Some((user, password)))) => (Some(decoded(user)), Some(decoded(password))),
        };
        Ok(Self { host, port, user, password, direct: Vec::new() })
    }

    fn set_password(&mut self, file_text: &str) -> Result<(), String> {
        let password = file_text.trim_end_matches(['\r', '\n']);
        if self.user.is_none() {
            return Err(format!("there is a password, but the URL names no user; {URL_EXAMPLE}"));
        }
        if self.password.is_some() {
            return Err("both the URL and a file have a password; remove it from the URL".into());
        }
        if password.is_empty() || password.contains(char::is_control) {
            return Err("the file of the password must have one line, with only the password".into());
        }
        self.password = Some(password.into());
        Ok(())
    }

    /// Lets these names, addresses and ranges be reached directly too. An invalid entry is left out, as programs would ignore it.
    pub fn exempt(&mut self, entries: impl IntoIterator<Item = impl AsRef<str>>) {
        let valid = entries.into_iter().filter_map(|entry| parse_direct(entry.as_ref().trim()).ok());
        valid.for_each(|entry| self.add_direct(&entry));
    }

    /// Adds an entry, unless the earlier ones cover it.
    fn add_direct(&mut self, entry: &str) {
        let covers = |known: &String| match (Subnet::parse(known), Subnet::parse(entry), parse_ip(entry)) {
            (Some(range), Some(new), _) => range.contains(new.address) && range.prefix <= new.prefix,
            (Some(range), _, Some(address)) => range.contains(address),
            _ => known == entry,
        };
        if !self.direct.iter().any(covers) {
            self.direct.push(entry.into());
        }
    }

    /// The host name or address of the proxy, and its port.
    pub fn address(&self) -> (&str, u16) {
        (&self.host, self.port)
    }

    /// The URL without credentials.
    pub fn plain_url(&self) -> String {
        self.url_with("")
    }

    fn url_with(&self, credentials: &str) -> String {
        let Self { host, port, .. } = self;
        if host.contains(':') {
            format!("http://{credentials}[{host}]:{port}")
        } else {
            format!("http://{credentials}{host}:{port}")
        }
    }

    /// The user and the password. Callers must not print the password.
    pub fn credentials(&self) -> Option<(&str, &str)> {
        Some((self.user.as_deref()?, self.password.as_deref().unwrap_or_default()))
    }

    /// The entries of `NO_PROXY`.
    pub fn direct(&self) -> &[String] {
        &self.direct
    }

    /// The valid entries of `NO_PROXY` that a user would have to name.
    pub fn own_direct(&self) -> Vec<String> {
        let valid = self.direct.iter().filter_map(|entry| parse_direct(entry).ok());
        valid.filter(|entry| !ALWAYS_DIRECT.contains(&entry.as_str())).collect()
    }

    /// Whether a host is reached without the proxy.
    pub fn is_bypassed_for(&self, host: &str, port: u16) -> bool {
        ProxyEnvironment::from_variables(&self.variables()).for_https(host, port).is_none()
    }

    /// The variables that programs read, with the password. curl and apt read the lower-case ones.
    pub fn variables(&self) -> Vec<(String, String)> {
        let escaped = |text| utf8_percent_encode(text, RESERVED);
        let credentials =
            self.credentials().map(|(user, password)| format!("{}:{}@", escaped(user), escaped(password)));
        let (url, direct) = (self.url_with(&credentials.unwrap_or_default()), self.direct.join(","));
        let upper = [("HTTP_PROXY", &url), ("HTTPS_PROXY", &url), ("NO_PROXY", &direct)];
        let both = upper
            .into_iter()
            .flat_map(|(name, value)| [name.into(), name.to_lowercase()].map(|name| (name, value.clone())));
        both.collect()
    }

    /// The request that asks the proxy for a tunnel to `HOST:PORT`, with the password.
    pub fn tunnel_request(&self, target: &str) -> Vec<u8> {
        let authorization = self.credentials().map(|(user, password)| {
            format!("Proxy-Authorization: Basic {}\r\n", BASE64_STANDARD.encode(format!("{user}:{password}")))
        });
        format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{}\r\n", authorization.unwrap_or_default())
            .into()
    }
}

impl fmt::Display for HttpProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = self.user.as_ref().map(|user| format!("{}@", utf8_percent_encode(user, RESERVED)));
        f.write_str(&self.url_with(&user.unwrap_or_default()))
    }
}

impl fmt::Debug for HttpProxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// Checks an entry of `NO_PROXY`, and returns it in the form that all programs read.
fn parse_direct(entry: &str) -> Result<String, String> {
    let lower = entry.to_lowercase();
    // Only Go reads a star before the dot.
    let plain = lower.strip_prefix('*').filter(|rest| rest.starts_with('.')).unwrap_or(&lower);
    let plain = plain.strip_suffix('.').unwrap_or(plain);
    let plain = plain.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(plain);
    match Subnet::parse(plain).or_else(|| starred_range(plain)) {
        Some(range) => Ok(range.to_string()),
        None if parse_host_port(plain.trim_start_matches('.')).is_ok() => Ok(plain.into()),
        None => Err(format!(
            "{entry:?} cannot be exempt from the proxy; write a name, a domain such as .example.com, an address, or a range such as \
             203.0.113.0/24"
        )),
    }
}

/// The range that an entry such as `192.168.*` or `10.*.*.*` stands for.
fn starred_range(entry: &str) -> Option<Subnet> {
    let octets = Vec::from_iter(entry.strip_suffix(".*")?.trim_end_matches(".*").split('.'));
    let zeros = ".0".repeat(4_usize.checked_sub(octets.len()).filter(|missing| *missing > 0)?);
    Subnet::parse(&format!("{}{zeros}/{}", octets.join("."), 8 * octets.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(url: &str, password: Option<&str>, direct: &[&str]) -> Result<HttpProxy, String> {
        let direct: Vec<String> = direct.iter().map(|entry| (*entry).into()).collect();
        Ok(HttpProxySetting::parse(url, password, &direct)?.proxy().unwrap().clone())
    }

    #[test]
    fn a_url_is_read_in_the_forms_that_people_write() {
        let check =
            |url: &str, expected: &str| assert_eq!(parsed(url, None, &[]).unwrap().to_string(), expected);
        check("http://proxy:3128", "http://proxy:3128");
        check(" HTTP://Proxy.Example:3128/ ", "http://proxy.example:3128");
        check("proxy:3128", "http://proxy:3128");
        check("http://proxy", "http://proxy:80");
        check("http://[fd00::1]:8080", "http://[fd00::1]:8080");
        check("http://CORP%5Cann:hunter2@proxy:1", "http://CORP%5Cann@proxy:1");
        check("http://ann@corp.example:hun@ter2@proxy:1", "http://ann%40corp.example@proxy:1");
        assert_eq!(HttpProxySetting::parse("None", None, &[]), Ok(HttpProxySetting::None));
    }

    #[test]
    fn a_password_survives_the_variables_and_is_never_printed() {
        let password = r#"hunter2 /@:%41"\#$ä"#;
        for file in [password.to_owned(), format!("{password}\n"), format!("{password}\r\n\r\n")] {
            let proxy = parsed("http://ann@proxy:3128", Some(&file), &[".corp.example"]).unwrap();
            assert_eq!(proxy.credentials(), Some(("ann", password)));
            assert_eq!(HttpProxy::from_variables(&proxy.variables()).as_ref(), Some(&proxy));
            assert!(!format!("{proxy} {proxy:?} {}", proxy.plain_url()).contains("hunter2"));
        }
    }

    #[test]
    fn a_mistake_is_named_without_the_password() {
        let check = |url: &str, password: Option<&str>, direct: &[&str], expected: &str| {
            let error = parsed(url, password, direct).unwrap_err();
            assert!(error.contains(expected) && !error.contains("hunter2"), "{error}");
        };
        check("https://ann:hunter2@proxy:3128", None, &[], "must begin with http://");
        check("http://ann:hunter2", None, &[], "no valid host and port");
        check("http://proxy:99999", None, &[], "no valid host and port");
        check("", None, &[], "no valid host and port");
        check("http://ann@proxy", None, &[], "there is no password");
        check("http://proxy", Some("hunter2"), &[], "names no user");
        check("http://ann:hunter2@proxy", Some("hunter2"), &[], "both the URL and a file");
        check("http://ann@proxy", Some("ann\nhunter2\n"), &[], "one line");
        check("http://ann@proxy", Some("\n"), &[], "one line");
        check("http://proxy", None, &["10.*.7"], "cannot be exempt");
        check("http://proxy", None, &["a\";b"], "cannot be exempt");
    }

    #[test]
    fn exemptions_are_read_as_real_lists_write_them() {
        let proxy =
            parsed("http://proxy", None, &["192.168.*,10.*.*.*,.svc.,[::1],203.0.113.*,corp.example."])
                .unwrap();
        assert_eq!(proxy.own_direct(), ["203.0.113.0/24", "corp.example"]);
    }

    #[test]
    fn the_cluster_is_reached_directly_without_being_listed() {
        let proxy = parsed("http://proxy", None, &["*.Corp.example, registry", "203.0.113.7/24"]).unwrap();
        let direct = [
            "10.96.0.1",
            "192.168.7.7",
            "fd00::1",
            "a.b.svc",
            "a.b.svc.cluster.local",
            "a.corp.example",
            "registry",
            "203.0.113.9",
        ];
        assert!(direct.iter().all(|host| proxy.is_bypassed_for(host, 443)));
        assert!(
            !proxy.is_bypassed_for("registry.k8s.io", 443) && !proxy.is_bypassed_for("198.51.100.1", 443)
        );
    }

    #[test]
    fn an_entry_that_is_covered_changes_nothing() {
        let setting = HttpProxySetting::parse("http://proxy", None, &[]).unwrap();
        let covered = ["10.244.0.0/16", "127.0.0.1", "192.168.1.5", "fd00:1::/56", ".cluster.local"];
        assert_eq!(setting.clone().with_direct(covered), setting);
        let wider = setting.with_direct(["10.0.0.0/7", "2001:db8::/56"]);
        assert!(wider.proxy().unwrap().direct().ends_with(&["10.0.0.0/7".into(), "2001:db8::/56".into()]));
    }
}
