//! Requests to one API server.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use host::mutation::Mutation;
use host::{Observe, Secret};
use http::{Method, Request, StatusCode, Uri};
use serde_json::{Value, json};

use super::error::address;
use super::tokens::Tokens;
use super::{ApiError, ConnectError, Deadline, ObjectPath, PathError, config, transport, user};

/// Names this program in the API server's logs and in `managedFields`, as kubeadm does.
const USER_AGENT: &str = concat!("kubeadm/kubewright-", env!("CARGO_PKG_VERSION"));

/// Whether the server is trusted, which decides how large and slow its responses may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trust {
    /// The certificate is verified as the kubeconfig says.
    Verified,
    /// The certificate is not verified. Use this only for information that is verified by other means.
    Unverified,
}

/// Connection settings in addition to the kubeconfig.
#[derive(Clone, Debug)]
pub struct Connection<'a> {
    /// Replaces the kubeconfig's server URL.
    pub server: Option<&'a str>,
    pub trust: Trust,
    /// How long to wait for data from the server. An untrusted server has to send its whole response in this time.
    pub request_timeout: Duration,
}

impl Default for Connection<'_> {
    fn default() -> Self {
        Self { server: None, trust: Trust::Verified, request_timeout: Duration::from_secs(10) }
    }
}

/// A client of one API server with one identity.
#[derive(Clone)]
pub struct Client {
    pub(super) inner: kube::Client,
    pub(super) tokens: Option<Tokens>,
    server: String,
    pub(super) proxy: Option<Uri>,
    pub(super) trust: Trust,
    pub(super) request_timeout: Duration,
    pub(super) end: Option<Instant>,
    /// The reason and cause of the latest request, if it did not reach the server.
    pub(super) failure: Arc<Mutex<Option<(String, String)>>>,
}

impl Client {
    /// Creates a client from a kubeconfig file, without opening a connection.
    pub async fn open(
        host: &dyn Observe,
        kubeconfig: &Path,
        connection: &Connection<'_>,
    ) -> Result<Self, ConnectError> {
        let text = host.read_text(kubeconfig)?.map(Secret::new);
        let text = text.ok_or_else(|| ConnectError::Missing { path: kubeconfig.into() })?;
        Self::from_kubeconfig(text.expose(), connection).await
    }

    /// Like [`Self::open`], with the text of a kubeconfig.
    pub async fn from_kubeconfig(
        kubeconfig: &str,
        connection: &Connection<'_>,
    ) -> Result<Self, ConnectError> {
        let mut config = config::read(kubeconfig, connection)?;
        let tokens = Tokens::of(&mut config.auth_info).await?;
        let server = config.cluster_url.to_string().trim_end_matches('/').to_owned();
        let proxy = config.proxy_url.clone();
        let identity = config.auth_info.clone();
        let inner = transport::client(config).map_err(|e| user::explain(e, &identity))?;
        // Trust does not come from the kubeconfig: a user who disables verification there still trusts the server.
        let Connection { trust, request_timeout, .. } = *connection;
        Ok(Self { inner, tokens, server, proxy, trust, request_timeout, end: None, failure: Arc::default() })
    }

    /// A copy of an anonymous client that sends a bearer token over the same connections. `None` if the server is not
    /// verified, or if the token cannot be sent.
    pub fn with_token(&self, token: &Secret<String>) -> Option<Self> {
        let tokens = Tokens::fixed(token.expose()).filter(|_| self.trust == Trust::Verified)?;
        Some(Self { tokens: Some(tokens), ..self.clone() })
    }

    /// A copy of the client whose requests end at the deadline, whatever the server does.
    pub fn until(&self, deadline: Deadline<'_>) -> Self {
        Self { end: Some(deadline.end()), failure: Arc::default(), ..self.clone() }
    }

    /// The server's URL.
    pub fn server(&self) -> &str {
        &self.server
    }

    /// The server's `host:port` for messages, such as `10.0.0.1:6443`.
    pub fn address(&self) -> String {
        address(&self.server)
    }

    /// Gets an object that must exist, or a collection.
    pub async fn get(&self, path: &ObjectPath) -> Result<Value, ApiError> {
        self.get_raw(&path.path()).await
    }

