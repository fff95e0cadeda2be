//! Whether the API server can read what a snapshot has encrypted. This is known before anything stops.

use cluster::etcd::snapshot::{Protections, Source};
use host::Secret;
use kubeadm::Context;
use kubeadm::observed::manifest::Manifest;

use super::{KeptKeys, RestoreError};
use crate::encryption::restore::{self, Loan};
use crate::etcd::snapshot::{Kept, SealError, sealed};

/// On a machine without a control plane, only the saved files have keys.
pub(super) async fn check_saved(
    context: Context<'_>,
    source: &Source<'_>,
    kept: &[Kept],
) -> Result<(), RestoreError> {
    let checked = match Protections::read(source) {
        Ok(needed) => {
            restore::check_saved(context, &needed, &contents(kept)).await.map_err(RestoreError::from)
        }
        Err(e) => Err(e.into()),
    };
    if checked.is_err() {
        // The hash has not been compared yet, and a damaged snapshot can seem to need any key.
        cluster::etcd::snapshot::verify(source).await?;
    }
    checked
}

/// On a control-plane node, the saved files matter only if the node lacks a key.
pub(super) async fn check_node(
    context: Context<'_>,
    api_server: &Manifest,
    source: &Source<'_>,
    keys: Option<&KeptKeys>,
) -> Result<Option<Loan>, RestoreError> {
    let host = context.host;
    let open = |keys: &KeptKeys| sealed::open(host, &keys.sealed, &sealed::read_key(host, &keys.key)?);
    let kept: Result<Vec<Kept>, SealError> =
        keys.filter(|keys| host.exists(&keys.sealed)).map_or(Ok(Vec::new()), open);
    let saved = kept.as_deref().map(contents).unwrap_or_default();
    match restore::check_node(context, api_server, &Protections::read(source)?, &saved).await {
        Ok(loan) => Ok(loan),
        Err(lacking) => Err(kept.map_or_else(RestoreError::from, |_| lacking.into())),
    }
}

fn contents(kept: &[Kept]) -> Vec<Secret<Vec<u8>>> {
    kept.iter().map(Kept::content).collect()
}
