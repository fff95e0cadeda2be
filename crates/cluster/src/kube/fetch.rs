//! An HTTPS client for release labels, discovery files and downloads. It follows redirects.
//!
//! It connects with the same code as the client of the API server, so `reqwest` would save little. That library also
//! bypasses a proxy whose URL it cannot use, and after a redirect its errors name the first server, not the one that failed.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode, Uri, header};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use kube::client::Body;
use thiserror::Error;
use tokio::task::JoinHandle;

use super::error::{Innermost, innermost};
use super::{config, transport};
use crate::api::login::{Login, without_login};
use crate::tls::{Distrust, distrust};

/// More than any release label or kubeconfig needs.
const SIZE_LIMIT: usize = 1 << 20;
const REDIRECT_LIMIT: usize = 10;
/// Some mirrors and filters reject a request that names no program.
const USER_AGENT: &str = concat!("kubewright/", env!("CARGO_PKG_VERSION"));

/// A failed fetch, in Go's wording.
#[derive(Debug, Error)]
pub enum FetchError {
    /// The URL is not an https URL.
    #[error("{url:?} is not an https URL")]
    Url { url: String },
    /// No response arrived in time.
    #[error("Get {url:?}: no response within {} s", limit.as_secs_f64().ceil())]
    TimedOut { url: String, limit: Duration },
    /// The connection failed.
    #[error("Get {url:?}: {reason}")]
    Connection { url: String, reason: String },
    /// The server's certificate is not trusted.
    #[error("Get {url:?}: tls: failed to verify certificate: {reason}")]
    Untrusted {
        url: String,
        why: Distrust,
        /// `why` as a message.
        reason: String,
    },
    /// The server returned a failure status.
    #[error("unable to fetch file. URL: {url:?}, status: {status}")]
    Status { url: String, status: u16 },
    /// There were too many redirects.
    #[error("Get {url:?}: stopped after {REDIRECT_LIMIT} redirects")]
    Redirects { url: String },
}

impl FetchError {
    /// What to do about a server that is not trusted.
    pub fn help(&self) -> Option<String> {
        let Self::Untrusted { why, .. } = self else { return None };
        Some(why.help(
            "if the server is the right one, let this host trust the CA that signed its certificate: copy it to \
             /usr/local/share/ca-certificates/NAME.crt and run `update-ca-certificates`, or on Fedora and its relatives to \
             /etc/pki/ca-trust/source/anchors/ and run `update-ca-trust`",
        ))
    }
}

/// Chooses the proxy URL for a host and port, if there is one.
pub type Proxies<'a> = dyn Fn(&str, u16) -> Option<String> + 'a;

/// Fetches a text; the server's certificate is checked against the host's trust store.
pub async fn fetch_text(url: &str, limit: Duration, proxies: &Proxies<'_>) -> Result<String, FetchError> {
    let content = fetch_at_most(url, SIZE_LIMIT, limit, proxies).await?;
    host::text::decode(url.as_ref(), &content).map_err(|invalid| FetchError::Connection {
        url: without_login(url),
        reason: format!("line {} of the response is not valid UTF-8", invalid.line),
    })
}

/// Like [`fetch_text`], for any content of up to `size` bytes, which is a multiple of 1 MiB.
pub async fn fetch_at_most(
    url: &str,
    size: usize,
    limit: Duration,
    proxies: &Proxies<'_>,
) -> Result<Vec<u8>, FetchError> {
    let content = async {
        let answer = follow(&Question::get(url), proxies).await?;
        let status = answer.status.as_u16();
        if !answer.status.is_success() {
            return Err(FetchError::Status { url: answer.url, status });
        }
        let body = Limited::new(answer.body, size).collect().await;
        body.map(|body| body.to_bytes().into()).map_err(|e| {
            let too_large = format!("it is larger than {} MiB", size >> 20);
            let reason = if e.is::<LengthLimitError>() { too_large } else { e.to_string() };
            FetchError::Connection { url: answer.url, reason }
        })
    };
    let timed_out = |_| FetchError::TimedOut { url: without_login(url), limit };
    tokio::time::timeout(limit, content).await.map_err(timed_out)?
}

/// An HTTPS request.
#[derive(Clone, Debug)]
pub struct Question<'a> {
    /// Must be an https URL. A login in it is sent as the `Authorization` header, and no error shows it.
    pub url: &'a str,
    /// The `Authorization` header. It is not sent to redirect targets.
    pub authorization: Option<&'a str>,
    /// Headers that are also sent to redirect targets.
    pub headers: Vec<(HeaderName, String)>,
    /// A JSON body, which makes the request a POST.
    pub json: Option<String>,
}

