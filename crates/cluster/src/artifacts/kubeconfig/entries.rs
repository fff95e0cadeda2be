//! The entries of a kubeconfig: clusters, contexts and users.
//!
//! Each entry keeps all its fields as written, so that none is lost, and has accessors for the known ones.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use host::Secret;
use serde_json::{Map, Value};

use super::Credentials;

/// A `clusters` entry: an API server and its CA.
#[derive(Clone, Default, PartialEq)]
pub struct Cluster(pub(super) Map<String, Value>);

/// A `contexts` entry: a cluster and a user.
#[derive(Clone, Default, PartialEq)]
pub struct Context(pub(super) Map<String, Value>);

/// A `users` entry: credentials.
#[derive(Clone, Default, PartialEq)]
pub struct User(pub(super) Map<String, Value>);

impl Cluster {
    /// With an empty `ca`, the system's CAs are trusted.
    pub fn new(server: &str, ca: &[u8]) -> Self {
        let mut cluster = Self::default();
        cluster.set_server(server);
        set_bytes(&mut cluster.0, "certificate-authority-data", ca);
        cluster
    }

    /// The URL of the API server.
    pub fn server(&self) -> &str {
        text(&self.0, "server")
    }

    pub fn set_server(&mut self, url: &str) {
        self.0.insert("server".to_owned(), url.into());
    }

    /// Sets the name that the server's certificate must have, instead of the host in the URL.
    pub fn expect_name(&mut self, name: &str) {
        self.0.insert("tls-server-name".to_owned(), name.into());
    }

    /// The CA certificates, in PEM; empty if they are not embedded.
    pub fn ca_data(&self) -> Vec<u8> {
        bytes(&self.0, "certificate-authority-data")
    }

    /// Whether certificate verification is disabled (`insecure-skip-tls-verify`).
    pub fn is_unverified(&self) -> bool {
        self.0.get("insecure-skip-tls-verify").and_then(Value::as_bool) == Some(true)
    }

    /// The file of the CA certificates; may be empty.
    pub fn ca_file(&self) -> &str {
        text(&self.0, "certificate-authority")
    }

    /// Embeds the CA certificates, in place of a file.
    pub fn embed_ca(&mut self, pem: &[u8]) {
        self.0.remove("certificate-authority");
        set_bytes(&mut self.0, "certificate-authority-data", pem);
    }
}

impl Context {
    pub fn new(cluster: &str, user: &str) -> Self {
        Self(Map::from_iter([("cluster".to_owned(), cluster.into()), ("user".to_owned(), user.into())]))
    }

    /// The cluster's name.
    pub fn cluster(&self) -> &str {
        text(&self.0, "cluster")
    }

    /// The user's name.
    pub fn user(&self) -> &str {
        text(&self.0, "user")
    }
}

impl User {
    pub(super) fn with(credentials: &Credentials) -> Option<Self> {
        let mut user = Self::default();
        match credentials {
            Credentials::None => return None,
            Credentials::Token(token) => user.embed_token(token.expose()),
            Credentials::Certificate { certificate, key } => {
                user.embed_certificate(certificate, key.expose())
            }
        }
        Some(user)
    }

    /// The client certificate, in PEM; empty if it is not embedded.
    pub fn certificate_data(&self) -> Vec<u8> {
        bytes(&self.0, "client-certificate-data")
    }

    /// The client key, in PEM; empty if it is not embedded.
    pub fn key_data(&self) -> Secret<Vec<u8>> {
        Secret::new(bytes(&self.0, "client-key-data"))
    }

    /// The file of the client certificate; may be empty.
    pub fn certificate_file(&self) -> &str {
        text(&self.0, "client-certificate")
    }

    /// The file of the client key; may be empty.
    pub fn key_file(&self) -> &str {
        text(&self.0, "client-key")
    }

    /// The token; empty if there is none.
    pub fn token(&self) -> Secret<String> {
        Secret::new(text(&self.0, "token").to_owned())
    }

    /// The file of the token; may be empty.
    pub fn token_file(&self) -> &str {
        text(&self.0, "tokenFile")
    }

    /// Embeds a client certificate and its key, in place of files.
    pub fn embed_certificate(&mut self, certificate: &[u8], key: &[u8]) {
        self.0.retain(|name, _| !matches!(name.as_str(), "client-certificate" | "client-key"));
        set_bytes(&mut self.0, "client-certificate-data", certificate);
        set_bytes(&mut self.0, "client-key-data", key);
    }

    /// Names the files of a client certificate and its key, in place of embedded ones.
    pub fn use_certificate_files(&mut self, certificate: &str, key: &str) {
        self.0.retain(|name, _| !matches!(name.as_str(), "client-certificate-data" | "client-key-data"));
        self.0.insert("client-certificate".to_owned(), certificate.into());
        self.0.insert("client-key".to_owned(), key.into());
    }

    /// Embeds a token, in place of a file.
    pub fn embed_token(&mut self, token: &str) {
        self.0.remove("tokenFile");
        self.0.insert("token".to_owned(), token.into());
    }

    /// The command that provides credentials: an exec plugin, or the command of a legacy auth provider.
    pub fn program(&self) -> Option<&str> {
        let plugin = self.0.get("exec").and_then(|exec| exec.get("command"));
        let former = self.0.get("auth-provider").and_then(|provider| provider.pointer("/config/cmd-path"));
        let mut named = [plugin, former].into_iter().flatten().filter_map(Value::as_str);
        named.find(|program| !program.is_empty())
    }

    /// The name of the legacy auth provider, if there is one.
    pub fn auth_provider(&self) -> Option<&str> {
        self.0.get("auth-provider")?.get("name")?.as_str()
    }

    /// Whether the user has a token, a password, a certificate with its key, or a plugin that provides credentials.
    pub fn has_credentials(&self) -> bool {
        let given = |field: &str| !text(&self.0, field).is_empty();
        let named = |object: &str, field: &str| {
            self.0
                .get(object)
                .and_then(|value| value.get(field))
                .and_then(Value::as_str)
                .is_some_and(|name| !name.is_empty())
        };
        given("token")
            || given("tokenFile")
            || given("username") && given("password")
            || (given("client-certificate") || given("client-certificate-data"))
                && (given("client-key") || given("client-key-data"))
            || named("exec", "command")
            || named("auth-provider", "name")
    }
}

fn text<'a>(fields: &'a Map<String, Value>, name: &str) -> &'a str {
    fields.get(name).and_then(Value::as_str).unwrap_or_default()
}

/// Decodes embedded base64 data, which parsing has already validated.
fn bytes(fields: &Map<String, Value>, name: &str) -> Vec<u8> {
    STANDARD.decode(text(fields, name)).unwrap_or_default()
}

fn set_bytes(fields: &mut Map<String, Value>, name: &str, bytes: &[u8]) {
    if bytes.is_empty() {
        fields.remove(name);
    } else {
        fields.insert(name.to_owned(), STANDARD.encode(bytes).into());
    }
}

/// Implements `Debug` with the field names only, because the values may be secret.
macro_rules! debug_names {
    ($($name:ident)*) => {$(
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_tuple(stringify!($name)).field(&self.0.keys()).finish()
            }
        }
    )*};
}

debug_names!(Cluster Context User);