    /// Gets any path that returns JSON.
    pub async fn get_raw(&self, path: &str) -> Result<Value, ApiError> {
        self.request(Method::GET, path, None, None).await
    }

    /// Gets an object that may not exist.
    pub async fn find(&self, path: &ObjectPath) -> Result<Option<Value>, ApiError> {
        match self.get(path).await {
            Ok(object) => Ok(Some(object)),
            Err(e) if e.is_not_found() => Ok(None),
            Err(e) => Err(e),
        }
    }

    /// The items of a collection, filtered by a field or label selector (`fieldSelector=type=...`).
    pub async fn list(&self, path: &ObjectPath, selector: Option<&str>) -> Result<Vec<Value>, ApiError> {
        let query = selector.map_or(String::new(), |selector| format!("?{selector}"));
        let mut list = self.get_raw(&format!("{}{query}", path.collection_path())).await?;
        match list.get_mut("items").map(Value::take) {
            Some(Value::Array(items)) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    /// Creates an object. Fails if one with the same name exists ([`ApiError::is_already_exists`]).
    pub async fn create(&self, object: &Value) -> Result<Value, ApiError> {
        let path = ObjectPath::of(object)?;
        self.request(Method::POST, path.collection_path(), None, Some(object)).await
    }

    /// Creates an object as a server-side dry run: validation and admission run, but nothing is stored.
    pub async fn dry_run(&self, object: &Value) -> Result<Value, ApiError> {
        let path = format!("{}?dryRun=All", ObjectPath::of(object)?.collection_path());
        self.request(Method::POST, &path, None, Some(object)).await
    }

    /// Replaces an object. If it has a `resourceVersion`, a concurrent change is an error ([`ApiError::is_conflict`]).
    pub async fn replace(&self, object: &Value) -> Result<Value, ApiError> {
        let path = ObjectPath::of(object)?.path();
        self.request(Method::PUT, &path, None, Some(object)).await
    }

    /// Replaces a subresource, such as the `approval` of a CSR.
    pub async fn replace_part(&self, object: &Value, part: &str) -> Result<Value, ApiError> {
        let path = format!("{}/{part}", ObjectPath::of(object)?.path());
        self.request(Method::PUT, &path, None, Some(object)).await
    }

    /// Creates a subresource, such as the `eviction` of a Pod.
    pub async fn create_part(&self, path: &ObjectPath, part: &str, body: &Value) -> Result<Value, ApiError> {
        self.request(Method::POST, &format!("{}/{part}", path.path()), None, Some(body)).await
    }

    /// Applies a strategic merge patch.
    pub async fn patch_strategic(&self, path: &ObjectPath, patch: &Value) -> Result<Value, ApiError> {
        let kind = "application/strategic-merge-patch+json";
        self.request(Method::PATCH, &path.path(), Some(kind), Some(patch)).await
    }

    /// Deletes an object; reports whether it existed.
    pub async fn delete(&self, path: &ObjectPath) -> Result<bool, ApiError> {
        self.delete_with(path, None).await
    }

    /// Like [`Client::delete`], but a Pod gets no time to stop.
    pub async fn delete_at_once(&self, path: &ObjectPath) -> Result<bool, ApiError> {
        let options = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "gracePeriodSeconds": 0 });
        self.delete_with(path, Some(&options)).await
    }

    pub(super) async fn delete_with(
        &self,
        path: &ObjectPath,
        options: Option<&Value>,
    ) -> Result<bool, ApiError> {
        match self.request(Method::DELETE, &path.path(), None, options).await {
            Ok(_) => Ok(true),
            Err(e) if e.is_not_found() => Ok(false),
            Err(e) => Err(e),
        }
    }

    /// Deletes an object only if it has not changed since it was read. A change is an error
    /// ([`ApiError::is_conflict`]).
    pub async fn delete_unchanged(&self, object: &Value) -> Result<(), ApiError> {
        let path = ObjectPath::of(object)?.path();
        let metadata = &object["metadata"];
        let options = json!({
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": { "uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"] },
        });
        self.request(Method::DELETE, &path, None, Some(&options)).await.map(drop)
    }

    /// Gets a response that is not JSON, such as a container log.
    pub async fn text(&self, path: &str) -> Result<String, ApiError> {
        let mut request = self.build(Method::GET, path, None, None)?;
        request.headers_mut().insert(http::header::ACCEPT, http::HeaderValue::from_static("*/*"));
        let answer = self.exchange(&request).await?;
        if answer.status.is_success() {
            Ok(answer.into_text())
        } else {
            Err(ApiError::refusal(answer.status, &answer.body))
        }
    }

