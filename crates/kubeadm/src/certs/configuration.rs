//! Loads the configuration for `certs` commands: from a file, from the cluster, or from defaults.
//!
//! Certificates are often renewed because the API server is already down, so asking it must neither take long nor fail the
//! command. Corresponds to upstream's `getInternalCfg`.
//!
//! DIFFERS: only the ConfigMap `kubeadm-config` is read from the cluster, because nothing else is needed. kubeadm also falls
//! back to defaults if the Node or a component's configuration cannot be read.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::InitConfiguration;
use cluster::api::v1beta4::ClusterConfiguration;
use cluster::api::{CriSockets, StoredConfiguration};
use cluster::artifacts::layout::CERTIFICATES_DIR;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use host::Observe;
use pki::KeyAlgorithm;
use serde_json::Value;

use super::stored;
use crate::config::load::{self, LoadError};
use crate::config::settings::{Flags, Labels, Runtimes, load_or_default};
use crate::context::event::Notice;
use crate::observed::manifest::certificates_dir;
use crate::{Context, Difference, Event};

/// The timeout for retries of reading the ConfigMap.
const FETCH_LIMIT: Duration = Duration::from_millis(350);

/// The options that tell `certs` commands where to find the configuration and the certificates.
#[derive(Clone, Debug)]
pub struct CertsRequest {
    pub config: Option<PathBuf>,
    /// The certificates directory. A configuration file overrides it; it overrides the cluster's configuration.
    pub certificates: String,
    /// The kubeconfig for reading the cluster's configuration.
    pub kubeconfig: PathBuf,
}

/// Whether to report where the configuration comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Story {
    Told,
    /// Report nothing, because the output is machine-readable.
    Untold,
}

/// A configuration and its origin.
pub(super) struct Found {
    pub config: InitConfiguration,
    pub origin: Origin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// A file, or the configuration that the cluster stores.
    Known,
    /// Defaults, because neither a file nor the cluster was available.
    Default,
}

/// Finds the configuration. `command` is the prefix of the progress lines.
pub(super) async fn load(
    context: Context<'_>,
    request: &CertsRequest,
    command: &'static str,
    story: Story,
) -> Result<Found, LoadError> {
    let used = certificates_dir(context.host);
    let is_in = |directory: &Path| context.host.exists(&directory.join("apiserver.crt"));
    let is_elsewhere = context.does(Difference::FindsCertificates)
        && ["", CERTIFICATES_DIR].contains(&request.certificates.as_str())
        && !is_in(CERTIFICATES_DIR.as_ref())
        && is_in(&used);
    let certificates = if is_elsewhere { used.display().to_string() } else { request.certificates.clone() };
    let tell = |notice: Notice| {
        if story == Story::Told {
            context.tell(notice.into());
        }
    };
    if request.config.is_none()
        && let Some(client) = client(context, request).await
    {
        tell(Notice::ReadingConfiguration { phase: command });
        tell(Notice::ReadingConfigurationHint { phase: command });
        match fetch(context, &client).await {
            Ok(mut config) => {
                tell(Notice::ConfigurationRead);
                if !certificates.is_empty() {
                    config.cluster.certificates_dir = certificates;
                }
                return Ok(Found { config, origin: Origin::Known });
            }
            Err(reason) => {
                context.tell(Event::detail(1, format!("[{command}] {reason}")));
                tell(Notice::ConfigurationUnreadable { phase: command });
            }
        }
    }
    let cluster = ClusterConfiguration { certificates_dir: certificates, ..Default::default() };
    let flags = Flags { cluster, ..Flags::default() };
    let (labels, runtimes) = (Labels::OfNoConsequence, Runtimes::OfNoConsequence);
    let mut config = load_or_default(context, request.config.as_deref(), flags, labels, runtimes).await?;
    if request.config.is_some() {
        return Ok(Found { config, origin: Origin::Known });
    }
    // DIFFERS: if the cluster's configuration is unavailable, kubeadm generates keys with the default algorithm.
    if context.does(Difference::KeepsKeyAlgorithm)
        && let Some(algorithm) = existing_algorithm(context.host, &config.cluster.certificates_dir)
    {
        config.cluster.encryption_algorithm = algorithm;
    }
    Ok(Found { config, origin: Origin::Default })
}

/// The key algorithm of the API server's current certificate.
fn existing_algorithm(host: &dyn Observe, certificates_dir: &str) -> Option<KeyAlgorithm> {
    let existing = stored::load_existing(host, Path::new(certificates_dir), "apiserver").ok()?;
    existing.public_key().key_type().to_string().parse().ok()
}

/// Returns `None` if the kubeconfig is missing or unusable.
async fn client(context: Context<'_>, request: &CertsRequest) -> Option<Client> {
    Client::open(context.host, &request.kubeconfig, &Connection::default()).await.ok()
}

/// Why the cluster's configuration is not used.
#[derive(Debug, thiserror::Error)]
enum FetchFault {
    #[error("failed to get config map: {0}")]
    Api(#[from] ApiError),
    #[error(
        "unexpected error when reading kubeadm-config ConfigMap: ClusterConfiguration key value pair missing"
    )]
    NoKey,
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error(transparent)]
    Config(#[from] cluster::api::ConfigError),
}

async fn fetch(context: Context<'_>, client: &Client) -> Result<InitConfiguration, FetchFault> {
    let map = get_config_map(client).await?;
    let text = map.pointer("/data/ClusterConfiguration").and_then(Value::as_str).ok_or(FetchFault::NoKey)?;
    let stored = StoredConfiguration { cluster: text.to_owned(), ..StoredConfiguration::default() };
    let mut warnings = Vec::new();
    let resolved =
        load::stored_draft(context, &stored, &mut warnings).map_err(FetchFault::from).and_then(|draft| {
            let mut facts = load::resolve_facts(context.host, CriSockets::NotLookedFor)?;
            // No address is advertised here, so a host without a default route must work too.
            facts.network = None;
            facts.kubernetes_version = Some(context.release.tag());
            facts.new_tokens = load::new_tokens(&draft)?;
            Ok(draft.resolve_stored(&facts, &mut warnings)?.into_internal()?)
        });
    context.warn(warnings);
    resolved
}

async fn get_config_map(client: &Client) -> Result<Value, ApiError> {
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named("kubeadm-config");
    Poll::local().retry(Deadline::after(FETCH_LIMIT), async || client.get(&path).await).await
}
