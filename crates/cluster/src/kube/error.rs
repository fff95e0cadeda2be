//! Errors of the API client.

use std::io;

use host::diagnostic::ExitStatus;
use host::os_text::os_text;
use host::{Code, Explain};
use http::{StatusCode, Uri};
use serde_json::Value;

use crate::tls::{Distrust, distrust};

/// A failure to create a client from a kubeconfig.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The kubeconfig file does not exist.
    #[error("open {path}: no such file or directory")]
    Missing { path: std::path::PathBuf },
    /// The kubeconfig file cannot be read.
    #[error(transparent)]
    Host(#[from] host::HostError),
    /// The kubeconfig is not valid.
    #[error("the kubeconfig cannot be used: {reason}")]
    Kubeconfig { reason: String },
    /// The server address is not a valid URL.
    #[error("the server address {reason}")]
    Server { server: String, reason: String },
    /// A credential plugin failed to provide credentials.
    #[error("the kubeconfig's credential plugin {plugin:?} {reason}")]
    Plugin {
        plugin: String,
        /// What went wrong, as the rest of a sentence that starts with the plugin's name.
        reason: String,
        /// The `installHint` from the kubeconfig.
        hint: Option<String>,
    },
    /// TLS or credentials could not be set up.
    #[error("the connection cannot be set up")]
    Setup(#[source] kube::Error),
}

impl Explain for ConnectError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(error) = self { Some(error) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Missing { .. } => Code("kubeconfig.unusable"),
            Self::Host(error) => error.code(),
            _ => Code("kube.connect"),
        }
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Missing { .. } => {
                "run the command on a control-plane node, or name a kubeconfig that exists".into()
            }
            Self::Host(error) => return error.help(),
            Self::Plugin { hint: Some(hint), .. } => hint.clone(),
            Self::Plugin { hint: None, .. } => "check users[].user.exec in the kubeconfig".into(),
            _ => "check the kubeconfig: its current-context, server, certificate-authority-data and user"
                .into(),
        })
    }
}

/// A request that failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The server returned a failure (`metav1.Status`).
    #[error("{message}")]
    Status {
        /// HTTP status.
        code: u16,
        /// Machine-readable reason (`NotFound`, `AlreadyExists`, ...).
        reason: String,
        /// The server's message.
        message: String,
        /// The causes, each as a machine-readable reason and a message.
        causes: Vec<(String, String)>,
    },
    /// No response arrived.
    #[error("{}: {reason}", request(.method, .url))]
    Unreachable {
        method: String,
        url: String,
        /// The root cause with a prefix such as `dial tcp ...`, as Go prints it.
        reason: String,
        /// The root cause without that prefix.
        cause: String,
    },
    /// The credentials could not be refreshed.
    #[error("{}: getting credentials: {cause}", request(.method, .url))]
    Credentials { method: String, url: String, cause: ConnectError },
    /// The server's certificate is not trusted.
    #[error("{}: tls: failed to verify certificate: {reason}", request(.method, .url))]
    Untrusted {
        method: String,
        url: String,
        why: Distrust,
        /// `why` as a message.
        reason: String,
    },
    /// The response cannot be read.
    #[error("{}: the response cannot be read: {reason}", request(.method, .url))]
    Answer { method: String, url: String, reason: String },
    /// The URL path of the object cannot be determined.
    #[error(transparent)]
    Path(#[from] super::PathError),
}

impl ApiError {
    /// Classifies a transport error as an untrusted certificate or an unreachable server.
    pub(super) fn of(error: kube::Error, method: &str, url: String, proxy: Option<&Uri>) -> Self {
        let method = method.to_owned();
        match distrust(&error) {
            Some((why, reason)) => Self::Untrusted { method, url, why, reason },
            None => {
                let Innermost { place, cause } = innermost(&error, &url, proxy);
                Self::Unreachable { method, url, reason: format!("{place}{cause}"), cause }
            }
        }
    }

