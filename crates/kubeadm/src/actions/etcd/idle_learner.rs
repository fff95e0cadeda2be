//! Restarts a new etcd member that has caught up but does not serve clients.
//!
//! A member writes its name to the Raft log, and serves clients once it reads that entry back. Since 3.6, etcd compacts the
//! log early, so a new member is filled from a snapshot, which often includes the entry already. The member then waits
//! seven seconds before it writes another one. After a restart it serves at once, and as a learner it has no vote that
//! would be missed.

use std::path::Path;
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use cluster::etcd::{Client, EtcdError, Member};
use cri::ContainerState;
use cri::Runtime;
use host::Observe;
use tokio::time::timeout;

use crate::actions::components::disruption::Disruption;
use crate::actions::components::health::{self, HealthTarget};
use crate::actions::components::stopping::{GRACE, Removal, containers};

/// The timeout for the learner's status. A member that serves clients responds within milliseconds.
const STATUS_TIMEOUT: Duration = Duration::from_millis(300);

/// This node's new member, until it serves clients.
pub struct Learner<'a> {
    disruption: &'a Disruption,
    /// `None` for a service.
    runtime: Option<Runtime>,
    /// The endpoint that reports whether the member has caught up, even while it does not serve clients.
    readiness: Option<HealthTarget>,
    was_restarted: bool,
}

impl<'a> Learner<'a> {
    /// The member whose manifest is in this directory.
    pub fn new(host: &dyn Observe, disruption: &'a Disruption, manifests: &Path, runtime: Runtime) -> Self {
        // Only an etcd whose manifest probes `/readyz` has that endpoint.
        let readiness = health::target(host, manifests, Component::Etcd, "").ok();
        let readiness = readiness.filter(|target| target.path == "/readyz");
        let readiness =
            readiness.map(|target| HealthTarget { path: "/readyz?exclude=non_learner".into(), ..target });
        Self { disruption, runtime: Some(runtime), readiness, was_restarted: false }
    }

    /// A member that is a service. It is never restarted.
    pub fn of_service(disruption: &'a Disruption) -> Self {
        Self { disruption, runtime: None, readiness: None, was_restarted: false }
    }

    /// Does nothing if a container of the Pod has exited before, because the kubelet would then back off for 10 s.
    async fn restart(&self) -> Result<(), cri::Error> {
        let Some(runtime) = &self.runtime else { return Ok(()) };
        let (mut running, exited): (Vec<_>, Vec<_>) = containers(runtime, &[Component::Etcd])
            .await?
            .into_iter()
            .partition(|it| it.state != ContainerState::Exited);
        running.retain(|it| exited.iter().all(|other| other.sandbox != it.sandbox));
        self.disruption.stop(runtime, running, GRACE, Removal::Nothing).await
    }

    /// Fails while the member does not serve clients. Restarts it once if it has caught up and still does not.
    pub async fn serve(&mut self, cluster: &Client, member: &Member) -> Result<(), EtcdError> {
        let own = cluster.at(&member.client_urls);
        if matches!(timeout(STATUS_TIMEOUT, own.status()).await, Ok(Ok(_))) {
            return Ok(());
        }
        let is_idle = !member.name.is_empty()
            && match &self.readiness {
                Some(target) if !self.was_restarted => health::answers(target).await,
                _ => false,
            };
        if is_idle {
            self.was_restarted = true;
            // If the restart fails, the member still starts serving, only later.
            let _: Result<(), cri::Error> = self.restart().await;
        }
        let message = format!("etcd member {} is not ready yet", member.title());
        Err(EtcdError::Refused { message })
    }
}
