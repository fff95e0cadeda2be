//! Checks that the API server can decrypt a snapshot's values, before anything is stopped.

use cluster::etcd::snapshot::{Protections, Source};
use host::Secret;
use kubeadm::Context;
use kubeadm::observed::manifest::Manifest;

use super::{KeptKeys, RestoreError};
use crate::encryption::restore::{self, Loan};
use crate::etcd::snapshot::{Kept, SealError, sealed};

/// Checks the saved keys, which are the only ones on a machine without a control plane.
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
        // The hash has not been verified yet, and a damaged snapshot can appear to need any key.
        cluster::etcd::snapshot::verify(source).await?;
    }
    checked
}

/// Checks the keys of a control-plane node. The saved files matter only if the node lacks a key.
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
