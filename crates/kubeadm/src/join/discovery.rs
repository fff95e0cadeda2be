//! Finds the cluster and verifies its identity.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/discovery`.

use std::path::PathBuf;
use std::time::Duration;

use cluster::api::internal::{BootstrapTokenDiscovery, JoinConfiguration};
use cluster::api::schema::GoDuration;
use cluster::artifacts::kubeconfig::{Cluster, Kubeconfig};
use cluster::artifacts::kubeconfig_files;
use cluster::kube::{
    ApiError, Client, ConnectError, Connection, Deadline, FetchError, ObjectPath, Patience, Poll, Trust,
};
use host::diagnostic::{ExitStatus, one_line};
use host::{Code, Explain, HostError, Secret};
use pki::{BootstrapToken, InvalidToken, PinError, PublicKeyPin};
use serde_json::Value;
use thiserror::Error;

use super::discovery_file;
use super::trust::{self, TrustError};
use crate::actions::error::NEW_TOKEN;
use crate::actions::kubelet::tls_bootstrap::JOIN_CONNECTION;
use crate::context::told::Told;
use crate::observed::anonymous_access::AnonymousRefusal;
use crate::{Context, Event};

/// The kubeconfig user name for anonymous requests.
const ANONYMOUS_USER: &str = "token-bootstrap-client";
const DEFAULT_CLUSTER: &str = "kubernetes";