    /// The error for a failure response. The body is a `metav1.Status`, or arbitrary text from a proxy or
    /// load balancer, in which case the reason is derived from the HTTP status alone.
    pub(super) fn refusal(status: StatusCode, body: &[u8]) -> Self {
        let told: Value = serde_json::from_slice(body).unwrap_or_default();
        let text = |field: &str| told.get(field).and_then(Value::as_str).unwrap_or_default().to_owned();
        let or = |told: String, other: &str| if told.is_empty() { other.to_owned() } else { told };
        let causes = told.pointer("/details/causes").and_then(Value::as_array).into_iter().flatten();
        let code = told.get("code").and_then(Value::as_u64).and_then(|code| u16::try_from(code).ok());
        let plain = if told.is_object() { String::new() } else { beginning(body) };
        Self::Status {
            code: code.unwrap_or(status.as_u16()),
            reason: or(text("reason"), reason_of(status)),
            message: or(or(text("message"), &plain), &format!("the server returned {status}")),
            causes: causes.filter_map(cause).collect(),
        }
    }

    /// The object does not exist.
    pub fn is_not_found(&self) -> bool {
        self.has_reason("NotFound")
    }

    /// The object exists already.
    pub fn is_already_exists(&self) -> bool {
        self.has_reason("AlreadyExists")
    }

    /// The server rejects the object as invalid.
    pub fn is_invalid(&self) -> bool {
        self.has_reason("Invalid")
    }

    /// The object was changed concurrently.
    pub fn is_conflict(&self) -> bool {
        self.has_reason("Conflict")
    }

    /// The server was reached but refuses this user.
    pub fn is_forbidden(&self) -> bool {
        self.has_reason("Forbidden")
    }

    /// The server does not accept the credentials.
    pub fn is_unauthorized(&self) -> bool {
        self.has_reason("Unauthorized")
    }

    /// The object is in a namespace that is being deleted.
    pub fn is_namespace_terminating(&self) -> bool {
        self.has_cause("NamespaceTerminating")
    }

    /// A PodDisruptionBudget currently forbids the eviction.
    pub fn is_disruption_budget(&self) -> bool {
        self.has_cause(DISRUPTION_BUDGET)
    }

    /// The server's message about the PodDisruptionBudget that forbids the eviction.
    pub fn disruption_budget(&self) -> Option<&str> {
        let Self::Status { causes, .. } = self else { return None };
        causes.iter().find(|(cause, _)| cause == DISRUPTION_BUDGET).map(|(_, told)| told.as_str())
    }

    /// The cause in a few words, without the URL, for progress messages that already name the server.
    pub fn cause(&self) -> String {
        match self {
            Self::Unreachable { cause, .. } => cause.clone(),
            Self::Credentials { cause, .. } => cause.to_string(),
            Self::Untrusted { reason, .. } => reason.clone(),
            Self::Answer { reason, .. } => format!("its response cannot be read: {reason}"),
            Self::Status { message, .. } => message.clone(),
            Self::Path(e) => e.to_string(),
        }
    }

    /// Whether retrying is pointless because the request itself is wrong.
    pub fn is_final(&self) -> bool {
        match self {
            Self::Status { code, .. } => matches!(code, 400 | 405 | 413 | 415 | 422),
            Self::Path(_) => true,
            Self::Unreachable { .. }
            | Self::Credentials { .. }
            | Self::Untrusted { .. }
            | Self::Answer { .. } => false,
        }
    }

    fn has_reason(&self, wanted: &str) -> bool {
        matches!(self, Self::Status { reason, .. } if reason == wanted)
    }

    fn has_cause(&self, wanted: &str) -> bool {
        matches!(self, Self::Status { causes, .. } if causes.iter().any(|(cause, _)| cause == wanted))
    }
}

