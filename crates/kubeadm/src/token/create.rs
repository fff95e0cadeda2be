//! `token create`.

use std::path::PathBuf;

use cluster::artifacts::bootstrap_token::{secret, secret_name};
use cluster::kube::Deadline;
use host::Secret;

use super::secrets::Secrets;
use super::{Access, TokenError};
use crate::config::settings::{Flags, Labels, Runtimes, load_or_default};
use crate::join_command::{ClusterAddress, cluster_address};
use crate::observed::{anonymous_access, node_limit};
use crate::situation::Feature;
use crate::{Context, Event};

/// The options of `token create`.
#[derive(Clone, Debug)]
pub struct CreateRequest {
    pub access: Access,
    /// A configuration file whose tokens are created.
    pub config: Option<PathBuf>,
    /// The token that the flags describe. Used only without `--config`.
    pub flags: Flags,
    pub wanted: TokenOutput,
    /// Count the Nodes, and warn if Kubernetes supports only a few more.
    pub warns_near_node_limit: bool,
    /// Request `cluster-info` as a joining node does, and warn if the API server refuses.
    pub checks_discovery: bool,
}

/// What `token create` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenOutput {
    Token,
    /// The command with which a node joins.
    JoinCommand,
}

/// The first of the created tokens.
#[derive(Debug)]
pub struct Created {
    pub token: Secret<String>,
    /// The endpoint and CA hashes, if a join command was requested.
    pub cluster: Option<ClusterAddress>,
    /// This host's control plane was set up with `--hardened`, so nodes should join with that flag too.
    pub hardened: bool,
}

/// Creates tokens. Fails if one exists already.
pub async fn create(context: Context<'_>, request: CreateRequest) -> Result<Created, TokenError> {
    let CreateRequest { access, config, flags, wanted, warns_near_node_limit, checks_discovery } = request;
    let kubeconfig = Secret::new(access.read(context.host)?);
    let secrets = access.open_with(context, kubeconfig.expose()).await?;
    let (labels, runtimes) = (Labels::OfNoConsequence, Runtimes::OfNoConsequence);
    let config = load_or_default(context, config.as_deref(), flags, labels, runtimes).await?;
    // DIFFERS: kubeadm notices only afterwards that it cannot build the join command, and leaves the token behind.
    let cluster = match wanted {
        TokenOutput::Token => None,
        TokenOutput::JoinCommand => Some(cluster_address(context.host, &access.kubeconfig)?),
    };
    for token in &config.bootstrap_tokens {
        let id = token.token.id();
        if secrets.exists(&secret_name(id)).await {
            return Err(TokenError::Exists { id: id.to_owned() });
        }
        let deadline = Deadline::after(config.timeouts.kubernetes_api_call).told_to(&context.reporter);
        let secret = secret(token, context.clock.now());
        secrets
            .create(&secret, deadline)
            .await
            .map_err(|source| TokenError::Create { name: secret_name(id), source })?;
    }
    let first = config.bootstrap_tokens.first().ok_or(TokenError::NoToken)?;
    if warns_near_node_limit
        && let Secrets::Real(client) = &secrets
        && let Some(warning) = node_limit::warning(client).await
    {
        context.tell(Event::warning(warning));
    }
    if checks_discovery && matches!(secrets, Secrets::Real(_)) {
        match anonymous_access::observe_discovery(kubeconfig.expose()).await {
            Ok(None) => {}
            Ok(Some(refusal)) => context.tell(Event::warning(refusal.one_line())),
            Err(cause) => context.tell(Event::warning(format!(
                "cannot check whether joining nodes can read cluster-info: {cause}"
            ))),
        }
    }
    let hardened = Feature::Hardened.is_on(context);
    Ok(Created { token: Secret::new(first.token.expose()), cluster, hardened })
}