impl<'a> Question<'a> {
    /// A plain GET request.
    pub fn get(url: &'a str) -> Self {
        Self { url, authorization: None, headers: Vec::new(), json: None }
    }
}

/// A response with any status. The body has not been read yet.
#[derive(Debug)]
pub struct Answer {
    /// The final URL, after redirects.
    pub url: String,
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Body,
}

/// Sends a request, verifying the server against the host's trust store. The response has to begin within `limit`.
pub async fn ask(
    question: &Question<'_>,
    limit: Duration,
    proxies: &Proxies<'_>,
) -> Result<Answer, FetchError> {
    let timed_out = |_| FetchError::TimedOut { url: without_login(question.url), limit };
    tokio::time::timeout(limit, follow(question, proxies)).await.map_err(timed_out)?
}

async fn follow(question: &Question<'_>, proxies: &Proxies<'_>) -> Result<Answer, FetchError> {
    let (url, login) = Login::split(question.url);
    let of_login = login.as_ref().map(Login::authorization);
    let authorization = question.authorization.or(of_login.as_deref());
    let question = &Question { url: &url, authorization, ..question.clone() };
    let mut current = url.clone();
    for _ in 0..REDIRECT_LIMIT {
        let answer = send(question, &current, proxies).await?;
        if !answer.status.is_redirection() {
            return Ok(answer);
        }
        current = redirected(&answer)?;
    }
    Err(FetchError::Redirects { url: question.url.to_owned() })
}

async fn send(question: &Question<'_>, url: &str, proxies: &Proxies<'_>) -> Result<Answer, FetchError> {
    let bad = || FetchError::Url { url: url.to_owned() };
    let connection = |reason: String| FetchError::Connection { url: url.to_owned(), reason };
    let uri: Uri = url.parse().map_err(|_| bad())?;
    let (Some("https"), Some(authority)) = (uri.scheme_str(), uri.authority()) else { return Err(bad()) };
    let root: Uri = format!("https://{authority}").parse().map_err(|_| bad())?;
    let server = WebServer::new(root, None, url, proxies)?;
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let mut request = match &question.json {
        Some(_) => Request::post(path).header(header::CONTENT_TYPE, "application/json"),
        None => Request::get(path),
    };
    for (name, value) in &question.headers {
        request = request.header(name, value);
    }
    if let Some(authorization) = question.authorization.filter(|_| url == question.url) {
        request = request.header(header::AUTHORIZATION, authorization);
    }
    let body = question.json.clone().map_or_else(Body::empty, |json| Body::from(json.into_bytes()));
    let request = request.body(body).map_err(|e| connection(e.to_string()))?;
    let response = server.send(request, url).await?;
    let (parts, body) = response.into_parts();
    Ok(Answer { url: url.to_owned(), status: parts.status, headers: parts.headers, body })
}

/// A client of one web server, which keeps its connections.
pub struct WebServer {
    config: kube::Config,
    client: Mutex<Option<RunningClient>>,
}

/// A client works only as long as the runtime in which it was made, and a command may use several runtimes in turn.
struct RunningClient {
    client: kube::Client,
    /// A task that ends only with that runtime.
    witness: JoinHandle<()>,
}

impl Drop for RunningClient {
    fn drop(&mut self) {
        self.witness.abort();
    }
}

impl WebServer {
    /// Opens no connection. `authorities` are DER, and replace the host's. Errors name `url`.
    pub fn new(
        root: Uri,
        authorities: Option<Vec<Vec<u8>>>,
        url: &str,
        proxies: &Proxies<'_>,
    ) -> Result<Self, FetchError> {
        let connection = |reason: String| FetchError::Connection { url: url.to_owned(), reason };
        let encrypts = root.scheme_str() == Some("https");
        let host = root.host().unwrap_or_default().trim_matches(['[', ']']);
        let proxy = proxies(host, root.port_u16().unwrap_or(if encrypts { 443 } else { 80 }));
        let proxy = proxy.map(|proxy| config::proxy(&proxy)).transpose().map_err(connection)?;
        let mut config = kube::Config::new(root);
        // The caller decides about retries.
        config.default_retry = false;
        config.headers.push((header::USER_AGENT, HeaderValue::from_static(USER_AGENT)));
        let needs_authorities = encrypts || proxy.as_ref().is_some_and(|it| it.scheme_str() == Some("https"));
        config.proxy_url = proxy;
        config.root_cert = if needs_authorities { authorities } else { Some(Vec::new()) };
        Ok(Self { config, client: Mutex::default() })
    }

