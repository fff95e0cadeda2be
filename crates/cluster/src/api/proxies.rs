//! Which proxy a program uses by its environment: the rules of Go's `net/http`, and subnets in `NO_PROXY`.
//!
//! Corresponds to `golang.org/x/net/http/httpproxy` and `NewProxierWithNoProxyCIDR` of `apimachinery/pkg/util/net`.

use std::net::IpAddr;

use crate::api::ip::{Subnet, parse_ip};
use crate::api::url::Url;

/// The proxies, and the hosts that are reached without them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProxyEnvironment {
    https: Option<String>,
    http: Option<String>,
    direct: Vec<Direct>,
}

/// A rule of `NO_PROXY`.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Direct {
    /// `*`
    Everything,
    /// `10.0.0.0/8`
    Subnet(Subnet),
    /// `10.0.0.1`, `10.0.0.1:443`, `[fd00::1]:443`
    Address { address: IpAddr, port: String },
    /// `example.com` matches the domain and its subdomains; `.example.com` and `*.example.com` match only subdomains. A
    /// port may follow.
    Domain { below: String, itself: bool, port: String },
}

impl ProxyEnvironment {
    /// No proxy at all.
    pub const fn none() -> Self {
        Self { https: None, http: None, direct: Vec::new() }
    }

    /// Reads `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, or their lower-case forms where those are unset or empty.
    pub fn from_variables(variables: &[(String, String)]) -> Self {
        let value = |names: [&str; 2]| {
            let set =
                |name: &&str| variables.iter().find(|(known, value)| known == name && !value.is_empty());
            names.iter().find_map(set).map_or("", |(_, value)| value)
        };
        Self {
            https: proxy_url(value(["HTTPS_PROXY", "https_proxy"])),
            http: proxy_url(value(["HTTP_PROXY", "http_proxy"])),
            direct: value(["NO_PROXY", "no_proxy"]).split(',').filter_map(Direct::parse).collect(),
        }
    }

    /// The proxy for a host, with its password hidden for display.
    pub fn shown_for_https(&self, host: &str, port: u16) -> Option<String> {
        self.for_https(host, port).map(hide_password)
    }

    /// The proxy through which a host is reached; `None` when the host is reached directly.
    pub fn for_https(&self, host: &str, port: u16) -> Option<&str> {
        self.https.as_deref().filter(|_| !self.is_direct(host, port))
    }

    /// The proxy through which a host is reached without TLS.
    pub fn for_http(&self, host: &str, port: u16) -> Option<&str> {
        self.http.as_deref().filter(|_| !self.is_direct(host, port))
    }

    fn is_direct(&self, host: &str, port: u16) -> bool {
        let address = parse_ip(host);
        let is_loopback = host == "localhost" || address.is_some_and(|address| address.is_loopback());
        let host = host.trim().to_lowercase();
        is_loopback || self.direct.iter().any(|rule| rule.covers(&host, address, port))
    }
}

impl Direct {
    fn parse(rule: &str) -> Option<Self> {
        let rule = rule.trim().to_lowercase();
        if rule == "*" {
            return Some(Self::Everything);
        }
        if let Some(subnet) = Subnet::parse(&rule) {
            return Some(Self::Subnet(subnet));
        }
        let (host, port) = split_port(&rule);
        if let Some(address) = parse_ip(host) {
            return Some(Self::Address { address, port: port.into() });
        }
        let domain = host.strip_prefix('*').filter(|rest| rest.starts_with('.')).unwrap_or(host);
        match domain.strip_prefix('.') {
            _ if domain.is_empty() => None,
            Some(_) => Some(Self::Domain { below: domain.into(), itself: false, port: port.into() }),
            None => Some(Self::Domain { below: format!(".{domain}"), itself: true, port: port.into() }),
        }
    }

