//! `encryption abort`: gives up an unfinished change.
//!
//! No file changes, so every node keeps every key. That is safe at any moment: no API server writes with a key before all
//! can read it, and none drops a key before no value needs it.

use std::time::Duration;

use kubeadm::Context;
use kubeadm::situation::{Operation, Permit};

use super::EncryptionError;
use super::plan::CONFIG_MAP;
use super::site::{Site, system_object};

const API_SERVER_TIMEOUT: Duration = Duration::from_secs(60);

/// Removes the plan. Returns whether there was one.
pub async fn abort(context: Context<'_>) -> Result<bool, EncryptionError> {
    let site = Site::observe(context, API_SERVER_TIMEOUT).await?;
    let _permit = Permit::take(context, Operation::EncryptionAbort).await?;
    remove_plan(&site).await
}

pub(super) async fn remove_plan(site: &Site<'_>) -> Result<bool, EncryptionError> {
    let plan = system_object("ConfigMap", CONFIG_MAP)?;
    Ok(site.ask(async || site.client.delete(&plan).await).await?)
}
