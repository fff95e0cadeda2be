//! Checks that an external etcd is new enough.
//!
//! [`observe`] queries every endpoint, with as many retries as kubeadm; the caller provides the HTTP client. The check
//! evaluates the responses.

use std::path::Path;
use std::time::Duration;

use cluster::api::go_text::quote;
use cluster::api::internal::ExternalEtcd;
use cluster::api::version::{KubernetesVersion, VersionError};
use cluster::artifacts::images::MIN_EXTERNAL_ETCD_VERSION;
use host::os_text::os_text;
use host::{HostError, Observe, Secret};
use pki::{Certificate, PrivateKey};
use thiserror::Error;

use crate::context::finding::Problem;

/// The timeout of one request.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const ATTEMPTS: usize = 4;
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The version that an endpoint reported.
pub type EtcdAnswer = Result<String, EtcdError>;

/// The TLS credentials for etcd, as PEM.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdIdentity {
    /// The CA certificates; `None` to use the system's.
    pub authorities: Option<Vec<u8>>,
    pub certificate: Option<Vec<u8>>,
    pub key: Option<Secret<Vec<u8>>>,
}

/// An HTTP response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub status: u16,
    pub reason: String,
    pub body: Vec<u8>,
}

/// Why the version of an endpoint is unknown, in kubeadm's words.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum EtcdError {
    /// The CA file cannot be read.
    #[error("couldn't load external etcd's server certificate {path}: {reason}")]
    Authorities { path: String, reason: String },
    /// The client certificate cannot be used.
    #[error("couldn't load external etcd's certificate and key pair {certificate}, {key}: {reason}")]
    KeyPair { certificate: String, key: String, reason: String },
    /// The endpoint did not respond.
    #[error("Get {}: {reason}", quote(.url))]
    Request { url: String, reason: String },
    /// The endpoint returned a 5xx status.
    #[error("server responded with non-successful status: {status} {reason}")]
    Status { status: u16, reason: String },
    /// The response is not JSON.
    #[error("{0}")]
    Body(String),
}

/// Queries the version of all endpoints. `get` sends one request, within [`REQUEST_TIMEOUT`].
pub async fn observe(
    host: &dyn Observe,
    etcd: &ExternalEtcd,
    get: impl AsyncFn(&str, &EtcdIdentity) -> Result<Reply, String>,
) -> Vec<EtcdAnswer> {
    let identity = match load_identity(host, etcd) {
        Ok(identity) => identity,
        Err(error) => return vec![Err(error)],
    };
    let endpoints = if etcd.http_endpoints.is_empty() { &etcd.endpoints } else { &etcd.http_endpoints };
    let mut answers = Vec::new();
    for endpoint in endpoints {
        let url = version_url(endpoint);
        answers.push(ask(&url, RETRY_INTERVAL, async || get(&url, &identity).await).await);
    }
    answers
}

/// Sends a request, and retries it after a connection failure or a 5xx status.
async fn ask(url: &str, pause: Duration, get: impl AsyncFn() -> Result<Reply, String>) -> EtcdAnswer {
    let mut attempt = 1;
    loop {
        let error = match get().await {
            Ok(Reply { status: status @ 500..600, reason, .. }) => EtcdError::Status { status, reason },
            Ok(reply) => return parse_version(&reply.body),
            Err(reason) => EtcdError::Request { url: url.to_owned(), reason },
        };
        if attempt == ATTEMPTS {
            return Err(error);
        }
        attempt += 1;
        tokio::time::sleep(pause).await;
    }
}

/// The URL of `/version`. An endpoint may have a trailing slash or not.
fn version_url(endpoint: &str) -> String {
    let (scheme, rest) = endpoint.split_once("://").unwrap_or(("http", endpoint));
    let mut path = format!("{rest}/version");
    while path.contains("//") {
        path = path.replace("//", "/");
    }
    format!("{scheme}://{path}")
}