    fn covers(&self, host: &str, address: Option<IpAddr>, port: u16) -> bool {
        let fits = |wanted: &str| wanted.is_empty() || wanted == port.to_string();
        match self {
            Self::Everything => true,
            Self::Subnet(subnet) => address.is_some_and(|address| subnet.contains(address)),
            Self::Address { address: wanted, port } => address == Some(*wanted) && fits(port),
            Self::Domain { below, itself, port } => {
                let is_it = *itself && below.strip_prefix('.') == Some(host);
                address.is_none() && (is_it || host.ends_with(below.as_str())) && fits(port)
            }
        }
    }
}

/// Splits `host:port` and `[address]:port`. Anything else has no port.
fn split_port(text: &str) -> (&str, &str) {
    match text.rsplit_once(':') {
        Some((host, port)) if host.starts_with('[') && host.ends_with(']') => {
            (host.trim_start_matches('[').trim_end_matches(']'), port)
        }
        Some((host, port)) if !host.contains(':') => (host, port),
        _ => (text, ""),
    }
}

/// The URL of a proxy. A text without a scheme or host is parsed again with `http://` in front. Returns `None` if neither
/// form is a URL.
fn proxy_url(text: &str) -> Option<String> {
    if text.is_empty() {
        return None;
    }
    let given = Url::parse(text).ok();
    let with_host = text.split_once("://").filter(|(_, rest)| !rest.is_empty() && !rest.starts_with('/'));
    if let (Some(Url { scheme, .. }), Some((_, rest))) = (&given, with_host)
        && !scheme.is_empty()
    {
        return Some(escape(&format!("{scheme}://{rest}")));
    }
    let prefixed = format!("http://{text}");
    match Url::parse(&prefixed) {
        Ok(_) => Some(escape(&prefixed)),
        Err(_) => given.map(|_| escape(text)),
    }
}

/// Percent-encodes non-ASCII characters as Go does, which is everywhere but in the query.
fn escape(url: &str) -> String {
    let (before, after) = url.split_once('?').unwrap_or((url, ""));
    let (query, fragment) = after.split_once('#').unwrap_or((after, ""));
    let escaped = |text: &str| -> String {
        text.chars()
            .map(|character| {
                if character.is_ascii() {
                    character.to_string()
                } else {
                    character.to_string().bytes().map(|byte| format!("%{byte:02X}")).collect()
                }
            })
            .collect()
    };
    let mut text = escaped(before);
    for (mark, part) in [('?', query.to_owned()), ('#', escaped(fragment))] {
        if !part.is_empty() {
            text.push(mark);
            text.push_str(&part);
        }
    }
    text
}

