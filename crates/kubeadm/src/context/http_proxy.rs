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
/// The variables that every login gets, on Ubuntu also through `sudo`.
pub const LOGIN_VARIABLES: &str = "/etc/environment";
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

/// The variables of a program that reaches the internet: the `given` ones, with the stored proxy unless they have `HTTPS_PROXY`. The
/// exemptions of both apply.
pub fn with_stored(host: &dyn Observe, given: &[(String, String)]) -> Result<ProxyVariables, HostError> {
    let is_decided = given.iter().any(|(name, _)| name.eq_ignore_ascii_case("HTTPS_PROXY"));
    let Some(mut proxy) = (if is_decided { None } else { stored(host)? }) else { return Ok(given.to_vec()) };
    let exemptions = given.iter().filter(|(name, _)| name.eq_ignore_ascii_case("NO_PROXY"));
    proxy.exempt(exemptions.flat_map(|(_, list)| list.split(',')));
    Ok(given.iter().filter(|(name, _)| !is_proxy_variable(name)).cloned().chain(proxy.variables()).collect())
}

/// Removes the proxies from the variables of a shell or a timer, if the stored proxy takes their place. Only another proxy than the
/// stored one and that of all logins is a choice of the user. The others may have a former password.
pub fn without_superseded(
    host: &dyn Observe,
    mut given: ProxyVariables,
) -> Result<ProxyVariables, HostError> {
    let is_proxy = |(name, _): &(String, String)| {
        ["HTTPS_PROXY", "HTTP_PROXY"].iter().any(|it| name.eq_ignore_ascii_case(it))
    };
    let Some(stored) = (if given.iter().any(is_proxy) { stored(host)? } else { None }) else {
        return Ok(given);
    };
    let of_logins = of_file(host, Path::new(LOGIN_VARIABLES))?;
    let names_stored = |url: &String| {
        HttpProxy::from_variables(&[("HTTPS_PROXY".into(), url.clone())])
            .is_some_and(|it| it.address() == stored.address())
    };
    if given
        .iter()
        .filter(|it| is_proxy(it))
        .all(|variable| of_logins.contains(variable) || names_stored(&variable.1))
    {
        // `ftp_proxy` and `all_proxy` usually have the same password.
        given.retain(|(name, _)| !is_proxy_variable(name) || name.eq_ignore_ascii_case("NO_PROXY"));
    }
    Ok(given)
}

/// Whether variables name a proxy of any kind for https.
pub fn names_proxy(variables: &[(String, String)]) -> bool {
    variables.iter().any(|(name, value)| name.eq_ignore_ascii_case("HTTPS_PROXY") && !value.is_empty())
}

/// The variables in a file such as `/etc/environment`.
pub fn of_file(host: &dyn Observe, path: &Path) -> Result<ProxyVariables, HostError> {
    let text = Secret::new(host.read(path)?.unwrap_or_default());
    let unexported = |(name, value): (String, String)| (name.trim_start_matches("export ").to_owned(), value);
    Ok(variables(&host::text::lossy(text.expose())).into_iter().map(unexported).collect())
}

/// The variables of a process, by its directory in `/proc`.
pub fn of_process(host: &dyn Observe, directory: &Path) -> Result<ProxyVariables, HostError> {
    let text = Secret::new(host.read(&directory.join("environ"))?.unwrap_or_default());
    let text = host::text::lossy(text.expose());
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
    /// It opens no tunnel to [`OUTSIDE_SERVER`], with this status if it has sent one. It may still permit the servers that the host needs.
    Refused(Option<u16>),
}

impl ProxyTrouble {
    /// Asks the proxy for a tunnel. Returns `None` if the proxy opens it, or if nothing could be tried.
    pub fn observe(host: &dyn Observe, proxy: &HttpProxy) -> Option<Self> {
        let (server, port) = OUTSIDE_SERVER;
        let line =
            match connect(host, proxy.address(), Some(&proxy.tunnel_request(&format!("{server}:{port}")))) {
                Ok(line) => String::from_utf8_lossy(&line?).into_owned(),
                Err(reason) => return Some(Self::Unreachable(reason)),
            };
        match line.strip_prefix("HTTP/").and_then(|rest| rest.split_whitespace().nth(1)?.parse().ok()) {
            Some(200..300) => None,
            // tinyproxy answers a wrong password with 401, and only a missing one with 407.
            Some(401 | 407) => Some(Self::Unauthorized),
            status => Some(Self::Refused(status)),
        }
    }