fn parse_version(body: &[u8]) -> EtcdAnswer {
    let answer: serde_json::Value = serde_json::from_slice(body).map_err(|error| {
        let text = String::from_utf8_lossy(body);
        EtcdError::Body(match text.trim_start().chars().next() {
            None => "EOF".into(),
            Some(_) if error.is_eof() => "unexpected EOF".into(),
            Some(first) => format!("invalid character '{first}' looking for beginning of value"),
        })
    })?;
    let version = answer.get("etcdserver").and_then(serde_json::Value::as_str);
    Ok(version.unwrap_or_default().to_owned())
}

fn load_identity(host: &dyn Observe, etcd: &ExternalEtcd) -> Result<EtcdIdentity, EtcdError> {
    let mut identity = EtcdIdentity::default();
    if !etcd.ca_file.is_empty() {
        let read = read(host, &etcd.ca_file);
        let path = etcd.ca_file.clone();
        identity.authorities = Some(read.map_err(|reason| EtcdError::Authorities { path, reason })?);
    }
    if !etcd.cert_file.is_empty() && !etcd.key_file.is_empty() {
        let (certificate, key) = load_pair(host, etcd).map_err(|reason| EtcdError::KeyPair {
            certificate: etcd.cert_file.clone(),
            key: etcd.key_file.clone(),
            reason,
        })?;
        identity.certificate = Some(certificate);
        identity.key = Some(Secret::new(key));
    }
    Ok(identity)
}

/// Reads the certificate and the key, and checks that they match before they are used.
fn load_pair(host: &dyn Observe, etcd: &ExternalEtcd) -> Result<(Vec<u8>, Vec<u8>), String> {
    let certificate = read(host, &etcd.cert_file)?;
    let key = read(host, &etcd.key_file)?;
    let is_key = |data: &[u8]| String::from_utf8_lossy(data).contains("PRIVATE KEY-----");
    let Ok(parsed) = Certificate::from_pem(&certificate) else {
        return Err(if is_key(&certificate) {
            "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may \
             have been switched"
                .into()
        } else {
            "tls: failed to find any PEM data in certificate input".into()
        });
    };
    let Ok(private) = PrivateKey::from_pem(&key) else {
        return Err("tls: failed to find any PEM data in key input".into());
    };
    if parsed.matches_key(&private) {
        Ok((certificate, key))
    } else {
        Err("tls: private key does not match public key".into())
    }
}

fn read(host: &dyn Observe, path: &str) -> Result<Vec<u8>, String> {
    let reason = match host.read(Path::new(path)) {
        Ok(Some(content)) => return Ok(content),
        Ok(None) => "no such file or directory".to_owned(),
        Err(HostError::File { source, .. }) => os_text(&source),
        Err(error) => error.to_string(),
    };
    Err(format!("open {path}: {reason}"))
}

/// Reports endpoints that did not respond or are too old.
pub(super) fn check(answers: &[EtcdAnswer]) -> Vec<Problem> {
    answers.iter().filter_map(|answer| check_answer(answer).err()).collect()
}

fn check_answer(answer: &EtcdAnswer) -> Result<(), Problem> {
    let text = answer.as_ref().map_err(|error| {
        Problem::error(error.to_string()).fixed_by(
            "check etcd.external in the configuration, and that etcd is running: etcdctl endpoint health",
        )
    })?;
    let parse = |text: &str| text.parse::<KubernetesVersion>();
    let too_old = |version: &KubernetesVersion| -> Result<bool, VersionError> {
        Ok(version.is_older_than(&parse(MIN_EXTERNAL_ETCD_VERSION)?))
    };
    match parse(text).and_then(|version| too_old(&version)) {
        Ok(false) => Ok(()),
        Ok(true) => Err(Problem::error(format!(
            "this version of kubeadm only supports external etcd version >= {MIN_EXTERNAL_ETCD_VERSION}. Current \
             version: {text}"
        ))
        .fixed_by("upgrade the etcd cluster, one member at a time")),
        Err(reason) => Err(Problem::error(format!(
            "couldn't parse external etcd version {}: {reason}",
            quote(text)
        ))),
    }
}

#[cfg(test)]
mod tests;
