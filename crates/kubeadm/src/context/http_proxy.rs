//! The HTTP proxy of a host: the one that `node prepare` has stored, those that files and processes name, and whether a proxy works.
//!
//! The stored proxy never becomes part of [`crate::Environment`], because kubeadm copies those variables into manifests.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use cluster::api::http_proxy::HttpProxy;
use cluster::artifacts::environment::is_proxy_variable;
use host::probe::{Probe, ProbeError, ProbeOrigin};
use host::{HostError, Observe, Secret};

use super::environment_file::variables;

/// The private file with the variables of the stored proxy, in the format of systemd's `EnvironmentFile`.
pub const STORED: &str = "/etc/kubewright/http-proxy.env";
/// The server that stands for the internet. A proxy that permits only some servers is most likely to permit this one.
pub const OUTSIDE_SERVER: (&str, u16) = ("registry.k8s.io", 443);
const PROXY_PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Names and values of environment variables.
pub type ProxyVariables = Vec<(String, String)>;

/// The proxy that `node prepare` has stored. Only root gets it.
pub fn stored(host: &dyn Observe) -> Result<Option<HttpProxy>, HostError> {
    if host.as_windows().is_some() || host.facts()?.uid != 0 {
        return Ok(None);
    }
    Ok(HttpProxy::from_variables(&of_file(host, Path::new(STORED))?))
}

/// The variables of a program that reaches the internet: the `given` ones, with the stored proxy unless they have `HTTPS_PROXY`.
pub fn with_stored(host: &dyn Observe, given: &[(String, String)]) -> Result<ProxyVariables, HostError> {
    let is_decided = given.iter().any(|(name, _)| name.eq_ignore_ascii_case("HTTPS_PROXY"));
    let Some(proxy) = (if is_decided { None } else { stored(host)? }) else { return Ok(given.to_vec()) };
    Ok(given.iter().filter(|(name, _)| !is_proxy_variable(name)).cloned().chain(proxy.variables()).collect())
}

/// Whether variables name a proxy of any kind for https.
pub fn names_proxy(variables: &[(String, String)]) -> bool {
    variables.iter().any(|(name, value)| name.eq_ignore_ascii_case("HTTPS_PROXY") && !value.is_empty())
}

/// The variables in a file such as `/etc/environment`.
pub fn of_file(host: &dyn Observe, path: &Path) -> Result<ProxyVariables, HostError> {
    let text = Secret::new(host.read(path)?.unwrap_or_default());
    let unexported = |(name, value): (String, String)| (name.trim_start_matches("export ").to_owned(), value);
    Ok(variables(&String::from_utf8_lossy(text.expose())).into_iter().map(unexported).collect())
}

/// The variables of a process, by its directory in `/proc`.
pub fn of_process(host: &dyn Observe, directory: &Path) -> Result<ProxyVariables, HostError> {
    let text = Secret::new(host.read(&directory.join("environ"))?.unwrap_or_default());
    let text = String::from_utf8_lossy(text.expose());
    let pairs = text.split('\0').filter_map(|assignment| assignment.split_once('='));
    Ok(pairs.map(|(name, value)| (name.into(), value.into())).collect())
}

/// Why a proxy does not work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProxyTrouble {
    /// No connection to it can be made, for this reason.
    Unreachable(String),
    /// It asks for other credentials.
    Unauthorized,
}

impl ProxyTrouble {
    /// Asks the proxy for a tunnel. `None` says only that it has neither of these troubles: it may still refuse a server.
    pub fn observe(host: &dyn Observe, proxy: &HttpProxy) -> Option<Self> {
        let (server, port) = OUTSIDE_SERVER;
        match connect(host, proxy.address(), Some(&proxy.tunnel_request(&format!("{server}:{port}")))) {
            Err(reason) => Some(Self::Unreachable(reason)),
            Ok(line) => {
                let status = line.split(|byte| *byte == b' ').nth(1).map(<[u8]>::trim_ascii);
                // tinyproxy answers a wrong password with 401, and only a missing one with 407.
                matches!(status, Some(b"401" | b"407")).then_some(Self::Unauthorized)
            }
        }
    }

    /// The sentence that names the cause.
    pub fn message(&self, proxy: &HttpProxy) -> String {
        match self {
            Self::Unreachable(reason) => format!("the HTTP proxy {proxy} is unreachable: {reason}"),
            Self::Unauthorized if proxy.credentials().is_some() => {
                format!("the HTTP proxy {proxy} rejects the user or the password")
            }
            Self::Unauthorized => format!("the HTTP proxy {proxy} requires a user and a password"),
        }
    }

