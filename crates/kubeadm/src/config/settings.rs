//! Loads the configuration for commands other than `init`: from a file, or from flags and defaults.
//!
//! Corresponds to upstream's `LoadOrDefaultInitConfiguration`.

use std::path::Path;

use cluster::api::internal::InitConfiguration;
use cluster::api::v1beta4::{self, ClusterConfiguration};
use cluster::api::{CriSockets, InitDraft};
use host::Observe;

use crate::Context;
use crate::config::load::{self, LoadError};

/// How a version label such as `stable-1` is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Labels {
    /// The label is resolved at the release server.
    Resolved,
    /// The version does not matter, so the release server is not queried.
    // DIFFERS: kubeadm queries it anyway, so a host without internet access waits and gets a warning.
    OfNoConsequence,
}

/// Whether the container runtime's socket is detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runtimes {
    LookedFor,
    /// The runtime does not matter.
    OfNoConsequence,
}

impl Labels {
    /// The Kubernetes version for a draft.
    pub(crate) async fn version(
        self,
        context: Context<'_>,
        draft: &InitDraft,
    ) -> Result<Option<String>, LoadError> {
        match (self, draft.version_request()) {
            (Self::OfNoConsequence, _) => Ok(Some(context.release.tag())),
            (Self::Resolved, Ok(wanted)) => load::version_for_cluster(context, wanted).await,
            // An invalid version is reported later, together with all other validation errors.
            (Self::Resolved, Err(_)) => Ok(None),
        }
    }
}

impl Runtimes {
    /// The sockets of the host's container runtimes, if they matter.
    pub(crate) fn sockets(self, host: &dyn Observe) -> CriSockets {
        match self {
            Self::LookedFor => load::sockets(host),
            Self::OfNoConsequence => CriSockets::NotLookedFor,
        }
    }
}

/// The settings from flags, which apply without a file.
#[derive(Clone, Debug, Default)]
pub struct Flags {
    /// This node's part.
    pub init: v1beta4::InitConfiguration,
    pub cluster: ClusterConfiguration,
}

/// Loads the file, or the flags if there is none, and resolves and validates the result.
pub async fn load_or_default(
    context: Context<'_>,
    file: Option<&Path>,
    flags: Flags,
    labels: Labels,
    runtimes: Runtimes,
) -> Result<InitConfiguration, LoadError> {
    let of_flags = InitDraft::new(context.release, flags.init, flags.cluster);
    let draft = load::init_draft(context, file, of_flags)?;
    let mut facts = load::resolve_facts(context.host, runtimes.sockets(context.host))?;
    facts.new_tokens = load::new_tokens(&draft)?;
    facts.kubernetes_version = labels.version(context, &draft).await?;
    let mut warnings = Vec::new();
    let completed = load::complete(context, draft, &facts, &mut warnings);
    context.warn(warnings);
    Ok(completed?.into_internal()?)
}