/// DIFFERS: kubeadm prints the proxy's password to its log.
fn hide_password(url: &str) -> String {
    let hidden = url.split_once("://").and_then(|(scheme, rest)| {
        let authority = rest.split(['/', '?', '#']).next()?;
        let (user, host) = authority.rsplit_once('@')?;
        let (name, _) = user.split_once(':')?;
        let tail = rest.strip_prefix(authority)?;
        Some(format!("{scheme}://{name}:xxxxx@{host}{tail}"))
    });
    hidden.unwrap_or_else(|| url.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy_of(variables: &[(&str, &str)], host: &str, port: u16) -> Option<String> {
        let owned: Vec<_> = variables.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        ProxyEnvironment::from_variables(&owned).shown_for_https(host, port)
    }

    #[test]
    fn the_proxy_may_be_given_in_several_forms() {
        let check = |variables: &[(&str, &str)], expected: Option<&str>| {
            assert_eq!(proxy_of(variables, "10.1.2.3", 443).as_deref(), expected, "{variables:?}");
        };
        check(&[], None);
        check(&[("HTTPS_PROXY", "http://proxy:3128")], Some("http://proxy:3128"));
        check(&[("https_proxy", "proxy:3128")], Some("http://proxy:3128"));
        check(
            &[("HTTPS_PROXY", "http://upper:1"), ("https_proxy", "http://lower:1")],
            Some("http://upper:1"),
        );
        check(&[("HTTPS_PROXY", ""), ("https_proxy", "http://lower:1")], Some("http://lower:1"));
        check(&[("HTTPS_PROXY", "socks5://proxy:1080")], Some("socks5://proxy:1080"));
        check(&[("HTTPS_PROXY", "HTTP://Proxy:80/path?q#f")], Some("http://Proxy:80/path?q#f"));
        check(&[("HTTPS_PROXY", "http://prüfer:80/ä?ö#ü")], Some("http://pr%C3%BCfer:80/%C3%A4?ö#%C3%BC"));
        check(&[("HTTPS_PROXY", "prüfer:80")], Some("http://pr%C3%BCfer:80"));
        check(&[("HTTPS_PROXY", "http://")], Some("http://http://"));
        check(&[("HTTPS_PROXY", "http://a:b")], Some("http://http://a:b"));
        check(&[("HTTPS_PROXY", "http:foo")], Some("http:foo"));
        check(&[("HTTPS_PROXY", ":::bad")], None);
        check(&[("HTTPS_PROXY", "foo%zz")], None);
        check(&[("HTTP_PROXY", "http://p:1")], None);
        check(&[("ALL_PROXY", "http://p:1")], None);
    }

    #[test]
    fn the_password_of_the_proxy_is_hidden() {
        let check = |proxy: &str, expected: &str| {
            assert_eq!(proxy_of(&[("HTTPS_PROXY", proxy)], "10.1.2.3", 443).as_deref(), Some(expected));
        };
        check("http://u:secret@proxy:3128/a", "http://u:xxxxx@proxy:3128/a");
        check("http://u:sec@ret@proxy", "http://u:xxxxx@proxy");
        check("http://u@proxy:3128", "http://u@proxy:3128");
        check("u:secret@proxy:3128", "http://u:xxxxx@proxy:3128");
    }

    #[test]
    fn no_proxy_lists_what_is_reached_directly() {
        let check = |no_proxy: &str, host: &str, port: u16, is_direct: bool| {
            let variables = [("HTTPS_PROXY", "http://proxy:3128"), ("NO_PROXY", no_proxy)];
            assert_eq!(proxy_of(&variables, host, port).is_none(), is_direct, "{no_proxy:?} {host}:{port}");
        };
        check("", "10.1.2.3", 443, false);
        check("*", "10.1.2.3", 443, true);
        check("10.1.2.3", "10.1.2.3", 443, true);
        check("10.1.2.3:443", "10.1.2.3", 443, true);
        check("10.1.2.3:8443", "10.1.2.3", 443, false);
        check("10.1.2.30", "10.1.2.3", 443, false);
        check("10.96.0.0/12, 10.1.2.0/24", "10.1.2.3", 443, true);
        check("10.096.000.0/12", "10.96.0.1", 1234, true);
        check("10.1.2.0/24", "10.1.3.3", 443, false);
        check("fd00::/8", "fd00::1", 1234, true);
        check("[fd00::1]:1234", "fd00::1", 1234, true);
        check("fd00::1", "fd00::1", 1234, true);
        check("example.com", "example.com", 443, true);
        check("example.com", "api.example.com", 443, true);
        check("example.com", "notexample.com", 443, false);
        check(".example.com", "example.com", 443, false);
        check(".example.com", "api.example.com", 443, true);
        check("*.example.com", "api.example.com", 443, true);
        check("*.example.com", "example.com", 443, false);
        check("EXAMPLE.com:443", "API.example.COM", 443, true);
        check("example.com:8443", "api.example.com", 443, false);
        check(":443, ,", "api.example.com", 443, false);
        check("2.3", "10.1.2.3", 443, false);
    }

    #[test]
    fn this_machine_is_always_reached_directly() {
        for host in ["localhost", "127.0.0.1", "127.8.8.8", "::1"] {
            assert_eq!(proxy_of(&[("HTTPS_PROXY", "http://proxy:3128")], host, 443), None, "{host}");
        }
    }
}
