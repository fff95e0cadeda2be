//! What a reset says and does about the backups that this node sends.

use std::path::Path;

use cluster::kube::Client;
use tokio::time::timeout;

use super::warning;
use crate::Context;
use crate::situation::names::{BACKUP_KEYS, LOCAL_BACKUPS};
use crate::situation::{BackupSituation, ClusterBackups, SERVER_TIMEOUT, administrator, responding_server};

/// A node that is about to lose its schedule.
pub(super) struct LeavingSender {
    node: String,
    /// A client for the cluster's endpoint, which outlives this node's API server and its credentials.
    client: Option<Client>,
}

impl LeavingSender {
    /// Warns that the backups of this node end, before the user is asked. Returns `None` if it sends none.
    pub async fn announce(context: Context<'_>) -> Option<Self> {
        let BackupSituation { own, local, .. } = BackupSituation::on_host(context);
        // Keys may have outlived their schedule. `Copies` speaks of those that were made for the cluster.
        let is_made = |key: &String| {
            context.host.exists(&context.state_directory.join(BACKUP_KEYS).join(format!("{key}.key")))
        };
        let mut kept = BackupSituation::kept_keys(context).unwrap_or_default();
        kept.retain(|key| !is_made(key));
        if !kept.is_empty() {
            let message = format!(
                "Deleting this node's copies of the keys of backups; make sure that you have these: {}",
                kept.join(", ")
            );
            context.tell(warning("kubewright:0", message).into());
        }
        if let Some(local) =
            local.filter(|it| context.state_directory.join(LOCAL_BACKUPS) != Path::new(&it.to))
        {
            let key =
                if local.key_fingerprint.as_ref().is_some_and(is_made) { "" } else { " --key-file KEY" };
            let message = format!(
                "This node stops keeping backups in {}. After a join or a restore, start them again: {}{key}",
                local.to,
                local.schedule_command()
            );
            context.tell(warning("kubewright:0", message).into());
        }
        let own = own?;
        let situation =
            BackupSituation::observe(context, responding_server(context.host).await.as_ref()).await;
        let others: Vec<&str> = situation.other_senders().map(|(name, _)| name.as_str()).collect();
        let afterwards = match (&situation.of_cluster, others.is_empty()) {
            (None, _) => "The cluster does not say whether another node sends them".into(),
            (Some(_), true) => "No other node sends them, so the cluster gets no more backups".into(),
            (Some(_), false) => format!("They are still sent from {}", others.join(", ")),
        };
        let message = format!(
            "This node stops sending backups to {}. {afterwards}. After a join, start them again: {}",
            own.to,
            own.schedule_command()
        );
        context.tell(warning("kubewright:0", message).into());
        Some(Self { node: situation.node, client: administrator(context.host, None).await })
    }

    /// Tells the cluster that this node sends no more. If the cluster is out of reach, the node's entry expires.
    pub async fn withdraw(self, context: Context<'_>) {
        let Some(client) = &self.client else { return };
        let withdrawn =
            ClusterBackups::update(client, context.clock.now(), |it| drop(it.senders.remove(&self.node)));
        let _ = timeout(SERVER_TIMEOUT, withdrawn).await;
    }
}
