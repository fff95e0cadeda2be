//! Checks that the API server can decrypt a snapshot's values, before anything is stopped.

use std::collections::BTreeSet;

use cluster::etcd::snapshot::{Protections, Source};
use host::Secret;
use kubeadm::Context;
use kubeadm::Event;
use kubeadm::observed::manifest::Manifest;

use super::{KeptKeys, RestoreError};
use crate::encryption::restore::{self, Loan};
use crate::etcd::snapshot::{Kept, SealError, sealed};

/// Checks the keys of a control-plane node. The saved files matter only if the node lacks a key.
pub(super) async fn check_node(
    context: Context<'_>,
    api_server: &Manifest,
    source: &Source<'_>,
    keys: Option<&KeptKeys>,
) -> Result<Option<Loan>, RestoreError> {
    let host = context.host;
    let kept = keys
        .filter(|keys| host.exists(&keys.sealed))
        .map_or(Ok(Vec::new()), |keys| open_saved(context, keys));
    let saved = kept.as_deref().unwrap_or_default();
    match restore::check_node(context, api_server, &Protections::read(source)?, saved).await {
        Ok(loan) => Ok(loan),
        Err(lacking) => Err(kept.map_or_else(RestoreError::from, |_| lacking.into())),
    }
}

/// On the host of an external etcd, only the saved keys can be checked: those of the API servers are elsewhere.
pub(super) async fn check_etcd_host(
    context: Context<'_>,
    source: &Source<'_>,
    keys: Option<&KeptKeys>,
) -> Result<(), RestoreError> {
    let needed = Protections::read(source)?;
    let names: BTreeSet<String> =
        needed.values().filter(|(_, it)| it.key.encrypts()).map(|(_, it)| it.key.to_string()).collect();
    if names.is_empty() {
        return Ok(());
    }
    if let Some(keys) = keys.filter(|keys| context.host.exists(&keys.sealed)) {
        restore::check_saved(context, &needed, &open_saved(context, keys)?).await?;
    }
    context.tell(Event::warning(format!(
        "the snapshot is encrypted with {}. If the key was rotated since, Secrets are unreadable until you \
         run this on a control-plane node, with the file that --with-pki has saved: kubewright etcd \
         reconcile --pki FILE --key-file FILE",
        Vec::from_iter(names).join(", ")
    )));
    Ok(())
}

/// The contents of the files that were saved with a snapshot.
pub(crate) fn open_saved(context: Context<'_>, keys: &KeptKeys) -> Result<Vec<Secret<Vec<u8>>>, SealError> {
    Ok(contents(&sealed::open(context.host, &keys.sealed, &sealed::read_key(context.host, &keys.key)?)?))
}

fn contents(kept: &[Kept]) -> Vec<Secret<Vec<u8>>> {
    kept.iter().map(Kept::content).collect()
}
