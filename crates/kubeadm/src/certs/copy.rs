//! Copies the shared control-plane certificates and keys to hosts that are about to join the control plane.
//!
//! `init --upload-certs` stores them in the cluster, encrypted, for two hours. The alternative in kubeadm's documentation is to
//! copy them by hand. This module does that, and adds the checks that are easy to forget.

use std::path::Path;

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::upload_certs;
use host::HostError;

use super::configuration::{self, CertsRequest, Found, Story};
use super::error::CertsError;
use crate::Context;
use crate::actions::cluster::upload_certs::own_etcd_key;
use crate::actions::remote::{self, Former, RemoteFile};
use crate::context::event::Item;

/// Copies the shared files to `hosts`, which are `ssh` destinations.
pub async fn copy_to(
    context: Context<'_>,
    request: &CertsRequest,
    hosts: &[String],
) -> Result<(), CertsError> {
    let Found { config, .. } = configuration::load(context, request, "copy", Story::Untold).await?;
    let files = shared_files(context, &config)?;
    for host in hosts {
        let before = format!(
            "{}[ ! -e {KUBELET_KUBECONFIG} ] || refuse 'that host is already a node'\n",
            remote::check_clock(context.clock.now())
        );
        remote::put(context.host, host, &files, &before, "")?;
        let message = format!("{host} now has the shared control-plane certificates.");
        context.tell(Item::new("host", host, "copied", message).into());
    }
    Ok(())
}

/// Reads the shared files. Missing ones are skipped: the key of an external CA is not on this node.
fn shared_files(context: Context<'_>, config: &InitConfiguration) -> Result<Vec<RemoteFile>, HostError> {
    let mut files = Vec::new();
    let transfers = upload_certs::transfers(&config.cluster);
    let etcd_key = own_etcd_key(context.host, &transfers);
    for transfer in transfers.into_iter().chain(etcd_key) {
        if let Some(content) = context.host.read(Path::new(&transfer.path))? {
            let is_secret = transfer.path.ends_with(".key") || transfer.key == upload_certs::ENCRYPTION_FILE;
            let mode = if is_secret { 0o600 } else { 0o644 };
            files.push(RemoteFile { path: transfer.path, mode, content, former: Former::Respected });
        }
    }
    Ok(files)
}