impl Explain for ApiError {
    fn code(&self) -> Code {
        Code(match self {
            Self::Status { code: 401, .. } => "kube.unauthorized",
            Self::Status { code: 403, .. } => "kube.forbidden",
            Self::Status { code: 404, .. } => "kube.not-found",
            Self::Status { .. } => "kube.refused",
            Self::Unreachable { .. } => "kube.unreachable",
            Self::Credentials { cause, .. } => return cause.code(),
            Self::Untrusted { .. } => "kube.untrusted",
            Self::Answer { .. } => "kube.answer",
            Self::Path(_) => "kube.path",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Unreachable { reason, .. } if reason.contains("no such host") => {
                "check the name, and the name servers in /etc/resolv.conf".into()
            }
            Self::Unreachable { .. } => {
                "check that the API server is running (crictl ps) and that no firewall blocks the connection".into()
            }
            Self::Credentials { cause, .. } => return cause.help(),
            Self::Untrusted { why, .. } => why.help(
                "check certificate-authority-data in the kubeconfig: it must be the CA that signed the server's certificate",
            ),
            Self::Status { code: 401 | 403, .. } => "use a kubeconfig with the permissions of admin.conf".into(),
            _ => return None,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Untrusted { .. } => ExitStatus::Trust,
            _ => ExitStatus::General,
        }
    }
}

/// A request as Go's HTTP client prints it, with the timeout parameter that kubeadm's clients send.
fn request(method: &str, url: &str) -> String {
    let mut letters = method.chars();
    let initial = letters.next().into_iter();
    let method: String = initial.chain(letters.map(|letter| letter.to_ascii_lowercase())).collect();
    let joint = if url.contains('?') { '&' } else { '?' };
    format!("{method} \"{url}{joint}timeout=10s\"")
}

/// A root cause and its prefix, in Go's wording, because users search for these texts.
pub(super) struct Innermost {
    pub(super) place: String,
    pub(super) cause: String,
}

/// Extracts the root cause. HTTP libraries wrap an error several times, and only the innermost says what happened.
pub(super) fn innermost(error: &kube::Error, url: &str, proxy: Option<&Uri>) -> Innermost {
    let cause = host::diagnostic::innermost(error);
    match (cause.downcast_ref::<io::Error>(), proxy) {
        (Some(error), Some(proxy)) => {
            let Innermost { place, cause } = io_error(error, &without_user(proxy));
            Innermost { place: format!("proxyconnect tcp: {place}"), cause }
        }
        (Some(error), None) => io_error(error, url),
        (None, _) => Innermost { place: String::new(), cause: cause.to_string() },
    }
}

/// A proxy URL without user name and password.
fn without_user(proxy: &Uri) -> String {
    let authority = proxy.authority().map_or("", |authority| authority.as_str());
    let host = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    format!("{}://{host}", proxy.scheme_str().unwrap_or("http"))
}

fn io_error(error: &io::Error, url: &str) -> Innermost {
    let (place, cause) = match error.kind() {
        io::ErrorKind::ConnectionRefused
        | io::ErrorKind::HostUnreachable
        | io::ErrorKind::NetworkUnreachable
        | io::ErrorKind::TimedOut => (format!("dial tcp {}: connect: ", address(url)), os_text(error)),
        _ if error.to_string().contains(LOOK_UP) => {
            (format!("dial tcp: lookup {}: ", Address::of(url).host), "no such host".into())
        }
        _ => (String::new(), os_text(error)),
    };
    Innermost { place, cause }
}

/// The start of the standard library's message for a failed DNS lookup.
const LOOK_UP: &str = "failed to lookup address information";

/// Host and port of a URL.
pub(super) fn address(url: &str) -> String {
    let Address { host, port } = Address::of(url);
    format!("{host}:{port}")
}

struct Address<'a> {
    /// An IPv6 address is in brackets.
    host: &'a str,
    port: &'a str,
}

