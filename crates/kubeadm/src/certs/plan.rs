//! `pki plan`: the certificates and keys that this node needs, whether or not they exist yet. The `cluster` crate computes the
//! list.

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::pki_plan::{PkiEntry, PkiPlanError, pki_plan};
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use super::configuration::{self, CertsRequest, Found, Story};
use crate::Context;
use crate::config::load::LoadError;
use crate::observed::this_node::ThisNode;

/// Why the plan could not be computed.
#[derive(Debug, Error)]
pub enum PlanError {
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A certificate's subject cannot be derived from the configuration.
    #[error(transparent)]
    Plan(#[from] PkiPlanError),
}

impl Explain for PlanError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Load(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Plan(_) => Code("certs.subject"),
            Self::Load(_) => self.inner_code(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        self.inner().map_or(ExitStatus::Validation, Explain::exit_status)
    }
}

/// Lists every certificate, key and kubeconfig of this node.
pub async fn plan(context: Context<'_>, request: &CertsRequest) -> Result<Vec<PkiEntry>, PlanError> {
    let config = load(context, request, "pki plan").await?;
    Ok(of(&config)?)
}

pub(super) fn of(config: &InitConfiguration) -> Result<Vec<PkiEntry>, PkiPlanError> {
    pki_plan(&config.cluster, &config.node_registration.name, &config.local_api_endpoint)
}

/// Loads the configuration from a file, from this node's cluster, or from defaults.
pub(super) async fn load(
    context: Context<'_>,
    request: &CertsRequest,
    command: &'static str,
) -> Result<InitConfiguration, LoadError> {
    let Found { mut config, .. } = configuration::load(context, request, command, Story::Untold).await?;
    // A file names the node. The cluster's configuration does not, so read name and endpoint from this host.
    if request.config.is_none() {
        let node = ThisNode::observe(context.host, &config);
        config.node_registration.name = node.name;
        config.local_api_endpoint = node.endpoint;
    }
    Ok(config)
}
