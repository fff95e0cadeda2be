//! Tokens that change over time: those in a file, and those from a credential plugin.
//!
//! The `kube` library supports both. But it panics if a token is not a valid header value, runs a plugin
//! several times for one client, and prints the plugin's environment if it fails.
//!
//! Corresponds to `plugin/pkg/client/auth/exec` and `transport/token_source.go` of client-go.

use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use host::os_text::os_text;
use http::HeaderValue;
use jiff::{SignedDuration, Timestamp};
use kube::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::ConnectError;
use super::user::UNSENDABLE;

/// A token file is read again after this time, and a plugin is run again this long before its token expires.
const MINUTE: SignedDuration = SignedDuration::from_secs(60);

/// A source of credentials, with the current credentials cached until they expire.
#[derive(Clone)]
pub(super) struct Tokens {
    /// `None` for a token that never changes.
    source: Option<Source>,
    current: Arc<Mutex<Proof>>,
}

#[derive(Clone)]
enum Source {
    File(PathBuf),
    Plugin(Arc<ExecConfig>),
}

#[derive(Default)]
struct Proof {
    header: Option<HeaderValue>,
    /// When to refresh; `None` means never.
    until: Option<Timestamp>,
    /// A certificate and its key, in PEM.
    identity: Option<(String, String)>,
}

impl Tokens {
    /// Takes the token file or plugin out of a kubeconfig user. `None` if there is neither, or if the user
    /// has other credentials that take precedence.
    pub(super) async fn of(user: &mut AuthInfo) -> Result<Option<Self>, ConnectError> {
        let is_proven = user.auth_provider.is_some()
            || user.token.is_some()
            || (user.username.is_some() && user.password.is_some());
        let file = user.token_file.take().filter(|file| !file.is_empty());
        let source = match (file, user.exec.take()) {
            _ if is_proven => return Ok(None),
            (Some(file), _) => Source::File(file.into()),
            (None, Some(plugin)) => Source::Plugin(Arc::new(plugin)),
            (None, None) => return Ok(None),
        };
        let mut proof = source.ask().await?;
        if let Some((certificate, key)) = proof.identity.take() {
            user.client_certificate_data = Some(BASE64_STANDARD.encode(certificate));
            user.client_key_data = Some(BASE64_STANDARD.encode(key).into());
        }
        Ok(Some(Self { source: Some(source), current: Arc::new(Mutex::new(proof)) }))
    }

    /// A token that never changes; `None` if it cannot be sent.
    pub(super) fn fixed(token: &str) -> Option<Self> {
        let proof = Proof { header: Some(bearer(token)?), ..Proof::default() };
        Some(Self { source: None, current: Arc::new(Mutex::new(proof)) })
    }

    /// The `Authorization` header with a currently valid token; `None` if the user has a certificate instead.
    pub(super) async fn header(&self) -> Result<Option<HeaderValue>, ConnectError> {
        let mut current = self.current.lock().await;
        if let Some(source) = &self.source
            && current.until.is_some_and(|end| end <= Timestamp::now())
        {
            match (source.ask().await, source) {
                (Ok(proof), _) => *current = proof,
                // Keep the last token, because some setups delete the file after it has been read.
                (Err(_), Source::File(_)) => current.until = Some(Timestamp::now() + MINUTE),
                (Err(e), Source::Plugin(_)) => return Err(e),
            }
        }
        Ok(current.header.clone())
    }
}

impl Source {
    async fn ask(&self) -> Result<Proof, ConnectError> {
        let source = self.clone();
        let asked = tokio::task::spawn_blocking(move || match source {
            Self::File(path) => read(path),
            Self::Plugin(plugin) => run(&plugin).map_err(|reason| ConnectError::Plugin {
                plugin: plugin.command.clone().unwrap_or_default(),
                reason,
                hint: plugin.install_hint.clone(),
            }),
        });
        asked.await.unwrap_or_else(|e| Err(ConnectError::Kubeconfig { reason: e.to_string() }))
    }
}

#[allow(clippy::disallowed_methods, reason = "it is a file of whoever asks, as the kubeconfig")]
fn read(path: PathBuf) -> Result<Proof, ConnectError> {
    let unusable = |reason: String| ConnectError::Kubeconfig {
        reason: format!("the token file {} of its user {reason}", path.display()),
    };
    let text =
        std::fs::read_to_string(&path).map_err(|e| unusable(format!("cannot be read: {}", os_text(&e))))?;
    let header = match text.trim() {
        "" => return Err(unusable("is empty".into())),
        token => bearer(token).ok_or_else(|| unusable(format!("has {UNSENDABLE}")))?,
    };
    Ok(Proof { header: Some(header), until: Some(Timestamp::now() + MINUTE), identity: None })
}

/// Runs a credential plugin. An error completes a sentence that begins with its name.
fn run(plugin: &ExecConfig) -> Result<Proof, String> {
    let name = plugin.command.as_deref().ok_or("has no command")?;
    let is_interactive =
        plugin.interactive_mode != Some(ExecInteractiveMode::Never) && io::stdin().is_terminal();
    let mut question = json!({ "interactive": is_interactive });
    if let Some(cluster) = &plugin.cluster {
        question["cluster"] = serde_json::to_value(cluster).unwrap_or_default();
    }
    let question = json!({ "kind": "ExecCredential", "apiVersion": plugin.api_version, "spec": question });
    let variables = plugin.env.iter().flatten();
    let variables = variables.filter_map(|variable| Some((variable.get("name")?, variable.get("value")?)));
    #[allow(clippy::disallowed_methods, reason = "it needs the environment and the terminal of whoever asks")]
    let printed = Command::new(name)
        .args(plugin.args.iter().flatten())
        .envs(variables)
        .env("KUBERNETES_EXEC_INFO", question.to_string())
        .stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() })
        .stderr(Stdio::inherit())
        .output()
        .map_err(|e| format!("cannot be started: {}", os_text(&e)))?;
    if printed.status.success() {
        understand(&printed.stdout)
    } else {
        Err(format!("failed: {}", printed.status))
    }
}

/// Parses a plugin's output. Errors never show the output.
fn understand(printed: &[u8]) -> Result<Proof, String> {
    let text = std::str::from_utf8(printed).ok();
    let answer = text.and_then(|text| yaml::parse(text).ok()).ok_or("printed no ExecCredential")?;
    let answer = answer.root.to_json();
    let field = |name: &str| {
        let value = answer.get("status")?.get(name).and_then(Value::as_str);
        value.filter(|value| !value.is_empty()).map(str::to_owned)
    };
    let end = field("expirationTimestamp").map(|end| end.parse::<Timestamp>()).transpose();
    let end = end.map_err(|_| "printed an expirationTimestamp that is no time")?;
    let header =
        field("token").map(|token| bearer(&token).ok_or(format!("printed a token with {UNSENDABLE}")));
    let identity = field("clientCertificateData").zip(field("clientKeyData"));
    match (header.transpose()?, identity) {
        (None, None) => Err("printed neither a token nor a certificate with its key".into()),
        // A certificate cannot change during a connection, so it is not refreshed.
        (None, identity) => Ok(Proof { identity, ..Proof::default() }),
        (header, identity) => {
            let until = end.map(|end| end.checked_sub(MINUTE).unwrap_or(end));
            Ok(Proof { header, until, identity })
        }
    }
}

/// The `Authorization` header for a token; `None` if the token is not a valid header value.
fn bearer(token: &str) -> Option<HeaderValue> {
    let mut header = HeaderValue::from_str(&format!("Bearer {token}")).ok()?;
    header.set_sensitive(true);
    Some(header)
}

#[cfg(test)]
mod tests;
