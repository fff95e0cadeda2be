//! What is going on with this node and its cluster, and what may run beside it.
//!
//! A [`Situation`] is observed and never stored: a restore rewinds etcd, and kubeadm would not update a note. Each
//! [`Operation`] has a row that says what it does beside each [`Condition`]. A [`Permit`] proves that the row was asked.

mod backups;
mod condition;
mod disagreement;
mod feature;
mod operation;
mod permit;
mod services;
mod stored_version;
#[cfg(test)]
mod tests;
mod units;

use std::path::Path;
use std::time::Duration;

pub use backups::{BackupPolicy, BackupSender, BackupSituation, ClusterBackups};
use cluster::api::endpoint::local_url;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::kube::lease::{OPERATION, TURN, holder_of};
use cluster::kube::{Client, Connection};
pub use condition::{ENCRYPTION_PLAN, Unfinished, on_host as unfinished_on_host};
pub use disagreement::Disagreement;
pub use feature::{Feature, Owned, names};
use host::diagnostic::Explain;
use host::{Diagnostic, Observe};
pub use operation::{Operation, Row, Rule, Stops};
pub use permit::Permit;
use serde::{Deserialize, Serialize};
pub use services::Launch;
pub use stored_version::StoredVersion;
use tokio::time::timeout;
pub use units::{IdleState, IdleUnit};
pub(crate) use units::{OWN_UNITS, boot_link};

use crate::Context;
pub use crate::notes::{Condition, records};
use crate::observed::kubelet_service::KubeletService;
use crate::observed::this_node;

/// How long a server may take before a command goes on without it. Repairs must not wait for a dead one.
pub const SERVER_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of this node and its cluster, as far as operations depend on each other.
#[derive(Clone, Debug, Default)]
pub struct Situation {
    /// The features that are on, without those whose timer is idle.
    pub features: Vec<Feature>,
    /// Kubewright's timers and services that are stopped or disabled.
    pub idle_units: Vec<IdleUnit>,
    /// What has begun and not ended, on this node or in the cluster.
    pub unfinished: Vec<Unfinished>,
    /// Who holds the Leases of the cluster.
    pub under_way: Vec<String>,
    /// Where this node's files, the stored configuration and etcd do not fit each other.
    pub disagreements: Vec<Disagreement>,
    /// The version of Kubernetes that the stored configuration names.
    pub stored_version: Option<KubernetesVersion>,
    /// How the kubelet, the container runtime and etcd are started.
    pub services: Vec<Launch>,
    /// Why the cluster's KubeletConfiguration has no effect on this node, if it has none.
    pub own_kubelet: Option<Remark>,
    /// Which backups the cluster wants, and which nodes send them.
    pub backups: BackupSituation,
    /// What could not be read, and after a colon why.
    pub unseen: Vec<String>,
}

impl Situation {
    /// Observes the node and, from a control-plane node, the cluster. What cannot be read in time is listed as unseen.
    pub async fn observe(context: Context<'_>) -> Self {
        Self::observe_within(context, SERVER_TIMEOUT).await
    }

    /// Like [`Self::observe`], with this timeout for the API server and for etcd.
    pub async fn observe_within(context: Context<'_>, limit: Duration) -> Self {
        let mut unseen = condition::unknown_on_host(context);
        let idle_units = IdleUnit::observe_all(context.host)
            .inspect_err(|e| {
                unseen.push(format!("whether the timers of this node run: {}", Diagnostic::of(e).one_line()))
            })
            .unwrap_or_default();
        let is_idle = |timer| idle_units.iter().any(|idle| idle.is(timer));
        let works =
            |feature: &Feature| feature.is_on(context) && !feature.essential_timer().is_some_and(is_idle);
        let features = Feature::ALL.into_iter().filter(works).collect();
        let foreign = KubeletService::observe(context.host).require_config().err();
        let own_kubelet =
            foreign.map(|it| Remark { message: it.to_string(), help: it.help().unwrap_or_default() });
        let mut situation = Self {
            features,
            idle_units,
            own_kubelet,
            services: services::observe(context.host),
            unfinished: condition::on_host(context),
            backups: BackupSituation::on_host(context),
            unseen,
            ..Self::default()
        };
        let (of_cluster, with_etcd) = tokio::join!(
            timeout(limit, situation.add_cluster(context)),
            timeout(limit, disagreement::with_etcd(context.host))
        );
        let silent = || format!("no response within {} s", limit.as_secs());
        if let Err(reason) = of_cluster.unwrap_or_else(|_| Err(silent())) {
            situation
                .unseen
                .push(format!("the cluster's configuration, backups and unfinished changes: {reason}"));
        }
        match with_etcd.unwrap_or_else(|_| Err(silent())) {
            Ok(found) => situation.disagreements.extend(found),
            Err(reason) => {
                situation.unseen.push(format!("whether the API server has the keys of all Secrets: {reason}"))
            }
        }
        situation
    }