    /// Sets the verbosity of the API server's log until it restarts. Fails if its profiling is off.
    pub async fn set_verbosity(&self, level: &str) -> Result<(), ApiError> {
        let mut request = self.build(Method::PUT, "/debug/flags/v", Some("text/plain"), None)?;
        *request.body_mut() = level.into();
        let _mutation = Mutation::begin("call", format_args!("PUT /debug/flags/v {level}"));
        let answer = self.exchange(&request).await?;
        if answer.status.is_success() { Ok(()) } else { Err(ApiError::refusal(answer.status, &answer.body)) }
    }

    /// The HTTP status and text of a health endpoint such as `/livez`.
    pub async fn health(&self, path: &str) -> Result<(StatusCode, String), ApiError> {
        let answer = self.ask(&self.build(Method::GET, path, None, None)?).await?;
        Ok((answer.status, answer.into_text()))
    }

    pub(super) async fn request(
        &self,
        method: Method,
        path: &str,
        content_type: Option<&str>,
        body: Option<&Value>,
    ) -> Result<Value, ApiError> {
        let _mutation = (method != Method::GET).then(|| {
            let object = body.and_then(|body| body.pointer("/metadata/name")).and_then(Value::as_str);
            Mutation::begin("call", format_args!("{method} {path} {}", object.unwrap_or_default()))
        });
        let name = method.to_string();
        let answer = self.exchange(&self.build(method, path, content_type, body)?).await?;
        if answer.status.is_client_error() || answer.status.is_server_error() {
            return Err(ApiError::refusal(answer.status, &answer.body));
        }
        serde_json::from_slice(&answer.body).map_err(|e| ApiError::Answer {
            method: name,
            url: format!("{}{path}", self.server),
            reason: e.to_string(),
        })
    }

    pub(super) fn build(
        &self,
        method: Method,
        path: &str,
        content_type: Option<&str>,
        body: Option<&Value>,
    ) -> Result<Request<Vec<u8>>, ApiError> {
        // The server would read this as the path of the collection, so deleting an object with an empty name
        // would delete them all.
        if let Some(collection) = path.strip_suffix('/') {
            let kind = collection.rsplit('/').next().unwrap_or_default().to_owned();
            return Err(PathError::NoName { kind }.into());
        }
        let name = method.to_string();
        let bytes = body.map_or(Vec::new(), |value| value.to_string().into_bytes());
        Request::builder()
            .method(method)
            .uri(path)
            .header(http::header::USER_AGENT, USER_AGENT)
            .header(http::header::ACCEPT, "application/json")
            .header(http::header::CONTENT_TYPE, content_type.unwrap_or("application/json"))
            .body(bytes)
            .map_err(|e| ApiError::Answer {
                method: name,
                url: format!("{}{path}", self.server),
                reason: e.to_string(),
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KUBECONFIG: &str =
        "clusters: [{name: '', cluster: {server: 'https://127.0.0.1:1', insecure-skip-tls-verify: true}}]";

    #[test]
    fn an_object_without_a_name_does_not_mean_all() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let client = runtime.block_on(Client::from_kubeconfig(KUBECONFIG, &Connection::default())).unwrap();
        let nodes = ObjectPath::collection("v1", "Node", "").unwrap();
        let delete = |name: &str| {
            let built = client.build(Method::DELETE, &nodes.clone().named(name).path(), None, None);
            built.map(|request| request.uri().to_string()).map_err(|e| e.to_string())
        };
        assert_eq!(delete("w1"), Ok("/api/v1/nodes/w1".into()));
        assert_eq!(delete(""), Err("an object of kind nodes has no name".into()));
    }

    #[test]
    fn who_skips_verification_in_his_own_kubeconfig_trusts_the_server() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let check = |trust: Trust| {
            let connection = Connection { trust, ..Connection::default() };
            let client = runtime.block_on(Client::from_kubeconfig(KUBECONFIG, &connection)).unwrap();
            assert_eq!(client.trust, trust);
        };
        check(Trust::Verified);
        check(Trust::Unverified);
    }
}
