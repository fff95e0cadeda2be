//! What the agent holds from one request to the next.

use std::collections::BTreeMap;

use cluster::kube::lease;
use futures_util::future::join_all;
use host::Lock;
use kubeadm::Context;
use kubeadm::actions::node::drain::RunningDrain;
use tokio::task::JoinSet;

use super::invitations::Invitations;

/// The agent on a host, for the length of one session.
pub struct Agent<'a> {
    pub context: Context<'a>,
    pub(crate) host_lock: Option<Lock>,
    pub(crate) cluster_lock: Option<lease::Held>,
    pub(crate) invitations: Invitations,
    /// The tasks that answer the probes of other hosts.
    pub(crate) listeners: JoinSet<()>,
    pub(crate) has_tried_kube_proxy: bool,
    /// The drains that have not completed, by node.
    pub(crate) drains: BTreeMap<String, RunningDrain>,
}

impl<'a> Agent<'a> {
    /// Starts a session, which holds nothing yet.
    pub fn new(context: Context<'a>) -> Self {
        Self {
            context,
            host_lock: None,
            cluster_lock: None,
            invitations: Invitations::default(),
            listeners: JoinSet::new(),
            has_tried_kube_proxy: false,
            drains: BTreeMap::new(),
        }
    }

    /// Whether this session has taken the host lock.
    pub fn has_host_lock(&self) -> bool {
        self.host_lock.is_some()
    }

    pub(crate) fn has_lost_cluster_lock(&self) -> bool {
        self.cluster_lock.as_ref().is_some_and(lease::Held::is_lost)
    }

    /// Whether this session may have left a trial of kube-proxy that no other run has taken over.
    pub fn may_own_kube_proxy_trial(&self) -> bool {
        self.has_tried_kube_proxy && !self.has_lost_cluster_lock()
    }

    /// Abandons the drains that have not completed, releases the locks, and deletes the invitations that are left.
    pub async fn end(self) {
        // A run that has taken the cluster over may be draining the same nodes.
        if !self.has_lost_cluster_lock() {
            // If this fails, the next run finds the cordon.
            join_all(self.drains.into_values().map(RunningDrain::abandon)).await;
        }
        drop(self.host_lock);
        if let Some(lock) = self.cluster_lock {
            lock.release().await;
        }
        self.invitations.end(self.context).await;
    }
}