    /// Adds all that can be read of the cluster, and returns the first failure.
    async fn add_cluster(&mut self, context: Context<'_>) -> Result<(), String> {
        let Some(client) = responding_server(context.host).await else {
            let is_worker = matches!(context.host.info(Path::new(ADMIN_KUBECONFIG)), Ok(None));
            return if is_worker {
                Ok(())
            } else {
                Err(format!("no API server responds to {ADMIN_KUBECONFIG}"))
            };
        };
        let mut failures =
            Vec::from_iter(condition::add_of_cluster(&client, &mut self.unfinished).await.err());
        self.backups.of_cluster =
            ClusterBackups::observe(&client, context.clock.now()).await.map_err(|e| failures.push(e)).ok();
        if let Ok(Some(stored)) =
            disagreement::stored_configuration(&client).await.map_err(|e| failures.push(e))
        {
            self.stored_version =
                stored["kubernetesVersion"].as_str().and_then(|version| version.parse().ok());
            if let Some(version) = &self.stored_version {
                let found = disagreement::with_version(context.host, &client, version).await;
                self.disagreements.extend(found.map_err(|e| failures.push(e)).ok().flatten());
            }
            self.disagreements
                .extend(disagreement::with_configuration(context.host, &stored).unwrap_or_default());
        }
        for (lease, words) in [(OPERATION, ""), (TURN, "a restart or a join of ")] {
            let found =
                lease.find(&client).await.map_err(|e| failures.push(e)).ok().flatten().unwrap_or_default();
            self.under_way
                .extend(Some(holder_of(&found)).filter(|it| !it.is_empty()).map(|it| format!("{words}{it}")));
        }
        failures.first().map_or(Ok(()), |e| Err(e.cause()))
    }
}

/// A [`Situation`] in words, for output and for other machines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Summary {
    pub features: Vec<String>,
    pub idle_units: Vec<IdleUnit>,
    pub under_way: Vec<String>,
    pub unfinished: Vec<Remark>,
    pub disagreements: Vec<Remark>,
    pub services: Vec<Launch>,
    pub own_kubelet: Option<Remark>,
}

/// A fact, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    pub message: String,
    pub help: String,
}

impl Summary {
    /// The unfinished operation of this kind, if there is one.
    pub fn find(&self, condition: Condition) -> Option<&Remark> {
        self.unfinished.iter().find(|remark| remark.help == condition.advice())
    }
}

impl From<&Situation> for Summary {
    fn from(situation: &Situation) -> Self {
        let remark = |message: &str, help: &str| Remark { message: message.into(), help: help.into() };
        Self {
            features: situation.features.iter().map(|feature| feature.owns().name.into()).collect(),
            idle_units: situation.idle_units.clone(),
            under_way: situation.under_way.clone(),
            services: situation.services.clone(),
            own_kubelet: situation.own_kubelet.clone(),
            unfinished: situation
                .unfinished
                .iter()
                .map(|it| remark(&it.sentence(), &it.condition.advice()))
                .collect(),
            disagreements: situation.disagreements.iter().map(|it| remark(&it.message, &it.help())).collect(),
        }
    }
}

/// The administrator's client for this node's API server or, if that does not respond, for the cluster's endpoint.
pub async fn responding_server(host: &dyn Observe) -> Option<Client> {
    let local = this_node::api_server_endpoint(host).map(|endpoint| local_url(&endpoint));
    for server in local.as_deref().map(Some).into_iter().chain([None]) {
        let client = administrator(host, server).await?;
        if matches!(timeout(SERVER_TIMEOUT, client.health("/livez/ping")).await, Ok(Ok(_))) {
            return Some(client);
        }
    }
    None
}

/// A client with the credentials of `admin.conf`, for this server or else for that of the file.
pub async fn administrator(host: &dyn Observe, server: Option<&str>) -> Option<Client> {
    Client::open(host, Path::new(ADMIN_KUBECONFIG), &Connection { server, ..Connection::default() })
        .await
        .ok()
}