    fn client(&self) -> Result<kube::Client, kube::Error> {
        let mut known = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(running) = known.as_ref().filter(|running| !running.witness.is_finished()) {
            return Ok(running.client.clone());
        }
        let client = transport::client(self.config.clone())?;
        *known =
            Some(RunningClient { client: client.clone(), witness: tokio::spawn(std::future::pending()) });
        Ok(client)
    }

    /// Sends a request whose URI is only a path and a query. Errors name `url`.
    pub async fn send(&self, request: Request<Body>, url: &str) -> Result<Response<Body>, FetchError> {
        let client = self
            .client()
            .map_err(|e| FetchError::Connection { url: url.to_owned(), reason: e.to_string() })?;
        client.send(request).await.map_err(|e| match distrust(&e) {
            Some((why, reason)) => FetchError::Untrusted { url: url.to_owned(), why, reason },
            None => {
                let Innermost { place, cause } = innermost(&e, url, self.config.proxy_url.as_ref());
                FetchError::Connection { url: url.to_owned(), reason: format!("{place}{cause}") }
            }
        })
    }
}

/// The target URL of a redirect.
fn redirected(answer: &Answer) -> Result<String, FetchError> {
    let location = answer.headers.get(header::LOCATION).and_then(|value| value.to_str().ok());
    let location = location.ok_or_else(|| FetchError::Connection {
        url: answer.url.clone(),
        reason: "a redirect without a location".into(),
    })?;
    let root =
        answer.url.match_indices('/').nth(2).map_or(answer.url.as_str(), |(end, _)| &answer.url[..end]);
    Ok(if location.starts_with('/') { format!("{root}{location}") } else { location.into() })
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;
    use std::thread::{self, JoinHandle};

    use super::*;
    use crate::kube::{Client, Connection};

    /// A fake proxy on loopback that forwards nothing, and a handle to the requests that it receives.
    fn proxy() -> (String, JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://me:secret@{}", listener.local_addr().unwrap());
        let asked = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(stream.try_clone().unwrap()).lines().map(Result::unwrap);
            let head = lines.take_while(|line| !line.is_empty()).collect();
            stream.write_all(b"HTTP/1.1 502 Bad Gateway\r\n\r\n").unwrap();
            head
        });
        (address, asked)
    }

    #[track_caller]
    fn check(asked: JoinHandle<Vec<String>>, host: &str, error: &str) {
        let head = asked.join().unwrap();
        assert_eq!(head[0], format!("CONNECT {host} HTTP/1.1"));
        assert!(head.iter().any(|line| line.to_lowercase().starts_with("proxy-authorization: basic ")));
        assert!(!error.contains("secret"), "{error}");
    }

    #[test]
    fn a_server_without_tls_is_asked_through_the_proxy_also_by_a_later_runtime() {
        let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (address, asked) = proxy();
        let root = Uri::from_static("http://store.example:9000");
        let server = WebServer::new(root, None, "", &|_, _| Some(address.clone())).unwrap();
        runtime().block_on(async { server.client().map(drop) }).unwrap();
        let request = Request::get("/b").body(Body::empty()).unwrap();
        assert_eq!(runtime().block_on(server.send(request, "")).unwrap().status(), 502);
        let head = asked.join().unwrap();
        assert_eq!(head[0], "GET http://store.example:9000/b HTTP/1.1");
        assert!(head.iter().any(|line| line.starts_with("proxy-authorization: Basic ")));
        assert!(head.iter().any(|line| line.starts_with("user-agent: kubewright/")));
    }

    #[test]
    fn hosts_are_reached_through_the_proxy_that_is_named_for_them() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (address, asked) = proxy();
        let proxies = |host: &str, port: u16| {
            assert_eq!((host, port), ("release.example", 443));
            Some(address.clone())
        };
        let fetched = fetch_text("https://release.example/stable.txt", Duration::from_secs(10), &proxies);
        let error = runtime.block_on(fetched).unwrap_err();
        check(asked, "release.example:443", &error.to_string());

        let (address, asked) = proxy();
        let cluster = format!("{{server: 'https://api.example:6443', proxy-url: '{address}'}}");
        let kubeconfig = format!("clusters: [{{name: '', cluster: {cluster}}}]");
        let error = runtime.block_on(async {
            let client = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.unwrap();
            client.get_raw("/api").await.unwrap_err()
        });
        check(asked, "api.example:6443", &error.to_string());
    }

    #[test]
    fn no_error_shows_the_login_in_a_url() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        for scheme in ["https", "http"] {
            let address = silent.local_addr().unwrap();
            let url = format!("{scheme}://me:secret@{address}/a");
            let error =
                runtime.block_on(fetch_text(&url, Duration::from_millis(50), &|_, _| None)).unwrap_err();
            assert!(error.to_string().contains(&format!("\"{scheme}://{address}/a\"")), "{error}");
        }
    }
}