impl<'a> Address<'a> {
    fn of(url: &'a str) -> Self {
        let (scheme, rest) = url.split_once("://").unwrap_or(("https", url));
        let authority = rest.split(['/', '?']).next().unwrap_or(rest);
        let usual = if scheme == "http" { "80" } else { "443" };
        match authority.rsplit_once(':') {
            Some((host, port)) if !port.ends_with(']') => Self { host, port },
            _ => Self { host: authority, port: usual },
        }
    }
}

/// The cause in a status that means that a PodDisruptionBudget blocks an eviction.
const DISRUPTION_BUDGET: &str = "DisruptionBudget";

/// Parses one cause of a `metav1.Status` into its reason and message.
fn cause(cause: &Value) -> Option<(String, String)> {
    let text = |field: &str| cause.get(field)?.as_str().map(str::to_owned);
    cause.is_object().then(|| (text("reason").unwrap_or_default(), text("message").unwrap_or_default()))
}

/// The default reason for an HTTP status, as in client-go.
fn reason_of(status: StatusCode) -> &'static str {
    match status {
        StatusCode::BAD_REQUEST => "BadRequest",
        StatusCode::UNAUTHORIZED => "Unauthorized",
        StatusCode::FORBIDDEN => "Forbidden",
        StatusCode::NOT_FOUND => "NotFound",
        StatusCode::CONFLICT => "Conflict",
        StatusCode::UNPROCESSABLE_ENTITY => "Invalid",
        StatusCode::TOO_MANY_REQUESTS => "TooManyRequests",
        StatusCode::SERVICE_UNAVAILABLE => "ServiceUnavailable",
        _ => "Unknown",
    }
}

/// The first 500 characters of a body, which may be a whole HTML page.
fn beginning(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim().chars().take(500).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_read_as_in_go() {
        let check = |method, url, expected| assert_eq!(request(method, url), expected);
        check("GET", "https://a:6443/api", "Get \"https://a:6443/api?timeout=10s\"");
        check("POST", "https://a/b?c=d", "Post \"https://a/b?c=d&timeout=10s\"");
    }

    #[test]
    fn a_refusal_says_more_in_fields_than_in_words() {
        let check = |status: u16, body: &str, expected: [bool; 3]| {
            let error = ApiError::refusal(StatusCode::from_u16(status).unwrap(), body.as_bytes());
            let found =
                [error.is_not_found(), error.is_disruption_budget(), error.is_namespace_terminating()];
            assert_eq!(found, expected, "{body}");
            assert!(!error.to_string().is_empty());
        };
        check(404, "404 page not found", [true, false, false]);
        check(
            404,
            r#"{"kind":"Status","reason":"NotFound","message":"no","code":404}"#,
            [true, false, false],
        );
        check(403, r#"{"details":{"causes":[{"reason":"NamespaceTerminating"}]}}"#, [false, false, true]);
        check(429, r#"{"details":{"causes":[{"reason":"DisruptionBudget"}]}}"#, [false, true, false]);
        check(429, r#"{"message":"the disruption budget"}"#, [false, false, false]);
        check(503, "", [false, false, false]);
    }

    #[test]
    fn addresses_have_a_port() {
        let check = |url, host, port| {
            let address = Address::of(url);
            assert_eq!((address.host, address.port), (host, port));
        };
        check("https://10.0.0.1:6443/api", "10.0.0.1", "6443");
        check("https://[fd00::1]:6443/api", "[fd00::1]", "6443");
        check("https://[fd00::1]/api", "[fd00::1]", "443");
        check("https://lb.example.com?x", "lb.example.com", "443");
        check("http://lb.example.com", "lb.example.com", "80");
    }

    #[test]
    fn a_refused_connection_names_the_address() {
        let error = io::Error::from(io::ErrorKind::ConnectionRefused);
        let Innermost { place, cause } = io_error(&error, "https://10.0.0.1:6443/api");
        assert_eq!(
            (place.as_str(), cause.as_str()),
            ("dial tcp 10.0.0.1:6443: connect: ", "connection refused")
        );
    }
}
