//! Creates a kubeconfig for an additional user, with a new or an existing certificate.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/cmd/kubeconfig.go`.

mod from_files;

use std::path::{Path, PathBuf};

use cluster::api::endpoint::{EndpointError, control_plane_url};
use cluster::api::internal::InitConfiguration;
use cluster::api::schema::GoDuration;
use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, Secret};
use jiff::{SignedDuration, Timestamp};
use pki::{
    Certificate, ExtendedUsage, Identity, IssueError, KeyGenerationError, LeafSpec, PrivateKey, Validity,
};
use thiserror::Error;

use crate::Context;
use crate::config::load::LoadError;
use crate::config::settings::{Flags, Labels, Runtimes, load_or_default};
use crate::context::event::{Warning, WarningPrefix};
use crate::observed::certificates::authority::{PairError, load_authority};
use crate::observed::certificates::period::PeriodWatch;

pub use from_files::{MakeError, MakeRequest, make_kubeconfig};

/// A longer validity period causes a warning.
const USUAL_LIFETIME: SignedDuration = SignedDuration::from_hours(24 * 365);

/// The options of `kubeconfig user`.
#[derive(Clone, Debug)]
pub struct UserRequest {
    pub config: Option<PathBuf>,
    pub name: String,
    pub authentication: Authentication,
    /// How long a certificate is valid.
    pub lifetime: SignedDuration,
}

/// How a user authenticates.
#[derive(Clone, Debug)]
pub enum Authentication {
    /// A new client certificate.
    Certificate {
        /// The user's groups.
        organizations: Vec<String>,
    },
    /// An existing token.
    Token(Secret<String>),
}

/// Why there is no kubeconfig.
#[derive(Debug, Error)]
pub enum UserError {
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("couldn't create a kubeconfig; the CA files couldn't be loaded")]
    Authority(#[from] PairError),
    /// The configured endpoint is invalid.
    #[error(transparent)]
    Endpoint(#[from] EndpointError),
    #[error("failure while creating {name} client certificate: unable to create private key")]
    Key { name: String, source: KeyGenerationError },
    #[error("failure while creating {name} client certificate: unable to sign certificate")]
    Issue { name: String, source: IssueError },
}

impl Explain for UserError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Load(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Authority(_) => Code("kubeconfig.authority"),
            Self::Endpoint(_) => Code("kubeconfig.endpoint"),
            Self::Key { .. } | Self::Issue { .. } => Code("kubeconfig.not-issued"),
            Self::Load(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Authority(e) => Some(
                e.detail()
                    .unwrap_or_else(|| "run the command on a control-plane node that has the CA key".into()),
            ),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Endpoint(_) => ExitStatus::Validation,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

/// Creates a kubeconfig. Writes no file.
pub async fn user_kubeconfig(context: Context<'_>, request: &UserRequest) -> Result<Kubeconfig, UserError> {
    let (labels, runtimes) = (Labels::OfNoConsequence, Runtimes::OfNoConsequence);
    let config =
        load_or_default(context, request.config.as_deref(), Flags::default(), labels, runtimes).await?;
    warn_of_lifetime(context, request.lifetime);
    kubeconfig_in(context, &config, request)
}

/// Like [`user_kubeconfig`], for the cluster of this configuration.
pub(crate) fn kubeconfig_in(
    context: Context<'_>,
    config: &InitConfiguration,
    request: &UserRequest,
) -> Result<Kubeconfig, UserError> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let (authority, authority_key) = load_authority(context.host, directory, "ca")?;
    PeriodWatch::default().look_at(context, "ca", &authority);
    let (server, warning) =
        control_plane_url(&config.cluster.control_plane_endpoint, &config.local_api_endpoint)?;
    context.warn(warning);
    let credentials = match &request.authentication {
        Authentication::Token(token) => Credentials::Token(token.clone()),
        Authentication::Certificate { organizations } => {
            let name = || request.name.clone();
            let key = PrivateKey::generate(config.cluster.key_algorithm())
                .map_err(|source| UserError::Key { name: name(), source })?;
            let spec = LeafSpec {
                identity: Identity {
                    common_name: name(),
                    organizations: organizations.clone(),
                    ..Identity::default()
                },
                usages: vec![ExtendedUsage::ClientAuth],
                validity: validity(&authority, context.clock.now(), request.lifetime),
            };
            let certificate = config
                .cluster
                .release
                .encipherment()
                .issue_leaf(&authority, &authority_key, key.public_key(), &spec)
                .map_err(|source| UserError::Issue { name: name(), source })?;
            Credentials::Certificate {
                certificate: certificate.to_pem().into_bytes(),
                key: Secret::new(key.to_pem().as_bytes().to_vec()),
            }
        }
    };
    let ca = authority.to_pem();
    Ok(Kubeconfig::new(&server, &config.cluster.cluster_name, &request.name, ca.as_bytes(), &credentials))
}

/// As in kubeadm, the certificate has the CA's `NotBefore`.
fn validity(authority: &Certificate, now: Timestamp, lifetime: SignedDuration) -> Validity {
    let limit = if lifetime.is_negative() { Timestamp::MIN } else { Timestamp::MAX };
    Validity { not_before: authority.not_before(), not_after: now.saturating_add(lifetime).unwrap_or(limit) }
}

fn warn_of_lifetime(context: Context<'_>, lifetime: SignedDuration) {
    if lifetime <= USUAL_LIFETIME {
        return;
    }
    let shown = |duration: SignedDuration| {
        GoDuration::from_nanos(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX))
    };
    let message = format!(
        "the specified certificate validity period {} is longer than the default duration {}, this may increase \
         security risks.",
        shown(lifetime),
        shown(USUAL_LIFETIME)
    );
    context.tell(Warning::new(message).at("kubeconfig.go:95").prefixed(WarningPrefix::Warning).into());
}

#[cfg(test)]
mod tests;