    /// The sentence that names the cause.
    pub fn message(&self, proxy: &HttpProxy) -> String {
        let (server, _) = OUTSIDE_SERVER;
        let problem = match self {
            Self::Unreachable(reason) => format!("is unreachable: {reason}"),
            Self::Unauthorized if proxy.credentials().is_some() => "rejects the user or the password".into(),
            Self::Unauthorized => "requires a user and a password".into(),
            Self::Refused(Some(status)) => format!("refuses a connection to {server} with status {status}"),
            Self::Refused(None) => format!("gives no HTTP response to a request for {server}"),
        };
        format!("the HTTP proxy {proxy} {problem}")
    }
}

/// Fails if the proxy is unreachable, or rejects its credentials. Returns a warning if it only refuses [`OUTSIDE_SERVER`].
pub fn require_working(host: &dyn Observe, proxy: &HttpProxy) -> Result<Option<String>, HostError> {
    let Some(trouble) = ProxyTrouble::observe(host, proxy) else { return Ok(None) };
    let reason = trouble.message(proxy);
    let help = match trouble {
        ProxyTrouble::Refused(_) => {
            return Ok(Some(format!(
                "{reason}, so it is not known to work; check that it permits this host and the servers that it needs"
            )));
        }
        ProxyTrouble::Unreachable(_) => {
            "start the proxy, or let this host reach it, and run the same command again. If the proxy has moved, give its URL to \
             --http-proxy"
        }
        ProxyTrouble::Unauthorized => {
            "give the right user to --http-proxy, and the right password to --http-proxy-password-file. \
             The proxy must accept Basic authentication"
        }
    };
    Err(HostError::HttpProxy { reason, help: format!("{help}. See: kubewright explain host.http-proxy") })
}

/// Connects to the first address of a server that accepts. Returns the first line of its reply to a request, or `None` if nothing
/// could be tried. The error says why no address is reachable.
pub fn connect(
    host: &dyn Observe,
    (name, port): (&str, u16),
    request: Option<&[u8]>,
) -> Result<Option<Vec<u8>>, String> {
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
            Ok(line) => return Ok(Some(line)),
            Err(ProbeError::NotSent(_)) => return Ok(None),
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
            let said =
                require_working(&host, setting.proxy().unwrap()).unwrap_or_else(|it| Some(it.to_string()));
            assert_eq!(said.as_deref().and_then(|it| it.split(", so").next()), expected);
        };
        let rejected = Some("the HTTP proxy http://ann@proxy:1 rejects the user or the password");
        check("ann:hunter2@proxy:1", |_| Ok(b"HTTP/1.0 401 Unauthorized\r\n".into()), rejected);
        check("ann:hunter2@proxy:1", |_| Ok(b"HTTP/1.1 407\r\n".into()), rejected);
        let required = Some("the HTTP proxy http://proxy:1 requires a user and a password");
        check("proxy:1", |_| Ok(b"HTTP/1.1 407 Who\r\n".into()), required);
        let down = Some("the HTTP proxy http://proxy:1 is unreachable: connection refused");
        check("proxy:1", |_| Err(ProbeError::Rejected(ErrorKind::ConnectionRefused)), down);
        let refused =
            Some("the HTTP proxy http://proxy:1 refuses a connection to registry.k8s.io with status 403");
        check("proxy:1", |_| Ok(b"HTTP/1.1 403 Forbidden\r\n".into()), refused);
        let no_proxy =
            Some("the HTTP proxy http://proxy:1 gives no HTTP response to a request for registry.k8s.io");
        check("proxy:1", |_| Ok(b"SSH-2.0-OpenSSH 200\r\n".into()), no_proxy);
        check("proxy:1", |_| Ok(b"HTTP/1.0 200 Connection established\r\n".into()), None);
    }

    #[test]
    fn the_stored_proxy_supersedes_only_variables_that_nobody_has_chosen() {
        let mut host = FakeHost::ready();
        host.file(LOGIN_VARIABLES, "export https_proxy='http://former:1'\n");
        let check = |host: &FakeHost, name: &str, value: &str, expected: bool| {
            let given = vec![("no_proxy".into(), "a".into()), (name.into(), value.into())];
            assert_eq!(
                without_superseded(host, given).unwrap().len(),
                if expected { 1 } else { 2 },
                "{name}={value}"
            );
        };
        check(&host, "https_proxy", "http://former:1", false);
        host.file(STORED, "HTTPS_PROXY=\"http://ann:new@stored:1\"\n");
        check(&host, "https_proxy", "http://former:1", true);
        check(&host, "HTTP_PROXY", "ann:old@stored:1", true);
        check(&host, "HTTPS_PROXY", "http://chosen:1", false);
        check(&host, "HTTPS_PROXY", "", false);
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
        let merged = with_stored(&host, &[("no_proxy".into(), "alerts.example, a*b".into())]).unwrap();
        assert_eq!(HttpProxy::from_variables(&merged).unwrap().direct(), ["alerts.example"]);
    }
}