    /// The error of a command that needs the proxy.
    pub fn into_error(self, proxy: &HttpProxy) -> HostError {
        let help = match self {
            Self::Unreachable(_) => {
                "start the proxy, or let this host reach it, and run the same command again. If the proxy has moved, give its URL to \
                 --http-proxy of `kubewright node prepare`"
            }
            Self::Unauthorized => {
                "give the right user to --http-proxy, and the right password to --http-proxy-password-file of `kubewright node prepare`. \
                 The proxy must accept Basic authentication"
            }
        };
        HostError::HttpProxy { reason: self.message(proxy), help: help.into() }
    }
}

/// Fails if the proxy is unreachable, or rejects its credentials.
pub fn require_working(host: &dyn Observe, proxy: &HttpProxy) -> Result<(), HostError> {
    ProxyTrouble::observe(host, proxy).map_or(Ok(()), |trouble| Err(trouble.into_error(proxy)))
}

/// Connects to the first address of a server that accepts. Returns the first line of its reply to a request, which is empty if
/// there is none or if nothing could be tried. The error says why no address is reachable.
pub fn connect(
    host: &dyn Observe,
    (name, port): (&str, u16),
    request: Option<&[u8]>,
) -> Result<Vec<u8>, String> {
    let unresolved = || "its name cannot be resolved".to_owned();
    let mut reason = unresolved();
    let addresses = name.parse().map(|address| vec![address]).or_else(|_| host.resolve(name));
    for address in addresses.map_err(|_| unresolved())? {
        let target = SocketAddr::new(address, port);
        match host.probe(&Probe {
            origin: ProbeOrigin::Host,
            target,
            datagram: None,
            request,
            timeout: PROXY_PROBE_TIMEOUT,
        }) {
            Ok(line) => return Ok(line),
            Err(ProbeError::NotSent(_)) => return Ok(Vec::new()),
            Err(error) => reason = error.to_string(),
        }
    }
    Err(reason)
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use cluster::api::http_proxy::HttpProxySetting;

    use super::*;
    use crate::testbed::fake_host::FakeHost;

    type OnProbe = fn(&Probe<'_>) -> Result<Vec<u8>, ProbeError>;

    #[test]
    fn the_trouble_of_a_proxy_is_named_by_its_cause() {
        let check = |url: &str, on_probe: OnProbe, expected: Option<&str>| {
            let (mut host, setting) = (FakeHost::ready(), HttpProxySetting::parse(url, None, &[]).unwrap());
            host.on_probe = on_probe;
            let error = require_working(&host, setting.proxy().unwrap()).err();
            assert_eq!(error.map(|it| it.to_string()).as_deref(), expected);
        };
        let rejected = Some("the HTTP proxy http://ann@proxy:1 rejects the user or the password");
        check("ann:hunter2@proxy:1", |_| Ok(b"HTTP/1.0 401 Unauthorized\r\n".into()), rejected);
        check("ann:hunter2@proxy:1", |_| Ok(b"HTTP/1.1 407\r\n".into()), rejected);
        let required = Some("the HTTP proxy http://proxy:1 requires a user and a password");
        check("proxy:1", |_| Ok(b"HTTP/1.1 407 Who\r\n".into()), required);
        let down = Some("the HTTP proxy http://proxy:1 is unreachable: connection refused");
        check("proxy:1", |_| Err(ProbeError::Rejected(ErrorKind::ConnectionRefused)), down);
        check("proxy:1", |_| Ok(b"HTTP/1.1 403 Forbidden\r\n".into()), None);
    }

    #[test]
    fn the_variables_of_the_shell_come_before_the_stored_proxy() {
        let mut host = FakeHost::ready();
        host.file(STORED, "HTTPS_PROXY=\"http://stored:1\"\n");
        let check = |given: &[(&str, &str)], expected: Option<&str>| {
            let given: ProxyVariables =
                given.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
            let proxy = HttpProxy::from_variables(&with_stored(&host, &given).unwrap());
            assert_eq!(proxy.map(|it| it.to_string()).as_deref(), expected);
        };
        check(&[("HOME", "/root"), ("NO_PROXY", "a")], Some("http://stored:1"));
        check(&[("https_proxy", "http://shell:2")], Some("http://shell:2"));
        check(&[("HTTPS_PROXY", "")], None);
    }
}