/// Why the cluster could not be found, or is not trusted.
#[derive(Debug, Error)]
pub enum DiscoveryError {
    /// The server is not the expected cluster, or cannot prove that it is.
    #[error(transparent)]
    Trust(#[from] TrustError),
    /// The API server did not respond in time.
    #[error("failed to request the cluster-info ConfigMap")]
    Unreachable(#[source] ApiError),
    /// The API server in the discovery file did not respond in time.
    #[error("Abort reading the cluster-info ConfigMap after timeout of {}", GoDuration::from(*.limit))]
    Aborted { limit: Duration, source: ApiError },
    /// `cluster-info` has no signature for the token.
    #[error("could not find a JWS signature in the cluster-info ConfigMap for token ID {id:?}")]
    Unsigned { id: String },
    /// A CA certificate hash is malformed.
    #[error("invalid discovery token CA certificate hash")]
    Pin(#[source] PinError),
    #[error(transparent)]
    Token(#[from] InvalidToken),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The discovery file cannot be read.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The discovery file does not exist.
    #[error("open {path}: no such file or directory")]
    NoFile { path: PathBuf },
    /// The discovery file cannot be fetched.
    #[error(transparent)]
    Fetch(#[from] FetchError),
    /// The discovery file names no cluster.
    #[error("the provided kubeconfig file must have at least one Cluster defined")]
    NoCluster,
    /// The discovery file is not usable.
    #[error("the provided kubeconfig file is malformed: {reason}")]
    File { reason: String },
    /// The discovery file would run a program as root.
    #[error("the discovery file would run a program ({program}) to get credentials")]
    Exec { program: String },
    /// The discovery file requires a legacy `auth-provider` plugin.
    #[error("failed to create API client: no Auth Provider found for name {name:?}")]
    AuthProvider { name: String },
    /// There are no credentials for the TLS bootstrap.
    #[error(
        "could not find authentication credentials for the TLS bootstrap process. Please use Token discovery, a \
         discovery file with embedded authentication credentials or a discovery file without authentication \
         credentials but with the TLSBootstrapToken flag"
    )]
    NoCredentials,
    /// Neither a token nor a file was given.
    #[error("couldn't find a valid discovery configuration")]
    Nothing,
}

impl Explain for DiscoveryError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Trust(e) => e,
            Self::Unreachable(e) | Self::Aborted { source: e, .. } => e,
            Self::Connect(e) => e,
            Self::Host(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Unsigned { .. } => Code("join.token-unknown"),
            Self::Pin(_) => Code("join.bad-pin"),
            Self::Token(_) => Code("join.bad-token"),
            Self::Exec { .. } | Self::AuthProvider { .. } => Code("join.discovery-exec"),
            Self::NoCredentials | Self::Nothing => Code("join.no-credentials"),
            Self::NoFile { .. } | Self::Fetch(_) | Self::NoCluster | Self::File { .. } => {
                Code("join.discovery-file")
            }
            Self::Trust(_)
            | Self::Unreachable(_)
            | Self::Aborted { .. }
            | Self::Connect(_)
            | Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Unsigned { .. } => Some(NEW_TOKEN.into()),
            Self::Pin(_) | Self::Token(_) | Self::Nothing => Some(
                "print the join command on a control-plane node: kubeadm token create --print-join-command"
                    .into(),
            ),
            Self::Exec { .. } | Self::AuthProvider { .. } => {
                Some("use a file with a token or a client certificate".into())
            }
            Self::NoCredentials => Some("add --tls-bootstrap-token TOKEN".into()),
            Self::Fetch(e) => e.help(),
            Self::Unreachable(e) => AnonymousRefusal::of_response(e).map(|refusal| refusal.one_line()).or_else(|| e.help()),
            Self::Aborted { source, .. } if source.is_unauthorized() => Some(
                "give the user in the discovery file a valid token: the API server accepts neither its credentials nor an anonymous request".into(),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Exec { .. } | Self::AuthProvider { .. } => ExitStatus::Trust,
            Self::Unsigned { .. } => ExitStatus::Deadline,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

/// Finds the cluster and returns the kubeconfig for the TLS bootstrap. If discovery has a verified connection to the server of
/// that kubeconfig, it also returns a client that goes on using it.
pub async fn discover(
    context: Context<'_>,
    config: &JoinConfiguration,
) -> Result<(Kubeconfig, Option<Client>), DiscoveryError> {
    let deadline = Deadline::after(config.timeouts.discovery);
    let discovery = &config.discovery;
    let (found, verified) = match (&discovery.file, &discovery.bootstrap_token) {
        (Some(file), _) => (discovery_file::use_file(context, file, config.dry_run, deadline).await?, None),
        (None, Some(token)) => from_token(context, token, deadline).await?,
        (None, None) => return Err(DiscoveryError::Nothing),
    };
    if discovery.tls_bootstrap_token.is_empty() {
        let authenticated = found.current_user().is_some_and(|user| user.has_credentials());
        return if authenticated { Ok((found, None)) } else { Err(DiscoveryError::NoCredentials) };
    }
    context.tell(Event::detail(
        1,
        "[discovery] Using provided TLSBootstrapToken as authentication credentials for the join process",
    ));
    let (_, cluster) = current_cluster(&found)?;
    let token = Secret::new(discovery.tls_bootstrap_token.clone());
    let verified = verified.filter(|client| client.server() == cluster.server());
    let client = verified.and_then(|client| client.with_token(&token));
    Ok((kubeconfig_files::bootstrap(cluster.server(), DEFAULT_CLUSTER, &cluster.ca_data(), token), client))
}

/// Returns the kubeconfig of `cluster-info`, and the anonymous client that has verified the server, if there are hashes for that.
async fn from_token(
    context: Context<'_>,
    discovery: &BootstrapTokenDiscovery,
    deadline: Deadline<'_>,
) -> Result<(Kubeconfig, Option<Client>), DiscoveryError> {
    let pins: Vec<PublicKeyPin> = discovery
        .ca_cert_hashes
        .iter()
        .map(|pin| pin.parse())
        .collect::<Result<_, _>>()
        .map_err(DiscoveryError::Pin)?;
    let token: BootstrapToken = discovery.token.parse()?;
    let endpoint = &discovery.api_server_endpoint;
    let server = format!("https://{endpoint}");
    let detail = |message: String| context.tell(Event::detail(1, format!("[discovery] {message}")));
    let told = Told { reporter: context.reporter, level: 1, prefix: "[discovery] Retrying due to error: " };
    let deadline = deadline.told_to(&told);
    detail(format!("Created cluster-info discovery client, requesting info from {endpoint:?}"));
    detail(format!(
        "Waiting for the cluster-info ConfigMap to receive a JWS signature for token ID {:?}",
        token.id()
    ));
    let unverified =
        anonymous(&server, &[], &Connection { trust: Trust::Unverified, ..Connection::default() }).await?;
    let (text, kubeconfig) =
        trust::verify_signature(&signed_cluster_info(&unverified, token.id(), deadline).await?, &token)?;
    if pins.is_empty() {
        return Ok((kubeconfig, None));
    }
    let kubeconfig = trust::verify_pins(kubeconfig, &pins, context.called_as)?;
    // The signature proves who wrote `cluster-info`, and the hash proves that the CA is the expected one. Only a connection
    // that is verified with this CA proves that the server belongs to the cluster.
    let (_, cluster) = current_cluster(&kubeconfig)?;
    detail(format!("Requesting info from {endpoint:?} again to validate TLS against the pinned public key"));
    let verified = anonymous(&server, &cluster.ca_data(), &JOIN_CONNECTION).await?;
    let again = signed_cluster_info(&verified, token.id(), deadline).await?;
    if again.pointer("/data/kubeconfig").and_then(Value::as_str) != Some(&text) {
        return Err(TrustError::Changed.into());
    }
    Ok((kubeconfig, Some(verified)))
}

/// Polls until `cluster-info` has a signature for the token. Right after `init` or `token create`, the signature appears
/// with a short delay.
async fn signed_cluster_info(
    client: &Client,
    id: &str,
    deadline: Deadline<'_>,
) -> Result<Value, DiscoveryError> {
    let path = cluster_info_path().map_err(DiscoveryError::Unreachable)?;
    let client = client.until(deadline);
    let mut patience = Patience::with(client.address(), deadline, Poll::shared());
    loop {
        let error = match patience.attempt(client.get(&path)).await {
            Ok(found) if found.pointer(&format!("/data/jws-kubeconfig-{id}")).is_some() => return Ok(found),
            Ok(_) => DiscoveryError::Unsigned { id: id.to_owned() },
            Err(e) => DiscoveryError::Unreachable(e),
        };
        let cause = match &error {
            DiscoveryError::Unreachable(e) => {
                AnonymousRefusal::of_response(e).map_or_else(|| e.cause(), |it| it.message)
            }
            _ => format!("its ConfigMap cluster-info has no signature for token {id}"),
        };
        if !patience.pause(&cause, &one_line(&error)).await {
            return Err(error);
        }
    }
}

pub(super) fn cluster_info_path() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "ConfigMap", "kube-public")?.named("cluster-info"))
}

async fn anonymous(server: &str, ca: &[u8], connection: &Connection<'_>) -> Result<Client, ConnectError> {
    use cluster::artifacts::kubeconfig::Credentials;
    let kubeconfig = Kubeconfig::new(server, DEFAULT_CLUSTER, ANONYMOUS_USER, ca, &Credentials::None);
    Client::from_kubeconfig(&kubeconfig.render(), connection).await
}

pub(super) fn current_cluster(kubeconfig: &Kubeconfig) -> Result<(&str, &Cluster), DiscoveryError> {
    kubeconfig
        .current_cluster()
        .ok_or_else(|| DiscoveryError::File { reason: "its current context has no cluster".into() })
}
